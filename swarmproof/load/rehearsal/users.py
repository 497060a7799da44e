"""Takes one user of each class through its hooks and tasks.

The classes start one after another. As in a run, one may depend on another: so the next starts early if a step waits,
and no user stops before all have run their tasks. Tasks that sent nothing then run again, as the others may have given
them work. With `--repeat`, all of that happens again with new users, after the earlier ones have been disconnected.
Of a `Load`, only `fresh_session` and the order of `start="after ..."` apply.

A user that stops itself is replaced for the remaining tasks, and a task set that is interrupted is entered again. The
rest of a sequence is then "not reached". A `MarkovTaskSet` follows its transitions until each task has run.
"""

import contextlib
import gc
import inspect
import math
import re
import sys
import time
import warnings
from collections.abc import Callable, Iterator
from functools import partial
from types import FrameType
from typing import Any, Final

import gevent
from gevent.event import Event
from locust import User
from locust.env import Environment
from locust.exception import StopTest, StopUser
from locust.runners import Runner

from swarmproof.core.script_objects import attribute_of
from swarmproof.load.control.queue_state import PROSPECTS
from swarmproof.load.locust_adapter.environment.parts import available_classes, runner_of
from swarmproof.load.locust_adapter.task_lists import task_name, unrunnable_functions
from swarmproof.load.locust_adapter.task_walk import TaskKey, TaskWalk
from swarmproof.load.locust_adapter.users import replace_run, wrap_on_stop
from swarmproof.load.locust_adapter.visits.leftovers import VisitorLeftovers
from swarmproof.load.locust_adapter.visits.slots import VisitOver
from swarmproof.load.options.profiles import profile_of
from swarmproof.load.rehearsal.journal import Journal, OpenStep, is_synchronizing, script_lines
from swarmproof.load.rehearsal.prospects import TryProspects
from swarmproof.load.rehearsal.time_limit import Overdue, TimeLimits
from swarmproof.load.script.feed_errors import FeedUsedUp
from swarmproof.load.script.pending_checks import has_pending_check
from swarmproof.load.script.script_exceptions import is_ours, is_users, place_of
from swarmproof.load.startup.jobs import TryJob
from swarmproof.load.tracking.redirect_steps import FOLLOWING
from swarmproof.load.tracking.stream_life import open_streams
from swarmproof.records.loads.succession import in_start_order
from swarmproof.records.service.rhythm import LONG_NS

#: After a step has taken this long, the next class starts.
_HEAD_START_S: Final = 1.0
#: The functions in which a script waits for a push.
_PUSH_READERS: Final = ("Pushes.__next__", "RecordedWebSocket.recv_data_frame")


