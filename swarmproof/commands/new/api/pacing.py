"""Fits the load and the fault of the plan to the application: its speed, and whether writes may overlap."""

import math
from dataclasses import dataclass
from typing import Final

RESTART_AFTER_S: Final = 2
#: So many writers are tried at once. The users wait long enough to keep fewer requests than that in flight on average.
WRITERS: Final = 3
_USERS: Final = 10
#: A user's wait between two turns: as a multiple of the time of a turn, and at least. A single user hardly waits.
_WAIT_OF_MANY: Final = (3.0, 0.5)
_WAIT_OF_ONE: Final = (0.2, 0.05)
#: A create, two reads, an update and half a deletion. Every kind of request occurs in two turns of each resource.
_REQUESTS_PER_TURN: Final = 4.5
_TURNS_PER_CYCLE: Final = 2
#: A run repeats the proofs beside the load, and an application answers more slowly under load.
_SLOWDOWN: Final = 1.5
#: Before the fault.
_CYCLES: Final = 2
_MIN_PHASE_S: Final = 15
_STEP_S: Final = 5
#: The values of a field that takes no free text are tried on spare objects, with about so many writes and reads.
_WRITES_PER_FIELD: Final = 21
_READS_PER_FIELD: Final = 16
#: For all such fields of one resource, although some are always tried.
_FIELDS_WITHIN_S: Final = 10
_MIN_FIELDS: Final = 3


@dataclass(frozen=True)
class Measured:
    """`proof_requests` are those of all resources. `overlap_failure` is the response to a write that met another."""

    resources: int
    request_s: float
    proof_requests: int
    start_s: float
    overlap_failure: str


@dataclass(frozen=True)
class Pace:
    """`wait_s` is the mean. A plan that starts the application has a fault, and no run time."""

    users: int
    wait_s: float
    fault_at_s: int
    run_time_s: int | None


def pace_for(measured: Measured, *, has_fault: bool) -> Pace:
    """The fault follows the proofs."""
    users, (multiple, least_s) = (1, _WAIT_OF_ONE) if measured.overlap_failure else (_USERS, _WAIT_OF_MANY)
    turn_s = _REQUESTS_PER_TURN * measured.request_s
    wait_s = round(max(least_s, multiple * turn_s), 2)
    cycles_s = _CYCLES * _TURNS_PER_CYCLE * measured.resources * (_SLOWDOWN * turn_s + wait_s) / users
    before_s = _phase(_SLOWDOWN * measured.proof_requests * measured.request_s + cycles_s)
    return Pace(users, wait_s, before_s, None if has_fault else before_s + _MIN_PHASE_S)


def affordable_fields(write_s: float, read_s: float) -> int:
    """Return how many fields of a resource are tried besides the free texts."""
    return max(_MIN_FIELDS, int(_FIELDS_WITHIN_S / (_WRITES_PER_FIELD * write_s + _READS_PER_FIELD * read_s)))


def _phase(needed_s: float) -> int:
    return max(_MIN_PHASE_S, _STEP_S * math.ceil(needed_s / _STEP_S))
