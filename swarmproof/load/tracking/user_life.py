"""Attributes requests to the user that sent them, for the account of the load."""

import functools
import re
from collections import defaultdict
from collections.abc import Callable
from dataclasses import dataclass, field
from time import monotonic_ns
from typing import Any, Final, NamedTuple

from greenlet import getcurrent

from swarmproof.core.redaction import redact
from swarmproof.core.script_objects import attribute_of
from swarmproof.core.units import NS_PER_S, NS_PER_US
from swarmproof.load.tracking.greenlet_state import greenlet_state
from swarmproof.load.tracking.internal_errors import bookkeeping, internal_errors
from swarmproof.load.tracking.own_lateness import LateWaking, PacedWait
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.task_runs import TaskKey, TaskRuns, WholeRun
from swarmproof.load.tracking.user_service import UserService
from swarmproof.records.measurements.evidence import TEXT_KEPT
from swarmproof.records.measurements.latency import CANCELLED, FAILED, OK, UNKNOWN
from swarmproof.records.measurements.load_account import EndCause, IdleUser, UserEnd
from swarmproof.records.measurements.roles import is_connection_attempt
from swarmproof.records.measurements.senders import NO_SENDER
from swarmproof.records.service.diverted_samples import READING_METHODS, Block, Diversion, RedirectKind, redirect_kind
from swarmproof.records.service.routes import Destination, route_of, with_stand_ins, without_ids

#: A part of a path. With one number for all, the pages of new objects share an entry of the cache.
_NUMBER: Final = re.compile(r"/[0-9]+(?![^/])")
#: Called with the name, destination, response and duration of a request whose redirect interrupts its user's service.
redirect_listeners: Final[list[Callable[[str, str, Any, int], None]]] = []


class UserFailure(NamedTuple):
    cause: EndCause
    detail: str
    at_ns: int

    @property
    def summary(self) -> str:
        """The part of `detail` that may be stored."""
        return redact(self.detail).strip().partition("\n")[0][:TEXT_KEPT]


class RedirectStreak(NamedTuple):
    """A user's successes in a row that were redirected to a page which may not be their answer."""

    #: When the success before them ended, and when the last of them was counted.
    since_ns: int
    until_ns: int
    last: Diversion


@dataclass(slots=True)
class TaskLane:
    """One greenlet that runs a user's tasks. With `--depth`, a user has several."""

    #: Whether a request of the current task has failed.
    has_failed: bool = False
    #: The qualified name of the current or the last task.
    task: str = ""
    #: The pass through a sequence that is going on.
    sequence: WholeRun | None = None
    waking: LateWaking | None = None


@dataclass(slots=True, eq=False)
class UserLife:
    """What is known of one running user."""

    class_name: str
    #: The users of a class share it.
    task_runs: defaultdict[TaskKey, TaskRuns]
    #: The visitors of a slot share it.
    service: UserService
    tasks: int = 0
    #: The greenlets that have begun to run its tasks.
    lanes: int = 0
    has_start_request: bool = False
    #: Whether it has relied on a connection that lacked the requests of `on_start`.
    has_missed_start_requests: bool = False
    #: Its last failure. After the first task has begun, a successful request clears it.
    failure: UserFailure | None = None
    #: The name of its last failed request, and the value of `tasks` then.
    failed_request: tuple[str, int] = ("", -1)
    #: Set when the user begins to stop, because the requests of `on_stop` do not show why it stopped.
    end: UserEnd | None = None
    #: Whether it stops because a feed has no row left.
    lacks_row: bool = False
    #: Whether the last feed that had no row for it was a returning one.
    lacks_returning_row: bool = False
    #: Set together with `end`, if it had stopped sending long before.
    idle: IdleUser | None = None
    started_ns: int = field(default_factory=monotonic_ns)
    #: The feeds that have given it a row.
    feeds: tuple[str, ...] = ()
    #: Whether it is a visitor for which nothing has failed yet.
    is_intact_visit: bool = False
    #: For how long a visitor has waited for rows.
    row_wait_ns: int = 0
    #: The name of the function or sequence with which it began.
    first_task: str = ""
    #: See `iterations`.
    numbers: dict[str, Any] | None = None
    has_iterated: bool = False
    #: The latest one.
    detour: RedirectStreak | None = None

    def note_failed_request(self, operation: str) -> None:
        self.failure = UserFailure(EndCause.FAILED_REQUEST, operation, monotonic_ns())
        self.failed_request = operation, self.tasks


def life_of(greenlet: Any) -> UserLife | None:
    return greenlet_state(greenlet).life


def sender_of(life: UserLife | None, class_name: str = "") -> str:
    """Return the class that a request is counted for. `class_name` is as for `count_request`."""
    return class_name or (life.class_name if life else NO_SENDER)


