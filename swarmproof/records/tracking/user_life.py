"""Attributes requests to the user that sent them, for the account of the load."""

from collections import defaultdict
from dataclasses import dataclass
from time import monotonic_ns
from typing import Any, Final, NamedTuple

from greenlet import getcurrent

from swarmproof.records.measurements.latency import CANCELLED, FAILED, OK, UNKNOWN
from swarmproof.records.measurements.load_account import EndCause, UserEnd
from swarmproof.records.recorder import recorder

#: The attribute of a user's greenlet, and of the greenlets and jobs that it starts, which holds its `UserLife`.
USER_LIFE: Final = "user_life"


class Failure(NamedTuple):
    cause: EndCause
    detail: str
    at_ns: int


@dataclass(slots=True)
class TaskRuns:
    """How often a task was begun since the last flush. A task loop keeps this object, which saves a look-up."""

    count: int = 0


@dataclass(slots=True, eq=False)
class UserLife:
    """What is known of one running user."""

    class_name: str
    #: By the task's qualified name. The users of a class share it.
    task_runs: defaultdict[str, TaskRuns]
    tasks: int = 0
    has_start_request: bool = False
    #: Its last failure. After the first task has begun, a successful request clears it.
    failure: Failure | None = None
    #: The name of its last failed request, and the value of `tasks` then.
    failed_request: tuple[str, int] = ("", -1)
    #: Set when the user begins to stop, because the requests of `on_stop` do not show why it stopped.
    end: UserEnd | None = None

    def note_failed_request(self, operation: str) -> None:
        self.failure = Failure(EndCause.FAILED_REQUEST, operation, monotonic_ns())
        self.failed_request = operation, self.tasks


def life_of(greenlet: Any) -> UserLife | None:
    life: UserLife | None = getattr(greenlet, USER_LIFE, None)
    return life


def count_request(life: UserLife | None, operation: str, outcome: int, class_name: str = "") -> None:
    """Count a request that has ended. `class_name` is for clients that also record outside their user's greenlet."""
    if life is not None:
        class_name = class_name or life.class_name
        if not life.tasks:
            note_request_name(life, operation)
        if outcome in (FAILED, UNKNOWN):
            life.note_failed_request(operation)
        elif life.failure and life.tasks and outcome != CANCELLED:
            life.failure = None
    if class_name:
        recorder.evidence.load.classes[class_name].count_request(operation, outcome)


def count_late_failure(life: UserLife | None, operation: str, class_name: str = "") -> None:
    """Correct a request that was counted as a success."""
    if class_name := class_name or (life.class_name if life else ""):
        recorder.evidence.load.classes[class_name].count_request(operation, OK, -1)
        count_request(life, operation, FAILED, class_name)


def count_raised_call(life: UserLife | None, error: Exception) -> None:
    """Count a call that raised without being reported."""
    if life is not None:
        life.failure = Failure(EndCause.ERROR, type(error).__name__, monotonic_ns())
        recorder.evidence.load.classes[life.class_name].raised_calls += 1


def note_request_name(life: UserLife | None, operation: str) -> None:
    """Note the request names that a user sends before its first task."""
    if life is not None and not life.tasks:
        life.has_start_request = True
        recorder.evidence.load.classes[life.class_name].start_requests.add(operation)


def count_think_time(seconds: float) -> None:
    """Count a think time that the current user begins."""
    if (life := getattr(getcurrent(), USER_LIFE, None)) is not None:
        recorder.evidence.load.classes[life.class_name].think_s += float(seconds)


def note_error(message: str) -> None:
    """Note an error that the script of the current user has logged."""
    if (life := life_of(getcurrent())) and not (life.failure and life.failure.cause is EndCause.FAILED_REQUEST):
        life.failure = Failure(EndCause.ERROR, message, monotonic_ns())
