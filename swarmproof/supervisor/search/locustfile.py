"""Keeps the values of a locustfile's secret options out of a search's output."""

from swarmproof.supervisor.launcher.scenarios import is_built_in
from swarmproof.supervisor.search.variants import BasePlan


def remember_secret_options(base: BasePlan) -> None:
    """Only the locustfile's parser knows which of the plan's options have `is_secret=True`. Raises TargetError."""
    if base.plan.load.options and not is_built_in(base.resolved.scenario):
        _ = base.resolved.checked_defines
