"""Connects the scheduler to Locust. Importing this module gives each environment a `scheduler` at `init`."""

import contextlib
import logging
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

import gevent
from locust import TaskSet, User, events
from locust.env import Environment
from locust.exception import RPCError
from locust.runners import STATE_RUNNING, STATE_SPAWNING, MasterRunner, WorkerRunner

from swarmproof.core.exit_codes import EXIT_HARNESS
from swarmproof.core.units import NS_PER_S
from swarmproof.load.control.environment_state import COMMANDER, SCHEDULER
from swarmproof.load.control.queue_state import PROSPECTS
from swarmproof.load.locust_adapter.environment.parts import options_of, runner_of
from swarmproof.load.locust_adapter.listeners import prepend_listener
from swarmproof.load.locust_adapter.membership.dispatch import around_start, dispatch_only
from swarmproof.load.locust_adapter.tags import is_emptied_by_tags
from swarmproof.load.locust_adapter.task_starts import schedule_tasks
from swarmproof.load.locust_adapter.users import STOPPING, set_state
from swarmproof.load.options import OptionMistake
from swarmproof.load.options.own import is_planned
from swarmproof.load.options.profiles import checked_profile, profile_of, rate_warnings
from swarmproof.load.options.run_settings import RunSettings
from swarmproof.load.scheduling.coordinator import Coordinator
from swarmproof.load.scheduling.executor import Executor
from swarmproof.load.scheduling.gate import Gate
from swarmproof.load.scheduling.participant import Participant, Statuses
from swarmproof.load.scheduling.prospects import Prospects
from swarmproof.load.scheduling.rates import RequestRate
from swarmproof.load.scheduling.spikes import Spikes
from swarmproof.load.scheduling.steering import Steering
from swarmproof.load.scheduling.timing.arrival_queue import ARRIVAL_QUEUE
from swarmproof.load.scheduling.timing.open_load import check_options
from swarmproof.load.startup.script_output import warn_on_console
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.loads.load import LoadError
from swarmproof.records.loads.outcome import Ending, GroupOutcome
from swarmproof.records.loads.profile import COMMON, REQUESTS, LoadProfile
from swarmproof.records.loads.resolution import declared_class
from swarmproof.records.loads.wording import awaited_names
from swarmproof.records.measurements.offered import Offered
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.spike_protocol import SpikeFiles
from swarmproof.records.run_directory import RunDirectory

logger = logging.getLogger(__name__)

ORDER: Final = "swarmproof_order"
#: A message, and also a key in each of Locust's periodic reports.
STATUS: Final = "swarmproof_status"
#: The clock starts after this long, or after the run time, even if workers are not ready or logins have not ended.
READY_WITHIN_S: Final = 30.0


