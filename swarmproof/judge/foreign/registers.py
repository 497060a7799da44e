"""Reads, writes and compare-and-swaps of others as the operations that the judge of keys knows."""

from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any, Final

from swarmproof.judge.foreign.error_names import ABSENT, COMPARED, error_name
from swarmproof.judge.foreign.events import Event, is_pair
from swarmproof.judge.verdict import plural
from swarmproof.records.histories.jsonl import JsonLines
from swarmproof.records.histories.operations import FAIL, OK, HistoryError, Operation
from swarmproof.records.storage.values import TypedTexts, as_text

OPERATIONS: Final = {
    "read": "get",
    "get": "get",
    "write": "put",
    "put": "put",
    "set": "put",
    "cas": "cas",
    "append": "append",
    "delete": "delete",
    "remove": "delete",
}

#: The key of histories about a single one.
ONLY_KEY: Final = "register"

#: No value at all stands for an absent key.
UNSAID: Final = object()

#: Before everything else: what a key held when the history began.
_BEFORE: Final = (-2, -1)


def operations(
    events: Iterable[Event],
    *,
    keys_in_values: bool = False,
    initial: str | None = None,
    absent: Any = UNSAID,
    omissions: list[str] | None = None,
) -> Iterator[Operation]:
    """Operations of a key-value store. `initial`: what every key held at first, unless it was absent.

    `absent`: what a read of an absent key gives. Without it, an answered read of nothing is left out: a recorder that
    does not know what was read writes the same. `omissions` gets a phrase about those. Errors: HistoryError.
    """
    begun: set[str] = set()
    clients: dict[Any, int] = {}
    texts = TypedTexts()
    appended: set[str] = set()
    nil_reads = unclear = 0

    def text(value: Any, key: str | None = None) -> str | None:
        try:
            return None if key is not None and value == absent else texts.text(value, key)
        except ValueError as error:
            raise HistoryError(str(error)) from error

    for identity, event in enumerate(events, 1):
        op = OPERATIONS.get(event.what)
        if op is None:
            raise HistoryError(f"the keys model has no operation {event.what!r}; --model names another model")
        key, value = event.key, event.value
        if keys_in_values:
            if not is_pair(value):
                raise HistoryError(f"{event.what} {value!r}: the other values are pairs of a key and a value")
            key, value = value
        name = ONLY_KEY if key is None else text(key) or ""
        if initial is not None and name not in begun:
            begun.add(name)
            yield _written_before(name, initial, -len(begun))
        who = ("nobody", identity) if event.client is None else event.client  # whoever is not named has no session
        made = Operation(
            identity,
            clients.setdefault(who, len(clients)),
            op,
            name,
            call_ns=event.call_ns,
            return_ns=event.return_ns,
            status=event.status,
            final=event.final and op == "get",
        )
        error = error_name(event.error) if event.status == FAIL else ""
        found_absent = error and initial is None and ABSENT.fullmatch(error)
        if op == "get":
            value = value if event.told else None  # what the call carried was not read
            if found_absent and event.return_ns is not None:
                made.status = OK
            elif event.status == OK and value is None and absent is not None:
                nil_reads += 1
                continue
            elif name in appended and isinstance(value, list):
                raise HistoryError(
                    f"{name!r} is read as a list, but append joins strings: record lists as transactions"
                )
            made.out = text(value, name)
        elif op == "cas":
            if not is_pair(value):
                raise HistoryError(f"cas {value!r}: a cas needs an expected value and a new value")
            made.expect, made.value = text(value[0], name), text(value[1], name)
            made.ok = True if event.status == OK else None
            if COMPARED.fullmatch(error) or (found_absent and made.expect is not None):
                made.status, made.ok, made.untold = OK, False, not found_absent
            elif error and COMPARED.search(str(event.error).lower()):
                unclear += 1
        elif op == "append":
            appended.add(name)
            made.value = as_text(value)
        elif op == "put":
            made.value = text(value, name)
        yield made
    if unclear and omissions is not None:
        omissions.append(f"what {unclear} failed cas saw (if the value differed, name the error :precondition-failed)")
    if nil_reads and omissions is not None:
        omissions.append(
            f"{plural(nil_reads, 'read')} of nil (if nil means that the key was absent, add --initial nil)"
        )


class HeldAtFirst(JsonLines):
    """A history of our own whose keys all held this value when it began; None: they were absent."""

    def __init__(self, path: Path, initial: str | None) -> None:
        super().__init__(path)
        self._initial = initial

    def __iter__(self) -> Iterator[Operation]:
        begun: set[str] = set()
        for operation in super().__iter__():
            if self._initial is not None and operation.key not in begun:
                begun.add(operation.key)
                yield _written_before(operation.key, self._initial, -len(begun))
            yield operation


def _written_before(key: str, value: str, identity: int) -> Operation:
    """The initial value, as a write before all others."""
    call_ns, return_ns = _BEFORE
    return Operation(identity, -1, "put", key, value=value, call_ns=call_ns, return_ns=return_ns, status=OK)
