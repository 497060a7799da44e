"""Load that was not delivered cannot help a limit: tasks that hung, and arrivals that sent nothing."""

import math
from collections import Counter
from collections.abc import Iterator
from typing import Final, NamedTuple

from swarmproof.core.listing import name_some
from swarmproof.core.message import SERVER_LOG, Message
from swarmproof.core.units import US_PER_S
from swarmproof.judge.checks.delivery.deviations import MAX_MISSING_SHARE
from swarmproof.judge.kinds import EMPTY_ARRIVALS, EMPTY_TOLERANCE, UNFINISHED_TOLERANCE
from swarmproof.judge.limit_language.limit_names import find_request
from swarmproof.judge.limit_language.limits import BEFORE, Limit, Stretch
from swarmproof.judge.limit_language.selectors import Selection, is_each, selection_for, selection_of
from swarmproof.judge.wording import grouped, plural
from swarmproof.records.loads.profile import TASKS, LoadGroup
from swarmproof.records.measurements.evidence import BLOCKED_AFTER_S
from swarmproof.records.measurements.histogram import Histogram, merge
from swarmproof.records.measurements.latency import FAILED, OK, RESPONSE, LatencyStore
from swarmproof.records.measurements.latency_pages import histogram_of
from swarmproof.records.measurements.load_account import ClassAccount
from swarmproof.records.measurements.metric_store import HUNG_FACTOR
from swarmproof.records.measurements.sender_pages import Source
from swarmproof.records.measurements.task_times import TaskEnds, TaskScope, split_operation, whole_tasks
from swarmproof.records.run.observations import Observation, split_tolerance, tolerate_options
from swarmproof.records.run.run_info import RunInfo

_USUAL_PERCENT: Final = 99
#: The releases that recorded which tasks sent nothing, but not whether those had called `interrupt()`.
_WITHOUT_INTERRUPTS: Final = ("0.5.0", "0.6.0")


def why_tasks_may_miss(store: LatencyStore, info: RunInfo, limit: Limit) -> Message | None:
    """Return why a limit that its tasks keep is unknown, however their users were scheduled and stopped."""
    selection = selection_of(store, limit.operation)
    if not (selection and selection.is_task) or limit.phase == BEFORE:
        return None
    if all(is_tolerated(info, UNFINISHED_TOLERANCE, name) for name in selection.classes):
        return None
    seconds = limit.stage.seconds if limit.stage else None
    outcomes, option = (
        selection.store.outcomes(*_period(seconds)),
        tolerate_options(UNFINISHED_TOLERANCE, selection.classes),
    )
    if not outcomes[OK] + outcomes[FAILED] and not (seconds and limit.statistic.is_amount and _has_ended(selection)):
        step = f"run longer or add --stop-timeout; if the task is meant never to end, add {option}"
        return Message("no run of the task came to its end", step)
    hung = _hung_runs(selection.store, seconds)
    if not hung.total or _are_negligible(hung, selection, limit):
        return None
    return Message(
        f"{plural(hung.total, 'task')} had not ended after up to {hung.max_us / US_PER_S:.1f} s, "
        "far beyond the usual length",
        f"look up what they waited for in {SERVER_LOG}; if they are meant to take so long, add {option}",
    )


def _period(seconds: Stretch | None) -> tuple[None, int | None, int | None]:
    """Return the arguments that ask a store about all its operations in a stage, or in the whole run."""
    first, stop = seconds or (None, None)
    return None, first, stop


def _has_ended(selection: Selection) -> bool:
    return any(selection.store.outcomes()[outcome] for outcome in (OK, FAILED))


def hung_after_us(ended: Histogram) -> float:
    """Return from when on a task or a request has hung, given the times of those that ended."""
    return max(HUNG_FACTOR * ended.percentile_us(_USUAL_PERCENT), ended.max_us, BLOCKED_AFTER_S * US_PER_S)


def _hung_runs(tasks: LatencyStore, stage: Stretch | None) -> Histogram:
    """Return how long the runs that hung had lasted. A task that has never completed has no usual length."""
    found = []
    for name, cut in tasks.rows.unanswered.items():
        if (ended := tasks.rows.totals[name]).outcomes[OK]:
            least_us = hung_after_us(ended.histogram(RESPONSE))
            if stage is None:
                found.append(cut.histogram(RESPONSE).above(least_us))
                continue
            for sender, _ in (source for source in tasks.sources() if source[1] == name):
                for at_s, row in tasks.rows.by_sender[sender][name].unanswered:
                    if at_s >= stage[0]:  # only those that had begun by the stage's end
                        begun_us = (at_s + 1 - stage[1]) * US_PER_S
                        found.append(histogram_of([row], RESPONSE).above(max(least_us, begun_us)))
    return merge(found)


def _are_negligible(hung: Histogram, selection: Selection, limit: Limit) -> bool:
    """Whether the limit has room for them. A user that hangs runs no more tasks, so they are also weighed by time."""
    tasks, seconds = selection.store, limit.stage.seconds if limit.stage else None
    ok, failed, unknown, _ = tasks.outcomes(*_period(seconds))
    if limit.is_upper and limit.statistic.is_ratio:
        share, bad = limit.value, failed * limit.statistic.counts_failures
    elif limit.bounds_waits:
        times = tasks.histogram(None, RESPONSE, *seconds or ())
        slow = max(times.above(limit.value * US_PER_S).total - hung.above(limit.value * US_PER_S).total, 0)
        share, bad = limit.statistic.unsampled_share, slow if limit.statistic.ignored_share else 0
    else:
        share, bad = MAX_MISSING_SHARE, 0
    accounts = tasks.evidence.load.classes
    users_s = sum(_total(accounts[name].running, seconds) for name in selection.classes if name in accounts)
    hung_s = min(hung.sum_us / US_PER_S, hung.total * len(range(*seconds)) if seconds else math.inf)
    return bad + hung.total < share * (ok + failed + unknown) and hung_s < share * users_s


