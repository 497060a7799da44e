"""`swarmproof compare BASE RUN --fail-if 'p99 > +10%'`: is a run worse than another by more than a limit?

`estimates` gives the interval of each change, `excess` holds it against the limit, and `each_name` has the rules for
`*`. The judge's table of doubts then decides whether the outcome stands.

No limit passes on a run that is invalid or unproven, or on figures that its failures may have flattered. Paired runs
must also have had the same load to its end, and `judge_runs` reads that from their records.
"""

from collections.abc import Iterator, Sequence, Set
from dataclasses import replace
from typing import Final

from swarmproof.core.exit_codes import EXIT_HARNESS, EXIT_INVALID, EXIT_THRESHOLD, EXIT_UNKNOWN, EXIT_VALID
from swarmproof.core.lookups import reading_once
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.checks.performance.doubts import Caller, decide
from swarmproof.judge.checks.performance.doubts import Outcome as Standing
from swarmproof.judge.checks.performance.doubts.table import CHANGED_ENDS
from swarmproof.judge.limit_language.limit_names import REQUEST_PREFIX, find_metric, find_request, name_note
from swarmproof.judge.limit_language.selector_syntax import EACH, parse_selector
from swarmproof.judge.limit_language.selectors import each_name
from swarmproof.records.run import phases
from swarmproof.records.run.invocation import Way
from swarmproof.records.run.run_info import RunInfo
from swarmproof.records.run.traffic import addresses_in_host
from swarmproof.report.comparison.change import (
    FAILED,
    KEPT,
    UNKNOWN,
    Change,
    GateError,
    NameOutcome,
    Objection,
    Outcome,
    read_change,
)
from swarmproof.report.comparison.diverted_runs import changed_ends_text
from swarmproof.report.comparison.doubts import ComparedEach, ComparedLimit, ComparedName
from swarmproof.report.comparison.each_name import NEW, RARE, SUSPECTED, EachName, listed
from swarmproof.report.comparison.estimates import Estimator, estimator_of
from swarmproof.report.comparison.excess import judge_figures, why_too_short, with_shortage
from swarmproof.report.comparison.periods import Timing, timing_of
from swarmproof.report.comparison.selected_runs import (
    Selected,
    compared_names,
    is_of_each_name,
    selected,
    why_unanswerable,
)
from swarmproof.report.comparison.staged_runs import in_their_stage, why_stage_is_unproven
from swarmproof.report.contents import Contents

__all__ = [
    "FAILED",
    "KEPT",
    "UNKNOWN",
    "Change",
    "GateError",
    "Outcome",
    "exit_code",
    "judge_changes",
    "judge_runs",
    "read_change",
]

_STANDINGS: Final = {KEPT: Standing.MET, FAILED: Standing.MISSED, RARE: Standing.UNMEASURED, UNKNOWN: Standing.UNKNOWN}
#: Users that ignored the turns would have as many requests in those of the other side as in their own.
_MOST_OUT_OF_TURN: Final = 0.5
#: A load shape ends both loads at about the same time.
_SAME_END_S: Final = 5


def exit_code(outcomes: Sequence[Outcome]) -> int:
    found = {one.outcome for one in outcomes}
    return EXIT_THRESHOLD if FAILED in found else EXIT_UNKNOWN if UNKNOWN in found else EXIT_VALID


def judge_runs(changes: Sequence[Change], base: Contents, run: Contents) -> tuple[list[Outcome], int]:
    """Return all outcomes of `compare`, and its exit code. Errors: GateError."""
    outcomes = judge_changes(changes, base, run)
    if not changes or timing_of(base, run) is Timing.SEPARATE:
        return outcomes, exit_code(outcomes)
    outcomes += _objections(base, run)
    if run.result.exit_code == EXIT_INVALID:
        return outcomes, EXIT_INVALID
    has_harness_error = EXIT_HARNESS in (base.result.exit_code, run.result.exit_code)
    return outcomes, EXIT_HARNESS if has_harness_error else exit_code(outcomes)


