"""The `Ledger` that a locustfile declares, and the ledgers of this process."""

import inspect
import sys
from collections.abc import Callable, Iterable
from datetime import timedelta
from typing import Any, Final

from swarmproof.fleet import extension  # noqa: F401  (attaches itself, so plain `locust` records and judges)
from swarmproof.locust_adapter.frames import is_rerun
from swarmproof.records.durations import parse_duration_s
from swarmproof.workloads.ledger.attempts import Statuses
from swarmproof.workloads.ledger.reading import register
from swarmproof.workloads.ledger.write import Write, Writer

MAX_NAME_LENGTH: Final = 64

#: By name, in the order of declaration: a ledger comes after the one that it follows.
LEDGERS: Final[dict[str, "Ledger"]] = {}


class Ledger:
    """Records an application's writes, and checks after the load that each acknowledged one exists exactly once.

        orders = Ledger("orders", read=lambda client: [row["ref"] for row in client.get("/orders").json()])

        with orders.write() as ref:  # in a task
            self.client.post("/orders", json={"ref": ref})

    Pass one of two readers. `read(client)` returns or yields the refs or ids that exist. `lookup(client, key)` returns
    the ref stored under an id or ref, None if there is none, or the number of matches. `client` is a requests session
    for the users' host, or for `host`; `login(client)` runs first.

    `within` is the time allowed for asynchronous work: seconds, a text such as "30s", or a timedelta. `follows`
    requires one entry for each entry found in another ledger. `acknowledged` and `refused` list HTTP statuses that mean
    that the write was, or certainly was not, applied.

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
        follows: "Ledger | None" = None,
        acknowledged: int | Iterable[int] = (),
        refused: int | Iterable[int] = (),
    ) -> None:
        self.name = name
        self.read, self.lookup, self.login = read, lookup, login
        self.host = host
        self.follows = follows
        self._module = sys._getframe(1).f_globals
        self._writer: Writer | None = None
        try:
            self.within_s = _seconds(within)
            self.acknowledged = _statuses("acknowledged", acknowledged)
            self.refused = _statuses("refused", refused)
            self._validate()
        except (TypeError, ValueError) as error:
            raise type(error)(f"{self!r}: {error}") from None
        LEDGERS[name] = self
        register(self)

    def write(self, ref: object = None) -> Write:
        """`with ledger.write() as ref:` records all attempts in the block as one write.

        Pass `ref` to use a unique value of your own instead of a generated one. Errors: TypeError, ValueError.
        """
        if self.follows is not None:
            raise TypeError(f"{self!r} has no writes of its own; call write() on {self.follows!r}, which it follows")
        if self._writer is None or not self._writer.is_current:
            statuses = Statuses(self.acknowledged, self.refused, self.within_s is not None)
            self._writer = Writer(self.name, statuses, self.within_s)
        caller = sys._getframe(1)
        return Write(self._writer, ref, (caller.f_code.co_filename, caller.f_lineno))

    def __repr__(self) -> str:
        return f"Ledger({self.name!r})"

    def _validate(self) -> None:
        if not isinstance(self.name, str):
            raise TypeError('the first argument is a name, such as "orders"')
        if not self.name.strip() or not self.name.isprintable() or len(self.name) > MAX_NAME_LENGTH:
            raise ValueError(f"the name must have 1 to {MAX_NAME_LENGTH} printable characters")
        if self.name in LEDGERS and not is_rerun(LEDGERS[self.name]._module, self._module):
            raise ValueError("this name is already in use; declare each ledger once, at the top level of a module")
        if self.read is None and self.lookup is None:
            raise TypeError("pass read=, which lists the refs that exist, or lookup=, which looks for one")
        if self.read is not None and self.lookup is not None:
            raise TypeError("pass either read= or lookup=, not both")
        _check_function("read", self.read, "client")
        _check_function("lookup", self.lookup, "client", "key")
        _check_function("login", self.login, "client")
        if self.host is not None and not (isinstance(self.host, str) and self.host.startswith(("http://", "https://"))):
            raise ValueError("host= must be a URL that starts with http:// or https://")
        if self.follows is not None and not isinstance(self.follows, Ledger):
            raise TypeError(f"follows= takes a Ledger object, not {type(self.follows).__name__}")
        if self.follows is not None and (self.acknowledged or self.refused):
            raise ValueError("a ledger with follows= has no writes, so acknowledged= and refused= do not apply")
        if both := self.acknowledged & self.refused:
            raise ValueError(f"status {min(both)} is in both acknowledged= and refused=")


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


def _statuses(argument: str, given: Any) -> frozenset[int]:
    statuses = list(given) if isinstance(given, Iterable) and not isinstance(given, str | bytes) else [given]
    for status in statuses:
        if not isinstance(status, int) or not 200 <= status <= 599:
            raise ValueError(f"{argument}= takes HTTP statuses, integers from 200 to 599, not {status!r}")
    return frozenset(map(int, statuses))


def _check_function(argument: str, function: Any, *parameters: str) -> None:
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
