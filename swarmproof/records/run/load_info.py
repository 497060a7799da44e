"""The part `load` of run.json, which Locust's master or only process writes.

Times that end in `_ns` are of the monotonic clock; `start_time` and `end_time` are seconds since the epoch.
"""

import math
from collections.abc import Mapping, Sequence
from typing import Any, Final

from swarmproof.core.units import NS_PER_S
from swarmproof.records.loads.outcome import Ending, GroupOutcome
from swarmproof.records.loads.profile import LoadGroup, LoadProfile, stored
from swarmproof.records.rates import Stages, recorded_stages
from swarmproof.records.storage.json_record import EMPTY, NULL, JsonRecord

LOST_WORKERS_TOLERANCE: Final = "lost-workers"

_GENERATOR_FIGURES: Final = (
    *("hub_lag_max_s", "unread_p99_s", "unread_max_s", "generator_cpu_share", "generator_advice"),
    *("due", "issued", "unissued", "unreported_requests", "unsalvaged_requests_about", "lost_arrivals_about"),
    *("clocks", "little", "generator_throttled_share", "stalls"),
)


class WorkerClock(JsonRecord):
    """The offset of a worker's clock from the master's, and how wrong that estimate may be."""

    offset_s: float = 0.0
    error_s: float = 0.0
    #: Whether the worker is on the master's machine.
    shared: bool = False


class WorkerCount(JsonRecord):
    """What Locust counted for one worker."""

    #: The name of its record files; "" if it recorded nothing.
    process: str = ""
    #: The most users that it reported.
    users: int = 0
    requests: int = 0


class CrossCheck(JsonRecord):
    """The cross-check of a closed load: rate × (response time + think time) must equal the number of lanes."""

    #: None if the run was too short to decide.
    holds: bool | None = NULL
    #: Users × `--depth`, and the same number as the measurements imply it.
    lanes: float = 0.0
    found: float | None = None
    rate: float = 0.0
    response_ms: float = 0.0
    think_ms: float = 0.0
    seconds: float = 0.0
    text: str = ""


class Waiting(JsonRecord):
    """The requests of one name that had no reply when the users were stopped."""

    count: int = 0
    longest_s: float = 0.0


class Unanswered(JsonRecord):
    """All requests that had no reply when the users were stopped."""

    count: int = 0
    longest_s: float = 0.0
    operations: Mapping[str, Waiting] = EMPTY


class RequestError(JsonRecord):
    """A row of Locust's table of failed requests."""

    #: As the locustfile passed them to Locust's `request` event, which accepts any value.
    type: Any = NULL
    operation: Any = NULL
    error: str = ""
    count: int | None = None


class UserError(JsonRecord):
    """An exception that the locustfile raised `count` times at one line."""

    task: str = ""
    line: str = ""
    exception: str = ""
    #: Whether it was a failed `assert`.
    is_check: bool = False
    #: Whether the assert failed after its user had reconnected without the requests of `on_start`.
    lacks_setup: bool = False
    message: str = ""
    count: int | None = None


class UsedUpFeed(JsonRecord):
    """A feed that ran out of rows."""

    file: str = ""
    rows: int = 0
    #: Whether users give their rows back, so that all of them were in use at once.
    is_returning: bool = False


class StoredQueue(JsonRecord):
    """The counts of one `Feed.queue`, without any row: put = taken + left + lost."""

    name: str = ""
    put: int = 0
    taken: int = 0
    #: The part of `taken` that clean-ups got.
    cleaned_up: int = 0
    left: int = 0
    #: Held by lost workers. Its users may have used them.
    lost: int = 0


class LocustExit(JsonRecord):
    """The exit code that Locust or the locustfile chose for a test without a supervisor."""

    code: int = 0
    reason: str = ""
    #: Whether a nonzero `code` is kept when the verdict has a nonzero one too.
    has_priority: bool = False
    #: The verdict's exit code without the default limit, which never changes Locust's. None if it has no such limit.
    verdict_code: int | None = None


def process_exit_code(exit_code: int, locust: LocustExit) -> int:
    """The exit code of plain `locust`, from that of the result and its own. It is 0 only if both are."""
    return (locust.code or exit_code) if locust.has_priority else (exit_code or locust.code)


class StallTotals(JsonRecord):
    """How much the event loop stalled in the measured period. Each figure is that of the worst process."""

    share: float = 0.0
    #: The same for long stalls only, and their total length.
    long_share: float = 0.0
    long_s: float = 0.0
    #: The line of a call that caused a long stall by waiting without yielding.
    blocking_call: str = ""


