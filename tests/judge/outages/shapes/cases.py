"""The cross of script shapes, paces and troubles."""

import itertools
from enum import Enum, StrEnum, auto
from typing import NamedTuple

from tests.judge.outages.shapes.server import BROKEN_PATH, Trouble

WEIGHTS = {"/": 6, "/search": 3, BROKEN_PATH: 2}
WITH_RARE_TASKS = {"/": 40, BROKEN_PATH: 20} | {f"/admin-{letter}": 1 for letter in "abcdefgh"}
STEPS = ("/start", "/name", "/address", BROKEN_PATH, "/review", "/receipt")
LOGIN_PATH = "/login"

#: Planned, these begin with a kill, from which the server comes back broken or not at all.
LASTING = (
    Trouble.STAYS_DEAD,
    Trouble.ENDPOINT_STAYS_BROKEN,
    Trouble.HALF_FAIL_FOR_GOOD,
    Trouble.REPLICA_HANGS_FOR_GOOD,
)


class Shape(StrEnum):
    WEIGHTS = auto()
    SEQUENCE = auto()
    RARE_TASKS = auto()
    LOGIN = auto()
    #: Fails statuses from 500, and calls `success()` otherwise, so also without a response.
    LENIENT = auto()


class Pace(Enum):
    """The users, and their least and longest think time. The first two make at least 50 requests a second."""

    FLAT_OUT = 2, 0, 0
    BUSY = 10, 0.1, 0.25
    RELAXED = 10, 1, 3
    SPARSE = 10, 3, 6
    VERY_SPARSE = 3, 3, 10

    def __init__(self, users: int, least_s: float, longest_s: float) -> None:
        self.users, self.think_s = users, (least_s, longest_s)
        self.is_dense = longest_s < 1


class Schedule(NamedTuple):
    """When the trouble begins, how long it or its fault lasts, the deadline for a recovery, and the run time."""

    at_s: float
    for_s: float
    deadline_s: float
    run_s: float


class Case(NamedTuple):
    shape: Shape
    pace: Pace
    trouble: Trouble
    #: Whether a fault of the plan causes the trouble. A healthy server gets a fault that does no harm.
    is_planned: bool
    seed: int = 0

    def __str__(self) -> str:
        planned = "planned" if self.is_planned else "unplanned"
        return f"{self.shape}-{self.pace.name.lower()}-{self.trouble}-{planned}-{self.seed}"

    @property
    def fault_kind(self) -> str:
        if self.trouble in (Trouble.KILLED, *LASTING):
            return "kill"
        return "pause" if self.trouble is Trouble.PAUSED else "command"


def cross(seed: int = 0) -> list[Case]:
    return [Case(*factors, seed) for factors in itertools.product(Shape, Pace, Trouble, (True, False))]
