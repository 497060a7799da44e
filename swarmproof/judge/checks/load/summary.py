"""The line `load` of a result: the account of the load in words."""

from collections.abc import Iterator, Sequence

from swarmproof.core.listing import name_some
from swarmproof.judge.checks.delivery.account import ClassLoad, WorkerLoad, peak_users
from swarmproof.judge.checks.delivery.deviations import (
    MAX_MISSING_SHARE,
    surplus_arrivals,
    user_deviations,
)
from swarmproof.judge.verdict import grouped, plural
from swarmproof.records.loads.demand import constant_rate, peak_rate
from swarmproof.records.loads.outcome import GroupOutcome
from swarmproof.records.loads.profile import COMMON
from swarmproof.records.run.load_info import LoadInfo, StoredQueue


def _describe_visits(classes: Sequence[ClassLoad]) -> Iterator[str]:
    if visits := sum(user_class.recorded.visits for user_class in classes):
        early = sum(user_class.recorded.visit_ends.total() for user_class in classes)
        counts = {"failed": sum(row.recorded.failed_visits.total() for row in classes), "stopped partway": early}
        details = ", ".join(f"{grouped(count)} {text}" for text, count in counts.items() if count)
        yield plural(visits, "visit") + (f" ({details})" if details else "")


def _describe_tasks(classes: Sequence[ClassLoad]) -> Iterator[str]:
    looping = [row for row in classes if not row.recorded.visits]
    tasks, failed = sum(row.task_count for row in looping), sum(row.task_ends.failed for row in looping)
    empty = sum(row.task_ends.sent_nothing for row in looping if row.reports_work or row.idle)
    rowless = sum(row.recorded.empty_for_queues for row in looping if row.reports_work)
    if tasks < sum(sum(row.tasks_run.values()) for row in looping):  # the ends are those of the sequences' steps
        parts = {f"{plural(failed, 'step')} failed": failed, f"{plural(empty, 'step')} sent nothing": empty}
    else:
        parts = {f"{grouped(failed)} failed": failed, f"{grouped(empty - rowless)} more sent nothing": empty - rowless}
        tasks -= empty
    details = ", ".join(text for text, count in parts.items() if count)
    if tasks or details:
        yield plural(tasks, "task") + (f" ({details})" if details else "")


def _describe_workers(workers: Sequence[WorkerLoad], load: LoadInfo) -> str:
    recorded = sum(worker.held is not None for worker in workers)
    changes = {
        "joined late": load.joined_workers,
        "left early": load.left_workers,
        "lost, whose last requests are missing": load.lost_workers,
    }
    details = ", ".join(f"{grouped(len(names))} {what}" for what, names in changes.items() if names)
    text = f"{'' if recorded == len(workers) else f'{recorded} of '}{plural(len(workers), 'worker')}"
    return text + (f" ({details})" if details else "")


def describe_load(classes: Sequence[ClassLoad], workers: Sequence[WorkerLoad], load: LoadInfo) -> str:
    """Sum up the account, as in `5 of 20 users ran 412 tasks (3 failed) on 2 workers; 15 users gave up`."""
    if not (active := [user_class for user_class in classes if user_class.recorded.started]):
        return ""
    text = _describe_work(classes, active, _asked_users(classes, load, has_workers=bool(workers)))
    parts = [
        f"{text} on {_describe_workers(workers, load)}" if workers else text,
        *describe_schedules(classes, load),
        *(f"the queue {queue.name} had {describe_queue(queue)}" for queue in load.queues),
        *_describe_cut_tasks(active, load),
        *_describe_ended_users(active),
        *_describe_deviations(classes, load),
    ]
    if silent := [row.name for row in active if row.silent_tasks and not (row.works_in_tasks or row.is_holding)]:
        parts.append(f"the tasks of {name_some(silent)} reported no request")
    return "; ".join(parts)


def _asked_users(classes: Sequence[ClassLoad], load: LoadInfo, *, has_workers: bool) -> int:
    users = peak_users(row for row in classes if not row.has_load)
    if has_workers:  # while users move between workers, some are counted twice
        users = min(users, load.target_users or users)
    return users + sum(row.asked for row in classes if row.has_load)


