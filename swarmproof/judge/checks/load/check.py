"""Checks the account of the load. Load that did not happen is UNKNOWN, and what never had its turn is listed."""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import asdict
from typing import Any, Final

from swarmproof.core.listing import name_some
from swarmproof.core.message import SEE_EXAMPLES
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.case import Case
from swarmproof.judge.checks.accounting import Accounting
from swarmproof.judge.checks.delivery.account import (
    ClassLoad,
    WorkerLoad,
    classes_of,
    peak_users,
    workers_of,
)
from swarmproof.judge.checks.delivery.balance import observations_of_counts, withheld_responses
from swarmproof.judge.checks.delivery.deviations import MAX_MISSING_SHARE, Deviation, user_deviations
from swarmproof.judge.checks.delivery.empty_feeds import empty_feeds, remedy_for_feeds
from swarmproof.judge.checks.delivery.nodes import Nodes
from swarmproof.judge.checks.delivery.queues import observations_of_queues
from swarmproof.judge.checks.delivery.schedules import observations_of_schedules, schedule_figures
from swarmproof.judge.checks.load.connections import connection_figures, observations_of_connections
from swarmproof.judge.checks.load.early_ends import observations_of_load
from swarmproof.judge.checks.load.failed_load import FailedLoad
from swarmproof.judge.checks.load.redirects import unreached_pages
from swarmproof.judge.checks.load.summary import describe_load
from swarmproof.judge.finding import Finding
from swarmproof.judge.kinds import (
    DIFFERENT_LOAD,
    FAILED_REQUESTS,
    FEWER_USERS,
    STOPPED_USERS,
    UNEVEN_LOAD,
    UNRUNNABLE_TASK,
)
from swarmproof.judge.verdict import VALID, Examined, grouped, plural
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.load_account import BETWEEN_TASKS, EndCause, UserEnd
from swarmproof.records.measurements.task_times import TaskEnds
from swarmproof.records.run.observations import Observation, tolerate_options

NAME: Final = "load"

#: The report lists all tasks.
_TASKS_NAMED: Final = 10
_WHY_ENDED: Final = {
    EndCause.NO_TASK: "{stopped} before their first task",
    EndCause.NO_ROW: "got no row of {detail}",
    EndCause.FAILED_REQUEST: "{stopped} after {detail} failed",
    EndCause.FAILED_TASK: "{stopped} after a task in which {detail} failed",
    EndCause.ERROR: '{stopped} after the error "{detail}"',
    EndCause.EXCEPTION: "died of {detail}",
}


def assess(case: Case) -> Assessment | None:
    """Return None for a run without an account, unless its other records show that load is missing."""
    if not case.info.load:
        return None
    latency = case.latency or LatencyStore()
    classes, workers = classes_of(latency, case.info.load), workers_of(latency, case.info.load)
    nodes = Nodes(case, classes)
    deviations = list(user_deviations(latency.evidence.load.classes, case.info.load))
    observations = (
        *observations_of_counts(case, latency, workers),
        *(_of_deviation(case, deviation) for deviation in deviations),
        *_of_tasks(classes),
        *FailedLoad(case, latency).observations(),
        *_of_users(case, classes),
        *_of_visits(case, classes),
        *_of_missing_rows(case, classes),
        *observations_of_queues(case),
        *unreached_pages(latency, case.info, case.fault_periods),
        *observations_of_connections(latency),
        *(() if case.info.load.used_up_feeds else _of_unused_users(classes)),
        *nodes.observations(),
        *observations_of_load(case),
        *observations_of_schedules(case),
        *_of_ramp(case, classes, workers),
    )
    if not (classes or observations):
        return None
    evidence = {"classes": [_figures(user_class) for user_class in classes], "workers": list(map(asdict, workers))}
    if schedules := schedule_figures(case.info.load):
        evidence["schedules"] = schedules
    if queues := case.info.load.queues:
        evidence["queues"] = [queue.to_json() for queue in queues]
    if deviations:
        evidence["deviations"] = list(map(asdict, deviations))
    summary = describe_load(classes, workers, case.info.load) or "the run has no account of its users"
    return Assessment(
        NAME,
        [Finding.of(NAME, VALID, summary)],
        {**evidence, "node_names": nodes.names} if nodes.names else evidence,
        examined=Examined(sum(user_class.recorded.started for user_class in classes), "users"),
        not_checked=(*_never_ran(classes), *_restarted(case), *nodes.unchecked(), *withheld_responses(latency)),
        observations=observations,
    )


