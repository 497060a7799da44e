"""The `Ledger` that a locustfile declares, and the ledgers of this process."""

import inspect
import sys
import time
from collections.abc import Callable, Iterable, Sequence
from datetime import timedelta
from typing import Any, Final

from swarmproof.core.network.grpc_codes import Code
from swarmproof.core.redaction import redact
from swarmproof.load.locust_adapter.frames import is_rerun
from swarmproof.load.process import always_record  # noqa: F401  (attaches itself, so plain `locust` records and judges)
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.durations import parse_duration_s
from swarmproof.records.histories.block_traces import GRPC_OK, status_name
from swarmproof.records.histories.entry_values import Values, values_of
from swarmproof.workloads.ledger.read_times import follow_requests, read_began
from swarmproof.workloads.ledger.readers.read_client import PROTOCOL_SCHEMES, check_user_class
from swarmproof.workloads.ledger.readers.reading import LedgerFinalReader, register
from swarmproof.workloads.ledger.recording.attempts import Statuses
from swarmproof.workloads.ledger.recording.edits import Edit
from swarmproof.workloads.ledger.recording.untracked import collect_untracked
from swarmproof.workloads.ledger.recording.write import Write, Writer, key_text

MAX_NAME_LENGTH: Final = 64
_SCHEMES: Final = ("http://", "https://", "grpc://", "grpcs://", *PROTOCOL_SCHEMES)
_NO_VALUE: Final[Any] = object()

#: By name, in the order of declaration: a ledger comes after the one that it follows.
LEDGERS: Final[dict[str, Ledger]] = {}


