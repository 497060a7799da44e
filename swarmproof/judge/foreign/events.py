"""What every history tells, whoever recorded it: who asked for what, when, and what came of it."""

import re
from collections.abc import Container, Iterable, Iterator
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import partial
from typing import Any, Final, NamedTuple

from swarmproof.records.histories.operations import FAIL, INFO, OK, HistoryError

INVOKE: Final = "invoke"
#: What is done by an entry that does not say it.
UNNAMED: Final = "txn"
#: The process under whose name faults are recorded.
NEMESIS: Final = "nemesis"

READS: Final = ("read", "get", "dequeue", "receive", "drain")
#: Operations whose answer can only repeat the value of the call.
WRITES: Final = ("write", "put", "set", "cas", "append", "add", "broadcast", "enqueue", "send")

#: Threads that write to one recorder may be noted a little out of turn; what is more has been sorted otherwise.
_OUT_OF_TURN_NS: Final = 1_000_000_000

#: As a text, the same number is written in one way only.
_NUMBER: Final = re.compile(r"0|-?[1-9][0-9]{0,18}")

#: Numbers are kept in 64 bits.
LARGEST: Final = (1 << 63) - 1


class Event(NamedTuple):
    """One recorded operation with its outcome."""

    #: Identifies the client that sent it.
    client: Any
    #: The operation's name, such as "read".
    what: str
    #: The value of the reply if it had one, or else that of the request.
    value: Any
    #: When it was sent, in nanoseconds.
    call_ns: int
    #: When it was answered, in nanoseconds; None if the outcome is unknown.
    return_ns: int | None
    #: "ok" (acknowledged), "fail" (certainly not applied) or "info" (it may have been applied).
    status: str
    #: Whether `value` comes from the reply. If not, a read is no evidence.
    told: bool = True
    #: The key, list, queue or other object that it acted on.
    key: Any = None
    #: The error's text, unless the status is "ok".
    error: Any = None
    #: Whether it is a final read, made after the load had ended and all faults were healed.
    final: bool = False
    #: The number of the node that answered, from 1.
    node: int | None = None


#: Makes an Event of a tuple with all its fields, in a third of the time.
made_event: Final = partial(tuple.__new__, Event)


@dataclass(slots=True)
class Entry:
    """One line of a recorder that writes down calls and outcomes apart, as Jepsen does."""

    process: Any
    kind: str
    what: str
    value: Any
    time: Any = None
    key: Any = None
    error: Any = None
    final: bool = False
    index: Any = None


class KeyedAnswer(list[Any]):
    """A pair that answers a read of `[key nil]`: that key and its value."""


class PlainAnswer(list[Any]):
    """A pair that answers a read which named no key: the value itself."""


def is_pair(value: Any) -> bool:
    return isinstance(value, list) and len(value) == 2


def is_steps(value: Any) -> bool:
    """Whether this is what a transaction does: [what, key, value], one after another."""
    return (
        isinstance(value, list)
        and bool(value)
        and all(isinstance(step, list) and len(step) in (2, 3) and step[0] in ("r", "w", "append") for step in value)
    )


def mixed(read: Any, written: Container[Any]) -> str:
    """Why nothing can be said of a value that was read, if it was written as a text and read as a number or so."""
    if isinstance(read, str):
        other: Any = int(read) if _NUMBER.fullmatch(read) else None
    else:
        other = str(read) if type(read) is int else None
    if other is None or other not in written:
        return ""
    return f"{other!r} was written and {read!r} read: write numbers as numbers everywhere, or as strings"


def moment_ns(time: Any) -> int | None:
    """A time as people write it, in ns: whole numbers are ns, others seconds, a text is ISO 8601.

    Errors: HistoryError.
    """
    if time is None or (isinstance(time, int) and not isinstance(time, bool)):
        return time
    try:
        if isinstance(time, float):
            return round(time * 1e9)
        if isinstance(time, str):
            moment = datetime.fromisoformat(time)
            since = (moment if moment.tzinfo else moment.replace(tzinfo=UTC)) - datetime(1970, 1, 1, tzinfo=UTC)
            return ((since.days * 86_400 + since.seconds) * 1_000_000 + since.microseconds) * 1000
    except ValueError, OverflowError:
        pass
    raise HistoryError(
        f"{time!r} is not a time: write whole nanoseconds, seconds with a point, or 2026-01-31T12:00:00.5"
    )


class _Clock:
    """Moments in the order of the entries. No two are the same: what stands later happened later."""

    def __init__(self) -> None:
        self._last_ns = -1
        self._index = -1
        self._is_indexed = True  # rising indexes confirm the order of the entries

    def __call__(self, entry: Entry) -> int:
        time = entry.time
        if self._is_indexed:
            self._is_indexed, self._index = type(entry.index) is int and entry.index > self._index, entry.index
        told_ns = moment_ns(time)
        may_be_early = self._is_indexed or entry.kind == INVOKE  # Jepsen may give a call its scheduled time
        if told_ns is not None and told_ns + _OUT_OF_TURN_NS < self._last_ns and not may_be_early:
            behind_s = (self._last_ns - told_ns) / 1e9
            raise HistoryError(f"its time runs backwards by {behind_s:.3g} s: sort the entries by time")
        self._last_ns = self._last_ns + 1 if told_ns is None else max(told_ns, self._last_ns + 1)
        if self._last_ns > LARGEST:
            raise HistoryError(
                f"the time {time!r} is too large: whole numbers are nanoseconds, those with a point seconds"
            )
        return self._last_ns