class LoadInfo(JsonRecord):
    """What load was asked for, and whether the generator delivered it."""

    # Written when the load starts.
    locustfile: str = ""
    #: The value of Locust's -f.
    locustfile_paths: str = ""
    users: float | None = NULL
    spawn_rate: float | None = NULL
    host: str | None = NULL
    #: By class, the local addresses in its host that the plan replaced, because no target listened there.
    replaced_hosts: Mapping[str, Sequence[str]] | None = None
    #: "master" or "standalone".
    role: str = ""
    start_ns: int | None = None
    start_time: float | None = None
    #: The monotonic and the wall clock at one moment, in nanoseconds.
    clock: tuple[int, int] | None = None
    #: `--rate`; "" in a closed load.
    rate: str = ""
    #: What `rate` and the counts of arrivals count: "requests" or "tasks". Earlier releases had only requests.
    rate_counts: str = "requests"
    #: The user classes that kept their own pace in an open load.
    unscheduled_classes: Sequence[str] = ()
    #: The schedule of each class. Its times count from `start_ns`.
    profile: LoadProfile = LoadProfile()
    versions: Mapping[str, str] = EMPTY
    arguments: Sequence[str] = ()
    #: By flag, the further options that shape the load and differ from their defaults; None up to release 0.6.0.
    options: Mapping[str, str] | None = None
    run_time_s: float | None = NULL
    #: The length of the rate's stages, if the load ends with them.
    stages_s: float | None = None
    has_shape: bool = False
    has_warm_up: bool = False
    #: Whether `--fast-requests` was given. Observations say where it did not apply.
    fast_requests: bool = False
    #: The end of the plan's `warm_up`, or with `--reset-stats` when all users were running.
    warm_up_end_ns: int | None = None
    #: When it started no task, for the turns of the other side of a comparison. The supervisor keeps this up to date.
    pauses_ns: Sequence[tuple[int, int]] = ()

    # Written when it ends.
    end_ns: int | None = None
    end_time: float | None = None
    #: From when no more tasks were due, if the load waited for the last ones before it ended.
    due_until_ns: int | None = None
    #: The missed threshold that ended the load early.
    aborted: str = ""
    ended_by_script: bool = False
    #: Whether all workers had left after a signal, or were leaving, when it ended.
    ended_without_workers: bool = False
    #: The most users that -u, a load shape or the web UI asked for; and the same while Locust was still starting them.
    target_users: int = 0
    ramp_target_users: int = 0
    #: Why a worker could not reach the targets.
    unreachable: str = ""
    #: The exit code that the locustfile set; Locust passes any value on to `sys.exit`.
    chosen_exit_code: Any = None
    locust_exit: LocustExit | None = None
    #: By the name of each group of `profile`; empty for a plain closed load.
    outcomes: Mapping[str, GroupOutcome] = EMPTY
    #: From which time a load shape named which classes. There are none while it names none, or asks for no users.
    shape_classes: Sequence[tuple[int, Sequence[str]]] = ()
    #: The classes that a load shape named, and of which Locust never started a user.
    unstarted_shape_classes: Sequence[str] = ()

    # Workers.
    worker_counts: Mapping[str, WorkerCount] = EMPTY
    lost_workers: Sequence[str] = ()
    returned_workers: Sequence[str] = ()
    #: Those that joined after the load had begun.
    joined_workers: Sequence[str] = ()
    #: Those that left during the load after a signal, with complete records.
    left_workers: Sequence[str] = ()
    #: Whether workers were lost, and none was left at the end of the load.
    lost_last_worker: bool = False
    #: If the workers changed: from which monotonic second, for which class, and for how many users the test asked.
    asked_users: Sequence[tuple[int, str, int]] = ()
    #: The same for all classes together, at each step of a ramp. Release 0.4.0 recorded only this.
    planned_users: Sequence[tuple[int, int]] = ()
    #: By class, the users of silent workers that others started again. They may have finished during the silence.
    restarted_users: Sequence[tuple[str, int]] = ()
    #: The first and last seconds of the periods in which a worker was silent. Earlier releases did not record them.
    worker_absences: Sequence[tuple[int, int]] = ()
    #: Remote workers whose last operations are in no file of the run, because they are lost or still running.
    unsalvaged_workers: Sequence[str] = ()
    #: Requests of lost workers that are in the records but not in Locust's table; None if that is unknown.
    unreported_requests: int | None = NULL
    unsalvaged_requests_about: int | None = None
    clocks: Mapping[str, WorkerClock] | None = None

    # Arrivals of an open load.
    due: int | None = None
    due_tolerance: int | None = None
    issued: int | None = None
    dropped: int | None = None
    unissued: int | None = None
    lost_arrivals_about: int | None = None
    #: Started tasks that reported no request, if the rate counts tasks.
    tasks_without_request: int | None = None

    # The generator's health. `hub_lag`: how late its event loop woke up. `unread`: how long replies waited for it.
    hub_lag_p99_s: float | None = None
    hub_lag_max_s: float | None = None
    #: The longest lag before the measured period, which the other figures leave out.
    unmeasured_lag_max_s: float | None = None
    unread_p99_s: float | None = None
    unread_max_s: float | None = None
    generator_cpu_share: float | None = None
    #: The processes that ran users, and their CPU time in the measured period.
    generator_processes: int = 0
    generator_cpu_s: float = 0.0
    #: The share of its time for which a worker was stopped by its pod's CPU limit.
    generator_throttled_share: float | None = None
    generator_advice: str | None = None
    #: Whether the test had an `HttpUser` without `--fast-requests`, and no known obstacle to that option.
    fast_requests_would_help: bool = False
    #: The seconds of the monotonic clock in which it was overloaded.
    lagged_seconds: Sequence[int] = ()
    #: None in the runs of releases up to 0.4.0. The stalls themselves are stored with the latencies.
    stalls: StallTotals | None = None
    #: With `--receive-times kernel`: whether the kernel timestamped the replies.
    kernel_times: bool | None = None
    little: CrossCheck | None = None
    #: How many users never ran, by reason.
    idle_users: Mapping[str, int] = EMPTY
    #: How often the machine had no port or descriptor left, by resource.
    refused_by_this_machine: Mapping[str, int] = EMPTY

    # Requests and the locustfile.
    #: The first of the paths that workers in pods looked for and had not been sent, and of those that they wrote.
    unsent_files: Sequence[str] = ()
    unfetched_files: Sequence[str] = ()
    errors: Sequence[RequestError] = ()
    user_errors: Sequence[UserError] = ()
    unanswered: Unanswered = Unanswered()
    used_up_feeds: Sequence[UsedUpFeed] = ()
    queues: Sequence[StoredQueue] = ()

    @property
    def is_open(self) -> bool:
        """Whether requests arrived on a schedule instead of following the previous reply."""
        return bool(self.rate or self.due)

    @property
    def stages(self) -> Stages:
        """The stages of `rate`; none in a closed load, or if the text is damaged."""
        try:
            return recorded_stages(self.rate)
        except ValueError:
            return ()

    @property
    def rate_groups(self) -> list[LoadGroup]:
        """The groups that have a rate. Releases up to 0.4.0 recorded only `rate`."""
        if self.profile or not self.stages:
            return [group for group in self.profile.groups if group.rate]
        return [LoadGroup(rate=stored(self.stages), rate_counts=self.rate_counts, end_s=self.stages_s)]

    @property
    def all_dropped(self) -> int:
        """The dropped arrivals of `--rate` and of every `Load`."""
        return (self.dropped or 0) + sum(outcome.dropped for name, outcome in self.outcomes.items() if name)

    @property
    def lost_tasks(self) -> int:
        """The tasks of `Load`s and the iterations that lost workers may have begun."""
        counted = {group.name for group in self.profile.groups if group.iterations or not group.is_common}
        return sum(outcome.lost for name, outcome in self.outcomes.items() if name in counted)

    @property
    def is_complete(self) -> bool:
        """Whether the load ended because every class had run its last stage or iteration."""
        return bool(self.outcomes) and all(outcome.ending == Ending.COMPLETE for outcome in self.outcomes.values())

    @property
    def ended_by_schedules(self) -> bool:
        """Whether its `Load`s or iterations ended the load, so that a longer run time would change nothing.

        The users of another class may have ended by themselves, as at the end of a queue.
        """
        endings = {outcome.ending for outcome in self.outcomes.values()}
        has_run_out_of_work = Ending.COMPLETE in endings and endings <= {Ending.COMPLETE, Ending.NO_USERS}
        return self.profile.has_load_or_iterations and has_run_out_of_work

    @property
    def all_users(self) -> float | None:
        """The users of `-u`, if any class follows it, and the most that each `Load` had."""
        if not (groups := self.profile.class_groups):
            return self.users
        peaks = {name: outcome.peak_users for name, outcome in self.outcomes.items()}
        common = (self.users or 0) if self.profile.common else 0
        return common + sum(peaks.get(group.name, 1 if group.rate else group.max_users) for group in groups)

    @property
    def measured_lagged_seconds(self) -> list[int]:
        """Those of `lagged_seconds` that reach into the measured period."""
        begin_ns = self.warm_up_end_ns or self.start_ns or 0
        end_s = self.end_ns / NS_PER_S if self.end_ns else math.inf
        return [second for second in self.lagged_seconds if begin_ns // NS_PER_S <= second < end_s]

    def generator_figures(self) -> dict[str, Any]:
        """Return the stored figures that show whether the generator kept up, as evidence for the verdict."""
        return {key: self._object[key] for key in _GENERATOR_FIGURES if key in self._object}
