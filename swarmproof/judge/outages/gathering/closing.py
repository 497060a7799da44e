"""A recovery must be shown: the closing window, after the last deadline, is compared with the baseline.

Without a fault, the first seconds are the baseline, and a first failure after them takes the place of the heal.
"""

import math
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import cached_property, partial
from itertools import pairwise, starmap
from typing import Final, NamedTuple

from swarmproof.judge.outages.availability import GAP_S, HANGS_S, Availability, Sign, count_of
from swarmproof.judge.outages.baseline import BY_CHANCE, ENOUGH, IN_A_ROW, KEPT, LUCK, Counts, chance_of, shows_recovery
from swarmproof.judge.outages.decision.facts import LateFailures
from swarmproof.judge.outages.detection import IN_FLIGHT_S, RELAPSE_S, Impact, Outage, only_slows
from swarmproof.judge.outages.doubts import Doubt, DoubtKind
from swarmproof.judge.outages.periods import FAILED, HUNG, MIN_FAILURES, TOO_RARE, Incident, Period, successes_needed
from swarmproof.judge.outages.request_timeline import STALL_FACTOR
from swarmproof.judge.outages.subjects import ALL_NAMES, RARE_NAMES, Requests
from swarmproof.judge.outages.symptoms import MIN_UNPLANNED_SHARE
from swarmproof.records.measurements.bursts import Ending

_BASELINE_WITHOUT_FAULT_S: Final = 10
_UNLIKELY: Final = 1e-3
#: An outage after so long a time without one is no relapse.
_STABLE_S: Final = 30