def _objections(base: Contents, run: Contents) -> Iterator[Objection]:
    """Yield what keeps paired runs from passing, whatever their figures are."""
    for label, name, side, other in (("base", "the base", base, run), ("new", "the new build", run, base)):
        result = side.result
        if result.exit_code != EXIT_VALID and (result.exit_code is not None or side.info.way is not Way.LOCUST):
            has_failed = side is run and result.exit_code in (EXIT_INVALID, EXIT_THRESHOLD)
            text = f"the run of {name} did not pass ({result.headline})"
            yield Objection(f"{label} run", FAILED if has_failed else UNKNOWN, text)
        elif why := _why_cut_short(side.info, other.info):
            yield Objection(f"{label} run", UNKNOWN, f"the load of {name} {why}")
        if _reached_only_other(side, other):
            text = f"the users of {name} connected to the other build, and not to their own"
            yield Objection(f"{label} host", UNKNOWN, f"{text}; use relative URLs in the locustfile")
    if course := base.info.pairing.turns_prevented_by or run.info.pairing.turns_prevented_by:
        text = f"the builds filled the cores, and a load with {course} cannot take turns"
        yield Objection("shared cores", UNKNOWN, f"{text}; lower the load, or run them one after the other")
    if _ignored_turns(base, run) or _ignored_turns(run, base):
        text = "the users went on in the other build's turns, because their tasks are long"
        yield Objection("turns", UNKNOWN, f"{text}; use a SequentialTaskSet, or run the builds one after the other")


def _why_cut_short(side: RunInfo, other: RunInfo) -> str:
    if side.interrupted or side.ending.cause in (phases.BY_HAND, phases.TERMINATED, phases.ABORTED):
        return "was interrupted"
    earlier_s = ((other.load.end_ns or 0) - (side.load.end_ns or 0)) / NS_PER_S
    if side.ending.cause == phases.SCRIPT and (other.ending.cause == phases.COMPARED or earlier_s > _SAME_END_S):
        return "was ended early by its locustfile"
    return ""


def _reached_only_other(side: Contents, other: Contents) -> bool:
    own, foreign = (addresses_in_host(one.info.load.host or "") for one in (side, other))
    reached = side.latency.evidence.destinations.keys()
    return bool(own and reached & foreign and not reached & own)


