"""Who issues which arrivals of an open load: agreed between the master and its workers, in Locust's messages.

    worker -> master   "swarmproof_wants"   {"wants": true}      a user of mine waits for arrivals; false: none is left
    master -> worker   "swarmproof_share"   {"origin": [...], "clock": ..., "from_ns": ..., "index": 1, "count": 3}

The master shares equally between the workers that want, from a moment a little ahead on, so that all of them change
over at the same arrival. The schedule does not move. What a lost worker had not issued of its share until then is
lost with it; so the master can be asked at the end how many arrivals there were (`environment.open_load_due`). A
process alone has all.
"""

import logging
from collections.abc import Iterable, Iterator
from dataclasses import replace
from fractions import Fraction
from itertools import pairwise
from time import monotonic_ns
from typing import Any, Final

import gevent
from locust import events
from locust.runners import MasterRunner, WorkerRunner

from swarmproof.core.exit_codes import EXIT_HARNESS
from swarmproof.load.fleet.load_control.rate_scope import RateScope, rate_scope, schedules_requests
from swarmproof.load.locust_adapter.membership.heartbeats import is_silent
from swarmproof.load.locust_adapter.task_starts import schedule_tasks
from swarmproof.load.options import OptionMistake
from swarmproof.load.own_options import own_option
from swarmproof.load.run_settings import RunSettings
from swarmproof.load.timing import open_load
from swarmproof.load.timing.arrivals import Schedule, Share
from swarmproof.load.timing.open_load import START_LEAD_NS, OpenLoad
from swarmproof.load.timing.task_load import TaskLoad
from swarmproof.records.clock import check_wall_clock, clock_name, read_clock, shift_ns
from swarmproof.records.measurements.offered import TASKS
from swarmproof.records.rates import parse_stages
from swarmproof.records.recorder import recorder

logger = logging.getLogger(__name__)

WANTS: Final = "swarmproof_wants"
SHARE: Final = "swarmproof_share"

# Longer than a message takes to a worker whose event loop is behind.
RESHARE_LEAD_NS: Final = 1_000_000_000
# At the start the master waits this long for all workers to have users, and then begins with those that have.
ALL_WANT_WITHIN_S: Final = 2.0
# A rate of tasks begins after this long, even if no user has passed `on_start`.
READY_WITHIN_S: Final = 30.0
LOOK_EVERY_S: Final = 0.1
# Workers hear of the end a little late: their counts may differ from the schedule by the arrivals of this long.
END_TOLERANCE_NS: Final = 500_000_000


class Master:
    """Knows who wants, and tells everyone their share."""

    def __init__(self, runner: Any) -> None:
        self._runner = runner
        self._wanting: set[str] = set()
        self._members: list[str] = []
        self._told: set[str] = set()
        self._parts: dict[str, Fraction] = {}  # of the arrivals, by member
        self._unreachable: set[str] = set()  # members that were silent at the last change, and kept their parts
        self._origin_ns = 0
        self._first_ns = 0
        self._changes: list[tuple[int, bool]] = []  # from which offset on, and whether any worker has users
        self._schedule: Schedule | None = None
        self._counts_tasks = False
        self._greenlet: Any = None

    def start(self, schedule: Schedule, *, counts_tasks: bool = False) -> None:
        self.stop()
        self._counts_tasks = counts_tasks
        self._wanting = set()
        self._members = []
        self._told = set()
        self._parts, self._unreachable = {}, set()
        self._origin_ns = self._first_ns = 0
        self._changes = []
        self._schedule = schedule
        self._greenlet = gevent.spawn(self._watch)

    def stop(self) -> None:
        if self._greenlet is None:
            return
        self._greenlet.kill()
        self._greenlet = None
        if self._origin_ns and self._schedule is not None:
            end_ns = max(0, monotonic_ns() - self._origin_ns)
            # Locust tells the workers only after the master's listeners of `test_stop`, which may take long.
            self._share([], end_ns, is_end=True)
            before = self._schedule.due_before
            due = sum(
                before(min(to_ns, end_ns)) - before(min(from_ns, end_ns))
                for (from_ns, has_users), (to_ns, _) in pairwise(self._changes)
                if has_users
            )
            environment = self._runner.environment
            environment.open_load_due = lambda: due
            environment.open_load_tolerance = before(end_ns + END_TOLERANCE_NS) - before(end_ns) + len(self._told)

    def on_wants(self, msg: Any, **_: Any) -> None:
        if msg.data["wants"]:
            self._first_ns = self._first_ns or monotonic_ns()
            self._wanting.add(msg.node_id)
        else:
            self._wanting.discard(msg.node_id)

    def _watch(self) -> None:
        while True:
            gevent.sleep(LOOK_EVERY_S)
            clients = self._runner.clients
            alive = [client.id for client in clients.ready + clients.spawning + clients.running]
            wanting = [worker for worker in alive if worker in self._wanting]
            if not self._origin_ns:
                waited_s = (monotonic_ns() - self._first_ns) / 1e9
                if not wanting or (len(wanting) < len(alive) and waited_s < ALL_WANT_WITHIN_S):
                    continue
                self._origin_ns = monotonic_ns() + START_LEAD_NS
                self._runner.environment.open_load_origin_ns = self._origin_ns
                self._share(wanting, 0)
            elif set(wanting) != set(self._members) or self._silent(self._unreachable) != self._unreachable:
                logger.info("arrivals are shared by %d workers now (%d before)", len(wanting), len(self._members))
                self._share(wanting, max(0, monotonic_ns() + RESHARE_LEAD_NS - self._origin_ns))

    def _silent(self, workers: Iterable[str]) -> set[str]:
        return {worker for worker in workers if is_silent(self._runner.clients[worker])}

    def _share(self, members: list[str], from_ns: int, *, is_end: bool = False) -> None:
        # While all workers are missing the arrivals are still due; not so when their users have ended.
        # Tasks remain due even then, as in a single process.
        self._changes.append((from_ns, bool(self._wanting) or self._counts_tasks))
        # Who stays keeps its place in the order.
        self._members = [worker for worker in self._members if worker in members]
        self._members += [worker for worker in members if worker not in self._members]
        self._told.update(self._members)
        self._unreachable = self._silent(members)
        kept = {worker: self._parts.get(worker, Fraction()) for worker in self._unreachable}
        part = Fraction(1) - sum(kept.values())
        sharing = [worker for worker in self._members if part and worker not in kept]
        places = {worker: place for place, worker in enumerate(sharing)}
        self._parts = kept | dict.fromkeys(sharing, part / max(1, len(sharing)))
        for worker in self._told - self._unreachable:
            data = {
                "origin_ns": self._origin_ns,
                "reading": read_clock(),
                "clock": clock_name(),
                "from_ns": from_ns,
                "is_end": is_end,
                "index": places.get(worker, -1),
                "count": max(1, len(sharing)),
                "part": float(part),
            }
            self._runner.send_message(SHARE, data, client_id=worker)


