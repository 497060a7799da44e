"""The outages on the users' timelines, by fault: the source of liveness, `recovery`, outages.csv and the outage bands.

The window of a fault lasts until the next fault, so no failure counts twice. Every name that has succeeded before is
examined, whatever the target was: only the users' requests show what depends on what.
"""

import math
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from swarmproof.outages._detection import RECOVERY_BOUND_S, RELAPSE_S, Outage, State, Window, find_outages
from swarmproof.outages._history import UserHistory
from swarmproof.outages._periods import Period, joined
from swarmproof.outages._timeline import NS_PER_S, Timeline
from swarmproof.outages.affected import is_connection_attempt
from swarmproof.records._run_info import RunInfo
from swarmproof.records.faults import FaultRecord
from swarmproof.records.latency import LatencyStore
from swarmproof.records.steps import tracked

__all__ = ["IN_TURN", "RECOVERY_BOUND_S", "ROLLING", "Impact", "Outage", "State", "impacts_of"]

#: The kinds of fault that take several nodes down in turn.
ROLLING: Final = "rolling-kill"
IN_TURN: Final = (ROLLING, "rolling-restart")

_SLOWING_KINDS: Final = frozenset({"slow-fsync", "cpu-limit"})
_SLOWING_TOXICS: Final = frozenset({"latency", "jitter", "bandwidth", "slicer"})


@dataclass(slots=True)
class Impact:
    """One fault and the `outages` in its window, by request name. Times are seconds of the monotonic clock.

    The window has the whole seconds from `first` to before `stop`. At `healed_s` this and all earlier faults were over.
    """

    fault: FaultRecord
    first: int
    stop: int
    healed_s: float
    outages: dict[str, Outage] = field(default_factory=dict)

    @property
    def begin_s(self) -> float:
        """When the fault was requested."""
        return self.fault.requested_ns / NS_PER_S

    @property
    def injected_s(self) -> float:
        """When the injection was complete, for example when the last node that it killed had exited."""
        if self.fault.kind in IN_TURN:
            return self.healed_s
        return self.begin_s + (self.fault.figures.get("exit_s") or self.fault.figures.get("cut_s") or 0)

    @property
    def unrecovered(self) -> list[str]:
        """The request names whose outage was not seen to end."""
        return [name for name, outage in self.outages.items() if not outage.has_ended]

    @property
    def is_observed(self) -> bool:
        """Whether any name was requested again after the fault."""
        return any(outage.state is not State.UNTRIED for outage in self.outages.values())

    @property
    def outage_s(self) -> float | None:
        """The longest single outage of any name; 0 without one, None if its end was not seen."""
        if self.unrecovered or not self.is_observed:
            return None
        return round(max(outage.longest_s for outage in self.outages.values()), 4)

    @property
    def downtime(self) -> list[Period]:
        """The periods in which any name had an outage, in seconds since the fault."""
        periods = joined(period for outage in self.outages.values() for period in outage.downtime)
        return [(begin - self.begin_s, end - self.begin_s) for begin, end in periods]

    @property
    def recovery_s(self) -> float | None:
        """The time from the fault until every name worked again; 0 without an outage, None if that was not seen."""
        if self.unrecovered or not self.is_observed:
            return None
        if self.fault.kind in IN_TURN:
            return self.outage_s
        return round(max(0.0, *(outage.end_s - self.begin_s for outage in self.outages.values())), 4)

    @property
    def is_exact(self) -> bool:
        """Whether all outages were timed by a history. Otherwise their ends are rounded up to a whole second."""
        return all(outage.is_exact for outage in self.outages.values() if outage.periods)


def impacts_of(
    faults: Iterable[FaultRecord],
    latency: LatencyStore,
    facts: Mapping[str, Any],
    exact: UserHistory | None = None,
    *,
    end_s: float | None = None,
    pause: Callable[[], None] = lambda: None,
) -> list[Impact]:
    """Return the impact of each fault that took effect, in the order of time.

    `facts` is run.json, and `exact` the users' history. While the load is running, `end_s` says until when the
    latencies are complete, and `pause` is called after each request name.
    """
    span = latency.span()
    end_s = span.end_s if end_s is None else end_s
    impacts: list[Impact] = []
    healed_s = 0.0
    for fault in sorted((fault for fault in faults if fault.took_effect), key=lambda fault: fault.requested_ns):
        first = math.floor(fault.requested_ns / NS_PER_S - span.blur_s)
        healed_s = max(healed_s, end_s if fault.healed_ns is None else fault.healed_ns / NS_PER_S)
        if impacts:
            impacts[-1].stop = first
        impacts.append(Impact(fault, first, int(end_s) + 1, healed_s))
    if not impacts:
        return []
    info = RunInfo.from_json(facts)
    bound_s = RECOVERY_BOUND_S if info.evidence.recovery_within_s is None else info.evidence.recovery_within_s
    users = math.inf if info.load.users is None else info.load.users
    windows = [_window_of(impact, bound_s) for impact in impacts]
    for name in tracked("analysing outages", _request_names(latency)):
        history = exact if exact is not None and exact.covers(name) else None
        line = Timeline(latency, name, history=history, end_s=end_s, usual_until=impacts[0].first)
        for index, outage in find_outages(line, windows, users).items():
            impacts[index].outages[name] = outage
        pause()
    for impact in impacts:
        _excuse_untried(impact, end_s)
    return impacts


def _window_of(impact: Impact, bound_s: float) -> Window:
    times = impact.first, impact.stop, impact.begin_s, impact.injected_s, impact.healed_s
    return Window(*times, bound_s, is_slowed=_only_slows(impact.fault), is_rolling=impact.fault.kind in IN_TURN)


def _only_slows(fault: FaultRecord) -> bool:
    """Whether a fault is meant to delay requests, and caused no election."""
    if fault.figures.get("new_leader_s") is not None:
        return False
    toxics = {part.partition("=")[0].rpartition(":")[2] for part in fault.how.split()} - {"from"}
    return fault.kind in _SLOWING_KINDS or (fault.kind == "link" and bool(toxics) and toxics <= _SLOWING_TOXICS)


def _request_names(latency: LatencyStore) -> list[str]:
    """Return the names to examine. Connection attempts count only if the users got no further than connecting."""
    last = {name: max(latency.seconds(name), default=0) for name in latency.operations()}
    last_call = max((at_s for name, at_s in last.items() if not is_connection_attempt(name)), default=0)
    return [name for name, at_s in last.items() if not is_connection_attempt(name) or at_s > last_call + RELAPSE_S]


def _excuse_untried(impact: Impact, end_s: float) -> None:
    """Mark a name as untried if it failed only while that was to be expected, and was not sent again."""
    working = [outage.end_s for outage in impact.outages.values() if outage.state is State.WORKS]
    if not working:
        return
    expected_s = math.ceil(max(*working, impact.healed_s if impact.healed_s < end_s else 0.0))
    for outage in impact.outages.values():
        if outage.state is State.OPEN and outage.periods and outage.end_s <= min(expected_s, end_s - 1):
            outage.state, outage.has_ended = State.UNTRIED, True
