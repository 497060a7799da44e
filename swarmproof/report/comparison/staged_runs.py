"""Compares one stage of two runs, as in `p95{stage:2} > +10%`. Each run is reduced to the records of that stage."""

import copy
from dataclasses import replace

from swarmproof.core.message import Message
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.checks.delivery.undelivered import empty_arrivals_for
from swarmproof.judge.checks.performance.doubts import Caller, Cause, OfLimit, OfLoad, decide
from swarmproof.judge.checks.performance.doubts import Outcome as Standing
from swarmproof.judge.checks.performance.measuring import Samples
from swarmproof.judge.limit_language.limits import Limit, Result
from swarmproof.judge.limit_language.selectors import is_each, limit_on, store_for
from swarmproof.judge.limit_language.stages import locate, staged_selector
from swarmproof.report.comparison.change import KEPT, UNKNOWN, Change, GateError, Outcome
from swarmproof.report.comparison.selected_runs import Selected, as_limit
from swarmproof.report.comparison.waiting_runs import as_threshold
from swarmproof.report.contents import Contents


def in_their_stage(change: Change, base: Contents, run: Contents) -> Selected | Outcome:
    """Return the limit without its stage, and the runs with only that; or the outcome if one has not run all of it.

    A limit without a stage is returned with the whole runs. Errors: GateError if neither run has the stage.
    """
    limit = as_limit(change)
    if not all(staged_selector(contents.latency, limit) for contents in (base, run)):
        return Selected(change, base, run)
    found = {
        which: locate(one.latency, one.info.load, limit, is_interrupted=bool(one.info.interrupted))
        for which, one in (("base", base), ("run", run))
    }
    lacking = [result for result in found.values() if isinstance(result, Result) and result.holds is False]
    if len(lacking) == len(found):
        raise GateError(lacking[-1].message.text)
    located = []
    for which, one in found.items():
        if isinstance(one, Result):
            return Outcome(change.text, UNKNOWN, f"{one.message.sentence} (in the {which})")
        if why := decide(OfLimit(Standing.MET, None, one), Caller.COMPARE, Cause.STAGE).why:
            return Outcome(change.text, UNKNOWN, f"{change.text}: in the {which}, {why.sentence}")
        located.append(one)
    return Selected(replace(change, operation=located[0].operation), *map(_reduced, (base, run), located))


def _reduced(contents: Contents, limit: Limit) -> Contents:
    stage = limit.stage
    assert stage is not None
    first, stop = stage.seconds if limit.statistic.is_total else stage.own_seconds
    if limit.statistic.is_rate:  # the last stage also has the requests that ended after it
        whole_first, whole_stop = stage.span.whole_seconds()
        first, stop = max(first, whole_first), min(stop, whole_stop)
    span, reduced = contents.latency.span(), copy.copy(contents)
    period_ns = round(max(first, span.begin_s) * NS_PER_S), round(min(stop, span.end_s) * NS_PER_S)
    senders = stage.classes if limit.operation is None else ()
    reduced.latency, reduced.with_warm_up = contents.latency.excerpt((first, stop), period_ns, senders), None
    return reduced


def why_stage_is_unproven(change: Change, found: Outcome, run: Contents) -> str:
    """Return why a limit that a stage of the run keeps is unknown, as the same threshold would be; or ""."""
    limit = locate(run.latency, run.info.load, as_limit(change))
    if found.outcome != KEPT or not (isinstance(limit, Limit) and limit.stage and change.above):
        return ""
    figures = [(limit, found.base)]
    if is_each(run.latency, limit):
        figures = [(limit_on(run.latency, limit, one.name), one.base) for one in found.names if one.outcome == KEPT]
    allowed = (replace(one, sign="<=", value=change.limit(base)) for one, base in figures if base is not None)
    doubts = (_why_unproven(one, run) for one in allowed)
    load = OfLoad(Standing.MET, found.run, limit, run, empty=empty_arrivals_for(run.latency, run.info, limit))
    spared = decide(load, Caller.COMPARE, Cause.STAGE | Cause.LOAD)
    why = spared.why or next(filter(None, doubts), None)
    return f"in the run, {why.sentence}" if why else ""


def _why_unproven(limit: Limit, run: Contents) -> Message | None:
    assert limit.stage is not None
    store = store_for(run.latency, limit.operation)
    timed = replace(limit, unit="s") if limit.statistic.can_be_time else limit
    samples = Samples.of(store, timed, [limit.stage.seconds], store.span())
    why = samples and as_threshold(samples, run, ~Cause(0)).why
    return why or decide(OfLoad(Standing.MET, None, limit, run), Caller.COMPARE, Cause.WAITS).why
