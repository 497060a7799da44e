"""The generator check: the load was what was asked for, and what it measured was the server, not itself."""

import json
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from swarmproof.core.message import SEE_REQUESTS, Message
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.case import Case
from swarmproof.judge.checks.accounting import Accounting
from swarmproof.judge.checks.delivery.deviations import MAX_MISSING_SHARE, surplus_arrivals
from swarmproof.judge.checks.delivery.dropped import drops_in_outages
from swarmproof.judge.checks.delivery.lag import (
    MAX_THROTTLED_SHARE,
    REMEDY_IF_HELD_UP,
    long_stalls,
    was_bottleneck,
    was_held_up,
)
from swarmproof.judge.checks.delivery.late_waking import LostTasks, lost_tasks
from swarmproof.judge.checks.delivery.lateness import large_lateness
from swarmproof.judge.checks.delivery.missed_arrivals import is_backlog, missed_arrivals
from swarmproof.judge.checks.delivery.queues import is_held_by_queue
from swarmproof.judge.checks.delivery.sizing import Sizing, advice_on_processes, size_load
from swarmproof.judge.checks.gaps import AVOID_SHORTAGE
from swarmproof.judge.checks.performance.evidence import blocked_text
from swarmproof.judge.finding import Finding
from swarmproof.judge.kinds import (
    DIFFERENT_LOAD,
    GENERATOR_TROUBLE,
    LAG,
    LAG_TOLERANCE,
    LOST_WORKER,
    NO_WORKER_LEFT,
    RETURNED_WORKER,
    SHORTAGE,
    SURPLUS_ARRIVALS,
    UNEVEN_LOAD,
    UNFINISHED_RUN,
    USER_LIMIT,
)
from swarmproof.judge.verdict import VALID, Examined, grouped, plural
from swarmproof.judge.weighing import apply_rulings
from swarmproof.records.measurements.evidence import LATE_UNMEASURED
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.offered import TASKS
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.observations import Observation
from swarmproof.records.run.phases import TERMINATED, Ending
from swarmproof.records.run.run_info import RunInfo

NAME = "generator"


_REASONS_NAMED = 3
_PATHS_NAMED = 10


@dataclass(frozen=True, slots=True, kw_only=True)
class _Delivery:
    """How far the generator sent what was due, and on time."""

    #: The dropped arrivals of the common rate, without those of classes with a `Load`.
    dropped: int
    #: Not empty if outages explain the dropped arrivals.
    drops_in_outages: list[Observation]
    #: Whether arrivals waited for the rows of a queue.
    lacks_rows: bool
    #: The arrivals that the workers issued beyond those that were due; negative if they issued fewer.
    surplus: int
    #: Describes the users that a call blocked, or "".
    blocked: str
    long_stalls: int
    #: The generator's share of the response times, if that is large.
    lateness_share: float | None
    lost_tasks: LostTasks | None


def assess(case: Case) -> Assessment | None:
    """The load generator dropped nothing, had what it needed, was not the bottleneck itself, and lost no worker."""
    load = case.info.load
    if not load:
        return None
    delivery, sizing = _delivery(case), size_load(load, case.latency, has_faults=bool(case.faults))
    # A finding has the subject of its first observation, so it has that of the lag only without other trouble.
    observations = (
        *(Observation.from_message(GENERATOR_TROUBLE, SHORTAGE, why) for why in _shortages(case)),
        *(Observation.from_message(GENERATOR_TROUBLE, "", why) for why in _troubles(case, delivery, sizing)),
        *_lag(case.info, sizing),
        *(() if delivery.lacks_rows else _of_backlog(case, sizing)),
        *delivery.drops_in_outages,
        *_of_workers(load, case.info.ending),
        *_of_surplus(load, delivery.surplus),
    )
    finding, not_checked = Finding.of(NAME, VALID, _reason(load, delivery)), tuple(_not_checked(load, delivery))
    result = Assessment(NAME, [finding], _evidence(case, delivery), examined=_examined(case), not_checked=not_checked)
    return apply_rulings(result, Accounting(case).rule_on(observations))


