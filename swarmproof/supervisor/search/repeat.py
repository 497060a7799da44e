"""`swarmproof run --repeat N`: the same plan with N seeds, and how often each outcome may be expected."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from swarmproof.core.exit_codes import EXIT_INVALID, EXIT_UNKNOWN, EXIT_VALID
from swarmproof.report.numbers import some
from swarmproof.report.result import headline_of
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.search.intervals import confidence_interval, share_text
from swarmproof.supervisor.search.series import RunSeries, SeriesSettings
from swarmproof.supervisor.search.summary import (
    COST_COLUMNS,
    PublishedTexts,
    SeriesSummary,
    TrialRow,
    cost_cells,
    published_reasons,
    reasons_of,
)
from swarmproof.supervisor.search.trial import SEVERITY, SeriesTrial, worst_code
from swarmproof.supervisor.search.variants import BasePlan


def repeat(base: BasePlan, source: str, options: Mapping[str, Any], runs: int, settings: SeriesSettings) -> int:
    """`source` and `options` are the arguments of `swarmproof run`. Returns the exit code."""
    series = RunSeries("repeat", base, settings)
    load_s = base.plan.load.run_time
    series.remaining_s = lambda: (
        (runs - len(series.trials)) * series.cost_s(load_s or 0) if load_s or series.trials else math.inf
    )

    def search() -> None:
        if why_endless := base.resolved.why_endless():
            raise PlanError(why_endless)
        if base.resolved.needs_script_end and base.resolved.shapes:  # spares each run the import that finds the shape
            series.base = replace(base, launch={**base.launch, "may_be_endless": True})
        for number in range(runs):
            series.say_verdict(series.run_as_given(source, options, base.plan.seed + number))

    title = base.plan.title or base.name
    return series.conduct(search, lambda: summary_of(title, series.trials, runs), base.plan.faults())


def summary_of(title: str, trials: Sequence[SeriesTrial], wanted: int) -> SeriesSummary:
    samples = [trial for trial in trials if trial.counts]
    total = len(samples)
    counts = {code: sum(trial.exit_code == code for trial in samples) for code in SEVERITY}
    code = worst_code(trials)
    if code == EXIT_VALID and total < wanted:
        code = EXIT_UNKNOWN
    names = {one: headline_of(one)[0] for one in SEVERITY}
    failures = total - counts[EXIT_VALID]
    low, high = confidence_interval(failures, total)
    if not total:
        lead = "no run finished"
    elif failures:
        lead = f"{failures} of {some(total, 'run')} did not pass; the true share is between {low:.0%} and {high:.0%}"
    else:
        lead = f"{total} of {some(total, 'run')} passed; the true share of failures is at most {high:.0%}"
    if total < len(trials):
        lead += f"; {len(trials) - total} had a harness error"
    if len(trials) < wanted:
        lead += f"; {wanted - len(trials)} of {wanted} were not run"
    shown = [one for one in SEVERITY if total and (counts[one] or one in (EXIT_VALID, EXIT_INVALID))]
    facts = [(names[one].split()[0].lower(), share_text(counts[one], total)) for one in shown]
    return SeriesSummary(
        f"Repeat: {title}",
        names[code],
        lead,
        code,
        PublishedTexts(lead, [*facts], [published_reasons(trials)]),
        facts=facts,
        columns=("seed", "verdict", *COST_COLUMNS),
        rows=[TrialRow([str(trial.seed), trial.headline, *cost_cells(trial)], trial, trial.colour) for trial in trials],
        lists=[reasons_of(samples)],
        data={
            "requested": wanted,
            "completed": total,
            "outcomes": {
                names[one].lower().replace(" ", "_"): {"count": number, "interval": confidence_interval(number, total)}
                for one, number in counts.items()
            },
        },
    ).qualified_by(samples)
