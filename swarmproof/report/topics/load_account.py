"""The account of the load in the console and in the report."""

import math
from collections import Counter
from collections.abc import Iterator
from typing import Any, Final

from swarmproof.core.listing import name_some
from swarmproof.judge.checks.delivery.account import (
    ClassLoad,
    WorkerLoad,
    classes_of,
    workers_of,
)
from swarmproof.judge.checks.delivery.deviations import MAX_MISSING_SHARE
from swarmproof.judge.checks.delivery.nodes import nodes_of
from swarmproof.judge.checks.load.connections import connection_figures, describe_connections
from swarmproof.judge.checks.load.summary import describe_load, describe_queue
from swarmproof.judge.holding import combined, holding_classes
from swarmproof.records.loads.profile import TASKS
from swarmproof.records.loads.wording import describe_classes
from swarmproof.records.measurements.evidence import USERS_DIED
from swarmproof.records.measurements.roles import Role
from swarmproof.records.measurements.task_times import TaskEnds
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.report.contents import Contents
from swarmproof.report.numbers import count, some
from swarmproof.report.topics.worst_rows import in_reading_order

_CLASS_COLUMNS: Final = (
    "user class",
    "users asked for",
    "started",
    "finished",
    "gave up",
    "idled",
    "got no row",
    "tasks",
    "requests succeeded",
    "failed",
)
#: The fields of `TaskEnds`.
_END_COLUMNS: Final = ("completed", "failed", "sent nothing", "cut off")
#: The fields of `GroupOutcome`.
_OUTCOME_COLUMNS: Final = {
    "asked": "asked for",
    "started": "started",
    "finished": "finished",
    "cut_off": "cut off",
    "waited_at_limit": "waited for a user",
    "dropped": "dropped",
    "failed_starts": "failed to start",
    "not_started": "not started",
    "lost": "lost with a worker",
}
#: The fields of `StoredQueue`.
_QUEUE_COLUMNS: Final = {
    "put": "rows put",
    "taken": "taken",
    "cleaned_up": "of these by a clean-up",
    "left": "left",
    "lost": "held by lost workers",
}
#: The chart of a longer run has one point for several seconds.
_MAX_POINTS: Final = 1000


def _account(contents: Contents) -> tuple[list[ClassLoad], list[WorkerLoad]]:
    latency = contents.with_warm_up or contents.latency
    return classes_of(latency, contents.info.load), workers_of(latency, contents.info.load)


def load_summary(contents: Contents) -> str:
    """Sum up the account. Releases up to 0.3.0 recorded only how many users died."""
    if died := contents.latency.evidence.activity[USERS_DIED].total():
        return f"{some(died, 'user')} died of an exception"
    return describe_load(*_account(contents), contents.info.load)


def classes_with_long_think_time(contents: Contents) -> list[str]:
    """Return the classes whose users each ran one task, and then waited until the load ended."""
    load = contents.info.load
    if load.is_open:
        return []
    paced = {name for group in load.profile.groups if group.rate or group.iterations for name in group.classes}
    working = (row for row in _account(contents)[0] if not (row.is_holding or row.name in paced))
    return [row.name for row in working if 0 < row.recorded.in_first_think_time == row.recorded.tasks.total()]


def failed_tasks(contents: Contents) -> int:
    """Count the tasks that failed, or the visits if those are more."""
    return sum(max(row.task_ends.failed, row.recorded.failed_visits.total()) for row in _account(contents)[0])


def often_cut_tasks(contents: Contents) -> list[str]:
    """Return the tasks that `--stop-timeout` would let finish. One that never completed may be an endless loop."""
    return [
        name
        for row in _account(contents)[0]
        if not (row.has_load or row.is_holding) and row.task_ends.cut_off > MAX_MISSING_SHARE * sum(row.task_ends)
        for name, ends in row.ends_by_task.items()
        if ends.cut_off and ends.completed
    ]


def connections_summary(contents: Contents, *, with_reasons: bool = True) -> str:
    """Sum up the connections if some users hold theirs or listen on them; otherwise ""."""
    latency = contents.with_warm_up or contents.latency
    connections = combined(latency.evidence.load.classes.values())
    is_tested = holding_classes(latency) or Role.PUSH in latency.evidence.roles.values()
    return describe_connections(connections, with_reasons=with_reasons) if connections.opened and is_tested else ""


def account_lines(contents: Contents) -> Iterator[tuple[str, str]]:
    """Yield a label and a text for each user class, queue, node and worker."""
    classes, workers = _account(contents)
    for name, asked, started, finished, gave_up, idle, rowless, tasks, succeeded, failed in map(_class_row, classes):
        users = f"{asked} asked for, {started} started, {finished} finished, {gave_up} gave up"
        users += f", {idle} idled, {rowless} got no row"
        yield "users", f"{name}: {users}; tasks: {tasks}; requests: {succeeded} succeeded, {failed} failed"
    if contents.latency is not None and (others := contents.latency.evidence.load.unattributed):
        yield "users", f"reported outside any user, as by a client's thread: requests: {count(others)} succeeded"
    for name, counts in _outcomes(contents.info.load).items():
        yield (
            "tasks",
            f"{name}: {', '.join(f'{count(number)} {label}' for label, number in counts.items() if number) or 'none'}",
        )
    for row in classes:
        for task, ends in row.ends_by_task.items():
            parts = (f"{count(number)} {label}" for label, number in zip(_END_COLUMNS, ends, strict=True) if number)
            yield "tasks", f"{task} of {row.name}: {', '.join(parts)}"
        if (connections := row.recorded.connections).opened:
            yield "users", f"{row.name}: {describe_connections(connections, len(connections.drops))}"
    for queue in contents.info.load.queues:
        yield "queue", f"{queue.name}: {describe_queue(queue)}"
    for node, succeeded, failed, attempts in _node_rows(contents, classes):
        yield (
            "node",
            f"{node}: requests: {succeeded} succeeded, {failed} failed; failed connection attempts: {attempts}",
        )
    for name, _, counted, held, failed in map(_worker_row, workers):
        yield "worker", f"{name}: requests: {counted} counted by Locust, {held} in the records, {failed} failed"


