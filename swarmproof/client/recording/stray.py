"""What a connection reports to the recording about a message that belongs to no request."""

from typing import Any, NamedTuple


class Stray(NamedTuple):
    """What broke the protocol outside the check of one reply."""

    kind: str  # of swarmproof.records.measurements.violations, or an observation about ids
    detail: str
    request_id: Any
    got: bytes
    connection: str
    request_fails: bool  # a request fails (or has failed) with it: it must not be counted twice
