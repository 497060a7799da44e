"""Transactions as columns: one numpy array per field, keys and values replaced by numbers.

Of a list only its length is kept for every read, and the longest read of each key: all others must be beginnings of
it. A million transactions take some hundred megabytes.
"""

import gc
from array import array
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

from swarmproof.judge.foreign.events import LARGEST, Event
from swarmproof.records.histories.operations import FAIL, INFO, OK, HistoryError

Ints = NDArray[np.int64]

STATUS_OK: Final = 0
STATUS_INFO: Final = 1
STATUS_FAIL: Final = 2
STATUS_OF: Final = {OK: STATUS_OK, INFO: STATUS_INFO, FAIL: STATUS_FAIL}

#: The return time of a transaction whose outcome nobody knows.
NEVER: Final = LARGEST


class Incompatible(NamedTuple):
    """A read that is no beginning of a longer one, and none of which it is one."""

    transaction: int
    key: int
    seen: list[Any]
    longest: list[Any]
    #: That of the next step in `Steps.place`.
    place: int = 0

    @property
    def fork(self) -> int:
        """Where the two lists differ first."""
        return next((at for at, pair in enumerate(zip(self.seen, self.longest, strict=False)) if pair[0] != pair[1]), 0)


@dataclass(slots=True)
class Moments:
    """Of every transaction whether it took place, who sent it, when it was called and when it had returned."""

    status: Ints
    client: Ints
    call: Ints
    ret: Ints
    clients: list[Any]
    #: By transaction who answered it, 0 when nobody says so; empty when nobody ever does.
    node: Ints = field(default_factory=lambda: np.zeros(0, np.int64))
    #: When the load began, if that is known.
    start_ns: int | None = None

    def __len__(self) -> int:
        return len(self.call)

    @property
    def origin_ns(self) -> int:
        """The moment that times are counted from."""
        return int(self.call.min(initial=NEVER)) if self.start_ns is None else self.start_ns

    @property
    def nobody(self) -> int:
        """The number of those that named no client, whose order nobody knows; -1 when all did."""
        return self.clients.index(None) if None in self.clients else -1


@dataclass(slots=True)
class Steps:
    """What transactions did with keys, one row a step.

    ``value`` is the element appended, or the length of the list read; ``place`` grows from step to step.
    """

    transaction: Ints
    key: Ints
    value: Ints
    place: Ints

    def __len__(self) -> int:
        return len(self.key)


@dataclass(slots=True)
class Transactions:
    """All transactions of a list-append history.

    ``order``: of each key the elements of its longest read, as numbers; an element that nobody appended is below 0.
    """

    moments: Moments
    appends: Steps
    reads: Steps
    order: list[list[int]]
    incompatible: list[Incompatible]
    keys: list[Any]
    elements: list[Any]
    strangers: list[Any] = field(default_factory=list)
    #: Transactions that read what was left at the end, by number.
    final: dict[int, Event] = field(default_factory=dict)

    def __len__(self) -> int:
        return len(self.moments)

    def element(self, number: int) -> Any:
        """An element as it was written; of one that nobody appended, as it was read."""
        return self.elements[number] if number >= 0 else self.strangers[-1 - number]


#: A pass of the collector over fewer new objects takes no noticeable time.
_MANY_OBJECTS: Final = 100_000


@contextmanager
def without_gc() -> Iterator[None]:
    """The collector's passes over millions of live objects would double the time of a check."""
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_enabled:
            if gc.get_count()[0] > _MANY_OBJECTS:
                gc.freeze()  # this pair moves them to the oldest generation without a pass
                gc.unfreeze()
            gc.enable()


@without_gc()
def read_transactions(events: Iterable[Event]) -> Transactions:
    """Errors: HistoryError for what is no transaction of appends and reads."""
    status, client, call, ret, nodes = array("b"), array("q"), array("q"), array("q"), array("h")
    # A row for each step: its key, and the length of the list read or -1 minus the number of the element appended.
    step_key, step_value, steps_until = array("q"), array("q"), array("q")
    put_key, put_value, put_end = step_key.append, step_value.append, steps_until.append
    put_status, put_client, put_call, put_return = status.append, client.append, call.append, ret.append
    put_node = nodes.append
    kept, never = OK, NEVER  # names of this function are found faster
    keys: dict[Any, int] = {}
    elements: dict[Any, int] = {}
    clients: dict[Any, int] = {}
    longest: list[list[Any]] = []
    incompatible: list[Incompatible] = []
    final: dict[int, Event] = {}
    for event in events:
        who, _, steps, call_ns, return_ns, word, told, _, _, is_final, node = event
        if is_final:
            final[len(status)] = event
        is_ok = word == kept
        put_status(STATUS_OK if is_ok else STATUS_OF[word])
        put_client(clients.setdefault(who, len(clients)))
        put_call(call_ns)
        put_return(never if return_ns is None else return_ns)
        put_node(node or 0)
        try:
            for step in steps or ():
                what, name = step[0], step[1]
                key = keys.get(name)
                if key is None:
                    key = keys[name] = len(longest)
                    longest.append([])
                if what == "append":
                    put_value(-1 - elements.setdefault(step[2], len(elements)))
                    put_key(key)
                elif what != "r":
                    raise HistoryError(f"a list-append transaction has no {what!r}: its steps are append and r")
                elif is_ok and told:
                    seen = step[2] or []
                    best = longest[key]
                    length = len(seen)
                    if length > len(best):
                        if seen[: len(best)] != best:
                            incompatible.append(Incompatible(len(status) - 1, key, seen, best, len(step_key)))
                            continue
                        longest[key] = seen
                    elif seen != best[:length]:
                        incompatible.append(Incompatible(len(status) - 1, key, seen, best, len(step_key)))
                        continue
                    put_key(key)
                    put_value(length)
        except (TypeError, ValueError, IndexError, KeyError) as error:
            shown = repr(steps)[:100]
            raise HistoryError(
                f"transaction {len(status)} is not a list of [what, key, value]: {shown} ({error})"
            ) from error
        put_end(len(step_key))
    order, strangers = _numbered(longest, elements)
    transaction = np.repeat(np.arange(len(status)), np.diff(np.asarray(steps_until), prepend=0))
    key_of, value_of = np.asarray(step_key), np.asarray(step_value)
    reads, appends = np.flatnonzero(value_of >= 0), np.flatnonzero(value_of < 0)
    return Transactions(
        Moments(
            *(np.asarray(status, np.int64), np.asarray(client), np.asarray(call), np.asarray(ret), list(clients)),
            np.asarray(nodes),
        ),
        Steps(transaction[appends], key_of[appends], -1 - value_of[appends], appends),
        Steps(transaction[reads], key_of[reads], value_of[reads], reads),
        order,
        incompatible,
        list(keys),
        list(elements),
        strangers,
        final,
    )


def _numbered(lists: list[list[Any]], elements: dict[Any, int]) -> tuple[list[list[int]], list[Any]]:
    """Return the lists with numbers for their elements, and the elements that nobody appended."""
    strangers: dict[Any, int] = {}
    order = [
        [elements[one] if one in elements else -1 - strangers.setdefault(one, len(strangers)) for one in seen]
        for seen in lists
    ]
    return order, list(strangers)
