"""The result of `swarmproof compare`: what changed, the limits with their outcomes, the advice, and all figures."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

from swarmproof.core.exit_codes import EXIT_HARNESS, EXIT_UNKNOWN, EXIT_VALID
from swarmproof.core.listing import name_some
from swarmproof.core.lookups import reading_once
from swarmproof.core.units import US_PER_S
from swarmproof.judge.limit_language.statistics import statistic_named
from swarmproof.records.measurements.histogram import supports
from swarmproof.report.comparison.advice import next_steps
from swarmproof.report.comparison.change import FAILED, Change, Outcome
from swarmproof.report.comparison.compared_metrics import MetricPair
from swarmproof.report.comparison.comparing import PERCENTILES, Comparison, OperationPair, compare
from swarmproof.report.comparison.drift import LEAST_RISE
from swarmproof.report.comparison.each_name import MOST_UNCOMPARED
from swarmproof.report.comparison.estimates import LOWER, TOO_FEW, Estimator, estimator_of, needed_samples
from swarmproof.report.comparison.excess import why_too_short
from swarmproof.report.comparison.figures import with_ends
from swarmproof.report.comparison.gate import judge_runs
from swarmproof.report.comparison.name_trends import comparable, load_of
from swarmproof.report.comparison.periods import Timing
from swarmproof.report.comparison.result.beside_times import (
    Side,
    failure_lines,
    loss_lines,
    name_lines,
    verdict_lines,
)
from swarmproof.report.comparison.result.opening import (
    ALL_REQUESTS,
    ONE_RESPONSE,
    Line,
    Opening,
    Shift,
    Times,
    Tone,
    Unit,
    first_lines,
    noise_words,
)
from swarmproof.report.contents import Contents
from swarmproof.report.numbers import count
from swarmproof.report.result import headline_of

#: A smaller change of paired runs is not named. Separate runs also differ by their machine's speed, as in a trend.
_LEAST_PAIRED_CHANGE: Final = 0.1
_GATE_WORDS: Final = {
    EXIT_VALID: ("PASSED", Tone.GOOD),
    EXIT_UNKNOWN: ("INCONCLUSIVE", Tone.DOUBTFUL),
    EXIT_HARNESS: (headline_of(EXIT_HARNESS)[0], Tone.DOUBTFUL),
}


@dataclass(frozen=True, slots=True)
class PairResult:
    """`outcomes` are those of the limits, and `steps` say what would decide the inconclusive ones."""

    opening: Opening
    outcomes: Sequence[Outcome]
    steps: Sequence[str]
    exit_code: int
    comparison: Comparison
    #: What a figure needs to get an interval.
    rule: str
    #: Whether a load was too short for any interval.
    is_short: bool

    def to_json(self) -> dict[str, Any]:
        gate = {"fail_if": [one.to_json() for one in self.outcomes], "next": list(self.steps)}
        asked = {key: value for key, value in gate.items() if value}
        return {"what_changed": self.opening.to_json()} | self.comparison.to_json() | asked


@reading_once()
def result_of_pair(a: Contents, b: Contents, limits: Sequence[Change] = ()) -> PairResult:
    """Errors: GateError."""
    outcomes, code = judge_runs(limits, a, b)
    steps = list(next_steps(limits, outcomes, a, b)) if code == EXIT_UNKNOWN else []
    found, runs = compare(a, b), estimator_of(a, b)
    shortness = why_too_short(statistic_named("p50"), runs)
    rule = shortness or _rule_of_samples(runs)
    usual = _LEAST_PAIRED_CHANGE if runs.is_paired else LEAST_RISE
    least = min([usual, *(abs(one.by) for one in limits if not one.statistic.is_ratio)])
    noise = "the noise" if runs.is_paired else "the noise within the runs"
    figures = [*_rate_change(runs, noise, least), *_metric_changes(found.metrics, noise, least)]
    opening = Opening.of(_times(found, noise, least, rule), figures, list(_other_lines(found, a, b)))
    if outcomes:
        opening = _with_gate(opening, outcomes, code)
    return PairResult(opening, outcomes, steps, code, found, rule, bool(shortness))


def _rule_of_samples(runs: Estimator) -> str:
    needs = ", ".join(f"{count(needed_samples(statistic_named(name)))} for {name}" for name in PERCENTILES)
    return f"a request needs responses in {runs.least_observations} periods of each run, and at least {needs}"


def _times(found: Comparison, noise: str, least: float, rule: str) -> Times:
    timed = [pair for pair in found.operations if not pair.is_total and any(pair.timed)]
    total = [shift for pair in found.operations if pair.is_total for shift in _shifts(pair, noise)]
    times = Times.of([_shifts(pair, noise) for pair in timed], total, least, rule)
    if not timed:
        return replace(times, rule="the runs have no request with response times in common")
    rare = [pair for pair in timed if pair.percentiles[0].says == TOO_FEW]
    sizes = ([sum(pair.timed[side] for pair in pairs) for pairs in (rare, timed)] for side in (0, 1))
    return replace(times, is_blind=times.is_blind or any(part > MOST_UNCOMPARED * whole for part, whole in sizes))


def _shifts(pair: OperationPair, noise: str) -> list[Shift]:
    """The maximum is among them because an outage may delay too few requests to move any percentile."""
    name = ALL_REQUESTS if pair.is_total else pair.operation
    shifts = []
    for one in pair.percentiles:
        if one.a_us and one.b_us and supports(min(pair.timed), PERCENTILES[one.name]):
            words = with_ends(noise_words(one.says, noise), one.low, one.high, one.paired)
            shifts.append(Shift(name, one.name, Unit.MICROSECONDS, one.a_us, one.b_us, one.says, words, one.paired))
    if all(pair.max_us):
        shifts.append(Shift(name, "max", Unit.MICROSECONDS, pair.max_us[0], pair.max_us[1], TOO_FEW, ONE_RESPONSE))
    return shifts


def _rate_change(runs: Estimator, noise: str, least: float) -> Iterator[tuple[Shift, Line]]:
    found = runs.of_requests(statistic_named("rate"), (None, None))
    if found.base and found.run:
        says, ratios = found.says, found.ratios()
        words = with_ends(noise_words(says, noise), ratios.low, ratios.high, None)
        shift = Shift(ALL_REQUESTS, "the rate", Unit.PER_SECOND, found.base, found.run, says, words)
        if shift.is_clear(least):
            yield shift, Line("rate", shift.text, Tone.BAD if says == LOWER else Tone.NEUTRAL, f"a {says} rate")


def _metric_changes(metrics: Sequence[MetricPair], noise: str, least: float) -> list[tuple[Shift, Line]]:
    """Only the script's author knows which direction is the worse one."""
    found = []
    for pair in (pair for pair in metrics if pair.is_brief):
        unit, scale = (Unit.MICROSECONDS, US_PER_S) if pair.is_time else (Unit.NONE, 1)
        shifts = []
        for one in pair.figures:
            if one.a and one.b and min(one.a, one.b) > 0:
                words = with_ends(noise_words(one.says, noise), one.low, one.high, one.paired)
                shifts.append(Shift(pair.label, one.name, unit, one.a * scale, one.b * scale, one.says, words))
        found += [shift for shift in shifts if shift.is_clear(least)][:1]
    found.sort(key=lambda shift: -shift.factor)
    return [(shift, Line("metric", shift.text, Tone.DOUBTFUL, "changed metrics")) for shift in found]