def _of_deviation(case: Case, deviation: Deviation) -> Observation:
    kind = DIFFERENT_LOAD if deviation.share > MAX_MISSING_SHARE else UNEVEN_LOAD
    text = f"{deviation}, which changed the load"
    if deviation.classes:
        text += f" of {deviation.classes[0]}" + ", the most affected class," * bool(deviation.classes[1:])
    text += f" by {deviation.share:.1%}"
    observation = Observation(kind, "", text, deviation.first_s * NS_PER_S, (deviation.last_s + 1) * NS_PER_S)
    accounts = case.latency.evidence.load.classes if case.latency else {}
    if deviation.is_excess or not (waiting := [name for name, account in accounts.items() if account.waiting]):
        return observation
    feeds = empty_feeds(case.info.load, case.latency, waiting, deviation.first_s, deviation.last_s)
    return feeds.explain_observation(observation)


def _of_tasks(classes: Sequence[ClassLoad]) -> Iterator[Observation]:
    for name in sorted({name for user_class in classes for name in user_class.recorded.unrunnable}):
        yield Observation(UNRUNNABLE_TASK, name, f"{name} never ran: Locust cannot run `async def` or `yield`")


def _of_users(case: Case, classes: Sequence[ClassLoad]) -> Iterator[Observation]:
    short = [row for row in classes if row.gave_up or row.idle or row.without_row]
    tolerances = tolerate_options("early-end", [row.name for row in short])
    for row in short:
        reasons = _reasons(row.gave_up + row.without_row) + _reasons(row.idle, "sent nothing more")
        text = _describe_ends(reasons, f"{grouped(row.recorded.started)} {row.name} users")
        kind = STOPPED_USERS if row.missing_share > MAX_MISSING_SHARE else FEWER_USERS
        mostly_lack_rows = row.without_row.total() > (row.gave_up + row.idle).total()
        remedy = remedy_for_feeds(case.info.load) if mostly_lack_rows else SEE_EXAMPLES
        yield Observation(kind, row.name, text, next_step=f"{remedy}; if fewer users are intended, add {tolerances}")


def _of_visits(case: Case, classes: Sequence[ClassLoad]) -> Iterator[Observation]:
    """Report the failed visits that no fault explains. Load is missing if visitors left before their task."""
    for user_class in (user_class for user_class in classes if user_class.recorded.visit_ends):
        recorded, accounting, ends = user_class.recorded, Accounting(case), Counter[UserEnd]()
        for end, count in recorded.visit_ends.items():
            failure = Observation(FAILED_REQUESTS, user_class.name, "", end.second * NS_PER_S)
            if end.cause in _WHY_ENDED and not (user_class.has_run_tasks and accounting.fault_behind(failure)):
                ends[end] = count
        if not ends:
            continue
        missing = sum(count for end, count in ends.items() if not end.tasks)
        kind = STOPPED_USERS if missing > MAX_MISSING_SHARE * recorded.visits else FEWER_USERS
        text = _describe_ends(_reasons(ends), f"{grouped(recorded.visits)} visitors of {user_class.name}")
        yield Observation(kind, user_class.name, text)


def _of_missing_rows(case: Case, classes: Sequence[ClassLoad]) -> Iterator[Observation]:
    """A feed may end a load of users, but a rate or a number of iterations still asks for the remaining tasks."""
    groups = {name: group for group in case.info.load.profile.groups for name in group.classes}
    for user_class in classes:
        recorded, group = user_class.recorded, groups.get(user_class.name)
        is_asked = group and (group.iterations or (group.rate and (recorded.visits or not group.is_common)))
        begun = recorded.visits or user_class.task_count
        if is_asked and recorded.without_row > MAX_MISSING_SHARE * begun:
            feeds = name_some(sorted(recorded.refused_rows)) if recorded.refused_rows else "a feed"
            work = plural(begun, "visit" if recorded.visits else "task")
            text = f"{grouped(recorded.without_row)} of {work} of {user_class.name} got no row of {feeds}"
            tolerance = tolerate_options("early-end", [user_class.name])
            step = f"{remedy_for_feeds(case.info.load)}; if that is intended, add {tolerance}"
            yield Observation(STOPPED_USERS, user_class.name, text, next_step=step)