class Closing:
    """The end of one load. `known` are the incidents that its requests show by themselves."""

    def __init__(self, requests: Requests, faults: Sequence[Impact], known: Sequence[Incident]) -> None:
        self._requests, self._faults = requests, faults
        self._outages = [outage for outage in known if not outage.is_suspicion and not outage.is_doubtful]
        # If only some requests failed in an outage, its end may be luck.
        self._explaining = [
            outage
            for outage in self._outages
            if not (faults and outage.is_partial)
            or requests.expects_outages(outage.name)
            or requests.expects_no_recovery(outage.name)
        ]
        usual_until = faults[0].first if faults else int(requests.latency.span().begin_s + _BASELINE_WITHOUT_FAULT_S)
        self._names = requests.working(usual_until)
        self._timeline = partial(requests.timeline, usual_until=usual_until)
        #: From when the requests could work again.
        self._over_s = 0.0
        if faults:
            last = faults[-1]
            self._over_s = last.healed_s if last.healed_s < requests.end_s else last.injected_s + HANGS_S
        #: Later outages are relapses. Without a fault, the first outage takes its place.
        self._healed_s = faults[-1].healed_s if faults else min((outage.end_s for outage in self._outages), default=0)

    @cached_property
    def whole(self) -> Availability:
        """The timeline of all names together."""
        return self._timeline(self._names)

    def timelines(self) -> Iterator[tuple[str, Availability]]:
        """Yield each name with its timeline."""
        names = set(self._names)
        for name, members in self._requests.subjects.items():
            if not names.isdisjoint(members):
                yield name, self._timeline(members)

    @cached_property
    def shortage(self) -> str:
        """A clause if the successes since the last fault are so few that they may be luck; otherwise ""."""
        requests, last = self._requests, self._faults[-1] if self._faults else None
        if not last or last.healed_s >= requests.end_s or only_slows(last.fault) or last.fault.is_scheduled_load:
            return ""
        latency = requests.latency
        if latency.outcomes(None, last.first + 2)[0] >= IN_A_ROW or latency.evidence.streams.flowing_seconds():
            return ""
        count = round(self.whole.successes.between(last.begin_s + IN_FLIGHT_S, math.inf))
        text = f"too few requests succeeded after the last fault to show a recovery ({count} of {IN_A_ROW} needed)"
        return text if 0 < count < IN_A_ROW else ""

    @cached_property
    def relapses(self) -> dict[str, list[Incident]]:
        """By name, the outages that came and went since the last heal, if it is too early to say that they stopped."""
        if self._faults and any(outage.last_s < self._faults[0].first for outage in self._outages):
            return {}  # the server has outages without a fault too
        by_name: dict[str, list[Incident]] = defaultdict(list)
        for outage in self._outages:
            if outage.begin_s > self._healed_s and outage.symptom in (FAILED, HUNG):
                by_name[outage.name].append(outage)
        found = {}
        for name, outages in by_name.items():
            pauses_s = (later.first_s - earlier.last_s for earlier, later in pairwise(outages))
            worked_s = max([outages[0].first_s - self._healed_s, *pauses_s])
            is_recent = self._requests.end_s - outages[-1].last_s < 2 * worked_s
            if is_recent and worked_s < _STABLE_S and not self._requests.expects_outages(name):
                found[name] = outages
        return found

    def unrecovered(self) -> Iterator[Incident]:
        """Yield the names whose failures neither the baseline nor a known outage explains, or else all together."""
        yield from self._flapping()
        yield from self._left_hanging()
        if self._has_failures_to_compare():
            yield from self._still_failing()

    def _has_failures_to_compare(self) -> bool:
        """Whether requests failed, and others worked. Without a fault, the baseline must have only successes."""
        latency, since = self._requests.latency, int(self._over_s) or None
        if not any(latency.without_response[name] or any(latency.outcomes(name, since)[1:3]) for name in self._names):
            return False  # nothing has failed, so the timelines need not be read
        whole = self.whole
        has_baseline = self._faults or (whole.usual.ok and not whole.usual.failed)
        return bool(whole.failures and whole.good and has_baseline)

    def _still_failing(self) -> Iterator[Incident]:
        whole, end_s, faults = self.whole, self._requests.end_s, self._faults
        first_s = max(whole.failures[0].first_s, whole.usual_until)
        deadline_s = faults[-1].deadline_s if faults else first_s + self._requests.bound_s
        down = {outage.name for outage in self._outages if not outage.has_ended}
        for outage in self._outages if faults else ():
            # Several names together convict none of them, but they may show that the recovery came too late.
            if outage.name in {ALL_NAMES, RARE_NAMES} - down and outage.series_s <= deadline_s < outage.last_s:
                yield replace(outage, symptom=FAILED, has_ended=False, doubt=Doubt(DoubtKind.PASSED_DEADLINE))
        for incident in self._of_names(deadline_s, down):
            yield incident
            if incident.symptom != TOO_RARE:
                down.add(incident.name)
        if faults and not whole.usual.failed:
            # A load that ends early has few requests after the deadline, so the window reaches back for more.
            resumed_s = whole.successes.after(self._over_s) + whole.in_flight_s
            deadline_s = min(deadline_s, max(resumed_s, whole.successes.before(end_s, IN_A_ROW)))
        failures, counts = self._window(whole, deadline_s)
        if not down and self._is_failing(whole, deadline_s, failures, counts):
            yield _doubt(ALL_NAMES if len(self._names) > 1 else self._names[0], failures, counts, end_s)

    def _flapping(self) -> Iterator[Incident]:
        deadline_s = self._faults[-1].deadline_s if self._faults else self._healed_s + self._requests.bound_s
        for name, outages in self.relapses.items():
            first, last = outages[0], outages[-1]
            failed = sum(outage.symptom == FAILED for outage in outages)
            if last.last_s > deadline_s and (failed > 1 or len(outages) >= MIN_FAILURES):
                bounds = first.begin_s, self._requests.end_s, first.first_s, last.last_s
                doubt = Doubt(DoubtKind.RELAPSES if self._faults else DoubtKind.REPEATED_OUTAGES, total=len(outages))
                yield Incident(name, FAILED, *bounds, has_ended=False, doubt=doubt, chance=float(failed < MIN_FAILURES))

    def _left_hanging(self) -> Iterator[Incident]:
        """Yield a doubt if many requests hung until the end, while the successes of others hid that outage."""
        requests, end_s = self._requests, self._requests.end_s
        if self._faults or self._outages:
            return  # each user must be served again after those
        waiting = requests.latency.unanswered().keys() - requests.latency.evidence.intervals
        hung: dict[str, list[Sign]] = {}
        ok = 0.0
        for name, members in requests.subjects.items():
            if not waiting.isdisjoint(members) and (
                hangs := _final_hangs(line := requests.timeline(members), requests)
            ):
                hung[name] = hangs
                ok += line.successes.between(hangs[0].sent_s, math.inf)
        counts = Counts(round(ok), sum(map(count_of, hung.values())))
        if counts.failed >= MIN_FAILURES and counts.share >= MIN_UNPLANNED_SHARE:
            for name, hangs in hung.items():
                period = hangs[0].sent_s, end_s
                doubt = Doubt(DoubtKind.LEFT_HANGING, count_of(hangs))
                yield Incident(name, HUNG, *period, *period, has_ended=False, doubt=doubt)

    def _of_names(self, since_s: float, down: set[str]) -> list[Incident]:
        usual, (_, total) = self.whole.usual, self._window(self.whole, since_s)
        found = []
        for name, line in self.timelines() if total.failed else ():
            failures, counts = self._window(line, since_s)
            if name in down or not self._is_failing(line, since_s, failures, counts):
                continue
            incident, chance = _doubt(name, failures, counts, line.end_s), chance_of(line.usual, counts)
            # Where other requests fail now and then, some of many rare names will look bad.
            others = usual.plus(total.minus(counts)) if shows_recovery(usual, total) else usual
            if others.failed and min(chance, chance_of(others, counts)) > LUCK / len(self._requests.subjects):
                incident = replace(incident, symptom=TOO_RARE)
            elif self._faults and line.usual.ok and incident.last_s - incident.first_s >= RELAPSE_S:
                # The longer baseline of all names counts only if other names have become worse too.
                chance = min(chance, max(chance_of(usual, total), LUCK * chance_of(usual, total.minus(counts))))
                incident = replace(incident, chance=chance * len(self._requests.subjects))
            found.append(incident)
        return found

    def _window(self, line: Availability, since_s: float) -> tuple[list[Sign], Counts]:
        """Return the failures since then that are no part of a known outage, and count them with the successes."""
        periods = ((max(since_s, outage.begin_s), outage.end_s) for outage in self._explaining)
        explained = {burst for period in periods for burst in line.failures_in(*period)}
        failures = line.failures_in(since_s, line.end_s)
        # Later ones were cut off, or of `on_stop`.
        failures = [burst for burst in failures if burst.ended_s < line.end_s]
        if self._faults:  # but one that had hung for longer than a recovery may take counts
            sent = line.failures_in(min(since_s, self._over_s), line.end_s - self._requests.bound_s)
            failures = sorted([*failures, *(burst for burst in sent if burst.ended_s >= line.end_s - IN_FLIGHT_S)])
        failures = [burst for burst in dict.fromkeys(failures) if burst not in explained]
        return failures, Counts(round(line.successes.between(since_s, math.inf)), count_of(failures))

    def _is_failing(self, line: Availability, since_s: float, failures: list[Sign], counts: Counts) -> bool:
        usual = line.usual
        if line is self.whole and usual.failed < MIN_FAILURES <= counts.failed and counts.share >= 1 - KEPT:
            usual = Counts(usual.ok, 0)  # one or two failures do not show that so many are usual
        if not failures or shows_recovery(usual, counts) or have_stopped(line, failures, IN_A_ROW, _UNLIKELY):
            return False
        # Without a fault, the loss must be large, and have begun before the window.
        return bool(self._faults) or (counts.share >= MIN_UNPLANNED_SHARE and bool(line.failures_in(0, since_s)))


