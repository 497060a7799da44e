"""The provisional or final verdict. A protocol violation counts at once; lost writes show only in the final reads."""

import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Final, NamedTuple

from swarmproof.core.lookups import reading_once
from swarmproof.core.message import Message
from swarmproof.core.portable import system
from swarmproof.core.yielding import interruptible
from swarmproof.judge.checks.performance.doubts import Caller, Cause, OfSamples, RunSoFar, decide
from swarmproof.judge.checks.performance.measuring import Samples, why_inapplicable
from swarmproof.judge.checks.performance.stalled_limits import Delays
from swarmproof.judge.checks.performance.thresholds import limits_of
from swarmproof.judge.checks.reply_gaps import describe_replies
from swarmproof.judge.claims import LINEARIZABLE, claim_in
from swarmproof.judge.limit_language.limit_names import is_only_of_listeners
from swarmproof.judge.limit_language.limits import Limit, Stretch, ThresholdError, stored_limits
from swarmproof.judge.limit_language.selectors import expanded
from swarmproof.judge.limit_language.stages import in_stage_so_far, staged_selector
from swarmproof.judge.verdict import INVALID, MISSED, UNKNOWN, VALID, grouped
from swarmproof.records.histories.operations import has_user_operations
from swarmproof.records.measurements.latency import OK
from swarmproof.records.measurements.roles import Role
from swarmproof.records.measurements.violations import INFORMATIONAL
from swarmproof.records.run.span import Span
from swarmproof.report.json_values import mapping, objects
from swarmproof.report.result import result_of
from swarmproof.report.stored_verdict import StoredVerdict
from swarmproof.report.summary import Summary
from swarmproof.web.live_run import LiveRun

#: What a run can be called that has no verdict.
NO_RUN: Final = "no run yet"
RUNNING: Final = "running"
INVALID_ALREADY: Final = "invalid already"
JUDGING: Final = "being judged"
NOT_JUDGED: Final = "not judged"

#: What a check says that is only made at the end, and one that holds so far.
LATER: Final = "later"
SO_FAR: Final = "so far"

#: What the supervisor says of itself between the end of the load and the verdict.
SETTLING_STAGES: Final = ("settling", "judging")


@dataclass(slots=True)
class LiveVerdict:
    """`verdict`: the headline of the result, or one of the words above. `checks`: rows of name, says, because."""

    verdict: str
    summary: str
    checks: list[tuple[str, str, str]] = field(default_factory=list)
    counterexample: dict[str, Any] | None = None
    #: The verdict whose colour it has, where that is another: a missed threshold has that of "unknown".
    shown_as: str = ""

    @property
    def colour(self) -> str:
        return verdict_class(self.shown_as or self.verdict)

    @property
    def is_final(self) -> bool:
        return self.verdict not in (NO_RUN, RUNNING, INVALID_ALREADY, JUDGING, NOT_JUDGED)


def standing(live: LiveRun) -> LiveVerdict:
    """The verdict of the run when there is one, else what can be said so far."""
    if live.run is None:
        return LiveVerdict(NO_RUN, why_no_run(live))
    if summary := live.answers():
        return _judged(summary, live.verdict(), live.info().harness_problems)
    checks = list(_checks_so_far(live))
    broken = any(says == INVALID for _, says, _ in checks)
    if live.is_loading and broken:
        return LiveVerdict(
            INVALID_ALREADY, "a reply violated the protocol; the other checks run after the load", checks
        )
    if live.is_loading or live.is_starting:
        return LiveVerdict(RUNNING, "the verdict is available after the run", checks)
    if live.is_judging or (live.status().reply or {}).get("stage") in SETTLING_STAGES:
        return LiveVerdict(JUDGING, "healing faults, running final reads and checking the history", checks)
    if live.status().reply is not None:
        return LiveVerdict(NOT_JUDGED, "the supervisor will check this run once the load has ended", checks)
    return LiveVerdict(NOT_JUDGED, f"`swarmproof check {system.quote(str(live.run.path))}` checks this run", checks)


def why_no_run(live: LiveRun) -> str:
    """The text for a page that has no run to show."""
    if live.problem:
        return live.problem
    if live.is_pending:
        return "the test is starting" if live.is_starting else "the test was stopped before it began"
    if live.state == "ready":
        return "no test has been started yet"
    return "a plain load test is not recorded; give it a threshold, or start Locust with --run-dir"


def _judged(summary: Summary, verdict: dict[str, Any], problems: Sequence[str]) -> LiveVerdict:
    checks: list[tuple[str, str, str]] = []
    example = None
    for check in objects(verdict.get("checks")):
        name, outcome, reason = (str(check.get(name, "")) for name in ("name", "verdict", "reason"))
        explanation = mapping(check.get("explanation")).get("sentence")
        checks.append((name, outcome, f"{reason}. {explanation}" if explanation else reason))
        example = example or mapping(check.get("counterexample")) or None
    result = result_of(StoredVerdict.from_json(verdict), problems)
    checks += [("observed", "note", text) for text in result.observed]
    checks += [("left behind", "note", text) for text in result.left_behind]
    checks += [("not checked", "note", text) for text in result.not_checked]
    return LiveVerdict(summary.headline.lower(), summary.reason, checks, example, summary.colour)


