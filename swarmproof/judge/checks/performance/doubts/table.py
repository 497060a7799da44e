"""Every doubt on a limit, in the order in which they are tried. `python -m scripts.reference` renews their page."""

from typing import Any, Final

from swarmproof.judge.checks.delivery.late_waking import why_tasks_were_lost
from swarmproof.judge.checks.delivery.undelivered import why_tasks_may_miss
from swarmproof.judge.checks.performance.diverted_limits import why_redirects_may_decide
from swarmproof.judge.checks.performance.doubtful_samples import why_doubtful_samples_may_decide
from swarmproof.judge.checks.performance.doubts import scrapes
from swarmproof.judge.checks.performance.doubts.flattered_times import (
    why_long_waits_may_miss,
    why_quick_failures_may_hide_a_miss,
)
from swarmproof.judge.checks.performance.doubts.folded_names import why_folded_names_may_miss
from swarmproof.judge.checks.performance.doubts.hung_requests import (
    why_hung_requests_may_miss,
    why_indeterminate_requests_may_miss,
)
from swarmproof.judge.checks.performance.doubts.memory_gaps import why_memory_gaps_may_decide
from swarmproof.judge.checks.performance.doubts.readings import (
    OfAnswer,
    OfClasses,
    OfComparedLimit,
    OfComparedName,
    OfLimit,
    OfLoad,
    OfMemory,
    OfNames,
    OfRecovery,
    OfResends,
    OfRun,
    OfSamples,
    OfSeries,
    OfTwoFigures,
    OfTwoRuns,
    Outcome,
)
from swarmproof.judge.checks.performance.doubts.resends import why_doubtful_resends_may_decide
from swarmproof.judge.checks.performance.doubts.row import Caller, Cause, Doubt
from swarmproof.judge.checks.performance.evidence import (
    why_hanging_blocks_may_miss,
    why_missing_values_may_miss,
    why_unended_waits_may_miss,
)
from swarmproof.judge.checks.performance.open_waits import why_open_waits_may_miss
from swarmproof.judge.checks.performance.shared_seconds import (
    why_shared_seconds_may_decide,
    why_shared_seconds_may_miss,
)
from swarmproof.judge.checks.performance.stage_limits import (
    why_later_ends_may_miss,
    why_load_was_spared,
    why_stage_was_cut,
)
from swarmproof.judge.checks.performance.stalled_limits import why_stalls_may_explain
from swarmproof.judge.checks.performance.unrecorded_calls import (
    why_no_reply_was_timed,
    why_raised_calls_may_miss,
    why_refused_calls_may_miss,
)
from swarmproof.judge.limit_language.limit_names import why_merged
from swarmproof.judge.limit_language.limits import unclear_time
lazy from swarmproof.judge.checks.availability.recovery_time import why_script_may_miss
lazy from swarmproof.judge.checks.availability.slowdowns import why_slowdown_may_miss
lazy from swarmproof.judge.checks.delivery.starved_stages import why_stage_lacked_rows
lazy from swarmproof.judge.checks.performance.doubts.recovery_bounds import (
    why_bounds_may_decide,
    why_unmeasured_outages_may_miss,
)

_MET, _MISSED, _UNMEASURED, _UNKNOWN = Outcome.MET, Outcome.MISSED, Outcome.UNMEASURED, Outcome.UNKNOWN

#: The row whose reason `compare` also gives for limits that are not met.
CHANGED_ENDS: Final = "changed-ends"

# Why callers leave rows out.
_WHILE_RUNNING: Final = {
    Caller.ABORT: "only a figure that misses its limit ends a run, and the result has the other doubts",
    Caller.LIVE: "the page shows the figures so far, and the result has the other doubts",
}
_NO_STAGES: Final = {Caller.CAPACITY: "a search has no limits on a stage"}
_OWN_ROW: Final = {Caller.COMPARE: "a comparison has its own version, below"}
_NO_RECOVERY: Final = {
    Caller.ABORT: "a limit on `recovery` cannot abort",
    Caller.LIVE: "`recovery` is known only at the end",
    Caller.CAPACITY: "a search has no limit on `recovery`",
    Caller.COMPARE: "a comparison allows for the bounds of a recovery as noise",
}
_ONLY_FINAL: Final[dict[Caller, str]] = {
    caller: "only the result judges resends, memory and queries" for caller in Caller if caller is not Caller.FINAL
}
_ONLY_COMPARE: Final[dict[Caller, str]] = {
    caller: "it needs two runs" for caller in Caller if caller is not Caller.COMPARE
}