def _final_hangs(line: Availability, requests: Requests) -> list[Sign]:
    """Return the requests that the end found waiting for longer than a recovery may take, and than any reply took."""
    replies_s = (wait.took_s for wait in line.waits if wait.ending == Ending.SUCCEEDED)
    least_s = max(requests.bound_s, STALL_FACTOR * max([line.usual_s, *replies_s, *line.polls_s.values()]))
    # Those from before the name had worked may be long polls, or downloads.
    later = line.failures_in(line.successes.after(0, MIN_FAILURES), math.inf)
    return [burst for burst in later if burst.took_s >= least_s and burst.ended_s >= line.end_s - IN_FLIGHT_S]


class _LateCounts(NamedTuple):
    """The requests during the late failures of one name, and what is ordinary for that name and for all."""

    late: Counts
    #: Those of all names in the same period.
    together: Counts
    #: The baseline, and the later requests beside the outages.
    usual: Counts
    usual_together: Counts
    #: How likely the failures are for a server that has recovered.
    chance: float


def weigh_late_failures(impact: Impact, whole: Availability, timeline: Callable[[str], Availability]) -> None:
    """Note whether the failures of each name after the deadline may be ordinary ones that a short baseline hides."""
    missed = {name: outage for name, outage in impact.outages.items() if outage.facts.is_late}
    over_s = max((outage.last_s for outage in missed.values()), default=0.0) + GAP_S
    for name, outage in missed.items():
        parts = [part for part in outage.incidents if part.last_s >= impact.deadline_s]
        if whole.blur_s or not parts or any(part.symptom != FAILED for part in parts):
            continue  # a hang is never ordinary, and whole seconds are too coarse for these counts
        line, period = timeline(name), (max(impact.deadline_s, parts[0].first_s), outage.last_s + GAP_S)
        was_abandoned = any(wait.ending == Ending.ABANDONED for wait in line.waits_in(0, period[1] - RELAPSE_S))
        if line.between(*period).failed and not was_abandoned:
            counts = _count_late(line, whole, impact, period, all_over_s=over_s if len(missed) > 1 else None)
            _note_late_failures(outage, counts, line, impact)


