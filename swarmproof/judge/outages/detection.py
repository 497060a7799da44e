"""Finds the outages of a timeline after faults, and decides whether its requests recovered in time."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from enum import Enum
from typing import Final

from swarmproof.judge.outages.availability import HANGS_S, Availability, Wait
from swarmproof.judge.outages.periods import Incident, Period, failures_within, outages_around
from swarmproof.judge.outages.reconnects import ScriptCause
from swarmproof.judge.outages.request_timeline import STALL_FACTOR
from swarmproof.judge.outages.symptoms import failing_after_fault, is_hang, tolerated_share
from swarmproof.records.measurements.bursts import Ending

#: Requests must work again this long after a heal: twenty election timeouts.
RECOVERY_BOUND_S: Final = 10.0
#: Trouble that begins only after the deadline must last this long, and to the end, to count as a relapse.
RELAPSE_S: Final = 3
#: A name is missing when at its earlier rate so many more requests would have ended.
MISSING_REQUESTS: Final = 20
#: A name with no more requests than this for each user may belong to `on_start`.
ON_START_REQUESTS: Final = 3
#: A success this soon after a fault may have been answered before it.
IN_FLIGHT_S: Final = 0.25


class State(Enum):
    """Whether a request name recovered by the end of a window."""

    WORKS = "works"
    FAILS = "failed or hung after the deadline"
    OPEN = "had not recovered when the period ended"
    UNTRIED = "was not requested again"


@dataclass(frozen=True, slots=True)
class Window:
    """The time from one fault to the next: the whole seconds from `first` to before `stop`, of the monotonic clock."""

    first: int
    stop: int
    #: When the fault began, when it was complete, when it was over, and when the next one began.
    begin_s: float
    injected_s: float
    healed_s: float
    next_s: float = math.inf
    #: Requests must work again this long after `healed_s`.
    bound_s: float = RECOVERY_BOUND_S
    #: Whether requests are slowed on purpose, so that a wait is compared with the response times in the window.
    is_slowed: bool = False

    @property
    def deadline_s(self) -> float:
        """When requests must work again."""
        return self.healed_s + self.bound_s


@dataclass(slots=True)
class Outage:
    """What happened to one request name in one window. Times are seconds of the monotonic clock."""

    state: State
    failed: int
    #: The most that each of `incidents` can have lasted.
    periods: list[Period]
    #: Whether the run recorded exact times. Otherwise they are rounded outwards to whole seconds.
    is_exact: bool = False
    #: False if it was failing or hanging when it was last tried, although it should have worked by then.
    has_ended: bool = True
    #: The same as `periods`.
    downtime: list[Period] = field(default_factory=list)
    #: Whether it succeeded between the fault and the deadline, whatever happened later.
    has_resumed: bool = False
    #: Whether it was silent from the fault until the load ended, and what the users did meanwhile.
    has_ceased: bool = False
    reason: str = ""
    #: How the script may have prolonged it. The state is then never `FAILS`.
    script_cause: ScriptCause | None = None
    incidents: list[Incident] = field(default_factory=list)
    #: Until when the server held some of its requests while it answered others, as if one replica hung.
    held_until_s: float = 0.0

    def set_incidents(self, incidents: Sequence[Incident], fault_s: float) -> None:
        """Keep the parts of these outages that lie after the fault."""
        self.incidents = [
            replace(part, begin_s=max(part.begin_s, fault_s), first_s=max(part.first_s, fault_s))
            for part in sorted(incidents, key=lambda part: part.end_s)
            if part.end_s > fault_s
        ]
        self.periods = self.downtime = [(part.begin_s, part.end_s) for part in self.incidents]

    @property
    def longest_s(self) -> float:
        """The most that a single outage can have lasted; 0 without one."""
        return float(max((end - begin for begin, end in self.downtime), default=0))

    @property
    def at_least_s(self) -> float:
        """The least that the longest outage lasted."""
        return max((part.at_least_s for part in self.incidents), default=0.0)

    @property
    def end_s(self) -> float:
        """By when the last outage had ended; 0 without one."""
        return self.periods[-1][1] if self.periods else 0.0

    @property
    def last_s(self) -> float:
        """When a request last failed or waited in an outage; 0 without one."""
        return max((part.last_s for part in self.incidents), default=0.0)


def find_outages(name: str, line: Availability, windows: Sequence[Window]) -> dict[int, Outage]:
    """Return what happened to a timeline, by the index of each window that began after its first success."""
    examined = {index: window for index, window in enumerate(windows) if line.successes.between(0, window.begin_s)}
    troubles = [period for window in examined.values() for period in _troubles(line, window)]
    incidents = list(outages_around(name, line, troubles, [window.begin_s for window in windows]))
    return {index: _examine(line, window, incidents) for index, window in examined.items()}


def troubled_until_s(line: Availability, window: Window) -> float:
    """Return until when a fault may have harmed a name that first succeeded after it began; 0 if nothing suggests that.

    What is usual for such a name is unknown, so this raises only the upper bound of the recovery time.
    """
    if window.is_slowed or not line.successes.firsts or line.failures_in(0, window.begin_s):
        return 0.0
    during = window.begin_s, min(window.healed_s, window.next_s)
    released = (wait.ended_s for wait in line.waits_in(*during) if abs(wait.ended_s - window.healed_s) < IN_FLIGHT_S)
    return max([0.0, *released, *(failures.last_s for failures in line.failures_in(*during))])


def _troubles(line: Availability, window: Window) -> Iterator[Period]:
    if line.failures:
        yield from failures_within(line, failing_after_fault(line, window.first, window.stop))
    if not line.usual.failed:  # users that wait for a timeout send too little to make up a share of the requests
        during = line.failures_in(window.first, min(window.healed_s, window.stop))
        limit = tolerated_share(line.usual)
        yield from (burst[:2] for burst in during if burst.is_timeout or line.at(int(burst.first_s)).share > limit)
    yield from (wait[:2] for wait in waits_after_fault(line, window))


def waits_after_fault(line: Availability, window: Window) -> Iterator[Wait]:
    """Yield the waits that are outages. The longer ago the fault, the more likely is a request merely slow."""
    delay_s = 0.0
    if window.is_slowed:
        delay_s = HANGS_S + STALL_FACTOR * line.median_s(
            int(window.begin_s) + 1, int(min(window.healed_s, window.stop))
        )
    worked_s = line.successes.after(window.injected_s + IN_FLIGHT_S)
    first_until_s = max(window.begin_s + HANGS_S, min(max(worked_s, window.injected_s + HANGS_S), window.healed_s))
    for wait in line.waits_in(0, window.next_s):
        is_delayed = wait.ending == Ending.SUCCEEDED and wait.last_s - wait.first_s < delay_s
        if wait.last_s < window.begin_s - line.blur_s or is_delayed:
            continue
        is_first = wait.sent_s <= first_until_s
        is_soon = wait.sent_s <= window.healed_s + HANGS_S and line.successes.after(wait.last_s) < math.inf
        is_endless = wait.ending == Ending.ABANDONED or wait.took_s >= window.bound_s
        if is_first or (is_hang(line, wait) and (is_soon or is_endless) and wait.first_s < line.end_s - HANGS_S):
            yield wait


def _examine(line: Availability, window: Window, incidents: Sequence[Incident]) -> Outage:
    successes, deadline_s, blur_s = line.successes, window.deadline_s, line.blur_s
    worked_s = successes.after(window.begin_s + IN_FLIGHT_S + blur_s)
    found = [
        part
        for part in incidents
        if part.last_s + 2 * blur_s >= window.begin_s - IN_FLIGHT_S
        and part.first_s < max(window.next_s, window.begin_s + IN_FLIGHT_S + 2 * blur_s)
        # Trouble that came and went after a recovery in time has another cause.
        and (part.series_s <= deadline_s or not part.has_ended or worked_s > part.first_s)
    ]
    outage = Outage(State.WORKS, line.counts(window.first, window.stop).failed, [], is_exact=not blur_s)
    outage.has_resumed = successes.between(window.injected_s + HANGS_S + blur_s, min(window.next_s, deadline_s)) > 0
    outage.set_incidents(found, window.begin_s)
    if found:
        last = found[-1]
        is_late = min(last.last_s, window.next_s, line.end_s) >= deadline_s
        is_brief_relapse = worked_s < last.series_s > deadline_s and last.last_s - last.series_s < RELAPSE_S
        outage.has_ended = last.has_ended
        outage.held_until_s = max(_held_until_s(line, window), default=0.0)
        if is_late and not is_brief_relapse:
            outage.state = State.FAILS
        elif not last.has_ended:
            outage.state = State.OPEN
    elif worked_s == math.inf:
        # Its failures may be too few to tell from its usual ones.
        outage.has_ended = not line.failures_in(window.begin_s, math.inf)
        outage.state = State.UNTRIED if outage.has_ended else State.OPEN
        if not outage.has_ended:
            outage.set_incidents(list(outages_around("", line, [(line.end_s, line.end_s)])), window.begin_s)
    return outage


def _held_until_s(line: Availability, window: Window) -> Iterator[float]:
    """Yield the ends of waits that others overtook: early on, or until the heal. A client's backoff does neither."""
    for wait in () if window.is_slowed else line.waits_in(window.first, min(window.healed_s, window.next_s)):
        is_held = wait.ended_s - wait.last_s > max(HANGS_S + 2 * line.blur_s, wait.took_s / 2)
        if wait.ending == Ending.SUCCEEDED and (is_held or abs(wait.ended_s - window.healed_s) < IN_FLIGHT_S):
            yield wait.ended_s