def _reasons(ends: Counter[UserEnd], stopped: str = "stopped") -> Counter[str]:
    reasons: Counter[str] = Counter()
    for end, count in ends.items():
        cause = EndCause.FAILED_REQUEST if end.cause is EndCause.FAILED_TASK and not end.tasks else end.cause
        where = f" ({end.line})" if end.line not in ("", BETWEEN_TASKS) else ""
        reasons[_WHY_ENDED[cause].format(stopped=stopped, detail=end.detail) + where] += count
    return reasons


def _describe_ends(reasons: Counter[str], out_of: str) -> str:
    ((reason, count),) = reasons.most_common(1)
    text = f"{grouped(count)} of {out_of} {reason}"
    if others := reasons.total() - count:
        text += f", and {grouped(others)} more were missing for other reasons"
    return text


def _of_unused_users(classes: Sequence[ClassLoad]) -> Iterator[Observation]:
    for row in (row for row in classes if row.unused):
        text = f"{grouped(row.unused)} of {grouped(row.recorded.started)} {row.name} users sent no request in any task"
        yield Observation(FEWER_USERS, row.name, text)


def _of_ramp(case: Case, classes: Sequence[ClassLoad], workers: Sequence[WorkerLoad]) -> Iterator[Observation]:
    load, users = case.info.load, peak_users(row for row in classes if not row.has_load)
    is_known = classes and all(worker.is_complete for worker in workers) and not load.lost_workers
    if is_known and users < (1 - MAX_MISSING_SHARE) * load.ramp_target_users:
        text = f"the ramp reached only {grouped(users)} of {plural(load.ramp_target_users, 'user')}"
        yield Observation(FEWER_USERS, "", text, next_step="raise the spawn rate (-r) or the run time")


def _never_ran(classes: Sequence[ClassLoad]) -> Iterator[str]:
    for user_class in classes:
        recorded = user_class.recorded
        if not recorded.started:
            yield f"the user class {user_class.name}: it got no user"
        elif not recorded.tasks and not user_class.succeeded:
            yield f"the user class {user_class.name}: it ran no task"
        elif silent := user_class.silent_tasks:
            yield f"the tasks of {user_class.name} that reported no request: {name_some(silent, _TASKS_NAMED)}"
        if names := [name for name, count in user_class.tasks_run.items() if not count]:
            yield f"the tasks of {user_class.name} that never ran: {name_some(names, _TASKS_NAMED)}"


def _restarted(case: Case) -> Iterator[str]:
    if users := [plural(count, f"{name} user") for name, count in case.info.load.restarted_users]:
        yield f"whether users of unreachable workers had finished before others started them again: {name_some(users)}"


def _figures(user_class: ClassLoad) -> dict[str, Any]:
    connections = user_class.recorded.connections
    visits = {"begun": user_class.recorded.visits, "ended_early": user_class.recorded.visit_ends.total()}
    tasks = [{"task": name, "runs": count} for name, count in user_class.tasks_run.items()]
    service: dict[str, Any] = {}
    if user_class.recorded.has_service:
        tasks = [row | user_class.ends_by_task.get(str(row["task"]), TaskEnds())._asdict() for row in tasks]
        service = {"active": user_class.active, "idle": user_class.idle.total()}
        service |= {"without_row": user_class.without_row.total(), "task_ends": user_class.task_ends._asdict()}
    return {
        "name": user_class.name,
        "asked": user_class.asked,
        "started": user_class.recorded.started,
        "finished": user_class.finished,
        "gave_up": user_class.gave_up.total(),
        # A list, because redaction would hide the value of a key such as "refresh_token".
        "tasks": tasks,
        **service,
        "succeeded": user_class.succeeded,
        "failed": user_class.failed,
        **({"visits": visits} if user_class.recorded.visits else {}),
        **({"connections": connection_figures(connections)} if connections.opened else {}),
    }
