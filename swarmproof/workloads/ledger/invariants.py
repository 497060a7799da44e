"""`@invariant`: a function of the locustfile that checks the application's state once, after recovery."""

import inspect
import sys
import time
from collections.abc import Callable, Sequence
from typing import Any, Final, NamedTuple, TypeVar, overload

import gevent

from swarmproof.fleet import extension  # noqa: F401  (attaches itself, so plain `locust` records and judges)
from swarmproof.fleet._final_reads.phase import READERS, FinalReader, FinalReadPhase
from swarmproof.locust_adapter.frames import is_rerun
from swarmproof.records._invariants import _BLIND, HELD, UNDECIDED, VIOLATED
from swarmproof.records._run_info import InvariantOutcome, RunInfo, update_run_info
from swarmproof.records.durations import parse_duration_s
from swarmproof.redaction import redact
from swarmproof.workloads.ledger._worker_state import WorkerState
from swarmproof.workloads.ledger.read_client import RECOVERY_S, ReadClient, describe, time_limit
from swarmproof.workloads.ledger.reading import DRAIN_S, LedgerFinalReader

F = TypeVar("F", bound=Callable[..., Any])
Login = Callable[[Any], Any]

TIMEOUT_S: Final = 60.0
_MAX_NAMED: Final = 3


class Invariant(NamedTuple):
    function: Callable[..., Any]
    takes_client: bool
    login: Login | None
    host: str | None
    timeout_s: float
    module: dict[str, Any]


_DECLARED: Final[dict[str, Invariant]] = {}
_WORKER_STATE: Final = WorkerState(lambda: {name: one.function for name, one in _DECLARED.items()})


@overload
def invariant(name: F) -> F: ...
@overload
def invariant(
    name: str | None = None, *, login: Login | None = None, host: str | None = None, timeout: str | float = TIMEOUT_S
) -> Callable[[F], F]: ...
def invariant(
    name: Any = None, *, login: Login | None = None, host: str | None = None, timeout: str | float = TIMEOUT_S
) -> Any:
    """Decorate a function `f(client)` or `f()` to run once, after the faults are healed and the ledgers are read.

        @invariant("stock is never negative")
        def stock(client):
            assert client.get("/stock").json()["count"] >= 0

    A failed assertion, or returning False, makes the verdict INVALID. Any other exception, or taking longer than
    `timeout` (seconds, or a text such as "2m"), makes it UNKNOWN. So does reading a variable that only workers have
    changed, or a load in which every write failed. `name` defaults to the function's name.

    `client` is a requests session for the users' host, or for `host`. `login(client)` runs first, and defaults to the
    login of the first ledger on the same host. Raises TypeError or ValueError for invalid arguments.
    """
    module = sys._getframe(1).f_globals
    timeout_s = parse_duration_s(timeout)
    if not timeout_s:
        raise ValueError("@invariant: timeout= must be more than 0")
    if login is not None and not callable(login):
        raise TypeError("@invariant: login= must be a function of (client)")

    def declare(function: F) -> F:
        title = getattr(function, "__name__", "") if name is None or name is function else name
        if not isinstance(title, str) or not title.strip() or not title.isprintable():
            raise ValueError('@invariant takes a name of one line, such as @invariant("stock is constant")')
        if title in _DECLARED and not is_rerun(_DECLARED[title].module, module):
            raise ValueError(f"there is already an invariant named {title!r}")
        _DECLARED[title] = Invariant(function, _takes_client(title, function), login, host, timeout_s, module)
        READERS.add(InvariantFinalReader)
        return function

    return declare(name) if callable(name) else declare


def _takes_client(title: str, function: Callable[..., Any]) -> bool:
    signature = inspect.signature(function)
    deferred = (inspect.iscoroutinefunction, inspect.isgeneratorfunction, inspect.isasyncgenfunction)
    required = [
        one
        for one in signature.parameters.values()
        if one.default is one.empty and one.kind not in (one.VAR_POSITIONAL, one.VAR_KEYWORD)
    ]
    if any(test(function) for test in deferred) or len(required) > 1 or "self" in signature.parameters:
        raise TypeError(f"the invariant {title!r} must be a plain function of (client) or of no arguments")
    return bool(required) or "client" in signature.parameters


def evaluate(one: Invariant, environment: Any) -> tuple[str, str]:
    """Run an invariant. Returns its outcome (HELD, VIOLATED or UNDECIDED) and a message."""
    logins = (ledger.login for ledger in LedgerFinalReader.ledgers.values() if ledger.login and ledger.host == one.host)
    login = one.login or next(logins, None)
    deadline, has_started = time.monotonic() + one.timeout_s, False
    overdue = f"it did not finish within {one.timeout_s:g} s; see timeout="
    with ReadClient(environment, one.host) as client:
        client.retry_until = time.monotonic() + min(RECOVERY_S, one.timeout_s / 2)
        try:
            with time_limit(lambda: overdue if time.monotonic() > deadline else ""):
                if login and one.takes_client:
                    login(client)
                has_started, client.error = True, None
                result = one.function(client) if one.takes_client else one.function()
        except Exception as error:
            if not (has_started and isinstance(error, AssertionError)):
                return UNDECIDED, describe(client.error or error)
            message = describe(error)
        else:
            if result is None and not __debug__:
                return UNDECIDED, "Python runs with -O, which removes assertions"
            if result is not None and type(result).__name__ not in ("bool", "bool_"):  # numpy has its own
                return UNDECIDED, f"it returned a value of type {type(result).__name__}; assert, or return a bool"
            if (result is None or result) and not client.error:
                return HELD, ""
            message = "it returned False"
        return (UNDECIDED, describe(client.error)) if client.error else (VIOLATED, message)


class InvariantFinalReader(FinalReader):
    """Records each invariant as undecided at the start, so that one which never runs cannot be overlooked."""

    kind = "invariants"
    rank = LedgerFinalReader.rank + 1

    def __init__(self, phase: FinalReadPhase) -> None:
        super().__init__(phase)
        self._outcomes = dict.fromkeys(_DECLARED, (UNDECIDED, "Locust ended before it had run to its end"))
        self._record()

    @classmethod
    def declared(cls, user_classes: Sequence[type]) -> list[str]:
        """Return the names of the invariants."""
        return list(_DECLARED)

    def read(self) -> None:
        """Run each invariant once, and record its outcome."""
        if not LedgerFinalReader.ledgers:
            gevent.sleep(DRAIN_S)  # the application may still be serving the last requests
        for name, one in list(_DECLARED.items()):
            self.phase.say(f"checking the invariant {name!r}")
            before = _WORKER_STATE.take(name)
            self._outcomes[name] = evaluate(one, self.phase.environment)
            if hidden := _WORKER_STATE.only_in_workers(name, before):
                self._outcomes[name] = _BLIND, redact(", ".join(hidden[:_MAX_NAMED]))
            self._record()

    def _record(self) -> None:
        entries = [
            InvariantOutcome(name=name, outcome=how, message=text) for name, (how, text) in self._outcomes.items()
        ]
        update_run_info(self.phase.run, RunInfo(invariants=entries))