class Ledger:
    """Records an application's writes, and checks after the load that each acknowledged one exists exactly once.

        orders = Ledger("orders", read=lambda client: [row["ref"] for row in client.get("/orders").json()])

        with orders.write() as ref:  # in a task
            self.client.post("/orders", json={"ref": ref})

    `name` identifies the ledger in the result. Pass one reader:

    - `read(client)` returns or yields the refs or ids that exist.
    - `lookup(client, key)` returns the ref stored under an id or ref, None if there is none, or the number of matches.
    - To check values too, pass `entries(client)`, which gives pairs of a ref or id and its value, or
      `entry(client, key)`, which returns one value or None.
    - `listen(client)` runs throughout the test and yields each ref or id that arrives, as in a notification.

    `client` is a requests session for the users' host, or for `host`; `login(client)` runs first. For a gRPC host,
    `client.channel` takes generated stubs. With TCP or WebSocket users, `client` has the methods of their client, on a
    connection of its own after `on_connect`; `user` selects one of several classes. The other arguments are:

    - `complete=True` declares that the reader returns all rows, so that a short list is never taken for one page.
    - `harmless` lists requests outside the blocks, such as "POST /orders/{id}/pay", that neither delete nor change an
      entry.
    - `within` is the time allowed for asynchronous work: seconds, a text such as "30s", or a timedelta.
    - `follows` requires one entry for each entry found in another ledger.
    - `acknowledged` and `refused` list HTTP statuses, `grpc.StatusCode`s or RPC error codes that mean that the write
      was, or certainly was not, applied.

    Declare each ledger once, at the top level of a module. Raises TypeError or ValueError for invalid arguments.
    """

    def __init__(
        self,
        name: str,
        *,
        read: Callable[[Any], Iterable[Any]] | None = None,
        lookup: Callable[[Any, Any], Any] | None = None,
        login: Callable[[Any], Any] | None = None,
        host: str | None = None,
        within: str | float | timedelta | None = None,
        follows: Ledger | None = None,
        acknowledged: Any = (),
        refused: Any = (),
        entries: Callable[[Any], Iterable[Any]] | None = None,
        entry: Callable[[Any, Any], Any] | None = None,
        listen: Callable[[Any], Iterable[Any]] | None = None,
        user: type | None = None,
        complete: bool = False,
        harmless: Sequence[str] = (),
    ) -> None:
        self.name = name
        readers = {"read": read, "lookup": lookup, "entries": entries, "entry": entry, "listen": listen}
        self.readers: dict[str, Any] = {argument: one for argument, one in readers.items() if one is not None}
        self.read = next((one for one in (read, entries, listen) if one is not None), None)
        self.lookup, self.login = entry if lookup is None else lookup, login
        self.has_values = entries is not None or entry is not None
        #: Whether a stale read is only noted.
        self._reads_may_be_stale = False
        #: For a `Resource`: what proves its reader, and is told of each read.
        self.driver: Any = None
        self.host, self.user, self.complete = host, user, complete
        self.follows = follows
        self._module = sys._getframe(1).f_globals
        self._writer: Writer | None = None
        try:
            self.within_s = _seconds(within)
            self.acknowledged, self.acknowledged_codes = _statuses("acknowledged", acknowledged)
            self.refused, self.refused_codes = _statuses("refused", refused)
            self.harmless = _requests(harmless)
            self._validate()
        except (TypeError, ValueError) as error:
            raise type(error)(f"{self!r}: {error}") from None
        LEDGERS[name] = self
        register(self)
        collect_untracked()
        if self.has_values:
            follow_requests()

    def write(self, ref: object = None, *, value: object = _NO_VALUE) -> Write:
        """`with ledger.write() as ref:` records all attempts in the block as one write.

        Pass `ref` to use a unique value of your own instead of a generated one. `value` is what the entry must hold
        until it is changed; each key of a dict is a field of its own. Errors: TypeError, ValueError.
        """
        values = None if value is _NO_VALUE else self._values_of(value, "write(value=)")
        writer = self._writer
        if writer is None or writer.log is None or values is not None:
            writer = self.writer_for("write", is_edit=values is not None)
        return Write(writer, ref, _caller(), values)

    def change(self, ref: object, value: object) -> Write:
        """`with ledger.change(ref, value):` records all attempts in the block as one edit of that entry.

        `ref` may be the entry's assigned id. A dict changes only its own fields. Errors: TypeError, ValueError.
        """
        values = self._values_of(value, "change()")
        return Edit(self.writer_for("change", is_edit=True), ref, _caller(), values)

    def delete(self, ref: object) -> Write:
        """`with ledger.delete(ref):` records all attempts in the block as one deletion of that entry."""
        return Edit(self.writer_for("delete", is_edit=True), ref, _caller(), None)

    def saw(self, ref: object, value: object, *, since: float | None = None) -> None:
        """Record the value that a read returned for an entry; None if the entry was absent.

        The read must include every edit that was acknowledged before it began. That is taken to be when the user's
        latest reading request began, unless `since` gives it as `time.monotonic()`. Errors: TypeError, ValueError.
        """
        values, key = self._values_of(value, "saw()"), key_text(self.name, "a ref or id", ref)
        if since is not None and not 0 <= since <= time.monotonic():
            raise ValueError(f"{self!r}: since= must be an earlier result of time.monotonic()")
        began_ns, request = read_began(self.name, key) if since is None else (int(since * 1e9), "")
        # A `listen` function runs in the master, which has no users' records.
        has_users = recorder.events is not None or self.follows is not None
        readers_log = None if has_users else LedgerFinalReader.log_of(self.name)
        if log := readers_log or self.writer_for("saw", is_edit=True).log:
            log.saw(key, values, time.monotonic_ns() - began_ns if began_ns else None, redact(request))

    def _values_of(self, value: object, call: str) -> Values:
        if not self.has_values:
            raise TypeError(f"{self!r}: {call} needs a reader that returns values; pass entries= or entry=")
        try:
            return values_of(value)
        except (TypeError, ValueError) as error:
            raise type(error)(f"{self!r}: {error}") from None

    def writer_for(self, call: str, *, is_edit: bool) -> Writer:
        """Internal: return the writer that records into this ledger."""
        if self.follows is not None:
            raise TypeError(f"{self!r} has no writes of its own; call {call}() on {self.follows!r}, which it follows")
        if self._writer is None or not self._writer.is_current:
            statuses = Statuses(
                self.acknowledged, self.refused, self.within_s is not None, self.acknowledged_codes, self.refused_codes
            )
            self._writer = Writer(self.name, statuses, self.within_s)
        if is_edit:
            self._writer.declare_edits(reads_may_be_stale=self._reads_may_be_stale)
        return self._writer

    def __repr__(self) -> str:
        return f"Ledger({self.name!r})"

    def _validate(self) -> None:
        if not isinstance(self.name, str):
            raise TypeError('the first argument is a name, such as "orders"')
        if not self.name.strip() or not self.name.isprintable() or len(self.name) > MAX_NAME_LENGTH:
            raise ValueError(f"the name must have 1 to {MAX_NAME_LENGTH} printable characters")
        if self.name in LEDGERS and not is_rerun(LEDGERS[self.name]._module, self._module):
            raise ValueError("this name is already in use; declare each ledger once, at the top level of a module")
        if not self.readers:
            raise TypeError("pass read=, which lists the refs that exist, or lookup=, which looks for one")
        if len(self.readers) > 1:
            first, second, *_ = self.readers
            raise TypeError(f"pass either {first}= or {second}=, not both")
        for argument, function in self.readers.items():
            check_function(argument, function, "client", *(["key"] if self.read is None else []))
        if "listen" in self.readers and self.within_s is None:
            raise ValueError('listen= needs the time in which a message must arrive, such as within="3s"')
        if not isinstance(self.complete, bool):
            raise TypeError("complete= is True or False")
        check_function("login", self.login, "client")
        if self.host is not None and not (isinstance(self.host, str) and self.host.startswith(_SCHEMES)):
            raise ValueError(f"host= must be a URL that starts with one of {', '.join(_SCHEMES)}")
        check_user_class(self.user)
        if self.follows is not None and not isinstance(self.follows, Ledger):
            raise TypeError(f"follows= takes a Ledger object, not {type(self.follows).__name__}")
        if self.follows is not None and (
            self.acknowledged or self.refused or self.acknowledged_codes or self.refused_codes
        ):
            raise ValueError("a ledger with follows= has no writes, so acknowledged= and refused= do not apply")
        if both := {
            *map(status_name, self.acknowledged & self.refused),
            *self.acknowledged_codes & self.refused_codes,
        }:
            raise ValueError(f"status {min(both)} is in both acknowledged= and refused=")