def _ignored_turns(side: Contents, other: Contents) -> bool:
    own, foreign = (
        sum(
            sum(side.latency.outcomes(None, begin_ns // NS_PER_S, end_ns // NS_PER_S))
            for begin_ns, end_ns in one.info.pairing.turns_ns
        )
        for one in (side, other)
    )
    return foreign > _MOST_OUT_OF_TURN * own


@reading_once()
def judge_changes(changes: Sequence[Change], base: Contents, run: Contents) -> list[Outcome]:
    """Errors: GateError for an operation that neither run has."""
    for which, contents in (("base", base), ("run", run)):
        if problem := next(iter(contents.damage.values()), ""):
            why = f"the records of the {which} are damaged: {problem}"
            return [Outcome(change.text, UNKNOWN, f"{change.text}: {why}") for change in changes]
    of_failures = [change for change in changes if change.statistic.counts_failures and change.above]
    outcomes = []
    for change in changes:
        if isinstance(staged := in_their_stage(change, base, run), Outcome):
            outcomes.append(staged)
            continue
        found = _judge_change(*staged, _limited_names(change, of_failures))
        outcomes.append(_unknown_if(found, why_stage_is_unproven(change, found, run)))
    return outcomes


def _limited_names(change: Change, of_failures: Sequence[Change]) -> set[str | None]:
    """Return the selectors, without a stage, whose failures other limits cover in the period of this one."""
    own = parse_selector(change.operation)
    found = {one.operation for one in of_failures}
    for selector in filter(None, map(parse_selector, tuple(found))):
        if own and selector.stage in (0, own.stage):
            found.add(str(replace(selector, stage=0)) or None)
    return found


def _judge_change(change: Change, base: Contents, run: Contents, limited: Set[str | None]) -> Outcome:
    is_limited = bool(limited & {None, EACH, change.operation})
    is_each = is_of_each_name(change, (base.latency, run.latency))

    def judge(runs: Selected) -> Outcome:
        estimator = estimator_of(runs.base, runs.run)
        if is_each:
            return _judge_each(runs.change, estimator, {None} if is_limited else limited)
        return judge_figures(runs.change, estimator)

    if why := why_unanswerable(change, base, run):
        found = Outcome(change.text, UNKNOWN, f"{change.text}: {why}")
    else:
        found = judge(selected(change, base, run))
    runs, standing = Selected(change, base, run), _STANDINGS[found.outcome]
    if is_each:
        decision = decide(ComparedEach(standing, found.run, runs, judge), Caller.COMPARE)
    else:
        decision = decide(ComparedLimit(standing, found.run, runs, judge, found.base, is_limited), Caller.COMPARE)
        found = replace(found, tells_changed_ends=decision.rests_on(CHANGED_ENDS))
    found = _unknown_if(found, "; ".join(why.text for why in decision.messages))
    if not why and found.outcome != KEPT:
        found = _with_changed_ends(found, selected(change, base, run), is_each=is_each)
    found = replace(found, text=found.text + name_note(run.latency, change.operation))
    return found if is_each else _with_other_names(change, found, estimator_of(base, run))


def _with_changed_ends(found: Outcome, runs: Selected, *, is_each: bool) -> Outcome:
    """Where requests end has its own test, which needs fewer of them than a time does. More load would not help."""
    change = replace(runs.change, operation=None) if is_each else runs.change
    if not (why := changed_ends_text(change, runs.base, runs.run)):
        return found
    text = found.text if found.tells_changed_ends else f"{found.text}; {why}"
    return replace(found, text=text, shortage=None, tells_changed_ends=True)


def _judge_each(change: Change, estimator: Estimator, limited: Set[str | None]) -> Outcome:
    """A name passes only if a limit on it alone would pass, or would lack nothing but requests."""
    base, run = estimator.base, estimator.run

    def review(found: NameOutcome) -> NameOutcome:
        if found.outcome in (UNKNOWN, NEW) or not found.count[1]:
            return found
        is_shadowed = any(find_metric(contents.latency, found.name) for contents in (base, run))
        runs = Selected(replace(change, operation=REQUEST_PREFIX * is_shadowed + found.name), base, run)
        is_limited = not limited.isdisjoint((None, found.name))
        reading = ComparedName(_STANDINGS[found.outcome], found.run, runs, found.base, found.name, is_limited)
        decision = decide(reading, Caller.COMPARE)
        if not decision.why:
            return found
        text = f"{found.text}, but {decision.why.text}"
        return replace(found, outcome=UNKNOWN, text=text, tells_changed_ends=decision.rests_on(CHANGED_ENDS))

    if why := why_too_short(change.statistic, estimator):
        found = Outcome(change.text, UNKNOWN, f"{change.text}: too little data; {why}")
        return with_shortage(found, change, estimator, estimator.of_requests(change.statistic, (None, None)))
    return EachName(change, estimator, compared_names(change, estimator.stores)).outcome(review)


def _unknown_if(found: Outcome, why: str) -> Outcome:
    return replace(found, outcome=UNKNOWN, text=f"{found.text}; {why}", shortage=None) if why else found


def _with_other_names(change: Change, found: Outcome, runs: Estimator) -> Outcome:
    """After a failure, list all names that are beyond the limit: any of them may have delayed the others."""
    found = _with_worse_names(change, found, runs)
    own = find_request(runs.run.latency, change.operation) if change.operation else None
    names = {name for store in runs.stores for name in each_name(store)}
    if found.outcome != FAILED or change.statistic.is_of_outages or len(names) < 2 or (change.operation and not own):
        return found
    others = EachName(change, runs, sorted(names - {own, *(one.name for one in found.names)}))
    parts = found.text, listed(others.worse(), "also beyond the limit: "), listed(others.suspected(), SUSPECTED)
    return replace(found, text="; ".join(filter(None, parts)))


def _with_worse_names(change: Change, found: Outcome, runs: Estimator) -> Outcome:
    """A limit on all requests can hide one name. Its median needs fewer requests than other times do."""
    if change.operation is not None or change.statistic.is_of_outages:
        return found
    if len(names := sorted({name for store in runs.stores for name in each_name(store)})) < 2:
        return found
    worse: dict[str, NameOutcome] = {}
    for metric in dict.fromkeys([change.metric, "p50" if change.statistic.is_ordered else change.metric]):
        for one in EachName(replace(change, metric=metric), runs, names).worse():
            worse.setdefault(one.name, replace(one, text=f"{metric} {one.text}"))
    if not worse:
        return found
    hint = "" if found.outcome == FAILED else "; a limit with {*} applies to each name"
    text = f"{found.text}; {listed(list(worse.values()), 'clearly worse: ')}{hint}"
    return replace(found, text=text, names=tuple(worse.values()))