class Worker:
    """Asks for a share when its users want one, and takes what it is told."""

    def __init__(self, environment: Any) -> None:
        self._environment = environment
        self._greenlet: Any = None
        self._wants = False

    def start(self) -> None:
        self.stop()
        self._wants = False
        self._greenlet = gevent.spawn(self._watch)

    def stop(self) -> None:
        if self._greenlet is not None:
            self._greenlet.kill(block=False)
            self._greenlet = None

    def want(self) -> None:
        self._say(self._wants or _is_ready(self._environment))

    def _say(self, wants: bool) -> None:
        if wants != self._wants:
            self._wants = wants
            self._environment.runner.send_message(WANTS, {"wants": wants})

    def _watch(self) -> None:
        """Users come and go when Locust balances them between workers."""
        while True:
            gevent.sleep(LOOK_EVERY_S)
            load = open_load.of(self._environment)
            has_users = load is not None and any(map(load.schedules, _users(self._environment)))
            self._say(has_users and (self._wants or _is_ready(self._environment)))

    def on_share(self, msg: Any, **_: Any) -> None:
        load = open_load.of(self._environment)
        if load is None:
            return
        data = msg.data
        origin_ns = data["origin_ns"]
        if data["clock"] != clock_name():
            check_wall_clock(data["reading"][1])
            origin_ns += shift_ns(data["reading"], read_clock())
        from_ns = data["from_ns"]
        late_ns = monotonic_ns() - (origin_ns + from_ns)
        if from_ns and late_ns > 0 and not data.get("is_end"):
            logger.warning(
                "arrivals were redistributed %.1f s before this worker was notified: some in that period were "
                "issued twice or not at all",
                late_ns / 1e9,
            )
        load.start(origin_ns)
        load.share(Share(from_ns, data["index"], data["count"], data.get("part", 1.0)))


def _users(environment: Any) -> Iterator[Any]:
    return (greenlet.args[0] for greenlet in environment.runner.user_greenlets if greenlet.args)


def _is_ready(environment: Any) -> bool:
    within_s = RunSettings.of(environment.parsed_options).ready_within_s
    return (load := open_load.of(environment)) is not None and load.is_ready(_users(environment), within_s)


def _ready_within_s(parsed_options: Any) -> float:
    """Return how long the schedule may wait for logins. That must not push a stage beyond the run time."""
    if not (run_time_s := getattr(parsed_options, "run_time", None)):
        return READY_WITHIN_S
    durations_s = [stage.duration_s or 0.0 for stage in parse_stages(own_option(parsed_options, "rate"))]
    is_timed_by_run = len(durations_s) > 1 and not durations_s[-1]
    return 0.0 if is_timed_by_run else float(min(READY_WITHIN_S, (run_time_s - sum(durations_s)) / 2))


