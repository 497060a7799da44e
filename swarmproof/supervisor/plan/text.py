"""Reads the text of a plan, up to a limit."""

from pathlib import Path

from swarmproof.core.text_files import open_text
from swarmproof.supervisor.plan.errors import PlanError

MAX_PLAN_BYTES = 256 * 1024


def read_plan_text(path: Path) -> str:
    """Return the text with LF line ends. Raises PlanError."""
    try:
        with open_text(path) as file:
            text = file.read(MAX_PLAN_BYTES + 1)
    except OSError as error:
        raise PlanError(f"cannot read the plan {path}: {error.strerror or error}") from error
    if len(text.encode()) > MAX_PLAN_BYTES:
        raise PlanError(f"cannot read the plan {path}: it is larger than {MAX_PLAN_BYTES // 1024} KiB")
    return text
