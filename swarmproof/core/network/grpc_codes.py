"""The meaning of gRPC's status codes and method names. Ledgers need it without the code for HTTP/2."""

import re
from enum import IntEnum
from typing import Final

#: The usual names of reading methods, unless they join two verbs as in GetOrCreate.
_STANDARD_READ: Final = re.compile(
    r".*/(?!\w*(?:And|Or)[A-Z])(?:Batch)?(?:Get|List|Range|Read|Search|Find|Lookup|Fetch|Describe|Watch)(?:[A-Z]\w*)?"
)


def is_standard_read(path: str) -> bool:
    """Return whether a method is named like a read.

    Few services set `idempotency_level`, and nothing on the wire tells a read-back that finds nothing, which proves a
    loss, from a second step that fails. A write that is named like a read acknowledges nothing.
    """
    return _STANDARD_READ.fullmatch(path) is not None


class Code(IntEnum):
    OK = 0
    CANCELLED = 1
    UNKNOWN = 2
    INVALID_ARGUMENT = 3
    DEADLINE_EXCEEDED = 4
    NOT_FOUND = 5
    ALREADY_EXISTS = 6
    PERMISSION_DENIED = 7
    RESOURCE_EXHAUSTED = 8
    FAILED_PRECONDITION = 9
    ABORTED = 10
    OUT_OF_RANGE = 11
    UNIMPLEMENTED = 12
    INTERNAL = 13
    UNAVAILABLE = 14
    DATA_LOSS = 15
    UNAUTHENTICATED = 16
