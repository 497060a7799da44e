"""Records this process's part of the account of the load: its users over time, their tasks, and how they ended.

The counts for each user class travel with the latencies, so they survive a kill and add up across workers. The master
also keeps Locust's count for each worker, which does not depend on our records. `judge.checks.delivery` reads both.
"""

import sys
import time
import traceback
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any, Final

from gevent import GreenletExit
from locust import User
from locust.env import Environment
from locust.exception import StopTest, StopUser

from swarmproof.core.script_objects import attribute_of
from swarmproof.core.units import NS_PER_S
from swarmproof.load.locust_adapter.environment.parts import runner_of
from swarmproof.load.locust_adapter.frames import is_in_on_start
from swarmproof.load.locust_adapter.runners import watch_users
from swarmproof.load.locust_adapter.runtime.internal_errors import attempt, guarded
from swarmproof.load.locust_adapter.runtime.jobs import inherit_state
from swarmproof.load.locust_adapter.task_counts import count_tasks
from swarmproof.load.locust_adapter.task_lists import declared_tasks, task_name, unrunnable_functions
from swarmproof.load.locust_adapter.users import (
    WAITING,
    is_added_by_spike,
    is_between_tasks,
    pacing_s,
    state_of,
    unwrap_on_stop,
    wrap_on_stop,
)
from swarmproof.load.locust_adapter.visits.slots import VisitorSlot, VisitOver, is_visitor
from swarmproof.load.options.profiles import profile_of
from swarmproof.load.script.pending_checks import has_pending_check
from swarmproof.load.script.script_endings import is_error
from swarmproof.load.script.script_exceptions import is_users
from swarmproof.load.tracking.class_service import ProcessService
from swarmproof.load.tracking.exception_state import exception_state
from swarmproof.load.tracking.greenlet_state import greenlet_state
from swarmproof.load.tracking.idle_users import count_if_idle, idleness_of
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.task_runs import TaskKey, TaskRuns
from swarmproof.load.tracking.user_life import UserLife, life_of
from swarmproof.load.tracking.user_service import UserService
from swarmproof.records.measurements.load_account import (
    MAX_TASK_NAMES,
    OTHER_TASKS,
    EndCause,
    UserEnd,
)
from swarmproof.records.measurements.task_times import TaskScope
from swarmproof.records.run.traffic import addresses_in_host
from swarmproof.records.service.interruptions import InterruptionEnd
from swarmproof.records.service.queue_use import queue_waiters

#: A logged message can differ for each visit, so only this many are kept.
_MAX_VISIT_ERRORS: Final = 20


