"""What was seen of a request name that may or may not be an outage."""

from enum import Enum
from typing import NamedTuple


class DoubtKind(Enum):
    """The values are clauses, with fields of `Doubt`."""

    # At the end of the load.
    LAST_REQUESTS_FAILED = "failed in {failed} of its last {total} requests"
    LEFT_HANGING = "had worked, but then got no reply to {failed} of its requests"
    PASSED_DEADLINE = "had an outage that passed the deadline"
    RELAPSES = "had {total} more outages"
    REPEATED_OUTAGES = "had {total} more outages after the first"
    # Silences in which the users were still trying.
    CONNECTING = "got no reply while the users kept trying to connect"
    OTHER_FAILED = "got no reply while {other} began to fail"
    BLOCKED = "got no reply while users were blocked in their client"
    # Silences that may be the script's.
    REFUSED = "was only refused (not done)"
    OTHER_REFUSED = "stopped while {other} was refused"
    NO_PUSHES = "stopped arriving from the server"
    AWAITING_REPLY = "was not sent again while one of its requests waited for a reply"
    UNRECORDED = "had no recorded reply or failure"


class Doubt(NamedTuple):
    kind: DoubtKind
    failed: int = 0
    total: int = 0
    #: Another request name.
    other: str = ""

    @property
    def text(self) -> str:
        return self.kind.value.format_map(self._asdict())