def _total(by_second: Counter[int], seconds: Stretch | None) -> int:
    return sum(by_second[at_s] for at_s in range(*seconds)) if seconds else by_second.total()


class EmptyArrivals(NamedTuple):
    """A class that sent nothing for some arrivals of a rate, of which over a tenth were empty in all."""

    user_class: str
    empty: int
    arrivals: int
    #: The empty tasks, the most frequent first.
    tasks: list[str]
    has_workers: bool

    @property
    def text(self) -> str:
        share = f"{grouped(self.empty)} of {plural(self.arrivals, 'arrival')} of {self.user_class}"
        return f"{share} sent no request" + f" (in {name_some(self.tasks, 2)})" * bool(self.tasks)

    @property
    def why(self) -> Message:
        option = tolerate_options(EMPTY_TOLERANCE, [self.user_class])
        hint = " (workers share no variables)" * self.has_workers
        return Message(self.text, f"see why its tasks return early{hint}; if that is intended, add {option}")

    def observation(self) -> Observation:
        return Observation(EMPTY_ARRIVALS, self.user_class, self.text, next_step=self.why.next_step)

    def concerns(self, store: LatencyStore, limit: Limit) -> bool:
        """Whether the limit is on requests or tasks of this class."""
        if not limit.statistic.is_of_samples:
            return False
        if selection := selection_for(store, limit):
            return self.user_class in (selection.classes or [selection.selector.task])
        if limit.operation is None or is_each(store, limit):
            return True
        return find_request(store, limit.operation) in store.evidence.load.classes[self.user_class].requests


def empty_arrivals(store: LatencyStore, info: RunInfo, stage: Stretch | None = None) -> Iterator[EmptyArrivals]:
    """Yield those that the user does not tolerate. In a rate of requests, a task that sends none uses no arrival."""
    for group in (group for group in info.load.profile.groups if group.rate_counts == TASKS):
        rows = [
            _arrivals_of(store, info, group, name, stage) for name in group.classes if name not in group.unscheduled
        ]
        if sum(row.empty for row in rows) > MAX_MISSING_SHARE * sum(row.arrivals for row in rows):
            yield from (row for row in rows if row.empty)


def empty_arrivals_for(store: LatencyStore, info: RunInfo, limit: Limit) -> list[EmptyArrivals]:
    """Return those that concern one limit."""
    found = empty_arrivals(store, info, limit.stage.seconds if limit.stage else None)
    return [one for one in found if one.concerns(store, limit)]


def _arrivals_of(
    store: LatencyStore, info: RunInfo, group: LoadGroup, name: str, stage: Stretch | None
) -> EmptyArrivals:
    """Count the arrivals of one class, and those of them that were empty."""
    measured = store.measured()
    runs = measured.task_runs
    sources = _runs_of_arrivals(group, runs.sources(name))
    is_missing = store.evidence.load.is_attributed(name) and not is_tolerated(info, EMPTY_TOLERANCE, name)
    arrivals, empty = sum(measured.restricted_to(sources, of=runs).outcomes(*_period(stage))), Counter[str]()
    for source in sources if is_missing else ():
        arrivals += (empty_runs := _empty_runs(measured, source, stage))
        if not _may_only_interrupt(store, info, name, task := split_operation(source[1])[1]):
            empty[task] += empty_runs
    tasks = [task for task, count in empty.most_common() if task and count]
    # The check `load` judges those for which a queue had no row.
    account = store.evidence.load.classes.get(name) or ClassAccount()
    rowless = min(account.empty_for_queues, sum(_total(use.misses, stage) for use in account.queues.values()))
    return EmptyArrivals(name, max(empty.total() - rowless, 0), arrivals, tasks, bool(info.load.worker_counts))


def _may_only_interrupt(store: LatencyStore, info: RunInfo, user_class: str, task: str) -> bool:
    """Whether a task of an older run, which could not pass its arrival on, may only ever have left its task set."""
    account = store.evidence.load.classes[user_class]
    ends = TaskEnds(*account.task_ends.get(task, ()))
    if ends.completed or ends.failed or not ends.sent_nothing:
        return False
    if info.load.versions.get("swarmproof") in _WITHOUT_INTERRUPTS:
        return True
    return account.empty_interrupts[task] >= ends.sent_nothing


def _empty_runs(store: LatencyStore, source: Source, stage: Stretch | None) -> int:
    if stage is None or not store.empty_task_runs[source]:
        return store.empty_task_runs[source] - store.passed_on_runs[source]
    outcomes = store.restricted_to([source], of=store.task_runs).outcomes(None, *stage)
    return max(_total(store.ended_task_runs[source], stage) - outcomes[OK] - outcomes[FAILED], 0)


def _runs_of_arrivals(group: LoadGroup, sources: list[Source]) -> list[Source]:
    """Under `--rate` alone, each step of a sequence takes an arrival."""
    scopes = {source: split_operation(source[1])[0] for source in sources}
    if group.is_common and not group.iterations and TaskScope.VISIT not in scopes.values():
        return [source for source in sources if scopes[source].is_of_function]
    return whole_tasks(sources)


def is_tolerated(info: RunInfo, tolerance: str, subject: str) -> bool:
    return any(split_tolerance(text) in ((tolerance, None), (tolerance, subject)) for text in info.tolerate)