class UserCensus:
    """For each test, call `start`, then `report` before each flush, and `stopping` when the users are told to stop."""

    def __init__(self, environment: Environment) -> None:
        self._environment = environment
        self._is_installed = self._is_loading = False
        #: Gets the class of each user that ends by itself. It must not block.
        self.on_end: Callable[[str], None] = lambda _: None
        self._asked: dict[str, int] = {}
        self._kept_ended: Counter[str] = Counter()
        self._running: Counter[str] = Counter()
        self._task_runs: dict[str, defaultdict[TaskKey, TaskRuns]] = {}
        self._listed_classes: set[str] = set()
        self._service = ProcessService()
        self._next_second = 0
        #: The classes with a `Load`, whose users are asked for when the scheduler starts them.
        self._with_load: set[str] = set()
        #: Those of their users that have left in this second. They count for it, however briefly they ran.
        self._just_left: Counter[str] = Counter()
        #: The users of a spike. Locust does not know them, so they are in neither `_asked` nor `_running`.
        self._added: Counter[str] = Counter()

    def start(self) -> None:
        if not self._is_installed:
            self._is_installed = True
            inherit_state()
            count_tasks(self._list_tasks, note_end)
            watch_users(runner_of(self._environment), self._on_asked, self._on_user_start)
        VisitorSlot.observer, self._service = _VisitCensus(), ProcessService()
        self._asked = {user_class.__name__: 0 for user_class in self._environment.user_classes}
        self._running, self._task_runs, self._listed_classes = Counter(), {}, set()
        self._is_loading, self._next_second, self._kept_ended = True, _this_second(), Counter()
        self._with_load = {group.name for group in profile_of(self._environment).class_groups}
        self._added.clear()
        self._just_left.clear()

    def keep_ended(self, users: Counter[str]) -> None:
        """From now on, count these users as asked for. Locust is not asked to run them, because they have ended."""
        self._count_users(_this_second())
        self._kept_ended = users

    def surplus(self) -> Counter[str]:
        """Return how many users Locust still has to stop, by class."""
        return Counter(runner_of(self._environment).user_classes_count) - Counter(self._asked)

    def unnoticed_ends(self) -> Counter[str]:
        """Return how many users have just ended by themselves, so that gevent has not called their links yet."""
        return (self._running & Counter(self._asked)) - Counter(runner_of(self._environment).user_classes_count)

    def report(self) -> Iterator[None]:
        """Pass the counts since the last call to the recorder, in parts (see `time_slices`)."""
        yield from self._service.report(recorder.evidence, recorder.process, time.monotonic_ns())
        self._count_users(_this_second())
        for class_name, tasks in self._task_runs.items():
            for number, (key, runs) in enumerate(tasks.items()):
                scope, name = (TaskScope.FUNCTION, key) if isinstance(key, str) else key
                _report_task(class_name, scope, task_name(name) if number < MAX_TASK_NAMES else OTHER_TASKS, runs)

    def stopping(self) -> None:
        self._count_users(_this_second() + 1)
        self._service.stop(time.monotonic_ns())
        for greenlet in runner_of(self._environment).user_greenlets if self._is_loading else ():
            if (life := life_of(greenlet)) and life.tasks == 1 and is_between_tasks(greenlet):
                recorder.evidence.load.classes[life.class_name].in_first_think_time += 1
            elif life and not life.tasks and is_in_on_start(greenlet):
                recorder.evidence.load.classes[life.class_name].in_on_start += 1
        self._is_loading = False

    def _count_users(self, end_s: int) -> None:
        """Record the users at the end of each second, exactly once, so that the counts of workers add up."""
        for second in range(self._next_second, end_s) if self._is_loading else ():
            for class_name, asked in self._asked.items():
                account = recorder.evidence.load.classes[class_name]
                others = self._just_left[class_name] + self._added[class_name]
                account.asked[second] = asked + self._kept_ended[class_name] + others
                account.running[second] = self._running[class_name] + others
            for (class_name, queue), users in (+queue_waiters).items():
                recorder.evidence.load.classes[class_name].queues[queue].waiting[second] = users
            self._just_left.clear()
        self._next_second = end_s

    @guarded
    def _on_asked(self, counts: dict[str, int]) -> None:
        self._count_users(_this_second())
        self._asked |= {name: count for name, count in counts.items() if name not in self._with_load}

    @guarded
    def _on_user_start(self, user: User) -> None:
        if not self._is_loading or is_visitor(user):
            return
        class_name = type(user).__name__
        service = UserService(self._service.of_class(class_name), partial(_is_asleep, user))
        life = UserLife(class_name, self._task_runs.setdefault(class_name, defaultdict(TaskRuns)), service)
        state = greenlet_state(user.greenlet)
        state.life, state.lane = life, None  # another user's task may have started it
        user.greenlet.rawlink(partial(self._on_user_end, user, life))
        wrap_on_stop(user, partial(_note_end_and_stop, user))
        account = recorder.evidence.load.classes[class_name]
        account.started += 1
        account.addresses |= addresses_in_host(_known_host(type(user), self._environment))
        if is_added_by_spike(user):
            self._count_users(_this_second())
            self._added[class_name] += 1
            return
        if class_name in self._with_load:
            self._count_users(_this_second())
            self._asked[class_name] += 1
            self._just_left[class_name] = max(0, self._just_left[class_name] - 1)
        self._running[class_name] += 1

    @guarded
    def _on_user_end(self, user: User, life: UserLife, greenlet: Any) -> None:
        unwrap_on_stop(user)  # its reference cycle would keep the user's sockets open
        life.service.close(time.monotonic_ns())
        class_name = life.class_name
        if life.task_runs is not self._task_runs.get(class_name):  # of an earlier test
            return
        if not self._is_loading:
            count_if_idle(life)
            return
        self._count_users(_this_second())
        if is_added_by_spike(user):  # if it ends early, the spike counts that as not delivered
            self._added[class_name] -= 1
            life.service.leave(InterruptionEnd.EXCUSED, time.monotonic_ns(), is_still_counted=False)
            return
        self._running[class_name] -= 1
        if isinstance(greenlet.exception, SystemExit | KeyboardInterrupt):  # these end the whole load
            return
        has_ended_itself = self._running[class_name] < self._asked.get(class_name, 0)  # or else in a ramp-down
        is_still_counted = False
        if gate := greenlet_state(greenlet).pool_gate:
            has_ended_itself = not gate.is_retiring
            if gate.is_retiring or not gate.keeps_think_time:  # a rate adds another user when it needs one
                self._asked[class_name] -= 1
                self._just_left[class_name] += 1
                is_still_counted = True
        ending = InterruptionEnd.STOPPED if has_ended_itself and not life.lacks_row else InterruptionEnd.EXCUSED
        life.service.leave(ending, time.monotonic_ns(), is_still_counted=is_still_counted)
        if has_ended_itself:
            end = life.end or _end_of(user, life, greenlet.exception)
            recorder.evidence.load.classes[class_name].ends[end._replace(second=_this_second())] += 1
            self.on_end(class_name)
        else:
            count_if_idle(life)

    @guarded
    def _list_tasks(self, user: User) -> None:
        """The tasks are read when the first one begins, because `on_start` can choose them."""
        if (class_name := type(user).__name__) not in self._listed_classes:
            self._listed_classes.add(class_name)
            account = recorder.evidence.load.classes[class_name]
            account.unrunnable |= unrunnable_functions(user)
            account.pacing_s = pacing_s(user)
            for name in declared_tasks(user):
                account.count_task(name, 0)


