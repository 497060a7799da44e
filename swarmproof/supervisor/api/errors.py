"""What `run_plan` raises, besides PlanError. A verdict is never an exception."""

from pathlib import Path

from swarmproof.supervisor.plan.errors import PlanError


class OverrideError(PlanError, TypeError):
    """An override has an unknown name, the wrong type or a value out of range."""


class RunError(Exception):
    """The run ended without a result: a service did not start, for example. `directory` has its logs, if any."""

    def __init__(self, message: str, directory: Path | None = None) -> None:
        super().__init__(message)
        self.directory = directory


class RunTimeout(RunError):
    """The run exceeded its `timeout` and was stopped."""
