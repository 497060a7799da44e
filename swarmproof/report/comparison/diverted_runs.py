"""Decides whether requests that ended on another page can have changed the outcome of a comparison."""

import math

from swarmproof.judge.checks.performance.diverted_limits import Diverted
from swarmproof.judge.limit_language.limit_names import find_metric
from swarmproof.judge.limit_language.limits import Limit
from swarmproof.report.comparison.change import Change
from swarmproof.report.comparison.figures import whole_samples
from swarmproof.report.contents import Contents


def redirects_text(
    change: Change, figures: tuple[float, float], base: Contents, run: Contents, *, has_passed: bool
) -> str:
    """Return why a limit that has passed or failed with these figures is unknown after all, or ""."""
    if change.statistic.is_of_outages:
        return ""
    bounds, reasons, is_unreached = [], [], False
    for which, contents, figure in zip(("base", "run"), (base, run), figures, strict=True):
        if (diverted := _diverted(change, contents, figure)) is None:
            bounds.append(figure)
            continue
        # A pass is in doubt if the run may have been worse or the base better, and a failure if it was the reverse.
        is_highest = (which == "run") == (change.above == has_passed)
        bound = diverted.bound(is_highest=is_highest)
        bounds.append((math.inf if is_highest else 0.0) if bound is None else bound)
        reasons.append(f"in the {which}, {diverted.message.text}")
        is_unreached |= diverted.is_everything
    return reasons[-1] if reasons and (is_unreached or change.exceeded(*bounds) == has_passed) else ""


def _diverted(change: Change, contents: Contents, figure: float) -> Diverted | None:
    store = contents.latency
    if not (store.evidence.diverted_samples.seconds or store.evidence.redirects.seconds):
        return None
    info = find_metric(store, change.operation)
    is_time = change.statistic.can_be_time and (not info or info.is_time)
    unit = "s" if is_time else None
    if change.statistic.is_rate:
        unit = "/s"
    limit = Limit(change.text, "", change.metric, change.operation, None, None, "<", figure, unit, aborts=False)
    samples = whole_samples(store, limit)
    return Diverted.of(samples, contents.info) if samples else None
