"""The table of `explore`, and the list of what it has not tried."""

from collections import defaultdict
from collections.abc import Iterator
from typing import Any

from swarmproof.core.exit_codes import EXIT_UNKNOWN, EXIT_VALID
from swarmproof.records.run_directory import PLAN_TOML
from swarmproof.report.numbers import some
from swarmproof.report.result import headline_of
from swarmproof.supervisor.search.explore.experiments import Experiment
from swarmproof.supervisor.search.explore.explorer import Explorer
from swarmproof.supervisor.search.series import RunSeries
from swarmproof.supervisor.search.summary import (
    COST_COLUMNS,
    NOT_CHECKED,
    PublishedTexts,
    SeriesSummary,
    TrialRow,
    cost_cells,
    published_reasons,
    reasons_of,
    shown_path,
)
from swarmproof.supervisor.search.trial import SEVERITY, SeriesTrial, worst_code, worst_of
from swarmproof.supervisor.search.waiting import waiting_cell, waiting_json

_UNSELECTED = "not selected by --service or --kind"
_STOPS = {"budget": "the time budget ended", "running": "not yet", "error": "a harness error stopped the search"}


def summary_of(explorer: Explorer, series: RunSeries) -> SeriesSummary:
    plan = series.base.plan
    tried = [one for one in (*explorer.singles, *explorer.combinations) if one.trials]
    services = list(dict.fromkeys(one.service for one in tried))
    tried.sort(key=lambda one: (len(one.faults), services.index(one.service)))
    shown = [one for one in (explorer.baseline, explorer.control, *tried) if one.trials]
    code = worst_code([one.worst for one in shown])
    if not tried and explorer.is_baseline_sound and not explorer.control.is_invalid:
        code = EXIT_UNKNOWN
    untried = list(_untried(explorer, series))
    repeated = {number for one in shown for number in one.repeated}
    has_waiting = any(waiting_cell(one.worst.waiting) for one in shown)
    facts = [*_facts(series, shown, len(untried)), *_trigger_facts(explorer)]
    not_tried = "Not tried", _grouped(untried)
    return SeriesSummary(
        f"Explore: {plan.title or series.base.name}",
        headline_of(code)[0],
        _lead(explorer, tried),
        code,
        PublishedTexts(
            _lead(explorer, tried, is_published=True), [*facts], [published_reasons(series.trials), not_tried]
        ),
        facts=facts,
        columns=("service", "fault", "verdict", "runs", *COST_COLUMNS, *["waiting at"] * has_waiting),
        rows=[_row(one, has_waiting=has_waiting) for one in shown],
        lists=[
            reasons_of(
                [one for one in series.trials if one.counts], dict.fromkeys(repeated, "repeated with more time")
            ),
            not_tried,
        ],
        data={"rows": list(map(_row_json, shown)), "not_tried": untried, "shortest_trigger": _trigger_json(explorer)},
        fills_budget=True,
    ).qualified_by(series.trials)


def _lead(explorer: Explorer, tried: list[Experiment], *, is_published: bool = False) -> str:
    def reason(trial: SeriesTrial) -> str:
        return trial.published_reason if is_published else trial.reason

    if not explorer.baseline.trials:
        return "no run finished"
    if not explorer.is_baseline_sound:
        return f"the run without faults did not pass, so no fault was tried: {reason(explorer.baseline.worst)}"
    if explorer.lacks_control(explorer.control) and not any(one.is_invalid for one in tried):
        return f"the run at a fixed rate did not pass, even without a fault: {reason(explorer.control.worst)}"
    if not tried:
        return "no fault was tried"
    invalid = [one for one in tried if one.is_invalid]
    if not invalid:
        doubtful = sum(one.worst.exit_code != EXIT_VALID for one in tried)
        others = f", but {doubtful} of them did not pass" if doubtful else ""
        return f"no violation under {some(len(tried), 'fault')}{others}"
    first = min(invalid, key=lambda one: one.worst.number)
    violation = first.worst.published_reason if is_published else first.worst.short_reason
    return f"{len(invalid)} of {some(len(tried), 'fault')} caused a violation; first {first.worst.label}: {violation}"


