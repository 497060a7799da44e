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
        "Two stages [share a recorded second](thresholds.md#stages-in-doubt), and the answer depends on which of them "
        "has its samples.",
        omitted=_NO_STAGES | _OWN_ROW,
    ),
    Doubt(
        "compared-shared-second", Cause.SAMPLES, _MET, OfSamples,
        lambda on: why_shared_seconds_may_miss(on.samples),
        "The run's stage shares a recorded second with another one, whose samples could exceed the limit.",
        omitted=_ONLY_COMPARE,
    ),
    Doubt(
        "unassigned-samples", Cause.SAMPLES, _MET | _MISSED | _UNMEASURED, OfSamples,
        lambda on: why_doubtful_samples_may_decide(on.samples, on.measured, on.figure),
        "Samples that may belong to the class or task could change the answer: requests from a thread of no user, or "
        "visits that ended before their task was chosen.",
        omitted=_OWN_ROW,
    ),
    Doubt(
        "only-refused-calls", Cause.UNRECORDED, _UNMEASURED, OfSamples,
        lambda on: why_refused_calls_may_miss(on.samples),
        "An upper limit has no samples, and a [circuit breaker](scenarios.md#circuit-breaker) refused its calls.",
        omitted=_WHILE_RUNNING | {Caller.CAPACITY: "a step without a figure has failed"} | _OWN_ROW,
    ),
    Doubt(
        "generator-delays", Cause.GENERATOR, _MISSED | _UNMEASURED, OfSamples,
        lambda on: why_stalls_may_explain(on.samples, on.measured, on.figure, on.delays),
        "A stall of the load generator, or its own [lateness](../guides/performance.md#lateness), could explain the "
        "miss. The wait for a free user or a connection is no lateness.",
        omitted=_OWN_ROW,
    ),
    Doubt(
        "redirects", Cause.REDIRECTS, _MET | _MISSED, OfSamples,
        lambda on: why_redirects_may_decide(on.samples, on.run.info, on.figure),
        "Requests [ended on another page](thresholds.md#redirects), such as a login, and could change the answer.",
        omitted=_OWN_ROW,
    ),
    Doubt(
        "stage-without-rows", Cause.LOAD, _MET, OfRun,
        lambda on: why_stage_lacked_rows(on.store, on.run.info, on.limit.stage) if on.limit.stage else None,
        "In the stage, a [queue](load-account.md#queues) had no row for over a tenth of a rate's arrivals, or a feed "
        "for over a tenth of a class's users or tasks.",
        omitted=_WHILE_RUNNING | _NO_STAGES,
    ),
    Doubt(
        "unended-waits", Cause.WAITS, _MET, OfSamples,
        lambda on: why_unended_waits_may_miss(on.run, on.limit, on.samples.selection),
        "Requests, tasks, blocks or streams [had not ended](load-account.md#unanswered-requests) with the load, and "
        "took more of the users' time than the percentile leaves out.",
        omitted=_WHILE_RUNNING,
    ),
    Doubt(
        "hung-requests", Cause.WAITS, _MET, OfSamples,
        lambda on: why_hung_requests_may_miss(on.samples, on.run.info),
        "A `fail_ratio` would be missed if the requests that [hung](thresholds.md#requests-that-hang) had failed.",
        omitted=_WHILE_RUNNING,
    ),
    Doubt(
        "indeterminate-requests", Cause.WAITS, _MET, OfSamples,
        lambda on: why_indeterminate_requests_may_miss(on.samples, on.run.info, on.others),
        "A `fail_ratio` would be missed if the [indeterminate](thresholds.md#requests-that-hang) requests had failed "
        "too, and no threshold limits their `unknown_ratio`.",
        omitted=_WHILE_RUNNING | {Caller.CAPACITY: "a step counts them as failures"},
    ),
    Doubt(
        "later-ends", Cause.WAITS, _MET, OfSamples,
        lambda on: why_later_ends_may_miss(on.samples, on.tolerated_s),
        "Requests, tasks or blocks began before the stage's end and could have missed the limit, but ended later. "
        "This sees requests that took at least 250 ms, and tasks or blocks that took about a second.",
        omitted=_WHILE_RUNNING,
    ),
    Doubt(
        "ceased-pushes", Cause.WAITS, _MET, OfSamples,
        lambda on: why_open_waits_may_miss(on.samples, on.run.info, on.tolerated_s),
        "[A listener's last wait](thresholds.md#a-listeners-last-wait) had lasted over a second, and could miss the "
        "limit.",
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
        "Failed or unfinished [streams](../guides/streams.md) left no time, and those could miss the limit.",
        omitted=_WHILE_RUNNING | _OWN_ROW,
    ),
    Doubt(
        "raised-calls", Cause.UNRECORDED, _MET, OfSamples,
        lambda on: why_raised_calls_may_miss(on.samples),
        "Calls [raised an exception](../guides/locustfiles.md#exceptions) without being reported, so their names and "
        "times are unknown.",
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
        "A time limit may be missed without the failed requests that kept it, as when a server sheds its load. If the "
        "successes of 250 ms or more prove that, the result is a miss.",
        omitted=_WHILE_RUNNING | _OWN_ROW,
    ),
    Doubt(
        "long-waits", Cause.WAITS, _MET, OfSamples, why_long_waits_may_miss,
        "The users spent more of their time in [a few long waits](thresholds.md#long-waits) than the percentile leaves "
        "out.",
        omitted=_WHILE_RUNNING,
    ),
    Doubt(
        "missing-unit", Cause.NAME, _MET, OfSamples,
        lambda on: unclear_time(on.limit) if on.run.info.needs_time_units and not on.samples.info else None,
        "The limit is a bare number of 10 or more, and its name turned out to be that of a request.",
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
        "[`--max-names`](limits.md#request-names) has put several names of `{*}` in one row, and not every request in "
        "it keeps the limit.",
        omitted=_WHILE_RUNNING,
    ),
    Doubt(
        "hidden-name", Cause.NAME, _MET, OfLimit,
        lambda on: why_merged(on.limit.operation),
        "A part of the name was hidden as a [secret](secrets.md), so it may stand for several. `capacity` refuses such "
        "a limit.",
        omitted=_WHILE_RUNNING | _OWN_ROW,
    ),
    Doubt(
        "cut-stage", Cause.STAGE, _MET | _MISSED | _UNMEASURED, OfLimit,
        lambda on: why_stage_was_cut(on.limit, is_missed=on.outcome is _MISSED),
        "The load ended before the stage did. That part can still miss a limit, except a minimum of a total.",
        omitted=_WHILE_RUNNING | _NO_STAGES,
    ),
    Doubt(
        "unsent-arrivals", Cause.STAGE, _MET, OfLoad,
        lambda on: why_load_was_spared(on.limit.stage, on.run.info.load, on.throttled),
        "Over a tenth of a rate's arrivals [were not sent](thresholds.md#undelivered-load). A limit on a stage looks "
        "at that stage alone, and `compare` only at stages.",
        omitted=_WHILE_RUNNING | {Caller.CAPACITY: "a step that does not deliver its rate has failed"},
    ),
    Doubt(
        "empty-tasks", Cause.LOAD, _MET, OfLoad,
        lambda on: on.empty[0].why if on.empty else None,
        "Over a tenth of a rate's tasks [sent no request](thresholds.md#undelivered-load).",
        omitted=_WHILE_RUNNING,
    ),
    Doubt(
        "late-waking", Cause.LOAD, _MET, OfLoad,
        lambda on: why_tasks_were_lost(on.store, on.run.info, on.seconds),
        "The generator's CPU was saturated, and [late waking](../guides/performance.md#late-waking) cost a class over "
        "a tenth of its tasks.",
        omitted=_WHILE_RUNNING,
    ),
    Doubt(
        "hung-tasks", Cause.WAITS, _MET, OfLoad,
        lambda on: why_tasks_may_miss(on.store, on.run.info, on.limit),
        "Runs of the limit's task [hung](thresholds.md#undelivered-load), or none came to its end.",
        omitted=_WHILE_RUNNING,
    ),

    # The recovery time.
    Doubt(
        "script-outage", Cause.OUTAGES, _MISSED | _UNMEASURED, OfRecovery,
        lambda on: why_script_may_miss(on.case, on.limit.holds) if on.limit.is_upper else None,
        "The script may have prolonged an outage, and `recovery` could be met without that.",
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
        "The records show signs of an outage that could not be timed, and that could be longer than the limit.",
        omitted=_NO_RECOVERY,
    ),
    Doubt(
        "unexplained-slowdown", Cause.OUTAGES, _MET, OfRecovery,
        lambda on: why_slowdown_may_miss(on.case, on.limit),
        "The response times have a [step](recovery.md#lasting-steps) that outlasted the limit, or may have stayed slow "
        "for longer than the limit after an unplanned outage.",
        omitted=_NO_RECOVERY, voids_figure=True,
    ),

    # Other figures of the whole run.
    Doubt(
        "doubtful-resends", Cause.SAMPLES, _MET | _MISSED, OfResends, why_doubtful_resends_may_decide,
        "`resend_ratio` depends on resends that may belong to the warm-up or to a class with a fault, or that followed "
        "a stall or a shortage of the load generator.",
        omitted=_ONLY_FINAL,
    ),
    Doubt(
        "no-spared-requests", Cause.SAMPLES, _UNMEASURED, OfClasses,
        lambda _: "no request of a class without faults has ended",
        "A limit is [`without faults`](thresholds.md#classes-without-faults), and no request of those classes has "
        "ended.",
        omitted=dict.fromkeys(_ONLY_FINAL, "only the result judges a limit `without faults`"),
    ),
    Doubt(
        "damaged-samples", Cause.SERVER_FIGURES, _MET | _MISSED, OfMemory,
        lambda on: on.damage,
        "The samples of the services' memory are damaged, or the end of the load was not recorded.",
        omitted=_ONLY_FINAL,
    ),
    Doubt(
        "memory-gap", Cause.SERVER_FIGURES, _MET | _MISSED, OfMemory, why_memory_gaps_may_decide,
        "The samples of a service's [memory](thresholds.md#memory) have a gap, in which its peak may lie.",
        omitted=_ONLY_FINAL,
    ),
    Doubt(
        "no-answer", Cause.SERVER_FIGURES, _UNMEASURED, OfAnswer, scrapes.why_answer_is_missing,
        "A query has failed, was not stored, or returned no series.",
        omitted=_ONLY_FINAL,
    ),
    Doubt(
        "partial-answer", Cause.SERVER_FIGURES, _MET | _MISSED | _UNMEASURED, OfSeries, scrapes.why_answer_is_partial,
        "The answer to a query is partial, or has a warning. A hint (`PromQL info`) is no warning.",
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
        "The query's [range](prometheus.md#ranges-and-offsets) is too long for the period.",
        omitted=_ONLY_FINAL,
    ),
    Doubt(
        "missed-scrapes", Cause.SERVER_FIGURES, _MET | _MISSED | _UNMEASURED, OfSeries, scrapes.why_scrapes_are_missing,
        "A target that the query reads has missed two scrapes in a row, or more than a tenth of them.",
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
        "No series has three numbers in the period, or the one that misses the limit has fewer.",
        omitted=_ONLY_FINAL,
    ),
    Doubt(
        "first-values", Cause.SERVER_FIGURES, _MET | _UNMEASURED, OfSeries, scrapes.why_edges_may_miss,
        "The limit would be missed with the values whose range reaches beyond the period.",
        omitted=_ONLY_FINAL,
    ),

    # Two runs.
    Doubt(
        "compared-missing-values", Cause.UNRECORDED, _MET, OfComparedLimit,
        lambda on: on.why_missing_values_matter(),
        "The run's hanging blocks could exceed the limit, or it lacks more values of streams than the base.",
        omitted=_ONLY_COMPARE,
    ),
    Doubt(
        "compared-tasks", Cause.WAITS, _MET, OfTwoRuns,
        lambda on: on.why_tasks_matter(),
        "The run has `empty-tasks` or `late-waking`, or `hung-tasks` for a threshold at the allowed figure.",
        omitted=_ONLY_COMPARE,
    ),
    Doubt(
        "compared-unassigned-samples", Cause.SAMPLES, _MET | _MISSED, OfTwoRuns,
        lambda on: on.why_doubtful_samples_matter(),
        "The outcome is another one with the samples that may belong to the class or task.",
        omitted=_ONLY_COMPARE,
    ),
    Doubt(
        "compared-stalls", Cause.GENERATOR, _MET | _MISSED, OfTwoFigures,
        lambda on: on.why_stalls_matter(),
        "A stall of the generator in either run could have changed the outcome.",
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
        "A circuit breaker refused a greater share of the calls in the run than in the base.",
        omitted=_ONLY_COMPARE,
    ),
    Doubt(
        "more-failures", Cause.RUNS, _MET, OfComparedLimit,
        lambda on: on.why_failures_matter(),
        "So many more requests failed in the run that they may have flattered a time or a rate.",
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
        "A time or a rate includes a name whose requests [now end elsewhere](reports.md#where-requests-end).",
        omitted=_ONLY_COMPARE,
    ),
    Doubt(
        "compared-redirects", Cause.REDIRECTS, _MET | _MISSED, OfTwoFigures,
        lambda on: on.why_redirects_matter(),
        "Requests of either run ended on another page, and could change the outcome.",
        omitted=_ONLY_COMPARE,
    ),
    Doubt(
        "compared-waits", Cause.WAITS, _MET, OfTwoFigures,
        lambda on: on.why_open_waits_matter(),
        "The run has `hung-requests`. Or it has `unended-waits`, `ceased-pushes` or `long-waits`, and those waits are "
        "over twice the base's.",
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
        "The run has `folded-names`, for a threshold at the allowed figure.",
        omitted=_ONLY_COMPARE,
    ),
    Doubt(
        "name-lost-requests", Cause.RUNS, _MET | _UNMEASURED, OfComparedName,
        lambda on: on.why_lost_requests_matter(),
        "A name of `{*}`, even a rare one, has more refused calls or failures in the run than chance explains.",
        omitted=_ONLY_COMPARE,
    ),
)
# fmt: on