def paired(entries: Iterable[Entry]) -> Iterator[Event]:
    """Each call with its outcome; those without one at the end, as unknown. Errors: HistoryError with the entry."""
    under_way: dict[Any, tuple[Entry, int]] = {}
    clock = _Clock()
    has_calls, alone = False, ""  # short histories have outcomes alone; `alone` says of the first one whose it is
    for number, entry in enumerate(entries, 1):
        process = entry.process
        if process == NEMESIS:
            continue
        try:
            now_ns = clock(entry)
        except HistoryError as error:
            raise HistoryError(f"entry {number}: {error}") from error
        if entry.kind == INVOKE:
            if process in under_way:
                if process is None:  # a history that names nobody: whoever has not been answered is somebody else
                    yield _without_outcome(*under_way.pop(process))
                else:
                    raise HistoryError(
                        f"entry {number}: process {process} calls {entry.what} while its {under_way[process][0].what} "
                        "is still in flight: a process runs one operation at a time"
                    )
            under_way[process] = entry, now_ns
            has_calls = True
            if alone:
                raise HistoryError(_call_is_missing(alone))
            continue
        if entry.kind not in (OK, FAIL, INFO):
            raise HistoryError(f"entry {number}: type must be invoke, ok, fail or info, not {entry.kind!r}")
        call, call_ns = under_way.pop(process, (None, 0))
        if call is None:
            if entry.kind == INFO and entry.value is None:
                continue  # a remark, no outcome of anything
            if entry.kind != INFO:
                alone = alone or f"entry {number}: {_named(process)} ends a {entry.what}"
                if has_calls:
                    raise HistoryError(_call_is_missing(alone))
            call, call_ns = entry, now_ns
        yield _with_outcome(call, call_ns, entry, now_ns, number)
    for call, call_ns in under_way.values():
        yield _without_outcome(call, call_ns)


def _with_outcome(call: Entry, call_ns: int, entry: Entry, return_ns: int, number: int) -> Event:
    """Join a call and the entry that ends it. Errors: HistoryError if they do not belong together."""
    if entry.what != call.what and UNNAMED not in (entry.what, call.what):
        raise HistoryError(f"entry {number}: {_named(entry.process)} ends a {entry.what}, but had called {call.what}")
    told = entry.kind == OK and entry.value is not None
    return Event(
        entry.process,
        call.what,
        _answer(call, entry, number) if told else call.value,
        call_ns,
        None if entry.kind == INFO else return_ns,
        entry.kind,
        told,
        entry.key if call.key is None else call.key,
        entry.error,
        call.final or entry.final,
    )


def _answer(call: Entry, entry: Entry, number: int) -> Any:
    """The value of an acknowledged operation. Errors: HistoryError if it answers something else than the call."""
    asked, answer = call.value, entry.value
    if call is entry:
        return answer
    if call.key != entry.key and None not in (call.key, entry.key):
        asked, answer, fits = call.key, entry.key, False
    elif asked is None:
        return PlainAnswer(answer) if call.what in READS and is_pair(answer) else answer
    elif call.what in READS and is_pair(asked) and asked[1] is None:
        if is_pair(answer) and answer[0] == asked[0]:
            return KeyedAnswer(answer)
        fits = isinstance(answer, list) and not is_pair(answer)  # a set, without its key
    elif call.what in WRITES:
        fits = _fills_in(asked, answer)
    else:
        fits = _has_same_steps(asked, answer) or not is_steps(asked)
    if not fits:
        raise HistoryError(
            f"entry {number}: the answer {answer!r:.100} does not fit the call {call.what} {asked!r:.100}: "
            "an answer must repeat the keys and the written values of its call"
        )
    return answer


def _fills_in(asked: Any, answer: Any) -> bool:
    """Whether both are equal, except where the call left a value open."""
    if asked is None or asked == answer:
        return True
    return type(asked) is type(answer) is list and len(asked) == len(answer) and all(map(_fills_in, asked, answer))


def _has_same_steps(asked: Any, answer: Any) -> bool:
    try:
        for step, done in zip(asked, answer, strict=True):
            if step != done and not (step[0] == done[0] == "r" and step[1] == done[1]) and not _fills_in(step, done):
                # Reads alone may be answered in any order.
                keys = [{one[1] for one in steps} for steps in (asked, answer)]
                return keys[0] == keys[1] and all(one[0] == "r" for one in (*asked, *answer))
    except TypeError, ValueError, LookupError:
        return False
    return True


def _named(process: Any) -> str:
    return "a process without a name" if process is None else f"process {process}"


def _call_is_missing(outcome: str) -> str:
    """Nobody knows when it began, so it might convict an honest store."""
    return f"{outcome} without invoking it: the start of the history is truncated, or an entry is missing"


def _without_outcome(call: Entry, call_ns: int) -> Event:
    return Event(call.process, call.what, call.value, call_ns, None, INFO, told=False, key=call.key, final=call.final)
