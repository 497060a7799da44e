"""The next step after a run that passed: how to deal with what it showed, or to ask a question that it left out."""

import math
from collections.abc import Iterator
from typing import Final

from swarmproof.core.listing import name_some
from swarmproof.core.message import SEE_EXAMPLES, SERVER_LOG, see_failures
from swarmproof.core.portable import system
from swarmproof.judge.answers import Decision, Finding, Value
from swarmproof.judge.checks.delivery.sizing import size_load
from swarmproof.judge.checks.generator import remedy_for_lag
from swarmproof.judge.checks.observations import failures_of
from swarmproof.judge.kinds import DROPPED_CONNECTION, FAILED_REQUESTS, OUTAGE
from swarmproof.judge.kinds.table import kind_of_observation
from swarmproof.judge.limit_language.limits import BEFORE, DURING, Limit, stored_limits
from swarmproof.judge.outages.reconnects import is_overloaded
from swarmproof.judge.questions import DATA
from swarmproof.judge.wording import mark_outage
from swarmproof.records.loads.resolution import ends_before
from swarmproof.report.changes.detection import Measure
from swarmproof.report.changes.sentences import most_slowed, slowdown_text
from swarmproof.report.changes.subjects import Kind
from swarmproof.report.contents import Contents
from swarmproof.report.ledgers import backlogs_of
from swarmproof.report.numbers import some
from swarmproof.report.topics.generator import was_often_late
from swarmproof.report.topics.load_account import classes_with_long_think_time, failed_tasks, often_cut_tasks
from swarmproof.report.topics.recovery import injected, recovery_time

#: A suggested limit leaves room for the differences between runs.
_MARGIN: Final = 1.5
NOTHING_TO_FIX: Final = "nothing to fix"


def suggestion(contents: Contents, decision: Decision) -> str:
    if decision.noted:
        return "; ".join(_for_noted(contents, decision.noted))
    if names := classes_with_long_think_time(contents):
        return (
            f"for more than one task per user, shorten the wait_time (in seconds) of {name_some(names)}, or run longer"
        )
    info, latency = contents.info, contents.with_warm_up or contents.latency
    sizing = size_load(info.load, latency, has_faults=bool(contents.faults))
    # Users without think time are meant to keep the generator at its limit.
    lacks_processes = info.load.generator_advice and sizing.processes and math.isfinite(sizing.cores)
    if was_often_late(info.load, latency) or lacks_processes:
        return f"for reliable response times, {remedy_for_lag(info, sizing)}"
    steps = [_for_failures(contents), *_unasked(contents, decision)]
    if names := often_cut_tasks(contents):
        steps.insert(1, f"to let {name_some(names, 2)} finish when the load ends, add or raise --stop-timeout")
    return "; ".join(steps)


def _for_noted(contents: Contents, noted: list[Finding]) -> Iterator[str]:
    """The first is in the headline. Failures that no limit covers must not hide behind it."""
    first, failures = noted[0], [finding for finding in noted if finding.kind == FAILED_REQUESTS]
    # A server often closes the connection after an error reply, and tolerating the drop would hide the mistake.
    may_be_consequence = first.kind == DROPPED_CONNECTION and failures and _may_have_error_replies(contents)
    if first.kind != FAILED_REQUESTS and not may_be_consequence:
        yield _for_observation(first)
    succeeded, failed, unknown = contents.latency.outcomes()[:3]
    if (
        failures
        and failed
        and not injected(contents)
        and not is_overloaded(contents.latency, contents.latency.operations())
    ):
        yield see_failures(failed / (succeeded + failed + unknown), has_faults=False)
    yield from map(_for_observation, failures[: 2 if first.kind == FAILED_REQUESTS else 1])
    at_s = recovery_time(contents).unplanned_at_s
    if at_s is not None and any(finding.kind == OUTAGE for finding in noted):
        yield mark_outage(at_s)


def _may_have_error_replies(contents: Contents) -> bool:
    """Without examples, as with private logs, they cannot be ruled out."""
    examples = [example for example in contents.failure_examples if not (example.is_exception or example.is_redirect)]
    return not examples or any(example.exchange.status or example.exchange.reply for example in examples)


