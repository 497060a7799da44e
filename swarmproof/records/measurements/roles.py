"""What a row of the statistics counts. Our clients record it; otherwise only the row's name can tell."""

from enum import StrEnum
from http import HTTPMethod
from typing import Final

#: The names of the rows for connection attempts, and for failed waits for pushes.
CONNECT: Final = "connect"
LISTEN: Final = "listen"
_ENDINGS: Final = (f" {CONNECT}", f" {LISTEN}")


class Role(StrEnum):
    """A row that is used in several roles has the first of them."""

    REQUEST = "request"
    #: A message that the server pushed, or a failed wait for one.
    PUSH = "push"
    #: A request that keeps a connection usable: one of `on_connect`, or an answer to a push.
    SETUP = "setup"
    #: A connection attempt of one of our clients.
    CONNECT = "connect"


def is_http(operation: str) -> bool:
    """Return whether the row's request type is an HTTP method."""
    return operation.partition(" ")[0] in HTTPMethod.__members__


def role_by_name(operation: str) -> Role:
    """Return the role of one of our clients' rows in a run that recorded none. `GET connect` is a user's page."""
    if not operation.endswith(_ENDINGS) or is_http(operation):
        return Role.REQUEST
    return {CONNECT: Role.CONNECT, LISTEN: Role.PUSH}.get(operation.partition(" ")[2], Role.REQUEST)


def is_connection_attempt(name: str) -> bool:
    """Return whether another client's row is named like one. `Evidence.is_connection_attempt` covers all rows."""
    request_type, _, what = name.partition(" ")
    return what == CONNECT and not request_type.isupper()