def _other_lines(found: Comparison, a: Contents, b: Contents) -> Iterator[Line]:
    sides = Side.of(a, "A"), Side.of(b, "B")
    yield from name_lines(*sides)
    brief = "requests that end elsewhere"
    yield from first_lines([Line("ends", f"{one.operation} {one.text}", Tone.BAD, brief) for one in found.changed_ends])
    yield from failure_lines(*sides)
    yield from loss_lines(sides)
    yield from verdict_lines(sides[1], is_newest=True)
    yield from verdict_lines(sides[0], is_newest=False)
    if found.timing is Timing.SEPARATE and (settings := comparable(map(load_of, (a, b)))[1]):
        yield Line("load", f"the runs did not have the same load: they differ in {name_some(settings)}")


def _with_gate(opening: Opening, outcomes: Sequence[Outcome], code: int) -> Opening:
    """A limit that has failed or is open overrules the words for no change."""
    word, tone = _GATE_WORDS.get(code, ("FAILED", Tone.BAD))
    headline, lines = opening.headline, opening.lines
    if code != EXIT_VALID:
        lines = [line for line in lines if not line.is_sameness]
    if failed := [one.limit for one in outcomes if one.outcome == FAILED]:
        headline = headline if opening.tone is Tone.BAD else name_some(failed)
    elif code != EXIT_VALID and not any(line.brief for line in lines):
        headline = "no clear change"
    if tone is Tone.GOOD and opening.tone in (Tone.BAD, Tone.DOUBTFUL):
        word, tone = f"{word}, but", Tone.DOUBTFUL
    return replace(opening, headline=f"{word}: {headline}", tone=tone, lines=lines)