def fail_visit() -> None:
    """Count the visit of the current greenlet as failed, once, and its pass through a sequence too."""
    state = greenlet_state(getcurrent())
    if state.lane is not None and state.lane.sequence is not None:
        state.lane.sequence.has_failed = True
    if (life := state.life) is not None and life.is_intact_visit:
        life.is_intact_visit = False
        recorder.evidence.load.classes[life.class_name].failed_visits[monotonic_ns() // NS_PER_S] += 1


def fail_task() -> None:
    """Note that a request of the current greenlet's task has failed."""
    fail_visit()
    if (lane := greenlet_state(getcurrent()).lane) is not None:
        lane.has_failed = True


def count_foreign_request(life: UserLife | None, operation: str, outcome: int, took_ns: int, return_ns: int) -> None:
    """Count a request of a client that is not ours. A success without a response time is taken for a push."""
    count_request(life, operation, outcome)
    if life is None:
        recorder.evidence.load.unattributed += outcome == OK and recorder.latency.listeners_since_ns is None
        return
    service, call_ns = life.service, return_ns - took_ns
    if outcome == CANCELLED:
        service.note_cancelled(operation, call_ns, return_ns)
    elif outcome in (FAILED, UNKNOWN):
        fail_task()
        note = service.note_connection_failure if is_connection_attempt(operation) else service.note_failure
        note(operation, call_ns, return_ns)
    elif outcome != OK:  # the script has accepted that there was no response
        service.note_activity(return_ns)
    elif operation not in service.working and is_connection_attempt(operation):
        service.note_connection(return_ns)
    elif took_ns:
        service.note_reply(operation, call_ns, return_ns)
    else:
        service.note_push(operation, return_ns)


def count_redirect(
    operation: str, asked_url: str, destination: Destination, response: Any, times: tuple[int, int, int]
) -> None:
    """Count a success that has led to another page. Call it just before the request itself is counted.

    `times`: when it was due, was sent and ended.
    """
    try:
        evidence, (due_ns, call_ns, return_ns) = recorder.evidence, times
        life = greenlet_state(getcurrent()).life
        if not (destination.page or destination.via):
            _count_related(life, operation, destination.related, return_ns)
            return
        # Another query is usual after a form, so invariants have no reason for doubt.
        if destination.page and not (destination.is_same_path or destination.is_above):
            evidence.count_diversion(operation, destination.page)
        if life is None or destination.is_above or not destination.page:
            page = _recorded_page(destination.page)
        else:
            route, service = route_of(operation), life.service
            if not (page := service.repeat_redirect(operation, destination.page)):
                page = service.note_redirect(operation, redact(destination.page)[:TEXT_KEPT])
                for listener in redirect_listeners if service.is_redirect_unusual(route) else ():
                    listener(operation, page, response, return_ns - call_ns)
            evidence.redirects.count(route, page, monotonic_ns() // NS_PER_S)
        if life is None:
            user_class, is_in_task = "", recorder.latency.listeners_since_ns is None
        else:
            user_class, is_in_task = life.class_name, life.tasks > 0 and life.end is None
        kind = RedirectKind.EXPECTED if destination.is_expected else redirect_kind(operation, asked_url, response)
        if page := _refusing_page(user_class, kind, destination.via) or page:
            diversion = Diversion(user_class, operation, page, kind, is_in_task)
            evidence.diverted_samples.count(diversion, return_ns // NS_PER_S, (return_ns - due_ns) // NS_PER_US + 1)
            if life is not None:
                _note_detour(life, diversion)
        elif destination.related:
            _count_related(life, operation, destination.related, return_ns)
    except Exception as error:
        internal_errors.add_and_log(error)
        raise


def _count_related(life: UserLife | None, operation: str, path: str, return_ns: int) -> None:
    if operation.startswith(READING_METHODS) or (life is None and recorder.latency.listeners_since_ns is not None):
        return
    page = _related_page(_NUMBER.sub("/0", path))
    if life is not None:
        page = life.service.related_destination(operation, page)
    recorder.evidence.related_redirects.count(operation, page, return_ns // NS_PER_S)


@functools.lru_cache(maxsize=1024)
def _related_page(path: str) -> str:
    return without_ids(with_stand_ins(redact(path))[:TEXT_KEPT])


def _note_detour(life: UserLife, diversion: Diversion) -> None:
    leads_to_result = diversion.kind in (RedirectKind.AFTER_FORM, RedirectKind.FROM_ROOT)
    leads_to_login = (life.class_name, f"POST {diversion.page}") in recorder.start_routes
    if diversion.kind.is_answer or (leads_to_result and not leads_to_login):
        return
    since_ns = life.service.served_ns
    if life.detour and since_ns <= life.detour.until_ns:
        since_ns = life.detour.since_ns
    life.detour = RedirectStreak(since_ns, monotonic_ns(), diversion)


@bookkeeping
def count_diverted_block(life: UserLife, name: str, served_ns: int, *, is_group: bool = False) -> None:
    """Count a completed task or group that lay within a `RedirectStreak`. `served_ns` is the service's at its start."""
    if (detour := life.detour) and detour.since_ns <= served_ns < life.service.served_ns <= detour.until_ns:
        recorder.evidence.diverted_samples.count_block(Block(name, is_group), detour.last)


def _recorded_page(page: str) -> str:
    return route_of(redact(page)[:TEXT_KEPT])


def _refusing_page(user_class: str, kind: RedirectKind, via: tuple[str, ...]) -> str:
    """Return the page on a form's way that would leave a limit in doubt if the form had ended there, or "".

    The others are not recorded, because each new object may have its own.
    """
    pages = [_recorded_page(page) for page in via]
    for page in pages:
        if (user_class, f"POST {page}") in recorder.start_routes:
            return page
    return pages[0] if pages and kind is RedirectKind.DEFERRED else ""


def count_request(life: UserLife | None, operation: str, outcome: int, class_name: str = "") -> None:
    """Count a request that has ended. `class_name` is for clients that also record outside their user's greenlet."""
    if life is not None:
        class_name = class_name or life.class_name
        if not life.tasks:
            note_request_name(life, operation)
        if outcome in (FAILED, UNKNOWN):
            life.note_failed_request(operation)
        elif life.failure and life.tasks and outcome != CANCELLED:
            life.failure = None
    if class_name:
        recorder.evidence.load.classes[class_name].count_request(operation, outcome)


def count_late_failure(life: UserLife | None, operation: str, class_name: str = "") -> None:
    """Correct a request that was counted as a success."""
    if class_name := sender_of(life, class_name):
        recorder.evidence.load.classes[class_name].count_request(operation, OK, -1)
        count_request(life, operation, FAILED, class_name)
    if life is not None:
        fail_task()
        life.service.note_failure(operation, now_ns := monotonic_ns(), now_ns)


def count_raised_call(life: UserLife | None, error: Exception) -> None:
    """Count a call that raised without being reported."""
    if life is not None:
        life.failure = UserFailure(EndCause.ERROR, type(error).__name__, monotonic_ns())
        recorder.evidence.load.classes[life.class_name].raised_calls += 1
        life.service.note_connection_failure(life.failure.detail, life.failure.at_ns, life.failure.at_ns)


def note_request_name(life: UserLife | None, operation: str) -> None:
    """Note the request names that a user sends before its first task."""
    if life is not None and not life.tasks:
        life.has_start_request = True
        recorder.evidence.load.classes[life.class_name].start_requests.add(operation)
        recorder.start_routes.add((life.class_name, route_of(operation.partition("?")[0])))


def count_think_time(seconds: float) -> None:
    """Count a think time that the current user begins."""
    try:
        if (life := greenlet_state(getcurrent()).life) is not None:
            recorder.evidence.load.classes[life.class_name].think_s += float(seconds)
    except Exception as error:
        internal_errors.add_and_log(error)
        raise


@bookkeeping
def note_late_waking(greenlet: Any, late_ns: int) -> None:
    """Note that a greenlet went on this late. One that a task has spawned need not delay that, and does not count."""
    state = greenlet_state(greenlet)
    if state.runs_tasks and state.life and state.lane and state.lane.waking:
        state.lane.waking.add(late_ns, state.life.lanes or 1)


@bookkeeping
def note_pacing(paced: PacedWait) -> bool:
    """Note that the current user begins a think time, and return whether that comes from pacing."""
    lane = greenlet_state(getcurrent()).lane
    return lane is not None and lane.waking is not None and lane.waking.begin_think_time(paced)


def note_row(feed: str, *, is_given: bool, is_returning: bool = False) -> None:
    """Note that the current user has asked a feed for a row.

    A user that has had rows of an ordinary feed finishes at its end. A returning feed has no end, only too few rows.
    """
    try:
        if (life := life_of(getcurrent())) is None:
            return
        if not is_given:
            recorder.evidence.load.classes[life.class_name].refused_rows[feed][monotonic_ns() // NS_PER_S] += 1
            life.lacks_returning_row = is_returning
        if feed in life.feeds and (is_given or not is_returning):
            return
        if is_given:
            life.feeds += (feed,)
        else:
            life.failure = UserFailure(EndCause.NO_ROW, feed, monotonic_ns())
    except Exception as error:
        internal_errors.add_and_log(error)
        raise


def note_error(message: str) -> None:
    """Note an error that the script of the current user has logged."""
    if (life := life_of(getcurrent())) and not (life.failure and life.failure.cause is EndCause.FAILED_REQUEST):
        life.failure = UserFailure(EndCause.ERROR, message, monotonic_ns())


def ready_ns(user: object) -> int:
    """Return when the last request of one of our users ended; 0 for others. Our clients fire no event for a success."""
    at_ns = attribute_of(attribute_of(user, "pace"), "ready_ns")
    return at_ns if type(at_ns) is int else 0
