"""What a search learns from the locustfile before its first run."""

from swarmproof.launcher.argument_check import check_arguments
from swarmproof.launcher.locust_arguments import Answer, Question
from swarmproof.launcher.scenarios import find_locustfiles, is_built_in
from swarmproof.plan.early_environment import early_environment
from swarmproof.search.variants import BasePlan


def inspect_locustfile(base: BasePlan) -> Answer:
    """Import the locustfile in a process of its own. Errors: TargetError."""
    load = base.plan.load
    files = find_locustfiles(load.locustfile, base.folder)
    question = Question([], {}, ",".join(map(str, files)), all(map(is_built_in, files)), True, load.locust_options)
    return check_arguments(question, early_environment(base.plan))


def remember_secret_options(base: BasePlan) -> None:
    """Only the locustfile's parser knows which of the plan's options have `is_secret=True`. Errors: TargetError."""
    if base.plan.load.options and not all(map(is_built_in, find_locustfiles(base.plan.load.locustfile, base.folder))):
        inspect_locustfile(base)