def _count_late(
    line: Availability, whole: Availability, impact: Impact, period: Period, *, all_over_s: float | None
) -> _LateCounts:
    """Count the requests around a `period` of late failures. If several names have some, `all_over_s` is their end."""
    deadline_s, next_s = impact.deadline_s, impact.next_s
    late, together, closing = line.between(*period), whole.between(*period), line.between(deadline_s, next_s)
    beside = whole.between(deadline_s, next_s).minus(late) if all_over_s is None else whole.between(all_over_s, next_s)
    usual, usual_together = line.usual.plus(closing.minus(late)), whole.usual.plus(beside)
    pairs = [(usual, late), (line.usual, closing), (usual_together, together), (whole.usual, together)]
    if not usual.failed and not late.ok:  # it went from all successes to none
        pairs.append((usual_together, late))
    return _LateCounts(late, together, usual, usual_together, min(starmap(chance_of, pairs)))


def _note_late_failures(outage: Outage, counts: _LateCounts, line: Availability, impact: Impact) -> None:
    """Note whether they are unusual, ordinary or unclear. Only unusual ones remain a proven part of the outage."""
    late, together, chance, deadline_s = counts.late, counts.together, counts.chance, impact.deadline_s
    # After a recovery, the successes of other names interrupt a run of failures too.
    is_unbroken = not late.ok and not (outage.has_resumed and together.ok)
    is_flaky = bool(counts.usual.failed or counts.usual_together.failed)
    is_plain = together.failed >= MIN_FAILURES or not outage.facts.is_over or chance < _UNLIKELY
    # Chosen from many periods, one that began after a recovery needs more.
    is_proven = chance < BY_CHANCE / (10 if outage.has_resumed else 1)
    if is_proven or (is_unbroken and is_plain and not is_flaky):
        is_certain = is_unbroken and together.failed >= IN_A_ROW
        outage.note(late_chance=0.0 if is_certain else chance)
    elif is_flaky and chance > LUCK and outage.facts.is_over:
        outage.note(late_failures=LateFailures.ORDINARY)
        _end_by_deadline(outage, line, impact)
    else:
        outage.note(late_failures=LateFailures.UNCLEAR, failed_late=late.failed)
        # Failures that may be ordinary miss no `recovery` limit either.
        outage.incidents = [replace(part, is_suspicion=part.first_s > deadline_s) for part in outage.incidents]


