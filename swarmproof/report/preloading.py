"""Loads the checks and the report's templates while a process would only wait, which saves half a second later.

The supervisor does that before the load and during the final reads, as the conclusion of plain Locust does.
"""

import gc
from collections.abc import Callable
from contextlib import suppress
from importlib import import_module
from typing import Final

from swarmproof.core.quick_imports import without_collections
lazy from swarmproof.records.measurements.latency.loader import LatencyLoader
lazy from swarmproof.records.run_directory import RunDirectory
lazy from swarmproof.report.pages.html import plotly_script

#: Parts of the conclusion, so that no single import takes long.
_MODULES: Final = (
    *("swarmproof.judge.judging", "swarmproof.report.summary", "swarmproof.report.templating"),
    *("swarmproof.report.pages.html", "swarmproof.report.conclusion", "plotly.offline"),
    *("numpy.ma", "swarmproof.judge.checks.performance.default_limit.evaluation"),
)
#: The templates that every report needs.
_TEMPLATES: Final = (
    *("run.html", "base.html", "macros.html", "generator.html", "page.css", "charts.js", "timeline.js"),
    *("first_screen.html", "first_screen.js", "changes.html", "checks.html", "load.html", "load.js", "hops.html"),
    *("examples.html", "slowest.html", "tables.css", "tables.js", "page.js"),
)
#: Those that a run with targets adds.
_OF_TARGETS: Final = (
    *("faults.html", "services.html", "services.js", "targets.html", "breakdown.html"),
    *("hop_drawing.html", "hop_table.html", "hop_legend.html", "hops.css", "hops.js", "elections.html"),
)

_remaining = [*_MODULES, *_TEMPLATES, *_OF_TARGETS]


def preload_conclusion(is_idle: Callable[[], bool], *, has_targets: bool) -> None:
    """Import the conclusion and prepare its report, for as long as `is_idle()`. A further call goes on from there."""
    if not _remaining:
        return
    with without_collections():
        while _remaining and is_idle():
            if (name := _remaining.pop(0)) in _MODULES:
                import_module(name)
            elif has_targets or name in _TEMPLATES:
                import_module("swarmproof.report.templating").TEMPLATES.get_template(name)
        gc.freeze()  # later collections, including that at exit, skip all this


def preload_inputs(run: RunDirectory, loader: LatencyLoader) -> None:
    """Read the largest inputs of a small run's report. Call it after the final reads."""
    loader.preload(run)
    with suppress(OSError):  # the conclusion reports it
        plotly_script()
