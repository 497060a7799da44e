"""Decides whether requests that ended on another page can have changed the outcome of a comparison."""

import math
from collections.abc import Collection

from swarmproof.core.listing import and_more
from swarmproof.judge.checks.performance.diverted_limits import Diverted, named_request
from swarmproof.judge.checks.performance.measuring import Samples
from swarmproof.judge.checks.performance.redirect_signs import TOLERANCE
from swarmproof.judge.limit_language.limit_names import find_metric
from swarmproof.judge.limit_language.limits import Limit
from swarmproof.records.run.observations import split_tolerance
from swarmproof.records.service.routes import route_of
from swarmproof.report.comparison.change import Change
from swarmproof.report.comparison.changed_ends import changed_ends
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


def changed_ends_text(change: Change, base: Contents, run: Contents) -> str:
    """Return why a time or a rate is not that of the same work, or ""."""
    if change.statistic.is_ratio or change.statistic.is_of_outages or not (changes := changed_ends(base, run)):
        return ""
    if (samples := _samples(change, run, 0.0)) is None:
        return ""
    # A tolerance that the base also has is about a redirect that both have.
    declared = set(run.info.tolerate) - set(base.info.tolerate)
    found = [one for route, one in changes.items() if _includes(samples, route) and not _is_declared(route, declared)]
    if not found:
        return ""
    subject = "it" if named_request(samples) else found[0].operation
    others = and_more(len(found) - 1, before=" (", after=")")
    return f"{subject} {found[0].text}{others}, which is not the same work"


def _includes(samples: Samples, route: str) -> bool:
    """Which requests a group or a metric of the script depends on is not recorded, and of a task only its class."""
    if (request := named_request(samples)) is not None:
        return route_of(request) == route
    if samples.info:
        return True
    accounts, names = samples.store.evidence.load.classes, set(samples.store.operations())
    if samples.task and samples.selection:
        names = {name for one in accounts.keys() & samples.selection.classes for name in accounts[one].requests}
    return route in map(route_of, names)


def _is_declared(route: str, tolerances: Collection[str]) -> bool:
    subjects = [subject for name, subject in map(split_tolerance, tolerances) if name == TOLERANCE]
    return any(subject is None or route_of(subject) == route for subject in subjects)


def _diverted(change: Change, contents: Contents, figure: float) -> Diverted | None:
    store = contents.latency
    if not (store.evidence.diverted_samples.seconds or store.evidence.redirects.seconds):
        return None
    samples = _samples(change, contents, figure)
    return Diverted.of(samples, contents.info) if samples else None


def _samples(change: Change, contents: Contents, figure: float) -> Samples | None:
    store = contents.latency
    info = find_metric(store, change.operation)
    is_time = change.statistic.can_be_time and (not info or info.is_time)
    unit = "s" if is_time else None
    if change.statistic.is_rate:
        unit = "/s"
    limit = Limit(change.text, "", change.metric, change.operation, None, None, "<", figure, unit, aborts=False)
    return whole_samples(store, limit)