# fmt: off
DOUBTS: Final[tuple[Doubt[Any], ...]] = (
    # The samples behind one figure.
    Doubt(
        "no-reply-timed", Cause.SAMPLES, _MET | _UNMEASURED, OfSamples,
        lambda on: why_no_reply_was_timed(on.samples),
        "A time limit has no name, and the tasks [only sent or listened](thresholds.md#what-is-counted).",
        omitted=_WHILE_RUNNING, voids_figure=True,
    ),
    Doubt(
        "shared-second", Cause.SAMPLES, _MET | _MISSED | _UNMEASURED, OfSamples,
        lambda on: why_shared_seconds_may_decide(on.samples, on.measured, on.figure),
        "The answer depends on a second that two stages share, as under a `LoadTestShape`, with lengths such as "
        "`2.5s`, or with remote workers.",
        omitted=_NO_STAGES | _OWN_ROW,
    ),
    Doubt(
        "compared-shared-second", Cause.SAMPLES, _MET, OfSamples,
        lambda on: why_shared_seconds_may_miss(on.samples),
        "A second that the stage shares with another could exceed the limit.",
        omitted=_ONLY_COMPARE,
    ),
    Doubt(
        "unassigned-samples", Cause.SAMPLES, _MET | _MISSED | _UNMEASURED, OfSamples,
        lambda on: why_doubtful_samples_may_decide(on.samples, on.measured, on.figure),
        "Samples that may belong to the class or task, such as requests from a thread of no user, could change the "
        "answer.",
        omitted=_OWN_ROW,
    ),
    Doubt(
        "only-refused-calls", Cause.UNRECORDED, _UNMEASURED, OfSamples,
        lambda on: why_refused_calls_may_miss(on.samples),
        "An upper limit has no samples, because a circuit breaker refused its calls.",
        omitted=_WHILE_RUNNING | {Caller.CAPACITY: "a step without a figure has failed"} | _OWN_ROW,
    ),
    Doubt(
        "generator-delays", Cause.GENERATOR, _MISSED | _UNMEASURED, OfSamples,
        lambda on: why_stalls_may_explain(on.samples, on.measured, on.figure, on.delays),
        "A [stall or lateness](#lateness-and-stalls) of the load generator could explain the miss.",
        omitted=_OWN_ROW,
    ),
    Doubt(
        "redirects", Cause.REDIRECTS, _MET | _MISSED, OfSamples,
        lambda on: why_redirects_may_decide(on.samples, on.run.info, on.figure),
        "Requests [ended on another page](thresholds.md#redirects), and could change the answer.",
        omitted=_OWN_ROW,
    ),
    Doubt(
        "stage-without-rows", Cause.LOAD, _MET, OfRun,
        lambda on: why_stage_lacked_rows(on.store, on.run.info, on.limit.stage) if on.limit.stage else None,
        "In the stage, a queue or feed had no row for over a tenth of the arrivals, users or tasks.",
        omitted=_WHILE_RUNNING | _NO_STAGES,
    ),
    Doubt(
        "unended-waits", Cause.WAITS, _MET, OfSamples,
        lambda on: why_unended_waits_may_miss(on.run, on.limit, on.samples.selection),
        "Requests, tasks, blocks or streams that never ended took more of the users' time than the percentile leaves "
        "out.",
        omitted=_WHILE_RUNNING,
    ),
    Doubt(
        "hung-requests", Cause.WAITS, _MET, OfSamples,
        lambda on: why_hung_requests_may_miss(on.samples, on.run.info),
        "A `fail_ratio` would be missed if the hung requests had failed. They waited for over a second, twice their "
        "p99, and longer than any that ended. Give them a timeout, or tolerate `unrecovered{NAME}`.",
        omitted=_WHILE_RUNNING,
    ),
    Doubt(
        "indeterminate-requests", Cause.WAITS, _MET, OfSamples,
        lambda on: why_indeterminate_requests_may_miss(on.samples, on.run.info, on.others),
        "A `fail_ratio` would be missed if indeterminate requests, such as writes that timed out, had failed. To "
        "accept some, limit `unknown_ratio`.",
        omitted=_WHILE_RUNNING | {Caller.CAPACITY: "a step counts them as failures"},
    ),
    Doubt(
        "later-ends", Cause.WAITS, _MET, OfSamples,
        lambda on: why_later_ends_may_miss(on.samples, on.tolerated_s),
        "Requests of at least 250 ms, or tasks or blocks of about a second, outlasted the stage and could miss its "
        "limit.",
        omitted=_WHILE_RUNNING,
    ),
    Doubt(
        "ceased-pushes", Cause.WAITS, _MET, OfSamples,
        lambda on: why_open_waits_may_miss(on.samples, on.run.info, on.tolerated_s),
        "A listener's last wait had lasted over a second, and could miss the limit. If the pushes are meant to end, "
        "tolerate `unrecovered{NAME}`.",
        omitted=_WHILE_RUNNING,
    ),
    Doubt(
        "hanging-blocks", Cause.UNRECORDED, _MET, OfSamples,
        lambda on: why_hanging_blocks_may_miss(on.samples),
        "A group's `fail_ratio` would be missed if its hanging blocks had failed.",
        omitted=_WHILE_RUNNING | _OWN_ROW,
    ),
    Doubt(
        "missing-values", Cause.UNRECORDED, _MET, OfSamples,
        lambda on: why_missing_values_may_miss(on.samples),
        "Failed or unfinished streams left no time, and could miss the limit.",
        omitted=_WHILE_RUNNING | _OWN_ROW,
    ),
    Doubt(
        "raised-calls", Cause.UNRECORDED, _MET, OfSamples,
        lambda on: why_raised_calls_may_miss(on.samples),
        "Calls raised an exception without being reported, so their names and times are unknown.",
        omitted=_WHILE_RUNNING,
    ),
    Doubt(
        "refused-calls", Cause.UNRECORDED, _MET, OfSamples,
        lambda on: why_refused_calls_may_miss(on.samples),
        "Calls that a circuit breaker refused could have missed an upper limit.",
        omitted=_WHILE_RUNNING | _OWN_ROW,
    ),
    Doubt(
        "quick-failures", Cause.UNRECORDED, _MET, OfSamples, why_quick_failures_may_hide_a_miss,
        "A time limit may be missed without the failed requests, as when a server sheds load.",
        omitted=_WHILE_RUNNING | _OWN_ROW,
    ),
    Doubt(
        "long-waits", Cause.WAITS, _MET, OfSamples, why_long_waits_may_miss,
        "The users spent more of their time in long waits than the percentile leaves out. These exceed a second, the "
        "limit and five times their median, outside faults. To accept them, limit `max` or `recovery`, or set "
        "`warm_up`.",
        omitted=_WHILE_RUNNING,
    ),
    Doubt(
        "missing-unit", Cause.NAME, _MET, OfSamples,
        lambda on: unclear_time(on.limit) if on.run.info.needs_time_units and not on.samples.info else None,
        "A limit on a request's time is a bare number of 10 or more.",
        omitted={
            Caller.ABORT: _WHILE_RUNNING[Caller.ABORT],
            Caller.CAPACITY: "a search refuses such a limit, or notes it if the plan has it",
            Caller.COMPARE: "its limits are in per cent",
        },
    ),

    # The limit as a whole.
    Doubt(
        "folded-names", Cause.NAME, _MET, OfNames,
        lambda on: why_folded_names_may_miss(on.limits, on.result_of),
        "[`--max-names`](limits.md#request-names) merged names of `{*}`, and not all their requests keep the limit.",
        omitted=_WHILE_RUNNING,
    ),
    Doubt(
        "hidden-name", Cause.NAME, _MET, OfLimit,
        lambda on: why_merged(on.limit.operation),
        "A part of the name was hidden as a [secret](secrets.md). Choose another name.",
        omitted=_WHILE_RUNNING | _OWN_ROW,
    ),
    Doubt(
        "cut-stage", Cause.STAGE, _MET | _MISSED | _UNMEASURED, OfLimit,
        lambda on: why_stage_was_cut(on.limit, is_missed=on.outcome is _MISSED),
        "The load ended before the stage did. That part can still miss a limit.",
        omitted=_WHILE_RUNNING | _NO_STAGES,
    ),
    Doubt(
        "unsent-arrivals", Cause.STAGE, _MET, OfLoad,
        lambda on: why_load_was_spared(on.limit.stage, on.run.info.load, on.throttled),
        "Over a tenth of a rate's arrivals, in the run or the limit's stage, were not sent. Add users or workers, or "
        "tolerate `early-end` if all users had ended.",
        omitted=_WHILE_RUNNING | {Caller.CAPACITY: "a step that does not deliver its rate has failed"},
    ),
    Doubt(
        "empty-tasks", Cause.LOAD, _MET, OfLoad,
        lambda on: on.empty[0].why if on.empty else None,
        "Over a tenth of a rate's tasks sent no request. To accept that, tolerate `empty-tasks{CLASS}`.",
        omitted=_WHILE_RUNNING,
    ),
    Doubt(
        "late-waking", Cause.LOAD, _MET, OfLoad,
        lambda on: why_tasks_were_lost(on.store, on.run.info, on.seconds),
        "A saturated generator [woke users late](../guides/performance.md#late-waking), which cost a class over a "
        "tenth of its tasks. Add workers, or tolerate `lag`.",
        omitted=_WHILE_RUNNING,
    ),
    Doubt(
        "hung-tasks", Cause.WAITS, _MET, OfLoad,
        lambda on: why_tasks_may_miss(on.store, on.run.info, on.limit),
        "Runs of the limit's task hung, or none ended. To accept that, tolerate `unfinished{CLASS}`.",
        omitted=_WHILE_RUNNING,
    ),

    # The recovery time.
    Doubt(
        "script-outage", Cause.OUTAGES, _MISSED | _UNMEASURED, OfRecovery,
        lambda on: why_script_may_miss(on.case, on.limit.holds) if on.limit.is_upper else None,
        "The script may have prolonged an outage beyond the `recovery` limit.",
        omitted=_NO_RECOVERY,
    ),
    Doubt(
        "recovery-bounds", Cause.OUTAGES, _MET | _MISSED | _UNMEASURED, OfRecovery,
        lambda on: why_bounds_may_decide(on),  # noqa: PLW0108 - the import stays lazy
        "The limit lies between the [two bounds](recovery.md#a-worked-example) of the recovery time.",
        omitted=_NO_RECOVERY,
    ),
    Doubt(
        "unmeasured-outage", Cause.OUTAGES, _MET, OfRecovery,
        lambda on: why_unmeasured_outages_may_miss(on),  # noqa: PLW0108 - the import stays lazy
        "An outage that could not be timed could exceed the limit.",
        omitted=_NO_RECOVERY,
    ),
    Doubt(
        "unexplained-slowdown", Cause.OUTAGES, _MET, OfRecovery,
        lambda on: why_slowdown_may_miss(on.case, on.limit),
        "A [slowdown](recovery.md#slow-requests) that no fault explains may have outlasted the limit.",
        omitted=_NO_RECOVERY, voids_figure=True,
    ),

    # Other figures of the whole run.
    Doubt(
        "doubtful-resends", Cause.SAMPLES, _MET | _MISSED, OfResends, why_doubtful_resends_may_decide,
        "`resend_ratio` depends on resends that the warm-up, a fault or the load generator may explain.",
        omitted=_ONLY_FINAL,
    ),
    Doubt(
        "no-spared-requests", Cause.SAMPLES, _UNMEASURED, OfClasses,
        lambda _: "no request of a class without faults has ended",
        "No request of the classes `without faults` has ended.",
        omitted=dict.fromkeys(_ONLY_FINAL, "only the result judges a limit `without faults`"),
    ),
    Doubt(
        "damaged-samples", Cause.SERVER_FIGURES, _MET | _MISSED, OfMemory,
        lambda on: on.damage,
        "The memory samples are damaged, or the load's end was not recorded.",
        omitted=_ONLY_FINAL,
    ),
    Doubt(
        "memory-gap", Cause.SERVER_FIGURES, _MET | _MISSED, OfMemory, why_memory_gaps_may_decide,
        "The memory samples have a gap, in which the peak may lie.",
        omitted=_ONLY_FINAL,
    ),
    Doubt(
        "no-answer", Cause.SERVER_FIGURES, _UNMEASURED, OfAnswer, scrapes.why_answer_is_missing,
        "A [Prometheus query](prometheus.md) failed, was not stored, or returned no series.",
        omitted=_ONLY_FINAL,
    ),
    Doubt(
        "partial-answer", Cause.SERVER_FIGURES, _MET | _MISSED | _UNMEASURED, OfSeries, scrapes.why_answer_is_partial,
        "The answer to a query is partial, or has a warning.",
        omitted=_ONLY_FINAL,
    ),
    Doubt(
        "omitted-series", Cause.SERVER_FIGURES, _MET | _UNMEASURED, OfSeries, scrapes.why_series_were_omitted,
        "The answer has more series than are stored.",
        omitted=_ONLY_FINAL,
    ),
    Doubt(
        "unknown-range", Cause.SERVER_FIGURES, _MET | _MISSED | _UNMEASURED, OfSeries, scrapes.why_reach_is_unknown,
        "The query has `@`, or a range or offset that is not a plain duration.",
        omitted=_ONLY_FINAL,
    ),
    Doubt(
        "long-range", Cause.SERVER_FIGURES, _MET | _MISSED | _UNMEASURED, OfSeries, scrapes.why_range_is_too_long,
        "The query's range is too long for the period.",
        omitted=_ONLY_FINAL,
    ),
    Doubt(
        "missed-scrapes", Cause.SERVER_FIGURES, _MET | _MISSED | _UNMEASURED, OfSeries, scrapes.why_scrapes_are_missing,
        "A target missed two scrapes in a row, or over a tenth of them.",
        omitted=_ONLY_FINAL,
    ),
    Doubt(
        "short-period", Cause.SERVER_FIGURES, _MET | _MISSED | _UNMEASURED, OfSeries, scrapes.why_period_is_too_short,
        "The period is too short for three scrapes.",
        omitted=_ONLY_FINAL,
    ),
    Doubt(
        "short-window", Cause.SERVER_FIGURES, _MET | _MISSED | _UNMEASURED, OfSeries, scrapes.why_window_is_too_short,
        "The window is shorter than the time between scrapes.",
        omitted=_ONLY_FINAL,
    ),
    Doubt(
        "few-numbers", Cause.SERVER_FIGURES, _MET | _MISSED | _UNMEASURED, OfSeries, scrapes.why_numbers_are_few,
        "No series has three numbers, or the one that misses the limit has fewer.",
        omitted=_ONLY_FINAL,
    ),
    Doubt(
        "first-values", Cause.SERVER_FIGURES, _MET | _UNMEASURED, OfSeries, scrapes.why_edges_may_miss,
        "Values whose range reaches beyond the period would miss the limit.",
        omitted=_ONLY_FINAL,
    ),

    # Two runs.
    Doubt(
        "compared-missing-values", Cause.UNRECORDED, _MET, OfComparedLimit,
        lambda on: on.why_missing_values_matter(),
        "Hanging blocks could exceed the limit, or the run lacks more values of streams than the base.",
        omitted=_ONLY_COMPARE,
    ),
    Doubt(
        "compared-tasks", Cause.WAITS, _MET, OfTwoRuns,
        lambda on: on.why_tasks_matter(),
        "The run has `empty-tasks`, `late-waking` or `hung-tasks`.",
        omitted=_ONLY_COMPARE,
    ),
    Doubt(
        "compared-unassigned-samples", Cause.SAMPLES, _MET | _MISSED, OfTwoRuns,
        lambda on: on.why_doubtful_samples_matter(),
        "`unassigned-samples` could change the outcome.",
        omitted=_ONLY_COMPARE,
    ),
    Doubt(
        "compared-stalls", Cause.GENERATOR, _MET | _MISSED, OfTwoFigures,
        lambda on: on.why_stalls_matter(),
        "A stall in either run could have changed the outcome.",
        omitted=_ONLY_COMPARE,
    ),
    Doubt(
        "compared-lateness", Cause.GENERATOR, _MET | _MISSED, OfTwoFigures,
        lambda on: on.why_lateness_matters(),
        "The generator was later in one run, by enough to change the outcome.",
        omitted=_ONLY_COMPARE,
    ),
    Doubt(
        "busier-machine", Cause.GENERATOR, _MISSED, OfTwoFigures,
        lambda on: on.why_machine_matters(),
        "The servers share the generator's machine, which was busier in the run.",
        omitted=_ONLY_COMPARE,
    ),
    Doubt(
        "unproven-run", Cause.RUNS, _MET | _UNKNOWN, OfTwoRuns,
        lambda on: on.why_run_is_unproven(),
        "The run is invalid, unknown or unfinished.",
        omitted=_ONLY_COMPARE,
    ),
    Doubt(
        "compared-refused-calls", Cause.UNRECORDED, _MET, OfComparedLimit,
        lambda on: on.why_refused_calls_matter(),
        "A circuit breaker refused a greater share of the calls than in the base.",
        omitted=_ONLY_COMPARE,
    ),
    Doubt(
        "more-failures", Cause.RUNS, _MET, OfComparedLimit,
        lambda on: on.why_failures_matter(),
        "So many more requests failed that they may have flattered a time or a rate.",
        omitted=_ONLY_COMPARE,
    ),
    Doubt(
        "compared-hidden-name", Cause.NAME, _MET | _UNKNOWN, OfTwoRuns,
        lambda on: None if on.why_run_is_unproven() else why_merged(on.name),
        "A part of the name was hidden as a secret.",
        omitted=_ONLY_COMPARE,
    ),
    Doubt(
        CHANGED_ENDS, Cause.REDIRECTS, _MET | _UNMEASURED, OfTwoFigures,
        lambda on: on.why_changed_ends_matter(),
        "A time or a rate includes requests that [now end elsewhere](reports.md#where-requests-end).",
        omitted=_ONLY_COMPARE,
    ),
    Doubt(
        "compared-redirects", Cause.REDIRECTS, _MET | _MISSED, OfTwoFigures,
        lambda on: on.why_redirects_matter(),
        "`redirects` in either run could change the outcome.",
        omitted=_ONLY_COMPARE,
    ),
    Doubt(
        "compared-waits", Cause.WAITS, _MET, OfTwoFigures,
        lambda on: on.why_open_waits_matter(),
        "The run has `hung-requests`, or over twice the base's `unended-waits`, `ceased-pushes` or `long-waits`.",
        omitted=_ONLY_COMPARE,
    ),
    Doubt(
        "compared-untimed-calls", Cause.UNRECORDED, _MET, OfTwoFigures,
        lambda on: on.why_untimed_calls_matter(),
        "The run has `raised-calls`, or it has `no-reply-timed` and the base does not.",
        omitted=_ONLY_COMPARE,
    ),
    Doubt(
        "compared-folded-names", Cause.NAME, _MET, OfComparedName,
        lambda on: on.why_folded_names_matter(),
        "The run has `folded-names`.",
        omitted=_ONLY_COMPARE,
    ),
    Doubt(
        "name-lost-requests", Cause.RUNS, _MET | _UNMEASURED, OfComparedName,
        lambda on: on.why_lost_requests_matter(),
        "A name of `{*}` has more refused calls or failures than chance explains.",
        omitted=_ONLY_COMPARE,
    ),
)
# fmt: on