class ClassRehearsal:
    """The steps of one user class."""

    def __init__(
        self, user_class: Any, selected: str, journal: Journal, limits: TimeLimits, *, fresh_session: bool
    ) -> None:
        self._class, self._name, self._journal, self._limits = user_class, user_class.__name__, journal, limits
        self._fresh_session = fresh_session
        self._leftovers: VisitorLeftovers | None = None
        self._connected: list[tuple[VisitorLeftovers, Any]] = []
        self._walk = TaskWalk(user_class, selected, self, fresh_session=fresh_session)
        self.has_run_tasks, self._may_go_on = Event(), Event()
        self._may_stop = False
        self.greenlet: Any = None
        self._latest_steps: dict[TaskKey, OpenStep] = {}
        self.task_names: list[str] = []
        self.is_selected = self._was_killed = False
        self._began = 0.0
        self._user: Any = None
        self._unrunnable: set[str] = set()
        self._feed_lines: dict[str, list[int]] = {}
        self._is_last = self._lacks_row = False

    @property
    def may_repeat(self) -> bool:
        """Whether another user of the class can show anything new."""
        is_complete = self._class.fixed_count == self._journal.user_number
        return self._user is not None and not (is_complete or self._is_last or self._lacks_row or self._was_killed)

    @property
    def silent_tasks(self) -> set[TaskKey]:
        return {key for key, step in self._latest_steps.items() if step.was_silent}

    def is_idle(self, user_greenlet: Any) -> bool:
        """Whether this is its user's greenlet, and waits for the other classes."""
        is_own = self._user is not None and self._user.greenlet is user_greenlet
        return is_own and self.has_run_tasks.is_set() and not self._may_stop

    def start(self, runner: Runner) -> None:
        self.greenlet = gevent.spawn(self._run, runner)

    def retry_silent_tasks(self, runner: Runner) -> None:
        """The user that waits runs them, or else a new one."""
        if self._user is None or self._was_killed or not self._walk.retry(self._user, self.silent_tasks):
            return
        self.has_run_tasks.clear()
        if self.greenlet.dead:
            self.start(runner)
        else:
            self._may_go_on.set()

    def stop(self) -> None:
        self._may_stop = True
        self._may_go_on.set()
        self.greenlet.join()

    def disconnect(self) -> None:
        """Keep the connections of finished users from adding up to the server's limit."""
        while self._connected:
            leftovers, user = self._connected.pop()
            leftovers.disconnect(user, is_needed=has_pending_check)

    def wait_while_active(self) -> None:
        """Return when it has run its tasks, or one of its steps is waiting."""
        while not self.has_run_tasks.wait(_HEAD_START_S) and time.monotonic() - self._began < _HEAD_START_S:
            pass

    def _run(self, runner: Runner) -> None:
        """A user that stops itself is replaced for the remaining tasks."""
        try:
            leftovers = VisitorLeftovers()
            self._leftovers = leftovers if self._fresh_session else None
            while self._spawn(runner):
                before = self._walk.progress
                self._user.greenlet.join()
                if self._leftovers is not None:
                    self._leftovers.remove(self._user)
                    self._journal.age_secrets()
                else:
                    self._connected.append((leftovers, self._user))
                is_over = self.has_run_tasks.is_set() or self._was_killed
                if is_over or self._walk.progress == before or not self._remaining():
                    break
        finally:
            self.has_run_tasks.set()

    def report_remaining(self) -> None:
        if self._user is None and not self.has_run_tasks.is_set():
            with self._journal.step("on_start", self._name) as step:
                step.fail("not run: the script ended the test first")
        for name in self._remaining():
            with self._journal.step(name, self._name) as step:
                step.note("not reached", was_tried=False)

    def _remaining(self) -> list[str]:
        return [] if self._user is None or self._lacks_row else self._walk.remaining(self._user)

    def _spawn(self, runner: Runner) -> bool:
        with self._reporting():
            self._feed_lines = {}
            self._begin("__init__", is_optional=True)
            (user,) = runner.spawn_users({self._name: 1})
            replace_run(user, lambda: None)
            if not user.tasks and attribute_of(user, "next_payload"):  # it is written for --engine
                user.tasks = [next_payload]
            self.task_names = self._walk.names(user)
            if self._journal.is_partial and not self._walk.remaining(user):
                return False
            self.is_selected = True
            if attribute_of(user, "separate_client") and (mistake := attribute_of(user, "mistake")):
                self._journal.current.fail(mistake)
                return False
            self._unrunnable = unrunnable_functions(user)
            self._user = user
            replace_run(user, self._run_user)
            wrap_on_stop(user, self._stop_user)
            return True
        return False

    def _run_user(self) -> None:
        with self._reporting():
            self._begin("on_start", is_optional=not self._defines("on_start"))
            self._check_runnable(self._class.on_start)
            self._walk.run(self._user, self._journal.on_exception)

    def _stop_user(self, on_stop: Any) -> None:
        end = sys.exception()
        self._was_killed = isinstance(end, gevent.GreenletExit)  # the script has ended the test
        if isinstance(end, StopUser | StopTest) and not (self._may_stop or isinstance(end, VisitOver)):
            place = place_of(end, end.__traceback__)
            text = f"{': '.join(filter(None, (place.exception, str(end))))} ({place.line})"
            has_task = self._walk.has_task if self._fresh_session else self._walk.progress
            lacks_row = isinstance(end, StopIteration)
            if has_task and not lacks_row:
                self._journal.current.note(f"the user stopped: {text}")
            elif self._walk.progress and lacks_row:
                self._journal.current.note(text, was_tried=False)
            elif self._ends_repeats(end):
                return  # its `on_stop` would lack the row too
            else:
                step = self._journal.current
                step.fail(f"the user stopped before its first task: {text}")
                step.result.may_need_others = not (step.captures or lacks_row)
        if self._leftovers is not None and not self._was_killed:
            with self.stoppable():
                self._begin("background", is_optional=True)
                self._leftovers.wait_for(has_pending_check)
        self._begin("on_stop", is_optional=not self._defines("on_stop"))
        self._check_runnable(self._class.on_stop)
        on_stop()

    def _ends_repeats(self, error: BaseException) -> bool:
        """Note it if earlier users have taken all rows of a feed, which is no mistake."""
        if not (isinstance(error, FeedUsedUp) and self._journal.user_number > 1):
            return False
        self._journal.current.note(str(error), was_tried=False)
        self._lacks_row = True
        return True

    def _check_runnable(self, function: Any) -> None:
        if (name := task_name(function)) in self._unrunnable:
            self._journal.current.fail(f"Locust cannot run {name}, which is `async def` or contains `yield`")
            warnings.filterwarnings("ignore", f"coroutine '.*{re.escape(name)}' was never awaited")

    def _defines(self, hook: str) -> bool:
        module = getattr(inspect.unwrap(getattr(self._class, hook)), "__module__", "")
        return module != User.__module__ and not module.startswith("swarmproof.")

    @contextlib.contextmanager
    def _reporting(self) -> Iterator[None]:
        try:
            with self.stoppable():
                yield
        except (Exception, SystemExit, gevent.Timeout) as error:
            if not self._ends_repeats(error):
                self._journal.on_exception(error)
        finally:
            self._limits.cancel()
            self._journal.end()

    def _begin(self, name: str, *, is_optional: bool) -> None:
        self._limits.cancel()
        step = self._journal.begin(self._name, name, is_optional=is_optional)
        step.result.host, self._began = str(self._class.host or ""), time.monotonic()
        step.result.feed_lines = self._feed_lines
        self._limits.start(partial(self._on_overdue, step, gevent.getcurrent()))

    def _on_overdue(self, step: OpenStep, greenlet: Any, frames: list[FrameType]) -> None:
        self._is_last = True  # each further user would take as long
        step.was_stopped = True
        limit = f"{self._limits.limit_s:g} s"
        if any(frame.f_code.co_name == "listen" and is_ours(frame) for frame in frames):
            step.note(f"stopped listening after {limit}")
            return
        lines = script_lines((frame, frame.f_lineno or frame.f_code.co_firstlineno) for frame in frames)
        # gevent's compiled events and queues have no frames.
        is_idle = step.has_overslept or is_users(frames[0]) or is_synchronizing(frames[0])
        if step.is_task and _is_receiving(step, greenlet, frames, is_idle=is_idle):
            step.was_receiving = self._journal.has_activity = True
            step.note("was still receiving events or pushes when --task-timeout stopped it")
            return
        step.result.may_need_others = is_idle
        overslept = f"was stopped after sleeping for {step.slept_s:.0f} s; if it needs longer, raise --task-timeout"
        if redirect := FOLLOWING.get(greenlet):
            lines = [f"its request was redirected, and {redirect.line} got no reply", *lines]
        if not step.has_overslept:
            step.fail("\n".join([f"did not return within {limit} (--task-timeout), and was stopped", *lines]))
        elif step.is_task:  # a task may loop for the whole run, whereas a hook must end
            step.note(f"not tried to its end: it {overslept}", was_tried=False)
        else:
            step.fail("\n".join([overslept, *lines]))

    # The observer of its `TaskWalk`.

    def begin(self, name: str, function: Any, *, is_optional: bool = False) -> None:
        self._begin(name, is_optional=is_optional)
        self._check_runnable(function)

    def begin_task(self, name: str, function: Any, key: TaskKey) -> None:
        self.begin(name, function)
        step = self._latest_steps[key] = self._journal.current
        step.is_task = True

    def note_return(self) -> None:
        self._journal.current.has_returned = True

    def skip_wait(self, seconds: float) -> None:
        self._journal.current.result.think_s = float(seconds or 0)

    def stoppable(self) -> contextlib.AbstractContextManager[None]:
        return contextlib.suppress(Overdue)

    def after_tasks(self) -> bool:
        self._limits.cancel()
        self._journal.begin(self._name, "idle", is_optional=True)
        self.has_run_tasks.set()
        self._may_go_on.wait()
        self._may_go_on.clear()
        return not self._may_stop