def _delivery(case: Case) -> _Delivery:
    load, latency = case.info.load, case.latency
    late = large_lateness(latency.measured()) if latency else None
    return _Delivery(
        dropped=load.dropped or 0,
        drops_in_outages=drops_in_outages(case) if load.all_dropped > 0 else [],
        lacks_rows=load.profile.common is not None and is_held_by_queue(case, load.profile.common),
        surplus=surplus_arrivals(load),
        blocked=blocked_text(latency.evidence) if latency is not None else "",
        long_stalls=len(long_stalls(latency)),
        lateness_share=late.share if late else None,
        lost_tasks=lost_tasks(latency, load) if latency else None,
    )


def _troubles(case: Case, delivery: _Delivery, sizing: Sizing) -> Iterator[Message]:
    """Describe each way, other than lag and shortages, in which the generator failed to send or to measure the load."""
    load = case.info.load
    if delivery.dropped > 0 and not (delivery.drops_in_outages or delivery.lacks_rows):
        counted = (load.issued or 0) + delivery.dropped + (load.unissued or 0)
        due = plural(max(load.due or 0, counted), load.rate_counts.removesuffix("s"))
        yield missed_arrivals(case, sizing, f"{grouped(delivery.dropped)} of {due} could not start in time")
    if load.rate_counts == TASKS and not delivery.lacks_rows:
        yield from _of_tasks(case)
    elif load.profile.class_groups:
        yield from _of_unmeasured_lateness(case)
    if load.unsent_files:
        yield Message(
            f"the workers looked for {_some(load.unsent_files)}, which this machine has and they were not sent",
            f"add what they need to [load]: files = {json.dumps(list(load.unsent_files), ensure_ascii=False)}",
        )
    if delivery.surplus < 0 and not load.planned_users:
        yield Message(_issued_and_due(load))


def _of_surplus(load: LoadInfo, surplus: int) -> Iterator[Observation]:
    if surplus > 0:
        yield Observation(SURPLUS_ARRIVALS, "", _issued_and_due(load))
    elif surplus < 0 and load.planned_users:  # the workers changed
        is_different = -surplus > MAX_MISSING_SHARE * (load.due or 0)
        yield Observation(DIFFERENT_LOAD if is_different else UNEVEN_LOAD, "", _issued_and_due(load))


def _issued_and_due(load: LoadInfo) -> str:
    return f"the workers issued {grouped(load.issued or 0)} {load.rate_counts} where {grouped(load.due or 0)} were due"


def _evidence(case: Case, delivery: _Delivery) -> dict[str, Any]:
    load, known = case.info.load, (case.latency or LatencyStore()).evidence
    always = {"lost_workers": len(load.lost_workers), "dropped": load.all_dropped, "hub_lag_p99_s": load.hub_lag_p99_s}
    if_any = {
        "idle_users": dict(known.idle),
        "refused_by_this_machine": dict(known.refused),
        "surplus_arrivals": delivery.surplus,
        "blocked_users": sum(count for count, _ in known.blocked.values()) if delivery.blocked else 0,
        "long_stalls": delivery.long_stalls,
        "lateness_share": round(delivery.lateness_share or 0, 2),
        "lost_task_share": delivery.lost_tasks and round(delivery.lost_tasks.share, 2),
    }
    return {**always, **load.generator_figures(), **{name: value for name, value in if_any.items() if value}}


def _not_checked(load: LoadInfo, delivery: _Delivery) -> Iterator[str]:
    if load.unfetched_files:
        yield f"files that remote workers wrote, which are not fetched: {_some(load.unfetched_files)}"
    if delivery.surplus > 0:
        why = ", and a worker's share was reassigned while it was cut off" if load.returned_workers else ""
        yield f"the requested rate, which was exceeded: {_issued_and_due(load)}{why}"
    if delivery.blocked:
        yield delivery.blocked
    if delivery.drops_in_outages:
        yield f"the response times of {_kept_by_outage(delivery.dropped)}"


