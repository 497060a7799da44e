"""Errors of calls to the API server."""

from collections.abc import Collection

from swarmproof.targets.runtime.errors import TargetError


class ApiUnreachable(TargetError):
    """The API server gave no complete answer. A change that was asked for may have been made."""


class ApiError(TargetError):
    """The API server refused a call."""

    def __init__(
        self, message: str, status: int, detail: str, causes: Collection[str] = (), retry_after_s: float = 0.0
    ) -> None:
        super().__init__(message)
        self.status = status
        #: The server's explanation, redacted.
        self.detail = detail
        #: The reasons in the reply's `details.causes`.
        self.causes = causes
        self.retry_after_s = retry_after_s

    @property
    def is_over_budget(self) -> bool:
        """Whether a PodDisruptionBudget refused an eviction. That has the same status as throttling."""
        return self.status == 429 and "DisruptionBudget" in self.causes

    @property
    def is_throttled(self) -> bool:
        return self.status == 429 and not self.is_over_budget
