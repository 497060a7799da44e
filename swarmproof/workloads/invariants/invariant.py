"""`@invariant`: a function of the locustfile that checks the application's state after recovery."""

import contextlib
import inspect
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from fnmatch import fnmatchcase
from functools import partial
from itertools import takewhile
from typing import TYPE_CHECKING, Any, Final, NamedTuple, overload

import gevent

from swarmproof.core.message import Message
from swarmproof.core.redaction import redact
from swarmproof.load.final_reading.phase import READERS, FinalReader, FinalReadPhase
from swarmproof.load.fleet.distributed.worker_files import WORKER_FILES
from swarmproof.load.locust_adapter.frames import is_rerun
from swarmproof.load.process import always_record  # noqa: F401  (attaches itself, so plain `locust` records and judges)
from swarmproof.load.rehearsal.hooks import Rehearsal, note_exception
from swarmproof.load.script.background_errors import background_errors
from swarmproof.records.durations import parse_duration_s
from swarmproof.records.run.invariants import BLIND, HELD, UNDECIDED, VIOLATED
from swarmproof.records.run.run_info import InvariantOutcome, RunInfo, read_run_info, update_run_info
from swarmproof.workloads.invariants.client import InvariantClient
from swarmproof.workloads.invariants.load_effects import LoadWatch, Page
from swarmproof.workloads.invariants.script_state import ScriptState
from swarmproof.workloads.invariants.worker_state import WorkerState
from swarmproof.workloads.ledger.readers.read_client import (
    RECOVERY_S,
    ReadError,
    check_user_class,
    problem_of,
    run_login,
    time_limit,
)
from swarmproof.workloads.ledger.readers.reading import DRAIN_S, LedgerFinalReader

if TYPE_CHECKING:
    from locust.env import Environment

Login = Callable[[Any], Any]

TIMEOUT_S: Final = 60.0
_MAX_NAMED: Final = 3
#: Reads are repeated this often on new connections, so that a load balancer shows each instance. Slow ones are repeated
#: for so long, but at least a few times.
_REPEATS: Final = 12
_REPEATS_S: Final = 3.0
_FEW_REPEATS: Final = 2
#: The methods of `client` that can send a request other than GET.
_WRITING_METHODS: Final = frozenset({"post", "put", "patch", "delete", "request", "send"})


class Invariant(NamedTuple):
    function: Callable[..., Any]
    takes_client: bool
    login: Login | None
    host: str | None
    timeout_s: float
    module: dict[str, Any]
    user: type | None = None
    redirects: tuple[str, ...] = ()
    shares: tuple[str, ...] = ()


_DECLARED: Final[dict[str, Invariant]] = {}
_WORKER_STATE: Final = WorkerState(lambda: {name: one.function for name, one in _DECLARED.items()})


def _pages_to_compare(place: str) -> list[Page]:
    """Return the paths of the invariants that only send GET; none if a redirect to `place` is known to be a success."""
    pages: list[Page] = []
    for declared in _DECLARED.values():
        state = ScriptState(declared.function)
        if declared.takes_client and not state.may_write and state.attributes.isdisjoint(_WRITING_METHODS):
            pages += [(declared.host, text) for text in sorted(state.texts) if text.startswith("/")]
    known = [path for _, path in pages] + [path for declared in _DECLARED.values() for path in declared.redirects]
    return [] if any(fnmatchcase(place, path) for path in known) else list(dict.fromkeys(pages))


_LOAD_WATCH: Final = LoadWatch(_pages_to_compare)