def account_tables(contents: Contents) -> dict[str, Any]:
    """Return the rows of the report's section."""
    classes, workers = _account(contents)
    end_columns = _END_COLUMNS if any(row.ends_by_task for row in classes) else ()
    begun = [
        (row.name, name, runs, row.ends_by_task.get(name, TaskEnds()))
        for row in classes
        for name, runs in row.tasks_run.items()
    ]
    tasks = [
        (user_class, name, count(runs) if runs else "never", *map(count, ends[: len(end_columns)]))
        for user_class, name, runs, ends in in_reading_order(begun, lambda task: (task[3].failed, not task[2]))
    ]
    connected = {row.name: row.recorded.connections for row in classes if row.recorded.connections.opened}
    figures = {name: connection_figures(connections) for name, connections in connected.items()}
    outcomes = _outcomes(contents.info.load)
    labels = [label for label in _OUTCOME_COLUMNS.values() if any(counts[label] for counts in outcomes.values())]
    return {
        "schedules": list(class_schedules(contents.info.load).items()),
        "outcome_columns": ("tasks of", *labels),
        "outcomes": [
            (name, *("–" if (number := counts[label]) is None else count(number) for label in labels))
            for name, counts in outcomes.items()
        ],
        "class_columns": _CLASS_COLUMNS,
        "classes": list(map(_class_row, classes)),
        "task_columns": ("user class", "task", "begun", *end_columns),
        "tasks": tasks,
        "queue_columns": ("queue", *_QUEUE_COLUMNS.values()),
        "queues": [
            (queue.name, *(count(getattr(queue, field)) for field in _QUEUE_COLUMNS))
            for queue in contents.info.load.queues
        ],
        "nodes": _node_rows(contents, classes),
        "connections": [
            (name, *(count(row[key]) for key in ("opened", "peak", "held", "dropped", "abandoned")))
            for name, row in figures.items()
        ],
        "drops": [
            (name, str(drop["code"] or ""), drop["reason"], count(drop["count"]))
            for name, row in figures.items()
            for drop in row["drops"]
        ],
        "workers": list(map(_worker_row, sorted(workers, key=lambda row: (row.is_complete, row.succeeded != 0)))),
    }


def class_schedules(load: LoadInfo) -> dict[str, str]:
    """Describe the schedule of each class; none if `-u` and `--rate` say it all."""
    if not (load.profile.has_load_or_iterations or load.profile.fresh_classes):
        return {}
    return describe_classes(load.profile, "the shape's users" if load.has_shape else some(int(load.users or 1), "user"))


def _outcomes(load: LoadInfo) -> dict[str, dict[str, int | None]]:
    """Return what became of the tasks of each group that counts tasks."""
    return {
        name_some(group.classes): {label: getattr(outcome, field) for field, label in _OUTCOME_COLUMNS.items()}
        for group in load.profile.groups
        if (outcome := load.outcomes.get(group.name))
        and (group.iterations or group.rate_counts == TASKS or not group.is_common)
    }


def user_series(contents: Contents, zero_s: float) -> list[dict[str, Any]]:
    """Return the users of each class that were `asked` for and `running`, at the times `t` after `zero_s`."""
    series, end_s = [], contents.info.load.end_ns / 1e9 if contents.info.load.end_ns else math.inf
    for user_class in _account(contents)[0]:
        asked, running = user_class.asked_by_second, user_class.recorded.running
        if user_class.asked:
            seconds = _sampled(
                [second for second in sorted({*asked, *running}) if zero_s - 1 < second < end_s], asked - running
            )
            values = {"asked": [asked[at_s] for at_s in seconds], "running": [running[at_s] for at_s in seconds]}
            times = [round(min(second + 1, end_s) - zero_s, 1) for second in seconds]
            series.append({"name": user_class.name, "t": times, **values})
    return series


def _sampled(seconds: list[int], missing: Counter[int]) -> list[int]:
    """Of each group of seconds, keep the one in which most users were missing."""
    step = len(seconds) // _MAX_POINTS + 1
    return [max(seconds[first : first + step], key=missing.__getitem__) for first in range(0, len(seconds), step)]


def _class_row(row: ClassLoad) -> tuple[str, ...]:
    users = row.asked, row.recorded.started, row.finished, row.gave_up.total()
    missing = (count(ends.total()) if row.recorded.has_service else "–" for ends in (row.idle, row.without_row))
    return row.name, *map(count, users), *missing, *map(count, (sum(row.tasks_run.values()), row.succeeded, row.failed))


def _node_rows(contents: Contents, classes: list[ClassLoad]) -> list[tuple[str, ...]]:
    labels = {
        address: f"{name} ({address})" for address, name in contents.stored.check("load").facts.node_names.items()
    }
    return [
        (labels.get(node.address, node.address), *map(count, (node.succeeded, node.failed, node.failed_attempts)))
        for node in nodes_of(classes)
    ]


def _worker_row(row: WorkerLoad) -> tuple[str, ...]:
    held = "none" if row.held is None else count(row.held)
    return row.name, count(row.users), count(row.counted), held, "–" if row.failed is None else count(row.failed)