def _is_receiving(step: OpenStep, greenlet: Any, frames: list[FrameType], *, is_idle: bool) -> bool:
    """Whether events or pushes still reach a step. Those in the background do not excuse a wait for something else."""
    now_ns = time.monotonic_ns()
    is_free = is_idle or greenlet is gevent.getcurrent()
    streams = (stream for stream in open_streams() if stream.reader() is greenlet)
    if any(stream.is_flowing(now_ns) and (stream.is_awaited or is_free) for stream in streams):
        return True
    is_listening = any(frame.f_code.co_qualname in _PUSH_READERS and is_ours(frame) for frame in frames)
    is_handling = now_ns - step.taken.latest_ns < LONG_NS  # it may have been stopped in a request that a push caused
    if step.taken.is_flowing(now_ns) and (is_listening or is_handling):
        return True
    return is_idle and step.arrived.is_flowing(now_ns)


def next_payload(user: Any) -> None:
    user.client.request(user.next_payload(), user.request_name)


def rehearse_users(environment: Environment, job: TryJob, journal: Journal, limits: TimeLimits) -> None:
    # Locust keeps the classes of the command line in no particular order.
    in_order = dict.fromkeys([*available_classes(environment).values(), *environment.user_classes])
    due = [each for each in in_order if each in environment.user_classes and (each.weight or each.fixed_count)]
    profile = profile_of(environment)
    fresh = profile.fresh_classes
    later = {group.name: place for place, group in enumerate(in_start_order(profile.groups), 1) if group.after}
    due.sort(key=lambda each: later.get(each.__name__, 0))
    classes: list[ClassRehearsal] = []
    for number in range(job.repeat):
        if number:
            _release(classes)
            journal.begin_next_users()
        classes = [
            ClassRehearsal(each, job.task, journal, limits, fresh_session=each.__name__ in fresh) for each in due
        ]
        _run_classes(classes, runner_of(environment), limits)
        if not number:
            _check_selection(classes, job.task, journal)
        if not (due := [each for each, rehearsal in zip(due, classes, strict=True) if rehearsal.may_repeat]):
            break


