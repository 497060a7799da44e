"""Finds the users that had stopped sending long before they were stopped, and the reason."""

import time

from swarmproof.core.units import NS_PER_S
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.user_life import UserLife
from swarmproof.records.measurements.load_account import BETWEEN_TASKS, EndCause, IdleUser, UserEnd


def idleness_of(life: UserLife, line: str, *, is_asleep: bool) -> IdleUser | None:
    """A user is idle if its tasks send nothing, or if it has spent most of its time at this line of the script."""
    service, now_ns, tasks = life.service, time.monotonic_ns(), life.tasks
    if service.lacks_row:
        return None
    since_ns = service.active_ns or life.started_ns
    if service.empty_tasks:
        # With a line, the stop has interrupted one more task.
        tasks, line = max(tasks - service.empty_tasks - bool(line), 0), BETWEEN_TASKS
    elif not line or is_asleep or now_ns - max(since_ns, service.able_since_ns) < since_ns - life.started_ns:
        return None
    cause, detail = EndCause.FINISHED, ""
    operation, in_task = life.failed_request
    if life.failure and life.failure.at_ns >= service.active_ns:
        cause, detail = life.failure.cause, life.failure.summary
    elif in_task >= tasks and service.empty_tasks:
        cause, detail = EndCause.FAILED_TASK, operation
    idle = IdleUser(UserEnd(since_ns // NS_PER_S, cause, detail, line, tasks), now_ns // NS_PER_S)
    return idle if idle.at_least_s > 0 else None


def count_if_idle(life: UserLife) -> None:
    if life.idle is not None:
        recorder.evidence.load.classes[life.class_name].idle[life.idle] += 1
