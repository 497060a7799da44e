"""What the runs of a series share, such as built images. It is removed at the end, also after SIGKILL."""

from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from swarmproof.core.redaction.logs import set_logs_private
from swarmproof.supervisor.plan.schema import Plan
from swarmproof.targets.base import Context
from swarmproof.targets.runtime.ending import undisturbed
from swarmproof.targets.runtime.guard import Guard


@contextmanager
def shared_by_runs(plan: Plan, folder: Path, say: Callable[[str], None]) -> Iterator[dict[str, str]]:
    """Yields environment variables for the runs. Logs go below `folder`. Errors: TargetError."""
    set_logs_private(plan.private_logs)
    held = ExitStack()
    try:
        context = Context(held.enter_context(Guard()), folder / "nodes", say=say)
        variables: dict[str, str] = {}
        for table in plan.target:
            variables |= held.enter_context(table.shared_by_runs(context))
        yield variables
    finally:
        with undisturbed():
            held.close()