def _reason(load: LoadInfo, delivery: _Delivery) -> str:
    """Return the sentence for a generator against which nothing counts."""
    advice = load.generator_advice
    if delivery.lacks_rows:
        return "arrivals waited for the rows of a queue, which the check `load` judges"
    if delivery.drops_in_outages:
        return f"the generator dropped only {_kept_by_outage(delivery.dropped)}" + (f", but {advice}" if advice else "")
    if load.all_dropped > delivery.dropped:
        return "classes with a Load dropped arrivals, which the check `load` reports"
    if delivery.lost_tasks:
        return f"the generator {delivery.lost_tasks.text}"
    if advice:
        return f"no arrival was dropped{'' if load.lost_workers else ' and no worker lost'}, but {advice}"
    return _punctuality(load, delivery.long_stalls, is_often_late=delivery.lateness_share is not None)


def _kept_by_outage(dropped: int) -> str:
    return f"{plural(dropped, 'arrival')} that an outage kept from being sent"


def _punctuality(load: LoadInfo, stalls: int, *, is_often_late: bool) -> str:
    """Say that the generator kept up only if no other line of the result says that it was late."""
    who = "the remaining workers" if load.lost_workers else "the generator"
    if is_often_late:
        how = "sent the load, but with delays that are a large part of the response times"
    elif stalls:
        how = f"sent the load, with {plural(stalls, 'stall')}"
    elif load.measured_lagged_seconds:
        how = "sent the load, at times late"
    else:
        return f"{who} kept up" + ("" if load.lost_workers else " and no worker was lost")
    return f"{who} {how}" + ("" if load.lost_workers else "; no worker was lost")


def remedy_for_lag(info: RunInfo, sizing: Sizing) -> str:
    if info.load.stalls and info.load.stalls.blocking_call:
        return "use a client that cooperates with gevent, or make that call in gevent.get_hub().threadpool"
    for_processes = advice_on_processes(sizing, info)
    if was_held_up(info.load):
        return f"{REMEDY_IF_HELD_UP}; then {for_processes}" if for_processes else REMEDY_IF_HELD_UP
    if for_processes:
        return for_processes
    if sizing.cores:
        how = "with stages" if info.load.profile.class_groups else "-r"
        return f"start the users more slowly ({how}), {REMEDY_IF_HELD_UP}"
    return "lower the load, give the generator idle cores and more workers, or remove calls that block it"


def _lag(info: RunInfo, sizing: Sizing) -> Iterator[Observation]:
    load = info.load
    if (throttled := load.generator_throttled_share or 0.0) > MAX_THROTTLED_SHARE:
        text = f"a worker's CPU limit stopped it for {throttled:.0%} of the time, which is part of the response times"
        step = "raise `cpu_limit` in [load.kubernetes], or add workers"
        yield Observation(GENERATOR_TROUBLE, LAG, text, next_step=step)
    if was_bottleneck(load):
        lag_s, share = load.hub_lag_p99_s or 0.0, load.generator_cpu_share
        why = f"it was up to {lag_s:.2f} s late" + (f", and used {share:.0%} of a core" if share else "")
        if load.stalls and load.stalls.blocking_call:
            why = f"a call in {load.stalls.blocking_call} blocked all users for up to {load.hub_lag_max_s or 0:.1f} s"
        elif was_held_up(load):
            why = f"it was held up for up to {lag_s:.2f} s, although it used only {share:.0%} of a core"
        text = f"the generator itself was the bottleneck: {why}"
        step = f"{remedy_for_lag(info, sizing)}; to accept the delays, add --tolerate {LAG_TOLERANCE}"
        yield Observation(GENERATOR_TROUBLE, LAG, text, next_step=step)


