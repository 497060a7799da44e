"""Reads, writes and compare-and-swaps of others as the operations that the judge of keys knows."""

from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any, Final

from swarmproof.judge.foreign.error_names import ABSENT, COMPARED, error_name
from swarmproof.judge.foreign.events import Event, is_pair
from swarmproof.judge.wording import plural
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
    translator = _Translator(keys_in_values, initial, absent)
    for identity, event in enumerate(events, 1):
        made, value = translator.begin(identity, event)
        if initial is not None and made.key not in begun:
            begun.add(made.key)
            yield _written_before(made.key, initial, -len(begun))
        if translator.complete(made, event, value):
            yield made
    if omissions is not None:
        omissions += translator.omissions()


class _Translator:
    """Makes an operation of each event of one history, and counts what it has to leave out."""

    def __init__(self, keys_in_values: bool, initial: str | None, absent: Any) -> None:
        self._keys_in_values, self._initial, self._absent = keys_in_values, initial, absent
        self._clients: dict[Any, int] = {}
        self._texts = TypedTexts()
        self._appended: set[str] = set()
        self._nil_reads = self._unclear_refusals = 0

    def begin(self, identity: int, event: Event) -> tuple[Operation, Any]:
        """Return the operation without its values, and the event's value without its key."""
        op = OPERATIONS.get(event.what)
        if op is None:
            raise HistoryError(f"the keys model has no operation {event.what!r}; --model names another model")
        key, value = event.key, event.value
        if self._keys_in_values:
            if not is_pair(value):
                raise HistoryError(f"{event.what} {value!r}: the other values are pairs of a key and a value")
            key, value = value
        who = ("nobody", identity) if event.client is None else event.client  # whoever is not named has no session
        made = Operation(
            identity,
            self._clients.setdefault(who, len(self._clients)),
            op,
            ONLY_KEY if key is None else self._text(key) or "",
            call_ns=event.call_ns,
            return_ns=event.return_ns,
            status=event.status,
            final=event.final and op == "get",
        )
        return made, value

    def complete(self, made: Operation, event: Event, value: Any) -> bool:
        """Fill in what the operation wrote and read. Return False if it must be left out."""
        if made.op == "get":
            return self._complete_read(made, event, value if event.told else None)  # a call's value was not read
        if made.op == "cas":
            self._complete_cas(made, event, value)
        elif made.op == "append":
            self._appended.add(made.key)
            made.value = as_text(value)
        elif made.op == "put":
            made.value = self._text(value, made.key)
        return True

    def omissions(self) -> Iterator[str]:
        if count := self._unclear_refusals:
            yield f"what {count} failed cas saw (if the value differed, name the error :precondition-failed)"
        if count := self._nil_reads:
            yield f"{plural(count, 'read')} of nil (if nil means that the key was absent, add --initial nil)"

    def _complete_read(self, made: Operation, event: Event, value: Any) -> bool:
        if event.status == FAIL and event.return_ns is not None and self._says_absent(error_name(event.error)):
            made.status = OK
        elif event.status == OK and value is None and self._absent is not None:
            self._nil_reads += 1
            return False
        elif made.key in self._appended and isinstance(value, list):
            raise HistoryError(
                f"{made.key!r} is read as a list, but append joins strings: record lists as transactions"
            )
        made.out = self._text(value, made.key)
        return True

    def _complete_cas(self, made: Operation, event: Event, value: Any) -> None:
        if not is_pair(value):
            raise HistoryError(f"cas {value!r}: a cas needs an expected value and a new value")
        made.expect, made.value = self._text(value[0], made.key), self._text(value[1], made.key)
        made.ok = True if event.status == OK else None
        if event.status == FAIL and (error := error_name(event.error)):
            found_absent = self._says_absent(error)
            if COMPARED.fullmatch(error) or (found_absent and made.expect is not None):
                made.status, made.ok, made.untold = OK, False, not found_absent
            elif COMPARED.search(str(event.error).lower()):
                self._unclear_refusals += 1

    def _says_absent(self, error: str) -> bool:
        return bool(error and self._initial is None and ABSENT.fullmatch(error))

    def _text(self, value: Any, key: str | None = None) -> str | None:
        try:
            return None if key is not None and value == self._absent else self._texts.text(value, key)
        except ValueError as error:
            raise HistoryError(str(error)) from error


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