def _facts(series: RunSeries, shown: list[Experiment], untried: int) -> Iterator[tuple[str, str]]:
    trials = [trial for trial in series.trials if trial.counts]
    counts = {code: sum(trial.exit_code == code for trial in trials) for code in SEVERITY}
    if trials:
        yield "runs", ", ".join(f"{number} {headline_of(code)[0]}" for code, number in counts.items() if number)
    if untried:
        yield "not tried", f"{some(untried, 'fault')}, as listed"
    if series.base.plan.fault:
        yield "note", "the plan's own faults were left out"
    if shown and all(trial.writes("lost") is None for trial in trials):
        yield "lost", f"not checked ({NOT_CHECKED}): that takes a Ledger or a StoreUser in the locustfile"
    by_kind = defaultdict(list)
    for trial in (trial for trial in trials if trial.violations):
        by_kind[trial.violations[0]].append(trial)
    for kind, runs in by_kind.items():
        worst = worst_of(trial for trial in runs if trial.link)
        advice = f"\nswarmproof shrink {shown_path(worst.directory)}" if worst else ""
        yield "found", f"{kind}, in {some(len(runs), 'run')}{advice}"


def _trigger_facts(explorer: Explorer) -> Iterator[tuple[str, str]]:
    if found := explorer.shortest_trigger:
        trial = found[1]
        command = f"\nswarmproof run {shown_path(trial.directory / PLAN_TOML)}" if trial.link else ""
        yield "trigger", f"the shortest that was tried and not survived: {trial.label}{command}"


def _trigger_json(explorer: Explorer) -> dict[str, Any] | None:
    if not (found := explorer.shortest_trigger):
        return None
    duration_s, trial = found
    plan_file = str(trial.directory / PLAN_TOML) if trial.link else None
    return {"label": trial.label, "duration_s": duration_s, "run": trial.number, "plan_file": plan_file}


def _row(experiment: Experiment, *, has_waiting: bool) -> TrialRow:
    worst, total = experiment.worst, len(experiment.trials)
    same = sum(trial.exit_code == worst.exit_code for trial in experiment.trials)
    cells = [experiment.service or NOT_CHECKED, experiment.label or "none", worst.headline, f"{same} of {total}"]
    waiting = [waiting_cell(worst.waiting) or NOT_CHECKED] if has_waiting else []
    return TrialRow([*cells, *cost_cells(worst), *waiting], worst, worst.colour)


def _row_json(experiment: Experiment) -> dict[str, Any]:
    return {
        "service": experiment.service or None,
        "fault": experiment.label or None,
        **experiment.worst.to_json(),
        "waiting": waiting_json(experiment.worst.waiting),
        "runs": [trial.number for trial in experiment.trials],
    }


def _untried(explorer: Explorer, series: RunSeries) -> Iterator[dict[str, str]]:
    if explorer.baseline.trials and not explorer.is_baseline_sound:
        stop = "the run without faults did not pass"
    else:
        stop = _STOPS.get(series.ending, "stopped before its turn")
    for experiment in (*explorer.singles, *explorer.combinations):
        if not experiment.trials:
            why = "one of its faults causes a violation alone" if explorer.is_explained(experiment) else stop
            if explorer.lacks_control(experiment):
                why = "the fixed rate did not pass without a fault"
            yield {"service": experiment.service, "fault": experiment.label, "reason": why}
    for one in explorer.excluded:
        yield {"service": one.service, "fault": one.label, "reason": one.excluded}
    for one in explorer.unselected:
        yield {"service": one.service, "fault": one.label, "reason": _UNSELECTED}


def _grouped(untried: list[dict[str, str]]) -> list[str]:
    groups: dict[str, dict[str, list[str]]] = defaultdict(lambda: defaultdict(list))
    for one in untried:
        groups[one["reason"]][one["service"]].append(one["fault"])
    return [
        f"{reason}: {some(sum(map(len, services.values())), 'fault')}"
        if reason == _UNSELECTED
        else "\n".join([f"{reason}:", *(f"{service}: {'; '.join(faults)}" for service, faults in services.items())])
        for reason, services in groups.items()
    ]
