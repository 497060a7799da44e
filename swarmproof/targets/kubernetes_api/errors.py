"""Errors of calls to the API server."""

from swarmproof.targets.runtime.errors import TargetError


class ApiUnreachable(TargetError):
    """The API server gave no complete answer. A change that was asked for may have been made."""


class ApiError(TargetError):
    """The API server refused a call."""

    def __init__(self, message: str, status: int, detail: str) -> None:
        super().__init__(message)
        self.status = status
        #: The server's explanation, redacted.
        self.detail = detail
