"""`swarmproof compare BASE RUN --fail-if 'p99 > +10%'`: is a run worse than another by more than a limit?

`estimates` gives the interval of each change, `excess` holds it against the limit, and `each_name` has the rules for
`*`. The judge's table of doubts then decides whether the outcome stands.

No limit passes on a run that is invalid or unproven, or on figures that its failures may have flattered.
"""

from collections.abc import Sequence, Set
from dataclasses import replace
from typing import Final

from swarmproof.core.exit_codes import EXIT_THRESHOLD, EXIT_UNKNOWN, EXIT_VALID
from swarmproof.core.lookups import reading_once
from swarmproof.judge.checks.performance.doubts import Caller, decide
from swarmproof.judge.checks.performance.doubts import Outcome as Standing
from swarmproof.judge.limit_language.limit_names import REQUEST_PREFIX, find_metric, name_note
from swarmproof.judge.limit_language.selector_syntax import EACH, parse_selector
from swarmproof.judge.limit_language.selectors import each_name
from swarmproof.report.comparison.change import (
    FAILED,
    KEPT,
    UNKNOWN,
    Change,
    GateError,
    NameOutcome,
    Outcome,
    read_change,
)
from swarmproof.report.comparison.doubts import ComparedEach, ComparedLimit, ComparedName
from swarmproof.report.comparison.each_name import NEW, RARE, EachName, listed
from swarmproof.report.comparison.estimates import Estimator
from swarmproof.report.comparison.excess import judge_figures, why_too_short
from swarmproof.report.comparison.selected_runs import (
    Selected,
    compared_names,
    is_of_each_name,
    selected,
    why_unanswerable,
)
from swarmproof.report.comparison.staged_runs import in_their_stage, why_stage_is_unproven
from swarmproof.report.contents import Contents

__all__ = ["FAILED", "KEPT", "UNKNOWN", "Change", "GateError", "Outcome", "exit_code", "judge_changes", "read_change"]

_STANDINGS: Final = {KEPT: Standing.MET, FAILED: Standing.MISSED, RARE: Standing.UNMEASURED, UNKNOWN: Standing.UNKNOWN}


def exit_code(outcomes: Sequence[Outcome]) -> int:
    found = {one.outcome for one in outcomes}
    return EXIT_THRESHOLD if FAILED in found else EXIT_UNKNOWN if UNKNOWN in found else EXIT_VALID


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
        estimator = Estimator(runs.base, runs.run)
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
    found = _unknown_if(found, "; ".join(why.text for why in decision.messages))
    found = replace(found, text=found.text + name_note(run.latency, change.operation))
    return _with_worse_names(change, found, Estimator(base, run))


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
        why = decide(reading, Caller.COMPARE).why
        return replace(found, outcome=UNKNOWN, text=f"{found.text}, but {why.text}") if why else found

    if why := why_too_short(change.statistic, estimator):
        return Outcome(change.text, UNKNOWN, f"{change.text}: too little data; {why}")
    return EachName(change, estimator, compared_names(change, estimator.stores)).outcome(review)


def _unknown_if(found: Outcome, why: str) -> Outcome:
    return replace(found, outcome=UNKNOWN, text=f"{found.text}; {why}") if why else found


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