def _some(paths: Sequence[str]) -> str:
    return ", ".join(paths[:_PATHS_NAMED]) + (" and more" if len(paths) > _PATHS_NAMED else "")


def _of_backlog(case: Case, sizing: Sizing) -> Iterator[Observation]:
    """Describe the arrivals that still waited at the end, and were not yet late enough to be dropped."""
    load = case.info.load
    unissued = load.unissued or 0
    due = (load.issued or 0) + (load.dropped or 0) + unissued
    length_s = ((load.end_ns or 0) - (load.start_ns or 0)) / 1e9
    if length_s <= 0 or not is_backlog(case, unissued, due / length_s, length_s):
        return
    text = f"{grouped(unissued)} of {grouped(due)} due {load.rate_counts} had not started when the load ended"
    # In a rate of requests, each one shows its own wait. So a missed limit stands; see `why_throttled` for others.
    kind = GENERATOR_TROUBLE if load.rate_counts == TASKS else USER_LIMIT
    if kind == GENERATOR_TROUBLE or unissued > MAX_MISSING_SHARE * due:
        yield Observation.from_message(kind, "", missed_arrivals(case, sizing, text))


def _of_tasks(case: Case) -> Iterator[Message]:
    """Describe each way in which the lateness of tasks is missing from the response times."""
    load = case.info.load
    issued = load.issued or 0
    if (load.tasks_without_request or 0) >= issued:
        text = f"none of the {grouped(issued)} scheduled tasks reported a request" if issued else "no task was started"
        yield Message(text, SEE_REQUESTS, details=text)
    else:
        yield from _of_unmeasured_lateness(case)


def _of_unmeasured_lateness(case: Case) -> Iterator[Message]:
    if case.latency is not None and (late := case.latency.evidence.activity[LATE_UNMEASURED].total()):
        yield Message(f"{grouped(late)} tasks started late in a user class that reported no request")


def _of_workers(load: LoadInfo, ending: Ending) -> Iterator[Observation]:
    if lost := load.lost_workers:
        who, about = f"{len(lost)} workers were" if lost[1:] else "1 worker was", load.unsalvaged_requests_about
        gap = (
            f"the requests after the last report (one report had about {grouped(about)})"
            if about
            else "the last requests"
        )
        text = f"{who} lost, so the results lack {gap}"
        if tasks := load.lost_tasks:
            text = f"{who} lost, so the results lack up to {plural(tasks, 'task')}, which no other worker repeated"
        yield Observation(NO_WORKER_LEFT if load.lost_last_worker else LOST_WORKER, ", ".join(lost), text)
    for worker in load.returned_workers:
        yield Observation(RETURNED_WORKER, worker, f"the worker {worker} was cut off from the master for a time")
    if load.role and load.start_ns is not None and load.end_ns is None and ending.cause != TERMINATED:
        text = "the end of the load is not recorded: its process was killed, still runs, or could not write the records"
        yield Observation(UNFINISHED_RUN, "", text)


def _examined(case: Case) -> Examined:
    if case.latency is None:
        return Examined(0, "requests")
    span = case.latency.span()
    return Examined(sum(case.latency.outcomes()[:3]), "requests", from_s=0.0, to_s=round(span.end_s - span.begin_s, 3))


def _shortages(case: Case) -> list[Message]:
    """Describe the users that could not run, and the resources that this machine ran out of."""
    if case.latency is None:
        return []
    known = case.latency.evidence
    shortages = []
    if known.idle:
        why = "; ".join(list(known.idle)[:_REASONS_NAMED])
        text = f"{grouped(known.idle.total())} users never ran ({why})"
        shortages.append(Message(text, "remove that obstacle, or use fewer users", details=text))
    if known.refused:
        what = " and ".join(
            f"{name} {'once' if count == 1 else f'{grouped(count)} times'}"
            for name, count in known.refused.most_common()
        )
        text = f"the load generator ran out of {what}"
        shortages.append(Message(text, AVOID_SHORTAGE, details=text))
    return shortages
