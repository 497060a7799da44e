"""Finds the outages on a timeline, and decides whether its requests recovered.

A `Window` says when trouble is expected and by when it must be over. `incidents` searches the whole run without one.
"""

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from enum import Enum
from typing import Final

from swarmproof.core.intervals import joined
from swarmproof.judge.outages import symptoms
from swarmproof.judge.outages.periods import Period, period_of, split
from swarmproof.judge.outages.reconnects import Reconnects, ScriptCause
from swarmproof.judge.outages.request_timeline import Timeline
from swarmproof.judge.outages.symptoms import Trouble

#: Requests must work again this long after a heal: twenty election timeouts.
RECOVERY_BOUND_S: Final = 10.0
#: Trouble that begins only after the deadline must last this long, and to the end, to count as a relapse.
RELAPSE_S: Final = 3
#: A name is missing when at its earlier rate so many more requests would have ended.
MISSING_REQUESTS: Final = 20
#: A name with no more requests than this for each user may belong to `on_start`.
ON_START_REQUESTS: Final = 3
#: Successes after intermittent failures show a recovery when they are less likely than this to be luck.
LUCK: Final = 0.01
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
    """A part of a timeline to examine: the whole seconds from `first` to before `stop`, of the monotonic clock."""

    first: int
    stop: int
    #: When the disturbance began, when it was complete, and when it was over.
    begin_s: float
    injected_s: float
    healed_s: float
    #: Requests must work again this long after `healed_s`.
    bound_s: float = RECOVERY_BOUND_S
    #: Whether requests are slowed on purpose, so that a wait is compared with the response times in the window.
    is_slowed: bool = False
    #: Whether nodes go down in turn, so that brief waits occur throughout and do not add up to one outage.
    is_rolling: bool = False


@dataclass(slots=True)
class Outage:
    """What happened to one request name in one window. Times are seconds of the monotonic clock."""

    state: State
    failed: int
    #: From the first sign of each trouble until the name worked again.
    periods: list[Period]
    #: Whether the times come from a history. Otherwise they are rounded outwards to whole seconds.
    is_exact: bool = False
    #: Whether the last period was seen to end, in time or not.
    has_ended: bool = True
    #: The separate outages within `periods`, without the times between them in which requests succeeded.
    downtime: list[Period] = field(default_factory=list)
    #: Whether it succeeded between the disturbance and the deadline, whatever happened later.
    has_resumed: bool = False
    #: Whether it had no more samples until the load ended, and what shows that the server was the cause.
    has_ceased: bool = False
    reason: str = ""
    #: How the script may have prolonged it. The state is then never `FAILS`.
    script_cause: ScriptCause | None = None

    @property
    def longest_s(self) -> float:
        """The length of the longest single outage; 0 without one."""
        return float(max((end - begin for begin, end in self.downtime), default=0))

    @property
    def end_s(self) -> float:
        """When the last period ended; 0 without one."""
        return self.periods[-1][1] if self.periods else 0.0


def find_outages(
    line: Timeline, windows: Sequence[Window] = (), users: float = math.inf, silences: Sequence[Trouble] = ()
) -> dict[int, Outage]:
    """Return the outages of a timeline by the index of their window. Windows before its first success are left out.

    `windows` follow each other without overlap. Without any, everything after the timeline's usual seconds is one
    window with no deadline. `users`, their number, tells a name that has ceased from one that only `on_start` sends.
    `silences` are periods without samples that are known to be outages.
    """
    begin = line.usual_until
    windows = windows or [Window(begin, int(line.end_s) + 1, begin, begin, line.end_s)]
    found: dict[int, Outage] = {}
    failures: list[Trouble] = []
    for index, window in reversed(list(enumerate(windows))):
        if not line.good or line.good[0] > window.begin_s:
            break
        in_window = list(symptoms.failures(line, window.first, window.stop))
        outage = found[index] = _examine(line, window, in_window, silences)
        deadline = min(window.stop, math.ceil(window.healed_s + window.bound_s))
        outage.has_resumed = line.counts(int(window.injected_s) + 2, deadline).ok > 0
        if later := found.get(index + 1):
            _continue(outage, later, window)
        elif line.history is None and line.usual.ok > ON_START_REQUESTS * users and _has_ceased(line, windows):
            blocked_s = line.latency.evidence.longest_blocked_s
            hangs = blocked_s >= RELAPSE_S and line.end_s > window.healed_s + window.bound_s
            outage.state = State.FAILS if hangs or outage.state is State.FAILS else State.OPEN
            outage.has_ended, outage.has_ceased = False, not outage.periods
            outage.periods = joined([*outage.periods, (max(line.good[-1], window.begin_s), line.end_s)])
        failures += in_window
        ended = outage.periods if outage.has_ended else outage.periods[:-1]
        outage.downtime = [part for period in ended for part in split(period, line, failures)]
        outage.downtime += outage.periods[len(ended) :]  # occasional successes did not end this one
    return found