class _VisitCensus:
    """Counts the visits of one test that the script ends early."""

    def __init__(self) -> None:
        self._errors: set[str] = set()

    @guarded
    def note_early_end(self, visitor: Any, life: UserLife, error: BaseException | None) -> None:
        end = life.end or _end_of(visitor, life, error)
        if end.cause is EndCause.NO_ROW:  # each visitor is new, and `without_row` counts these
            end = end._replace(cause=EndCause.FINISHED, detail="")
        if end.cause is EndCause.FINISHED and not life.tasks:
            if isinstance(error, StopIteration):  # within a task, `note_end` has counted it
                recorder.evidence.load.classes[life.class_name].without_row += 1
            else:
                end = end._replace(cause=EndCause.NO_TASK)
        elif end.cause is EndCause.ERROR and end.detail not in self._errors:
            if len(self._errors) < _MAX_VISIT_ERRORS:
                self._errors.add(end.detail)
            else:
                end = end._replace(detail="(other errors)")
        recorder.evidence.load.classes[life.class_name].visit_ends[end] += 1

    def is_awaited(self, greenlet: Any) -> bool:
        return attempt(lambda: has_pending_check(greenlet), False)


def _report_task(class_name: str, scope: TaskScope, name: str, runs: TaskRuns) -> None:
    account, (begun, seconds) = recorder.evidence.load.classes[class_name], runs.take()
    recorder.tasks += [ended.pack(name, second, class_name, scope) for second, ended in seconds.items()]
    if not scope.is_of_function:
        return
    if begun:
        account.count_task(name, begun)
    for ended in seconds.values():
        for end, count in enumerate(ended.ends):
            account.task_ends[name][end] += count


def _is_asleep(user: User) -> bool:
    """The engine's users are always in the waiting state. The scheduler wakes a free user in order to end it."""
    if (gate := greenlet_state(user.greenlet).pool_gate) is not None and gate.lacks_work:
        return True
    return state_of(user) == WAITING and attribute_of(user, "engine_connection") is None


@guarded
def note_end(user: User) -> None:
    """Note why a user stops. Call it while the exception that stops the user is handled, before any `on_stop`."""
    life, error = life_of(user.greenlet), sys.exception()
    is_stop = isinstance(error, StopUser | StopTest | GreenletExit) and not isinstance(error, VisitOver)
    is_part = attribute_of(user, "lane_greenlet") is not None or is_visitor(user)  # the user or slot may go on
    if life is not None and is_stop and not is_part:
        life.service.close(time.monotonic_ns())
    if life is not None and life.end is None and is_stop:
        life.end, life.lacks_row = _end_of(user, life, error), isinstance(error, StopIteration)
        life.idle = idleness_of(life, life.end.line, is_asleep=_is_asleep(user))
        if life.tasks and isinstance(error, StopIteration) and not exception_state(error).has_ended_queue_wait:
            recorder.evidence.load.classes[life.class_name].without_row += 1


def _known_host(user_class: type, environment: Environment) -> str:
    """Return the host that a class was pointed at; "" for another's client, which need not use --host."""
    if resolve := attribute_of(user_class, "resolved_host_text"):
        host = resolve(environment)
    else:
        host = getattr(environment.parsed_options, str(attribute_of(user_class, "host_option")), "")
    return host if isinstance(host, str) else ""


def _note_end_and_stop(user: User, on_stop: Any, *arguments: Any, **named: Any) -> Any:
    note_end(user)
    return on_stop(*arguments, **named)


def _end_of(user: User, life: UserLife, error: BaseException | None) -> UserEnd:
    end = partial(UserEnd, _this_second(), line=_script_line(error), tasks=life.tasks)
    if error is not None and not isinstance(error, StopUser | StopTest | GreenletExit):
        return end(EndCause.EXCEPTION, type(error).__name__)
    handled = error.__context__ if error is not None else None
    # Our clients count their successes in batches, but their pace knows when the last request ended.
    returned_ns = attribute_of(attribute_of(user, "pace"), "returned_ns")
    failure = life.failure
    if failure and failure.cause is EndCause.NO_ROW and failure.at_ns >= life.service.active_ns:
        return end(failure.cause, failure.summary, tasks=max(life.tasks - life.service.empty_tasks, 0))
    if isinstance(error, StopIteration):  # a feed has no further row
        return end(EndCause.FINISHED)
    if failure and not (life.tasks and isinstance(returned_ns, int) and returned_ns > failure.at_ns):
        return end(failure.cause, failure.summary)
    if is_error(handled):
        return end(EndCause.ERROR, type(handled).__name__)
    operation, in_task = life.failed_request
    if in_task == life.tasks:
        return end(EndCause.FAILED_TASK, operation)
    return end(EndCause.NO_TASK if not life.tasks and (life.has_start_request or returned_ns) else EndCause.FINISHED)


def _script_line(error: BaseException | None) -> str:
    steps = [step for step in traceback.walk_tb(error.__traceback__ if error else None) if is_users(step[0])]
    return next((f"{Path(frame.f_code.co_filename).name}:{number}" for frame, number in reversed(steps)), "")


def _this_second() -> int:
    return time.monotonic_ns() // NS_PER_S