@overload
def invariant[F: Callable[..., Any]](name: F) -> F: ...
@overload
def invariant[F: Callable[..., Any]](
    name: str | None = None,
    *,
    login: Login | None = None,
    host: str | None = None,
    timeout: str | float = TIMEOUT_S,
    user: type | None = None,
    redirects: Sequence[str] = (),
    shares: Sequence[str] = (),
) -> Callable[[F], F]: ...
def invariant(
    name: Any = None,
    *,
    login: Login | None = None,
    host: str | None = None,
    timeout: str | float = TIMEOUT_S,
    user: type | None = None,
    redirects: Sequence[str] = (),
    shares: Sequence[str] = (),
) -> Any:
    """Decorate a function `f(client)` or `f()` to run after the faults are healed and the ledgers are read.

        @invariant("stock is never negative")
        def stock(client):
            assert client.get("/stock").json()["count"] >= 0

    A failed assertion, or returning False, makes the verdict INVALID. Any other exception, or taking longer than
    `timeout` (seconds, or a text such as "2m"), makes it UNKNOWN. So does reading a variable that only workers have
    changed, an error page that the function did not expect, or a load in which every write failed. `name` defaults to
    the function's name. A function that only reads is repeated if new connections get different responses.

    `client` is a requests session for the users' host, or for `host`. `login(client)` runs first, and defaults to the
    login of the first ledger on the same host. With TCP or WebSocket users, `client` has the methods of their client,
    or of the class `user`.

    `redirects` lists the paths to which successful requests are redirected, with `*` for any text. `shares` names the
    variables that workers may change without affecting the result. Raises TypeError or ValueError for invalid
    arguments.
    """
    module = sys._getframe(1).f_globals
    timeout_s = parse_duration_s(timeout)
    if not timeout_s:
        raise ValueError("@invariant: timeout= must be more than 0")
    if login is not None and not callable(login):
        raise TypeError("@invariant: login= must be a function of (client)")
    check_user_class(user)
    if not _is_list_of_texts(redirects) or not all(path.startswith("/") for path in redirects):
        raise TypeError('@invariant: redirects= takes a list of paths, such as ["/thanks"]')
    if not _is_list_of_texts(shares):
        raise TypeError('@invariant: shares= takes a list of the names of variables, such as ["request_ids"]')

    def declare[F: Callable[..., Any]](function: F) -> F:
        title = getattr(function, "__name__", "") if name is None or name is function else name
        if not isinstance(title, str) or not title.strip() or not title.isprintable():
            raise ValueError('@invariant takes a name of one line, such as @invariant("stock is constant")')
        if title in _DECLARED and not is_rerun(_DECLARED[title].module, module):
            raise ValueError(f"there is already an invariant named {title!r}")
        _DECLARED[title] = Invariant(
            function,
            _takes_client(title, function),
            login,
            host,
            timeout_s,
            module,
            user,
            tuple(redirects),
            tuple(shares),
        )
        _LOAD_WATCH.is_wanted = True
        READERS.add(InvariantFinalReader)
        return function

    return declare(name) if callable(name) else declare


def _is_list_of_texts(value: object) -> bool:
    return isinstance(value, list | tuple) and all(isinstance(item, str) for item in value)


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


def evaluate(one: Invariant, environment: Environment) -> tuple[str, str]:
    """Run an invariant. Returns its outcome (HELD, VIOLATED or UNDECIDED) and a message.

    With HELD, a message says why other instances of the application could not be checked.
    """
    outcome, message = _Evaluation(one, environment).run()
    return outcome, message.text


def _repetitions(budget_s: float = _REPEATS_S) -> Iterator[int]:
    deadline = time.monotonic() + budget_s
    return takewhile(lambda number: number <= _FEW_REPEATS or time.monotonic() < deadline, range(1, _REPEATS + 1))


class _Evaluation:
    """Calls an invariant, and calls it again with new sessions if the application's instances may differ."""

    def __init__(self, declared: Invariant, environment: Environment) -> None:
        self._declared = declared
        self._new_client = partial(InvariantClient, environment, declared.host, declared.user, declared.redirects)
        #: That of the first call.
        self.client = self._new_client()
        self.client.retry_until = time.monotonic() + min(RECOVERY_S, declared.timeout_s / 2)
        self._fingerprints: dict[str, str] = {}

    def run(self) -> tuple[str, Message]:
        with self.client as first:
            outcome, message = self._outcome(first)
            reads = first.repeatable_reads()
            if outcome != HELD or self._are_answered_alike(reads):
                return outcome, message
            state = ScriptState(self._declared.function)
            if state.may_write or state.fingerprints != self._fingerprints:
                return HELD, Message("its responses vary, and it is not repeated because it may have side effects")
            for number in _repetitions():
                if number > _REPEATS // 2:  # or a balancer that takes turns could give every run the same instance
                    first.answers_alike(*reads[0])
                with self._new_client() as client:
                    outcome, message = self._outcome(client)
                if outcome == UNDECIDED and (client.error or not client.has_begun):
                    return HELD, Message(f"when it was repeated, {message.text}")  # such as a rate limit
                if outcome != HELD:
                    return outcome, Message(
                        f"{message.text} (in run {number + 1} on new connections; do the instances differ?)"
                    )
        return HELD, Message("")

    def run_once(self) -> tuple[str, Message]:
        """As `run`, without retries and repetitions."""
        with self.client as client:
            client.retry_until = 0.0
            return self._outcome(client)

    def _are_answered_alike(self, reads: Sequence[Any]) -> bool:
        with contextlib.suppress(ReadError), self._time_limit():
            return all(
                self.client.answers_alike(*read) for read in reads for _ in _repetitions(_REPEATS_S / len(reads))
            )
        return False

    def _outcome(self, client: InvariantClient) -> tuple[str, Message]:
        try:
            result = self._call(client)
        except Exception as error:
            outcome = VIOLATED if client.has_begun and isinstance(error, AssertionError) else UNDECIDED
            message = problem_of(error)
            note_exception(error)
        else:
            if result is None and not __debug__:
                return UNDECIDED, Message("Python runs with -O, which removes assertions")
            if result is not None and type(result).__name__ not in ("bool", "bool_"):  # numpy has its own
                return UNDECIDED, Message(
                    f"it returned a value of type {type(result).__name__}", "assert, or return a bool"
                )
            outcome = HELD if result is None or result else VIOLATED
            message = Message("" if outcome == HELD else "it returned False")
        doubt = problem_of(client.error) if client.error else client.doubt(has_held=outcome == HELD)
        return (UNDECIDED, doubt) if doubt else (outcome, message)

    def _call(self, client: InvariantClient) -> Any:
        declared, ledgers = self._declared, LedgerFinalReader.ledgers.values()
        logins = (ledger.login for ledger in ledgers if ledger.login and ledger.host == declared.host)
        with self._time_limit():
            if declared.takes_client:
                if login := declared.login or next(logins, None):
                    run_login(login, client)
                self._fingerprints = self._fingerprints or ScriptState(declared.function).fingerprints
            client.has_begun, client.error = True, None
            since_s = time.monotonic()
            result = declared.function(client) if declared.takes_client else declared.function()
        if error := background_errors.take_since(since_s):  # from a greenlet, thread or pool
            raise error if isinstance(error, Exception) else TimeoutError(str(error))
        return result

    def _time_limit(self) -> contextlib.AbstractContextManager[None]:
        deadline = time.monotonic() + self._declared.timeout_s
        overdue = f"it did not finish within {self._declared.timeout_s:g} s"
        return time_limit(lambda: overdue if time.monotonic() > deadline else "", "if it needs longer, raise timeout=")