class Scheduler:
    """Runs the load profile of one test after another. It stays idle in a plain closed load."""

    def __init__(self, environment: Environment) -> None:
        self._environment, self._runner = environment, runner_of(environment)
        self._is_master = isinstance(self._runner, MasterRunner)
        self._is_worker = isinstance(self._runner, WorkerRunner)
        #: False in `swarmproof try`, which starts users and tasks itself.
        self.is_enabled = True
        #: These belong to the current test, or to the last one until the next begins. In a master or local runner,
        #: `profile` gets the actual start of each class that has waited for another.
        self.profile = LoadProfile()
        self._coordinator: Coordinator | None = None
        self._participant: Participant | None = None
        self._test = 0
        self._spikes = Spikes(environment)
        #: As in `LoadInfo`.
        self.shape_classes: list[tuple[int, list[str]]] = []

    def listen(self) -> None:
        runner, hooks = self._runner, self._environment.events
        if not self._is_worker:
            runner.register_message(STATUS, lambda msg, **_: self._on_status(msg.node_id, msg.data))
            around_start(runner, self._on_users_asked)
        if not self._is_master:
            runner.register_message(ORDER, self._on_order)
        self._spikes.listen()
        hooks.worker_report.add_listener(self._on_worker_report)
        hooks.report_to_master.add_listener(self._on_report_to_master)
        hooks.test_start.add_listener(self._on_test_start)
        prepend_listener(hooks.test_stopping, self._stop)
        prepend_listener(hooks.test_stop, self._send_last_status)
        prepend_listener(hooks.test_stop, self._spikes.join)
        hooks.test_stop.add_listener(self._warn_of_shortfalls)
        hooks.user_error.add_listener(self._stop_user_without_tasks)
        hooks.quitting.add_listener(self._on_quitting)

    # For users.

    def executor_of(self, user: User) -> Executor | None:
        """Return None outside a scheduled test."""
        participant = self._participant
        return participant.by_class.get(type(user).__name__) if participant and not participant.is_stopped else None

    def enrol(self, user: User) -> Gate | None:
        """Return the gate of the current greenlet, or None if it has none. This may wait until the clock starts."""
        executor = self._participant.by_class.get(type(user).__name__) if self._participant else None
        return executor.enrol(user) if executor else None

    def _stop_user_without_tasks(self, user_instance: Any = None, **_: Any) -> None:
        """Locust would repeat its error for ever, and the iterations would never end."""
        if isinstance(user_instance, TaskSet) and not (user := user_instance.user).tasks:
            executor = self.executor_of(user)
            if executor and executor.group.iterations:
                set_state(user, STOPPING)

    # For a worker.

    def leave(self, on_common_end: Callable[[], None]) -> None:
        """Hand this worker's work to the others, and wait for its begun tasks.

        `on_common_end` is called, and may wait, once the users that Locust has started are no longer needed.
        """
        executors = dict(self._participant.executors) if self._participant else {}
        common = executors.pop(COMMON, None)
        leaving = [gevent.spawn(executor.leave) for executor in executors.values()]
        try:
            if common:
                common.leave()
            on_common_end()
            gevent.joinall(leaving)
        finally:
            gevent.killall(leaving, block=False)

    # For a master or local runner.

    @property
    def origin_ns(self) -> int:
        """The zero of the schedules (monotonic); 0 while there is none."""
        return self._coordinator.origin_ns if self._coordinator else 0

    @property
    def is_done(self) -> bool:
        """Whether all groups are done, and the test is still to be stopped."""
        return self._coordinator is not None and self._coordinator.over.is_set() and not self._coordinator.is_stopped

    def wait(self) -> bool:
        """Wait for the end of a scheduled test, and return `is_done`."""
        if self._coordinator:
            self._coordinator.over.wait()
        return self.is_done

    def limit(self, run_time_s: float) -> None:
        """Let no work be due after so many seconds from the origin."""
        if self._coordinator:
            self._coordinator.end_at(round(run_time_s * NS_PER_S), Ending.RUN_TIME)

    def end_now(self) -> None:
        """End as at the run time."""
        if self._coordinator:
            self._coordinator.end_at(self._coordinator.elapsed_ns, Ending.RUN_TIME)

    def pause(self, periods_ns: Sequence[tuple[int, int]]) -> None:
        """Let the rates have no arrivals in these periods (monotonic), as far as they can still be announced."""
        if self._coordinator:
            self._coordinator.pause(periods_ns)

    def serve_spikes(self, run: RunDirectory) -> None:
        """Multiply the load whenever the supervisor asks for it. It never returns."""
        self._spikes.serve(SpikeFiles(run), self._coordinator)

    def serve_search(self, run: RunDirectory, start_ns: int) -> None:
        """Change the load whenever a search asks for it. Return when it is to end."""

        def note_stages(changed: LoadProfile) -> None:
            self.profile |= changed

        Steering(self._environment, self._coordinator, note_stages).serve(run, start_ns)

    def outcomes(self) -> dict[str, GroupOutcome]:
        return self._coordinator.outcomes() if self._coordinator else {}

    def class_arrivals(self) -> Offered:
        """Count the arrivals of all rates but `--rate`, which the recorder counts."""
        total = Offered()
        for name, coordinator in self._coordinator.groups.items() if self._coordinator else ():
            for status in coordinator.statuses.values() if name != COMMON and coordinator.group.rate else ():
                total.add([status.started + status.failed_starts, status.dropped, status.unissued])
        return total

    def load_info(self) -> LoadInfo:
        """Return the entries for run.json. A worker can miss its share of `--rate` without being lost."""
        if (coordinator := self._coordinator) is None:
            return LoadInfo()
        info, common = LoadInfo(profile=self.profile, outcomes=self.outcomes()), coordinator.groups.get(COMMON)
        info |= LoadInfo(due_until_ns=coordinator.due_until_ns)
        if self._is_master and coordinator.origin_ns and common and common.group.rate:
            info |= LoadInfo(due=common.due(coordinator.elapsed_ns), due_tolerance=common.due_tolerance())
        return info

    # The start and the end of a test.

    def _on_users_asked(self, asked: int, classes: Iterable[type]) -> int:
        """Return how many users Locust is to start, which is none if every class has a `Load`."""
        if self._runner.state not in (STATE_SPAWNING, STATE_RUNNING):
            self.shape_classes = []
        named = sorted(one.__name__ for one in classes) if asked and self._environment.shape_class else []
        if named != (self.shape_classes[-1][1] if self.shape_classes else []):
            self.shape_classes.append((time.monotonic_ns(), named))
        profile = profile_of(self._environment)
        return 0 if self.is_enabled and profile.class_groups and not profile.common else asked

    def _on_test_start(self, **_: Any) -> None:
        environment = self._environment
        self._stop()
        self.profile, self._coordinator, self._participant = LoadProfile(), None, None
        PROSPECTS.clear(environment)
        schedule_tasks(None)  # not at the end of a test, when its users may still be running
        if not self.is_enabled:
            return
        try:
            self.profile = _valid_profile(environment)
        except (LoadError, OptionMistake) as mistake:
            self._refuse(mistake)
        if not self._is_worker and environment.parsed_options is not None:
            self._publish()
            for warning in rate_warnings(environment):
                warn_on_console(logger, warning)
        self._test = RunSettings.of(environment.parsed_options).test
        if self.profile.is_scheduled and not self._is_worker:
            self._coordinate()
        if self.profile.is_scheduled and not self._is_master:
            self._participate()
        if (self.profile.schedules_tasks or self.profile.fresh_classes) and not self._is_master:
            schedule_tasks(self.enrol, self.profile.fresh_classes)
        PROSPECTS.set(environment, Prospects(self._coordinator, self._participant))
        self._spikes.begin_test(self.profile, self._participant)

    def _publish(self) -> None:
        parsed = self._environment.parsed_options
        replace(
            RunSettings.of(parsed),
            test=self._test + 1,
            profile=self.profile.to_json(),
            ready_within_s=min(READY_WITHIN_S, getattr(parsed, "run_time", None) or READY_WITHIN_S),
        ).store(parsed)

    def _coordinate(self) -> None:
        environment, common = self._environment, self.profile.common
        if common and common.rate:
            logger.info("--rate counts %s", common.rate_counts)
        if common and common.unscheduled and common.rate_counts == REQUESTS:
            names = ", ".join(common.unscheduled)
            logger.warning("--rate does not apply to %s; use --rate-counts tasks to schedule all user classes", names)
        if self.profile.has_load_or_iterations and self.profile.is_finite:
            logger.info("the test needs no run time: it ends when every user class is done")
        if self.profile.class_groups:
            names = ", ".join(group.name for group in self.profile.class_groups)
            logger.info("a Load starts the users of %s; -u and Locust's ramp do not include them", names)
            dispatch_only(self._runner, common.classes if common else ())
        timer = commander.timer if (commander := COMMANDER.get(environment)) else None  # Locust as a library has none
        planned = self.profile

        def note_starts(starts_s: Mapping[str, float]) -> None:
            self.profile = planned.with_starts(starts_s)

        self._coordinator = Coordinator(
            environment, planned, self._send_order, timer.begin if timer else None, note_starts
        )
        if timer:
            timer.follow(self)
        if getattr(environment.shape_class, "ends_at_run_time", False) and options_of(environment).run_time:
            self.limit(options_of(environment).run_time)

    def _participate(self) -> None:
        self._participant = Participant(self._environment, self.profile, self._send_statuses)
        if isinstance(common := self._participant.executors.get(COMMON), RequestRate):
            ARRIVAL_QUEUE.set(self._environment, common.queue)

    def _refuse(self, mistake: Exception) -> None:
        """For a mistake in the start form or a shape. Users that cannot report it would run without any limit."""
        environment = self._environment
        logger.error("%s", mistake)
        are_all_ours = all(declared_class(user).schedules_requests for user in environment.user_classes)
        if isinstance(mistake, OptionMistake) and are_all_ours:
            return  # every user reports it, and sends nothing
        recorder.evidence.add_idle(str(mistake))
        if not self._is_worker:
            dispatch_only(self._runner, ())
            environment.process_exit_code = environment.process_exit_code if environment.web_ui else EXIT_HARNESS
            gevent.spawn(self._runner.stop if environment.web_ui else self._runner.quit)

    def _stop(self, **_: Any) -> None:
        ARRIVAL_QUEUE.clear(self._environment)
        for part in (self._coordinator, self._participant, self._spikes):
            if part:
                part.stop()

    def _warn_of_shortfalls(self, **_: Any) -> None:
        """A plain load test has no verdict that would report them. The counts are complete once a group is done."""
        if not self.profile.has_load_or_iterations or is_planned(self._environment.parsed_options):
            return
        for group in (group for group in self.profile.groups if group.is_waiting):
            logger.warning(
                "%s never started, because the test ended first; it starts after %s", group.name, awaited_names(group)
            )
        for name, outcome in self.outcomes().items():
            counts = {
                "waited at the limit of users": outcome.waited_at_limit,
                "never started": outcome.failed_starts + outcome.dropped + outcome.not_started,
                "were cut off": outcome.cut_off,
                "may have begun on a lost worker": outcome.lost,
            }
            if outcome.done_s is not None and any(counts.values()):
                parts = ", ".join(f"{count} {what}" for what, count in counts.items() if count)
                logger.warning("of the tasks of %s, %s", name or "the classes without a Load", parts)

    def _on_quitting(self, **_: Any) -> None:
        """After a signal, Locust stops the test only after the listeners of `quitting`, which may take long."""
        self._spikes.stop()
        if self._participant and not self._participant.is_stopped:
            self._stop()
            self._send_last_status()

    # Messages. A local runner delivers them to itself.

    def _send_order(self, worker: str, message: dict[str, Any]) -> None:
        with contextlib.suppress(RPCError):  # it is repeated after the worker's next reports
            self._runner.send_message(ORDER, {"test": self._test, **message}, worker)

    def _on_order(self, msg: Any, **_: Any) -> None:
        if self._participant and msg.data["test"] == self._test:
            self._participant.follow(msg.data)

    def _send_statuses(self, statuses: Statuses) -> None:
        with contextlib.suppress(RPCError):  # the next report repeats it
            self._runner.send_message(STATUS, {"test": self._test, "groups": statuses})

    def _send_last_status(self, **_: Any) -> None:
        if self._participant:
            self._send_statuses(self._participant.statuses())

    def _on_report_to_master(self, data: dict[str, Any], **_: Any) -> None:
        if self._participant and self._participant.has_begun:
            data[STATUS] = {"test": self._test, "groups": self._participant.statuses()}

    def _on_worker_report(self, client_id: str, data: dict[str, Any], **_: Any) -> None:
        if STATUS in data:
            self._on_status(client_id, data[STATUS], is_periodic=True)

    def _on_status(self, worker: str, message: dict[str, Any], *, is_periodic: bool = False) -> None:
        if self._coordinator and message["test"] == self._test:
            self._coordinator.note(worker, message["groups"], is_periodic=is_periodic)


def _valid_profile(environment: Environment) -> LoadProfile:
    """Raises LoadError or OptionMistake."""
    check_options(environment.parsed_options)
    profile = checked_profile(environment)
    for group in profile.class_groups:
        if (user_class := environment.user_classes_by_name.get(group.name)) is None:
            raise LoadError(f"the master runs {group.name}, which this worker's locustfile lacks")
        if is_emptied_by_tags(environment, user_class):
            raise LoadError(f"{group.name} has a Load, but the tags leave it no task; name the classes to run")
    return profile


def _on_init(environment: Environment, **_: Any) -> None:
    ARRIVAL_QUEUE.clear(environment)
    if environment.runner is None:
        return
    if getattr(environment.parsed_options, "headless", False):
        try:
            _valid_profile(environment)
        except (LoadError, OptionMistake) as mistake:
            raise SystemExit(f"locust: error: {mistake}") from None
    scheduler = Scheduler(environment)
    SCHEDULER.set(environment, scheduler)
    scheduler.listen()


events.init.add_listener(_on_init)