def _begin_alone(environment: Any, load: OpenLoad, earliest_ns: int) -> None:
    """Begin the schedule of a process without workers, as soon as its users are ready."""
    if open_load.of(environment) is not load:  # the test has ended
        return
    if not _is_ready(environment):
        gevent.spawn_later(LOOK_EVERY_S, _begin_alone, environment, load, earliest_ns)
        return
    environment.open_load_origin_ns = max(earliest_ns, monotonic_ns())
    load.start(environment.open_load_origin_ns)
    load.share(Share(0, 0, 1))


def _checked_scope(environment: Any) -> RateScope:
    """Return what the rate counts; a worker has that from its master. Raises OptionMistake."""
    parsed = environment.parsed_options
    open_load.check_options(parsed)
    if isinstance(environment.runner, WorkerRunner):
        settings = RunSettings.of(parsed)
        return RateScope(settings.rate_counts, tuple(settings.unscheduled_classes))
    scope = rate_scope(environment)
    if scope.counts == TASKS and own_option(parsed, "engine", False):
        raise OptionMistake("--engine runs no tasks, so --rate cannot count them; leave out --engine or --rate-counts")
    if scope.unscheduled and len(scope.unscheduled) == len(environment.user_classes):
        raise OptionMistake(
            "--rate has no effect, because every user class has `follows_rate = False`"
            if scope.counts == TASKS
            else "--rate-counts requests needs one of swarmproof's user classes; leave it out to count tasks"
        )
    return scope


def _announce(environment: Any, scope: RateScope) -> None:
    """Log the scope, and add it to the settings for the workers."""
    if (parsed := environment.parsed_options) is not None:
        replace(
            RunSettings.of(parsed),
            rate_counts=scope.counts,
            unscheduled_classes=scope.unscheduled,
            ready_within_s=_ready_within_s(parsed) if scope.counts else 0.0,
        ).store(parsed)
    if scope.counts:
        logger.info("--rate counts %s", scope.counts)
    if scope.unscheduled and scope.counts != TASKS:
        names = ", ".join(scope.unscheduled)
        logger.warning("--rate does not apply to %s; use --rate-counts tasks to schedule all user classes", names)


def _refuse(environment: Any, mistake: OptionMistake) -> None:
    """For a mistake in the web form or a shape. Users that cannot report it would run without any limit on the rate."""
    logger.error("%s", mistake)
    try:
        open_load.check_options(environment.parsed_options)
    except OptionMistake:
        if all(map(schedules_requests, environment.user_classes)):
            return  # every user says so, and sends nothing
    recorder.evidence.add_idle(str(mistake))
    if not isinstance(environment.runner, WorkerRunner):
        environment.process_exit_code = environment.process_exit_code if environment.web_ui else EXIT_HARNESS
        gevent.spawn(environment.runner.stop if environment.web_ui else environment.runner.quit)


def _on_init(environment: Any, **_: Any) -> None:
    runner = environment.runner
    if getattr(environment.parsed_options, "headless", False):
        try:
            _checked_scope(environment)
        except OptionMistake as mistake:
            raise SystemExit(f"locust: error: {mistake}") from None
    master = worker = None
    if isinstance(runner, MasterRunner):
        master = Master(runner)
        runner.register_message(WANTS, master.on_wants)
    elif isinstance(runner, WorkerRunner):
        worker = Worker(environment)
        runner.register_message(SHARE, worker.on_share)

    def on_test_start(**_: Any) -> None:
        end()
        environment.open_load_origin_ns = 0  # the schedule's zero, for whoever asks how far it is
        environment.open_load_due = int
        environment.open_load_tolerance = None  # known in a master, at the end
        schedule_tasks(None)  # not at the end of a test, when its users may still be running
        try:
            scope = _checked_scope(environment)
            if worker is None:
                _announce(environment, scope)
            if master is not None:
                schedule = open_load.schedule_of(environment.parsed_options)
                if schedule is not None:
                    master.start(schedule, counts_tasks=scope.counts == TASKS)
                return
            environment.open_load = load = open_load.from_options(
                environment.parsed_options,
                worker.want if worker is not None else None,
                TaskLoad if scope.counts == TASKS else OpenLoad,
                scope.unscheduled,
            )
        except OptionMistake as mistake:
            _refuse(environment, mistake)
            return
        if load is None:
            return
        if isinstance(load, TaskLoad):
            schedule_tasks(load.enrol)
        if worker is not None:
            worker.start()
        else:
            _begin_alone(environment, load, monotonic_ns() + START_LEAD_NS)

    def end(**_: Any) -> None:
        for side in (master, worker):
            if side is not None:
                side.stop()
        load = open_load.of(environment)
        if load is not None:
            load.close()
            environment.open_load = None

    environment.open_load = None
    environment.open_load_origin_ns = 0
    environment.open_load_due = int  # asked, how many arrivals the schedule had until its end; here: none
    environment.events.test_start.add_listener(on_test_start)
    environment.events.test_stopping.add_listener(end)
    environment.events.quitting.add_listener(end)


events.init.add_listener(_on_init)