def _unshared(variables: Sequence[str], declared: Invariant) -> list[str]:
    """A name in `shares` covers the variable's attributes and entries."""
    prefixes = tuple(name + mark for name in declared.shares for mark in ".[")
    return [name for name in variables if name not in declared.shares and not name.startswith(prefixes)]


def _listed(variables: Sequence[str]) -> str:
    return redact(", ".join(variables[:_MAX_NAMED]))


class InvariantFinalReader(FinalReader):
    """Records each invariant as undecided at the start, so that one which never runs cannot be overlooked."""

    kind = "invariants"
    rank = LedgerFinalReader.rank + 1

    def __init__(self, phase: FinalReadPhase) -> None:
        super().__init__(phase)
        self._outcomes = {
            name: InvariantOutcome(name=name, outcome=UNDECIDED, message="Locust ended before it had run to its end")
            for name in _DECLARED
        }
        self._record()

    @classmethod
    def declared(cls, user_classes: Sequence[type]) -> list[str]:
        """Return the names of the invariants."""
        return list(_DECLARED)

    def read(self) -> None:
        """Run each invariant, and record its outcome."""
        if journal := Rehearsal.journal:
            for name, declared in list(_DECLARED.items()):
                with journal.step(name) as step:
                    outcome, message = _Evaluation(declared, self.phase.environment).run_once()
                    if outcome != HELD:
                        step.fail(message.text)
                        step.mark_evidence()  # it may have compared several replies
            return
        if not LedgerFinalReader.ledgers:
            gevent.sleep(DRAIN_S)  # the application may still be serving the last requests
        update_run_info(self.phase.run, RunInfo(load_effects=_LOAD_WATCH.effects()))
        has_lost_workers = bool(read_run_info(self.phase.run).load.lost_workers)
        for name, declared in list(_DECLARED.items()):
            self.phase.say(f"checking the invariant {name!r}")
            self._outcomes[name] = self._check(name, declared, has_lost_workers=has_lost_workers)
            self._record()

    def _check(self, name: str, declared: Invariant, *, has_lost_workers: bool) -> InvariantOutcome:
        evaluation = _Evaluation(declared, self.phase.environment)
        with _WORKER_STATE.watching(name) as stale, WORKER_FILES.watching(declared.function) as files:
            outcome, message = evaluation.run()
        hidden = _unshared(stale, declared)
        if hidden or files:
            outcome, message = BLIND, Message(_listed([*hidden, *files]))
        elif (
            has_lost_workers
            and outcome != UNDECIDED
            and (used := _unshared(_WORKER_STATE.variables_of(name), declared))
        ):
            result = "it held" if outcome == HELD else f"it failed ({message.text})"
            outcome, message = UNDECIDED, Message(f"{result}, but a lost worker may have changed {_listed(used)}")
        return InvariantOutcome(
            name=name,
            outcome=outcome,
            message=message.text,
            next_step=message.next_step,
            pages=sorted(evaluation.client.pages) if evaluation.client.repeatable_reads() else [],
            redirects=list(declared.redirects),
            variables=list(map(redact, hidden)),
        )

    def _record(self) -> None:
        update_run_info(self.phase.run, RunInfo(invariants=list(self._outcomes.values())))
