"""What keeps a peak of the load from testing the system: it was not delivered, or it cannot be judged."""

import math
from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from swarmproof.core.listing import name_some
from swarmproof.core.message import Message
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.case import Case
from swarmproof.judge.checks.delivery.deviations import MAX_MISSING_SHARE
from swarmproof.judge.checks.delivery.empty_feeds import empty_feeds
from swarmproof.judge.finding import Finding
from swarmproof.judge.verdict import UNKNOWN
from swarmproof.records.derived.spikes import scheduled_spikes, unjudged_peaks
from swarmproof.records.loads.demand import amount
from swarmproof.records.loads.profile import TASKS, LoadGroup
from swarmproof.records.measurements.evidence.activity import REQUESTS_ISSUED
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.faults import DELIVERED, SPIKE_FACTOR, FaultRecord, read_faults_and_spikes

#: Random arrivals fall short by so many standard deviations in about one run of 30,000.
_DEVIATIONS: Final = 4
#: A load process counts its requests ten times a second.
_COUNTED_WITHIN_S: Final = 0.2


def shortfall_of_spike(case: Case, spike: FaultRecord) -> Message | None:
    """Return why an injected spike is not known to have been delivered; None if it was."""
    if (share := spike.figures.get(DELIVERED)) is None:
        return Message("is not known to have been delivered in full", "let the load go on after the spike")
    # With no user left to multiply, the feed may have run out at any time before.
    from_s = spike.requested_ns / NS_PER_S if share else -math.inf
    feeds = empty_feeds(case.info.load, case.latency, (), from_s, (spike.healed_ns or math.inf) / NS_PER_S)
    if share < 1 - MAX_MISSING_SHARE and feeds:
        return Message(f"was not delivered: only {share:.0%} of it was sent, and {feeds}", feeds.remedy)
    if share < 1 - MAX_MISSING_SHARE:
        step = "give a rate more users, or add workers; with fixed users, see why the added ones ended"
        return Message(f"was not delivered: the load generator sent only {share:.0%} of it in time", step)
    groups = (group for group in case.info.load.rate_groups if not group.iterations)
    missing = next(filter(None, (_missing_rise(case, spike, group) for group in groups)), None)
    return missing and feeds.explain(missing)


def _missing_rise(case: Case, spike: FaultRecord, group: LoadGroup) -> Message | None:
    """The generator's own figure rests on the schedule that the spike changed, so compare with the earlier rate too.

    Both periods are weighted by the stages, which may rise or fall meanwhile.
    """
    if not (case.latency and spike.healed_ns and (factor := spike.figures.get(SPIKE_FACTOR))):
        return None  # releases up to 0.6.0 did not record the factor
    evidence = case.latency.evidence
    counts = [evidence.activity[REQUESTS_ISSUED]]
    if group.rate_counts == TASKS:
        accounts = evidence.load.classes
        counts = [accounts[name].task_starts for name in group.classes or accounts if name in accounts]
    start_s = (case.info.load.start_ns or 0) / NS_PER_S

    def started(seconds: range) -> int:
        return sum(by_second[at_s] for by_second in counts for at_s in seconds)

    def planned(begin_s: float, end_s: float) -> float:
        return amount(group, begin_s - start_s, end_s - start_s)

    begin_s, end_s = spike.requested_ns / NS_PER_S, spike.healed_ns / NS_PER_S
    first_fault_ns = min(fault.requested_ns for fault in case.faults)
    before, during = (
        range(int(start_s), first_fault_ns // NS_PER_S),
        range(int(begin_s), math.ceil(end_s + _COUNTED_WITHIN_S)),
    )
    least = (1 - MAX_MISSING_SHARE) * (planned(during.start, during.stop) + (factor - 1) * planned(begin_s, end_s))
    if not (least and (usual := planned(before.start, before.stop))):
        return None
    # If it was delivered, each start of both periods is in the spike with this chance.
    chance, count = least / (least + usual), started(before) + started(during)
    if not count and least >= _DEVIATIONS**2:
        return Message("is not known to have been delivered: the rate was not measured", "run the test again")
    if started(during) >= count * chance - _DEVIATIONS * math.sqrt(count * chance * (1 - chance)):
        return None
    rise = started(during) / planned(during.start, during.stop) / (started(before) / usual)
    text = f"was not delivered: the measured rate was {rise:.1f} times the earlier one, instead of {factor:g} times"
    return Message(text, "see in the load generator's log why its rate did not rise")


def with_unjudged_peaks(case: Case, result: Assessment) -> Assessment:
    """Name the peaks of the stages whose recovery was not checked."""
    latency = case.latency or LatencyStore()
    if peaks := [_time_of(case, peak.begin_s * NS_PER_S) for peak in unjudged_peaks(case.info.load, latency)]:
        why = "no baseline before, or no lasting return to that level"
        text = f"recovery from the {'peaks' if peaks[1:] else 'peak'} of the load at {name_some(peaks)}: {why}"
        result = replace(result, not_checked=(*result.not_checked, text))
    lost = (Finding.of(result.name, UNKNOWN, text, "run the test again") for text in _lost_spikes(case, latency))
    return replace(result, findings=[*result.findings, *lost])


def _lost_spikes(case: Case, latency: LatencyStore) -> Iterator[str]:
    """Yield the spikes that were stored with the run, and that its measurements no longer show."""
    stored = [fault for fault in read_faults_and_spikes(case.run) if fault.is_scheduled_load] if case.run else []
    begins_ns = {spike.requested_ns for spike in scheduled_spikes(case.info.load, latency)} if stored else set()
    for spike in stored:
        if spike.requested_ns not in begins_ns:
            yield f"the records lack the measurements to judge the spike at {_time_of(case, spike.requested_ns)}"


def _time_of(case: Case, at_ns: float) -> str:
    return f"{max(case.seconds(int(at_ns)), 0):.0f} s"
