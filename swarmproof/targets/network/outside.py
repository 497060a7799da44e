"""What the supervisor and the link proxy tell each other about a service that the run did not start."""

from typing import NamedTuple


class Outside(NamedTuple):
    """How to reach it. `http_host` is the `Host` of its requests, and empty if it does not speak HTTP."""

    uses_tls: bool = False
    ca_file: str = ""
    http_host: str = ""
    #: The path of its URL, without a final slash.
    prefix: str = ""


class Reachability(NamedTuple):
    """The results of the connections that a link has opened for its clients. `error` is the latest one."""

    attempts: int = 0
    failed: int = 0
    error: str = ""
    has_last_failed: bool = False
    #: The HTTP requests passed to the service, its replies, and the latest reason for a missing one.
    asked: int = 0
    answered: int = 0
    why_unanswered: str = ""