def _examine(line: Timeline, window: Window, failures: list[Trouble], silences: Sequence[Trouble]) -> Outage:
    """Return the periods and the state of one window, without regard to later windows."""
    first, stop, deadline_s = window.first, window.stop, window.healed_s + window.bound_s
    failed, is_exact = line.counts(first, stop).failed, line.history is not None
    injected_s, healed_s = int(window.injected_s), int(window.healed_s)
    if line.history is None and line.name and not window.is_rolling:
        # Users that were thinking meet the fault later. While they are refused, even a brief wait is due to it.
        refused_s = Reconnects(line.latency, line.name, min(healed_s + 1, stop)).last_refusal_s(first)
        injected_s = int(max(injected_s, refused_s))
    waits = list(symptoms.waits(line, first, stop, injected_s=injected_s, healed_s=healed_s, patience_s=window.bound_s))
    if window.is_slowed and not failures:
        waits = symptoms.beyond_delay(line, waits, int(window.begin_s) + 1, min(window.healed_s, stop))
    stalls = [one for one in waits if one.is_brief and window.is_rolling and has_ended(line, one, stop)]
    quiet = [
        Trouble(max(one.first, first), min(one.last, stop - 1))
        for one in silences
        if one.first < stop and one.last > first
    ]
    troubles = merged({*failures, *waits, *quiet}.difference(stalls))
    # Trouble that came and went after a recovery in time has another cause.
    troubles = [one for one in troubles if one.first <= deadline_s or _is_lasting(line, one, window)]
    periods = [period_of(line, trouble, window.begin_s, stop) for trouble in troubles]
    # A brief wait at the end of a trouble must not hide the failures before it.
    periods += [period_of(line, one, window.begin_s, stop) for one in failures if one.first <= deadline_s]
    if stalls:
        spans = ((*period_of(line, one, window.begin_s, stop), one.took_s) for one in stalls)
        length_s, until_s = max((min(until - begin, took_s), until) for begin, until, took_s in spans)
        if all(end - begin < length_s for begin, end in periods):
            periods.append((until_s - length_s, until_s))
        if not troubles:
            return Outage(State.WORKS, failed, periods, is_exact)
    if not troubles:
        state = State.WORKS if line.counts(math.ceil(window.begin_s + IN_FLIGHT_S), stop).ok else State.UNTRIED
        if state is State.UNTRIED and line.counts(first + 1, stop).failed:  # too few to tell from its usual failures
            return Outage(State.OPEN, failed, [(window.begin_s, min(stop, line.end_s))], has_ended=False)
        return Outage(state, failed, [])
    last = troubles[-1]
    is_over = has_ended(line, last, stop)
    if is_over:
        state = State.FAILS if last.last >= deadline_s and not last.is_brief else State.WORKS
    else:
        never_worked = not line.counts(healed_s + 1, stop).ok
        is_lasting = never_worked or last.first <= deadline_s or last.last - last.first >= RELAPSE_S
        state = State.FAILS if last.last >= deadline_s and is_lasting else State.OPEN
    return Outage(state, failed, joined(periods), is_exact, is_over)


def _is_lasting(line: Timeline, trouble: Trouble, window: Window) -> bool:
    """Whether the window has no recovery before this trouble, or none after it."""
    return not line.counts(window.first + 1, trouble.first).ok or not has_ended(line, trouble, window.stop)


def has_ended(line: Timeline, trouble: Trouble, stop: int) -> bool:
    """Whether the successes between a trouble and second `stop` are too many to be luck."""
    in_last = line.at(trouble.last)
    successes = line.counts(trouble.last + 1, stop).ok + (0 if in_last.failed else in_last.ok)
    during = line.counts(trouble.first + 1, trouble.last)
    return successes > 0 and (not during.failed or (1 - during.share) ** successes < LUCK)


def _continue(outage: Outage, later: Outage, window: Window) -> None:
    """Complete an outage that was undecided at the end of its window from the `later` one in the next window."""
    if (outage.has_ended and outage.state is not State.UNTRIED) or later.state is State.UNTRIED:
        return
    if window.first == window.stop:  # two disturbances in one second cannot be told apart
        outage.periods, outage.is_exact = list(later.periods), later.is_exact
    elif later.periods and later.periods[0][0] <= window.stop + 1 and outage.end_s >= window.stop:
        outage.periods[-1] = (outage.periods[-1][0], later.periods[0][1])
    outage.has_ended = later.has_ended
    if outage.state is not State.FAILS:
        outage.state = State.WORKS if later.has_ended else State.OPEN


def _has_ceased(line: Timeline, windows: Sequence[Window]) -> bool:
    """Whether a busy name fell silent as a window began, or as users got blocked in a client that reports nothing."""
    last, end_s, blocked_s = line.good[-1], line.end_s, line.latency.evidence.longest_blocked_s
    with_a_window = any(window.first - 1 <= last <= window.first + 1 for window in windows)
    with_users = blocked_s >= RELAPSE_S and last >= max(windows[0].first, end_s - blocked_s - RELAPSE_S)
    is_missing = end_s - last > RELAPSE_S and line.rate * (end_s - last - 1) >= MISSING_REQUESTS
    return (with_a_window or with_users) and is_missing


def merged(troubles: Iterable[Trouble]) -> list[Trouble]:
    """Join troubles that overlap or follow each other directly."""
    merged: list[Trouble] = []
    for trouble in sorted(troubles):
        if not merged or trouble.first > merged[-1].last + 1:
            merged.append(trouble)
        elif (trouble.last, not trouble.is_brief) > (merged[-1].last, not merged[-1].is_brief):
            merged[-1] = trouble._replace(first=merged[-1].first)
    return merged