def _checks_so_far(live: LiveRun) -> Iterator[tuple[str, str, str]]:
    total = live.total()
    answered = sum(live.store.count_in(role, OK) for role in (Role.REQUEST, Role.SETUP))
    answered -= sum(map(live.store.unasked, live.store.rows_in(Role.REQUEST)))
    counts, _ = live.violations()
    broken = [
        f"{number} × {kind} in {operation}" for (kind, operation), number in counts.items() if kind not in INFORMATIONAL
    ]
    if broken:
        yield "protocol", INVALID, "; ".join(broken)
    else:
        yield "protocol", SO_FAR, describe_replies(answered, live.store)
    if live.reset_note:
        yield "observed", "note", live.reset_note
    yield "outcomes", SO_FAR, f"{grouped(total.failed)} failed, {grouped(total.unknown)} with unknown outcome"
    planned = live.info().planned_faults
    faults = live.faults()
    if faults or planned:
        seen = sum(fault.took_effect for fault in faults)
        of = f" ({planned} planned)" if planned else ""
        yield "faults", SO_FAR, f"{seen} of {len(faults)} faults took effect{of}"
    yield from _thresholds(live)
    if live.run is None or not has_user_operations(live.run):
        return
    yield "durability", LATER, "acknowledged writes are checked after the run"
    claim = claim_in(live.info().claims)
    by = "" if claim == LINEARIZABLE else f", against the plan's consistency model: {claim}"
    yield "linearizability", LATER, f"the history is checked after the run{by}"


class _Reading(NamedTuple):
    """The figure of a limit so far. In place of `*`, `limit` has one request name."""

    limit: Limit
    measured: float
    #: Why the figure neither meets nor misses the limit.
    doubt: Message | None

    @property
    def says(self) -> str:
        return UNKNOWN if self.doubt else SO_FAR if self.limit.holds(self.measured) else MISSED

    @property
    def badness(self) -> tuple[int, float]:
        return (SO_FAR, UNKNOWN, MISSED).index(self.says), self.measured if self.limit.is_upper else -self.measured


def _thresholds(live: LiveRun) -> Iterator[tuple[str, str, str]]:
    for limit in stored_limits(limits_of(live.facts())):
        if isinstance(limit, ThresholdError):
            yield "threshold", MISSED, str(limit)
            continue
        reading = _worst_reading(live, limit)
        selector = staged_selector(live.store, limit)
        unstaged = replace(limit, operation=str(replace(selector, stage=0)) or None) if selector else limit
        if why := why_inapplicable(live.store, unstaged):
            yield "threshold", UNKNOWN, f"{limit}: {why.text}"
        elif reading is None:
            yield "threshold", LATER, str(limit)
        else:
            named, measured, doubt = reading
            text = f"{named}: {doubt.sentence}" if doubt else named.show(measured, live.store)
            yield "threshold", reading.says, text if named.left == limit.left else f"{limit.left}, worst name: {text}"


def _worst_reading(live: LiveRun, limit: Limit) -> _Reading | None:
    """Return the limit's figure so far, for the newest window; None if it is known only at the end, or undecided."""
    is_known_at_the_end = not limit.statistic.is_of_samples or limit.awaits_total
    if is_known_at_the_end or is_only_of_listeners(live.store, limit.operation):
        return None
    store = live.store.measured()
    seconds = store.seconds() or range(*store.metrics.extent or (0, 0))
    if limit.phase is not None or limit.is_without_faults or len(seconds) < 2:
        return None
    end_s, span = seconds[-1], store.span()
    if live.is_loading:  # a silence after the last sample is part of it
        end_s = live.known_until_s(time.monotonic_ns())
        span = replace(span, end_s=max(span.end_s, end_s))
    if end_s <= seconds[0]:
        return None
    info = live.info()
    if (found := in_stage_so_far(store, info.load, limit, (seconds[0], end_s))) is None:
        return None
    located, (start_s, end_s) = found
    if limit.window_s and not (located.stage and located.stage.weights):  # a stage that is over has its worst window
        start_s = max(start_s, end_s - limit.window_s)
    inputs, run = (store, start_s, end_s, span, store.outcomes()), RunSoFar(store, info)
    return live.charts.background.get(limit, inputs, lambda: _worst_name(run, located, (start_s, end_s), span))


@reading_once()
def _worst_name(run: RunSoFar, limit: Limit, seconds: Stretch, span: Span) -> _Reading | None:
    readings = (_reading(run, named, seconds, span) for named in interruptible(expanded(run.latency, limit)))
    return max(filter(None, readings), key=lambda one: one.badness, default=None)


def _reading(run: RunSoFar, limit: Limit, seconds: Stretch, span: Span) -> _Reading | None:
    """Return None without a figure, or for a miss that the generator can explain: later samples may outweigh those."""
    samples = Samples.of(run.latency, limit, [seconds], span)
    if samples is None or (measured := samples.figure()) is None:
        return None
    reading = OfSamples.of(samples, measured, run, delays=Delays.ALL)
    if decide(reading, Caller.LIVE, Cause.GENERATOR).doubt:
        return None
    return _Reading(limit, measured, decide(reading, Caller.LIVE, ~Cause.GENERATOR).why)


def verdict_class(word: str) -> str:
    """For colours: good, bad, doubtful or plain."""
    return {VALID: "good", INVALID: "bad", INVALID_ALREADY: "bad", MISSED: "doubtful", "unknown": "doubtful"}.get(
        word, "plain"
    )