def _release(classes: list[ClassRehearsal]) -> None:
    """An unknown client may be shared, so it cannot be closed. Python does that when it frees the user."""
    while classes:
        classes.pop().disconnect()
    gc.collect()


def _run_classes(classes: list[ClassRehearsal], runner: Runner, limits: TimeLimits) -> None:
    try:
        with limits.enforced():
            _run_round(classes, ClassRehearsal.start, runner)
            before = math.inf
            # A task that now sends something may in turn give work to another.
            while 0 < (silent := sum(len(rehearsal.silent_tasks) for rehearsal in classes)) < before:
                before = silent
                _run_round(classes, ClassRehearsal.retry_silent_tasks, runner)
            for rehearsal in reversed(classes):
                rehearsal.stop()
    finally:
        gevent.killall([rehearsal.greenlet for rehearsal in classes if rehearsal.greenlet is not None])
        for rehearsal in classes:
            rehearsal.report_remaining()


def _run_round(classes: list[ClassRehearsal], begin: Callable[[ClassRehearsal, Runner], None], runner: Runner) -> None:
    prospects = TryProspects(lambda greenlet: any(rehearsal.is_idle(greenlet) for rehearsal in classes))
    PROSPECTS.set(runner.environment, prospects)
    for rehearsal in classes:
        begin(rehearsal, runner)
        rehearsal.wait_while_active()
    prospects.expects_users = False
    gevent.wait([rehearsal.has_run_tasks for rehearsal in classes])


def _check_selection(classes: list[ClassRehearsal], selected: str, journal: Journal) -> None:
    if not (journal.has_failure or any(rehearsal.is_selected for rehearsal in classes)):
        names = ", ".join(dict.fromkeys(name for rehearsal in classes for name in rehearsal.task_names))
        with journal.step("tasks") as step:
            step.fail(f"there is no task {selected}; there are: {names}" if names else "no task is left to run")