def _caller() -> tuple[str, int]:
    frame = sys._getframe(2)
    return frame.f_code.co_filename, frame.f_lineno


def _requests(given: Any) -> tuple[str, ...]:
    if not isinstance(given, list | tuple) or not all(isinstance(name, str) and " " in name.strip() for name in given):
        raise TypeError('harmless= is a list of requests, such as ["POST /orders/{id}/pay"]')
    return tuple(given)


def _seconds(within: str | float | timedelta | None) -> float | None:
    if within is None:
        return None
    try:
        seconds = parse_duration_s(within.total_seconds() if isinstance(within, timedelta) else within)
    except ValueError as error:
        raise ValueError(f"within=: {error}") from None
    if not seconds:
        raise ValueError("within= must be more than 0; omit it for synchronous writes")
    return seconds


def _statuses(argument: str, given: Any) -> tuple[frozenset[int], frozenset[str]]:
    """Return what a list means as HTTP or gRPC statuses, and as the error codes of other protocols."""
    statuses, codes = set(), set()
    for item in given if isinstance(given, Iterable) and not isinstance(given, str | bytes) else [given]:
        if type(item) is getattr(sys.modules.get("grpc"), "StatusCode", None):
            if argument == "refused" and item.name == "OK":
                raise ValueError("refused= cannot have the status OK")
            statuses.add(GRPC_OK + Code[item.name])
        elif isinstance(item, int) and not isinstance(item, bool):
            statuses.update([int(item)] if 200 <= item <= 599 else [])
            codes.add(str(int(item)))
        elif isinstance(item, str) and item and not item[0].isdigit():
            codes.add(str.__str__(item))
        else:
            raise ValueError(
                f"{argument}= takes HTTP statuses as integers, grpc.StatusCode, or error codes as integers or words, "
                f"not {item!r}"
            )
    return frozenset(statuses), frozenset(codes)


def check_function(argument: str, function: Any, *parameters: str) -> None:
    if function is None:
        return
    expected = f"{argument}= must be a function of ({', '.join(parameters)})"
    if not callable(function):
        raise TypeError(f"{expected}, not {type(function).__name__}")
    if inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function):
        raise TypeError(f"{expected}, and cannot be async")
    try:
        inspect.signature(function).bind(*parameters)
    except TypeError as error:
        raise TypeError(f"{expected}: {error}") from None
    except ValueError:  # a builtin without a signature
        pass