def _for_observation(finding: Finding) -> str:
    kind = kind_of_observation(finding.kind)
    if step := finding.next_step or kind.remedy:
        return step
    if kind.tolerances:
        return f"that does not fail the run; if it is expected, add --tolerate {kind.tolerances[0]}"
    return "that does not fail the run; the report (Checks) lists all that was observed"


def _for_failures(contents: Contents) -> str:
    """A fault explains failures and an outage, but only a threshold says that they are acceptable."""
    if failed := failures_of(contents.latency.listeners):
        return f"look up {name_some(list(failed), 2)}, which failed in test_start or test_stop, in {SERVER_LOG}"
    total, after_s = contents.latency.summary(), recovery_time(contents).after_s
    if not injected(contents) or not (total.failed or total.unknown or after_s):
        return _for_slowdown(contents) or _for_accepted_failures(contents)
    limits = (limit for limit in stored_limits(contents.info.all_thresholds) if isinstance(limit, Limit))
    of_faults = (limit for limit in limits if limit.phase in (None, DURING) and not limit.is_without_faults)
    if any(limit.statistic.is_of_outages or limit.statistic.is_ratio for limit in of_faults):
        return _for_slowdown(contents) or _for_accepted_failures(contents)
    caught_up_s = [backlog.caught_up_s or 0.0 for backlog in backlogs_of(contents.stored)]
    if after_s and math.isfinite(limit_s := _MARGIN * max([after_s, *caught_up_s])):
        return f"to fail on a longer outage, add --threshold {system.quote(f'recovery < {math.ceil(limit_s)}s')}"
    limit = f"{'fail' if total.failed else 'unknown'}_ratio < 1%"
    return f"to limit such requests, add --threshold {system.quote(limit)}"


def _for_accepted_failures(contents: Contents) -> str:
    """Limits or tolerances have let these pass, which does not make them right."""
    if contents.latency.summary().failed or contents.info.load.errors:
        return f"the failures did not fail the run; {SEE_EXAMPLES}"
    if tasks := failed_tasks(contents):
        return f"the failures did not fail the run; see the {some(tasks, 'failed task')} in the report (Load)"
    return NOTHING_TO_FIX


def _for_slowdown(contents: Contents) -> str:
    """Point to the request that slowed most; "" if none did, or if it waited in an outage that a limit accepts."""
    if not injected(contents) or not (slowed := most_slowed(contents.changes)):
        return ""
    row, change = slowed
    text, before = slowdown_text(row, change), row.phases[BEFORE]
    limits = (limit for limit in stored_limits(contents.info.all_thresholds) if isinstance(limit, Limit))
    is_in_outage = change.phase == DURING and recovery_time(contents).after_s
    if is_in_outage and any(limit.statistic.is_of_outages for limit in limits):
        return ""
    metric, usual_us = ("p50", before.p50_us) if change.measure is Measure.MEDIAN else ("max", before.max_us)
    later = row.phases[change.phase]
    later_us = later.p50_us if change.measure is Measure.MEDIAN else later.max_us
    # By its factor, the limit is halfway between the usual time and the slow one.
    limit_ms = float(f"{math.sqrt((usual_us or 0) * (later_us or 0)) / 1000:.2g}")
    name = "" if row.kind is Kind.COMBINED else f"{{{row.name}}}"
    threshold = system.quote(f"{metric}{name} {change.phase} faults < {limit_ms:.10g}ms")
    return f"{text}; to fail on that, add --threshold {threshold}"


def _unasked(contents: Contents, decision: Decision) -> Iterator[str]:
    if contents.info.targets and not injected(contents):
        has_end = ends_before(contents.info.load.profile, math.inf)  # `explore` refuses stages that end too early
        yield "to test the recovery, inject a fault" + ("" if has_end else ", or let `swarmproof explore` choose some")
    elif injected(contents) and decision.answers[DATA].value is Value.NOT_ASKED:
        yield "if the system stores data, add a Ledger to check that none is lost"