def _end_by_deadline(outage: Outage, line: Availability, impact: Impact) -> None:
    last_s = max((burst.last_s for burst in line.failures_in(0, impact.deadline_s)), default=0.0)
    early = (part for part in outage.incidents if part.first_s < impact.deadline_s)
    outage.set_incidents([replace(part, last_s=min(part.last_s, last_s)) for part in early], impact.begin_s)


def lingering_until_s(impact: Impact, whole: Availability) -> float:
    """Return when the failures after the heal were over; 0 if the server may also fail without a fault."""
    since_s, deadline_s = impact.healed_s + HANGS_S, impact.deadline_s
    until_s = impact.next_s - HANGS_S  # later requests may have met the next fault
    failures = whole.failures_in(since_s, until_s)
    if whole.usual.failed or not failures or failures[0].first_s > deadline_s:
        return 0.0
    gaps = pairwise([since_s, *(burst.first_s for burst in failures)])
    after_recovery_s = [end_s for begin_s, end_s in gaps if whole.successes.between(begin_s, end_s) >= ENOUGH]
    if after_recovery_s and (count_of(failures) < MIN_FAILURES or after_recovery_s[-1] > deadline_s):
        return 0.0
    # A short baseline misses ordinary failures. Those would go on.
    over_s = failures[-1].last_s + GAP_S
    chance = chance_of(whole.usual.plus(whole.between(over_s, until_s)), whole.between(since_s, over_s))
    return over_s if failures[-1].first_s <= deadline_s or chance < LUCK else 0.0


def note_lingering_failures(impact: Impact, timeline: Callable[[str], Availability]) -> None:
    """Count the failures that linger past the deadline, unless the outage of some name says more."""
    if impact.has_troubled_name:
        return
    for name in (name for name, until_s in impact.harmed_until_s.items() if until_s > impact.deadline_s):
        if late := count_of(timeline(name).failures_in(impact.deadline_s, impact.lingering_until_s)):
            impact.outages.setdefault(name, Outage(failed=late, has_resumed=True)).note(failed_lingering=late)


def note_waves(impact: Impact, timeline: Callable[[str], Availability]) -> None:
    """Note of each late outage whether the time since its last failure is like the gaps between its waves."""
    for name, outage in impact.outages.items():
        was_late = outage.facts.has_proven_miss and outage.facts.is_over
        if was_late and (failures := (line := timeline(name)).failures_in(impact.healed_s, outage.end_s)):
            gaps = ((earlier.last_s, later.first_s) for earlier, later in pairwise(failures))
            worked_s = max((end - begin for begin, end in gaps if line.successes.between(begin, end)), default=0.0)
            # A timeout is dated when it was sent, so the last seconds of a load seem to have none.
            calm_s = line.end_s - max(burst.ended_s for burst in failures)
            outage.note(is_between_waves=max(calm_s, 0.0) < 2 * worked_s)


def have_stopped(line: Availability, failures: Sequence[Sign], least: int, luck: float) -> bool:
    """Whether at least so many successes follow these failures, and are less likely than `luck` if they go on."""
    return line.successes.between(failures[-1].last_s, math.inf) >= max(least, successes_needed(line, failures, luck))


def _doubt(name: str, failures: Sequence[Sign], counts: Counts, end_s: float) -> Incident:
    bounds = failures[0].first_s, end_s, failures[0].first_s, failures[-1].last_s
    doubt = Doubt(DoubtKind.LAST_REQUESTS_FAILED, counts.failed, sum(counts))
    return Incident(name, FAILED, *bounds, has_ended=False, doubt=doubt)