def _describe_work(classes: Sequence[ClassLoad], active: Sequence[ClassLoad], users: int) -> str:
    """Say how many of the `users` worked, and what they ran. `active` are the classes that started a user."""
    working = sum(min(row.asked, row.active) for row in classes)
    has_visits = any(user_class.recorded.visits for user_class in active)  # each visit has a new user
    who = f"{grouped(working)} of " * (working < users and not has_visits) + plural(users, "user")
    if classes[1:]:
        who += f" in {'' if len(active) == len(classes) else f'{len(active)} of '}{len(classes)} classes"
    if starting := sum(user_class.recorded.in_on_start for user_class in active if not user_class.is_holding):
        who += f" ({grouped(starting)} still in on_start at the end)"
    work = " and ".join([*_describe_visits(active), *_describe_tasks(active)])
    if has_visits:
        return f"{work} ran, with up to {who} at a time"
    return who + (f" ran {work}" if work else " got to work" if working < users else " started")


def _describe_ended_users(classes: Sequence[ClassLoad]) -> Iterator[str]:
    ended = {
        "finished": sum(user_class.finished for user_class in classes),
        "gave up": sum(user_class.gave_up.total() for user_class in classes),
        "idled after a failure": sum(user_class.idle.total() for user_class in classes),
        "got no row of a feed": sum(user_class.without_row.total() for user_class in classes),
    }
    return (f"{plural(number, 'user')} {what}" for what, number in ended.items() if number)


def _describe_deviations(classes: Sequence[ClassLoad], load: LoadInfo) -> Iterator[str]:
    yield from map(str, user_deviations({user_class.name: user_class.recorded for user_class in classes}, load))
    if restarted := sum(count for _, count in load.restarted_users):
        yield f"{plural(restarted, 'user')} of unreachable workers started again elsewhere"
    if surplus := surplus_arrivals(load):
        more = "more" if surplus > 0 else "fewer"
        yield f"the workers counted {plural(abs(surplus), f'{more} arrival')} than the schedule had"


def describe_queue(queue: StoredQueue) -> str:
    """Return the counts, as in `20 rows put, 15 taken, 5 left`."""
    text = f"{plural(queue.put, 'row')} put, {grouped(queue.taken)} taken"
    text += f" ({grouped(queue.cleaned_up)} by a clean-up)" * bool(queue.cleaned_up)
    text += f", {grouped(queue.left)} left"
    return text + f", {grouped(queue.lost)} held by lost workers" * bool(queue.lost)


def describe_schedules(classes: Sequence[ClassLoad], load: LoadInfo) -> Iterator[str]:
    """Say what each rate counted, and how much of the work was finished."""
    yield from _describe_rates(load)
    started = (group for group in load.profile.groups if group.after and not group.is_waiting)
    if starts := [f"{group.name} started at {group.start_s:.1f} s" for group in started]:
        yield name_some(starts)
    yield from _describe_iterations(classes, load)
    if lost := load.lost_tasks:
        yield f"{plural(lost, 'task')} of lost workers not repeated"


def _describe_rates(load: LoadInfo) -> Iterator[str]:
    rates = []
    for group in (group for group in load.profile.groups if group.rate):
        text = f"{'' if constant_rate(group) else 'up to '}{peak_rate(group):g} {group.rate_counts}/s"
        rates.append(f"{text} of {name_some(group.classes)}" if load.profile.groups[1:] else text)
    if rates:
        unsent = (load.dropped or 0) + (load.unissued or 0)
        is_short = unsent > MAX_MISSING_SHARE * ((load.issued or 0) + unsent)
        shortfall = f", but {grouped(unsent)} {load.rate_counts} never started" * is_short
        yield f"the planned rate was {name_some(rates)}{shortfall}"


def _describe_iterations(classes: Sequence[ClassLoad], load: LoadInfo) -> Iterator[str]:
    if counted := [group for group in load.profile.groups if group.iterations and load.outcomes]:
        finished = sum(load.outcomes.get(group.name, GroupOutcome()).finished for group in counted)
        names = {name for group in counted for name in group.classes}
        accounts = (row.recorded for row in classes if row.name in names)
        finished -= sum(min(account.queue_stops, account.empty_for_queues) for account in accounts)  # they only waited
        yield f"{grouped(finished)} of {plural(sum(group.iterations for group in counted), 'iteration')} done"


def _describe_cut_tasks(classes: Sequence[ClassLoad], load: LoadInfo) -> Iterator[str]:
    """Only the scheduler knows of a sequence that was stopped between its steps, and of a lost worker's tasks."""
    scheduled = {name: outcome.cut_off for name, outcome in load.outcomes.items()}
    recorded = sum(row.task_ends.cut_off for row in classes if not (row.has_load or row.is_holding))
    common = max(scheduled.pop(COMMON, 0), recorded)
    if cut := common + sum(scheduled.values()):
        yield f"{plural(cut, 'task')} {'was' if cut == 1 else 'were'} still running at the end"
