"""Compares the work of each `Load`, and of `--iterations`, with what it asked for."""

import math
from collections.abc import Iterator
from typing import Any

from swarmproof.core.message import SERVER_LOG, Message
from swarmproof.judge.case import Case
from swarmproof.judge.checks.delivery.deviations import MAX_MISSING_SHARE
from swarmproof.judge.checks.delivery.dropped import arrivals_in_outages, drops_in_outages
from swarmproof.judge.checks.delivery.empty_feeds import empty_feeds
from swarmproof.judge.checks.delivery.missed_arrivals import is_backlog, missed_arrivals
from swarmproof.judge.checks.delivery.queues import is_held_by_queue, why_starved
from swarmproof.judge.checks.delivery.sizing import UTILIZATION, advice_on_processes, size_load
from swarmproof.judge.checks.delivery.undelivered import is_tolerated
from swarmproof.judge.kinds import (
    ABSENT_CLASS,
    CUT_TASKS,
    DIFFERENT_LOAD,
    FEWER_USERS,
    MISSED_ARRIVALS,
    STOPPED_USERS,
    UNEVEN_LOAD,
    UNFINISHED_TOLERANCE,
    UNFINISHED_WORK,
    USER_LIMIT,
)
from swarmproof.judge.kinds.table import kind_of
from swarmproof.judge.outages.detection import RELAPSE_S
from swarmproof.judge.verdict import grouped, lasting, plural
from swarmproof.records.derived.shape_classes import absent_classes
from swarmproof.records.loads.demand import arrivals_until, last_change_s, peak_rate
from swarmproof.records.loads.outcome import Ending, GroupOutcome
from swarmproof.records.loads.profile import LoadGroup
from swarmproof.records.loads.wording import awaited_names
from swarmproof.records.measurements.histogram import merge
from swarmproof.records.measurements.latency import SERVICE, Abandoned
from swarmproof.records.measurements.load_account import ClassAccount
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.load_kinds import EARLY_END
from swarmproof.records.run.observations import Observation

_OR_TOLERATE = f"or add --tolerate {UNFINISHED_TOLERANCE}"
_REPLACE_SHAPE = (
    "Locust changes classes only with the number of users; replace the shape with Load(users=..., start=...)"
)


def observations_of_schedules(case: Case) -> Iterator[Observation]:
    """The check `generator` covers the arrivals of `--rate`, and a load that never recorded its end."""
    load = case.info.load
    for name in load.unstarted_shape_classes:
        text = f"the load shape asked for {name}, but Locust started no such user"
        yield Observation(UNFINISHED_WORK, name, text, next_step=_REPLACE_SHAPE)
    for absence in absent_classes(load, case.latency.evidence.load.classes) if case.latency else ():
        for name in (name for name in absence.absent if name not in load.unstarted_shape_classes):
            period = f"from {absence.begin_s:.0f} s to {absence.end_s:.0f} s"
            text = f"Locust ran no {name} user {period}, when the load shape asked for that class"
            yield Observation(ABSENT_CLASS, name, text, next_step=_REPLACE_SHAPE)
    for group in load.profile.groups if load.end_ns else ():
        if group.iterations or not group.is_common:
            yield from _Schedule(case, load, group).observations()


def why_throttled(case: Case) -> Message | None:
    """Say that the server was spared a part of its rate, so that no threshold was really tested."""
    load = case.info.load
    reasons = (_Schedule(case, load, group).why_throttled() for group in load.rate_groups)
    return why_starved(case) or next(filter(None, reasons), None)


def schedule_figures(load: LoadInfo) -> list[dict[str, Any]]:
    """Return the outcome of each group for verdict.json, with every field."""
    return [
        {"name": group.name, "classes": list(group.classes), "rate_counts": group.rate_counts}
        | {"after": group.after, "start_s": None if group.is_waiting else group.start_s}
        | {field: getattr(outcome, field) for field in GroupOutcome.__annotations__}
        for group in load.profile.groups
        if (outcome := load.outcomes.get(group.name)) is not None
    ]


class _Schedule:
    def __init__(self, case: Case, load: LoadInfo, group: LoadGroup) -> None:
        self._case, self._load, self._group = case, load, group
        self._outcome = self._load.outcomes.get(group.name, GroupOutcome())
        recorded = case.latency.evidence.load.classes if case.latency else {}
        self._account = recorded.get(group.name) or ClassAccount()
        self._feeds = empty_feeds(load, case.latency, group.classes)
        self._is_held_by_queue = is_held_by_queue(case, group)
        self._who = group.name or "the script"
        self._noun = "iteration" if group.iterations else "task"

    def observations(self) -> Iterator[Observation]:
        if not self._outcome:
            yield self._observe(UNFINISHED_WORK, f"the run did not record how many tasks {self._who} ran", "run again")
            return
        if self._group.is_waiting:
            yield self._of_missing_start()
            return
        if self._group.rate and not (self._group.is_common or self._is_held_by_queue):
            yield from map(self._feeds.explain_observation, self._of_arrivals())
        yield from self._of_losses()
        if self._outcome.ending != Ending.STOPPED:  # that is reported once, as the early end of the whole load
            yield from self._of_end()

    def why_throttled(self) -> Message | None:
        return None if self._is_held_by_queue else self._why_held_back() or self._why_unsent()

    def _why_unsent(self) -> Message | None:
        outcome = self._outcome
        dropped = outcome.dropped if outcome.dropped and not drops_in_outages(self._case) else 0
        backlog = 0 if self._has_ended_as_declared() else self._backlog()
        due = outcome.started + outcome.dropped + backlog
        if dropped + backlog <= MAX_MISSING_SHARE * due:
            return None
        unsent = f"{grouped(dropped + backlog)} of {grouped(due)} due {self._group.rate_counts}"
        text = f"{unsent} of {self._who} never started"
        sizing = size_load(self._load, self._case.latency, has_faults=bool(self._case.faults))
        if self._group.is_common:
            step = missed_arrivals(self._case, sizing, text).next_step
        else:
            step = self._feeds.explain(Message(text, advice_on_processes(sizing, self._case.info))).next_step
        return Message(text, step or kind_of(MISSED_ARRIVALS).remedy)  # that of the run's own finding

    def _has_ended_as_declared(self) -> bool:
        """Whether all users ended by themselves, as when their data ran out, and an early end is tolerated."""
        if not all(is_tolerated(self._case.info, "early-end", name) for name in self._group.classes):
            return False
        recorded = self._case.latency.evidence.load.classes if self._case.latency else {}
        accounts = [recorded[name] for name in self._group.classes if name in recorded]
        return 0 < sum(one.started for one in accounts) <= sum(one.ends.total() for one in accounts)

    def _backlog(self) -> int:
        """Return how many arrivals were due and still waiting at the end; 0 if no more than is usual."""
        group, outcome = self._group, self._outcome
        if not (outcome.not_started and self._load.end_ns):
            return 0
        ends_s = group.end_s, self._load.run_time_s, outcome.done_s, self._case.seconds(self._load.end_ns)
        end_s = min(at_s for at_s in ends_s if at_s is not None)
        not_due = group.iterations and group.iterations - math.ceil(arrivals_until(group, end_s))
        waiting = outcome.not_started - not_due
        return waiting if is_backlog(self._case, waiting, peak_rate(group), end_s) else 0

    def _why_held_back(self) -> Message | None:
        if not (waited := self._outcome.waited_at_limit):
            return None
        in_outages = arrivals_in_outages(self._case, self._group)  # an outage occupies any number of users
        if waited - in_outages <= MAX_MISSING_SHARE * max(
            self._outcome.started + self._outcome.dropped - in_outages, 0
        ):
            return None
        limit = plural(self._group.max_users, "user")
        text = f"the limit of {limit} held back {self._part(waited)} of {self._who}"
        return self._feeds.explain(Message(text, self._advice_on_limit()))

    def _of_missing_start(self) -> Observation:
        awaited = awaited_names(self._group)
        text = f"{self._who} never started: it starts after {awaited}, and the load ended first"
        if self._load.aborted:  # the missed threshold decides the run
            return self._observe(EARLY_END, text)
        has_run_out = self._outcome.ending == Ending.RUN_TIME and self._load.run_time_s
        step = "raise the run time or leave it out" if has_run_out else f"let {awaited} finish"
        return self._observe(UNFINISHED_WORK, text, f"{step}, {_OR_TOLERATE}")

    def _of_arrivals(self) -> Iterator[Observation]:
        group, outcome = self._group, self._outcome
        missed = []
        if outcome.dropped and not drops_in_outages(self._case):
            missed.append(f"dropped {self._part(outcome.dropped)}")
        if waiting := self._backlog():
            missed.append(f"ended with {plural(waiting, 'due task')} not started")
        if outcome.waited_at_limit:
            text = f"{self._who} reached its limit of {plural(group.max_users, 'user')}"
            waits = f"{self._part(outcome.waited_at_limit)} waited for one, which counts in their first response times"
            text += f", and {' and '.join(missed) or waits}"
            if self._case.latency and self._account.requests:
                times = merge([self._case.latency.histogram(name, SERVICE) for name in self._account.requests])
                mean = lasting(times.sum_us * 1000 // max(times.total, 1))
                text += f"; without the wait for a user, the server's replies took {mean} on average"
            yield self._observe(MISSED_ARRIVALS if missed else USER_LIMIT, text, self._advice_on_limit())
        elif missed and (outcome.dropped or not self._load.ended_without_workers):  # that is reported as the cause
            step = advice_on_processes(size_load(self._load, self._case.latency), self._case.info)
            yield self._observe(MISSED_ARRIVALS, f"{self._who} {' and '.join(missed)}", step)

    def _advice_on_limit(self) -> str:
        """Users that are all busy take as long for a task as their time divided by their tasks."""
        task_s = self._account.running.total() / max(self._outcome.started, 1)
        users = math.ceil(max(peak_rate(self._group) * task_s, self._group.max_users) / UTILIZATION)
        return (
            f"{self._setting('users', str(users))}; "
            "if the tasks then still wait or slow down, the server is too slow for this rate"
        )

    def _of_losses(self) -> Iterator[Observation]:
        outcome = self._outcome
        if lost := outcome.lost:
            text = f"lost workers may have begun {self._part(lost)} of {self._who}, which were not repeated"
            yield Observation(DIFFERENT_LOAD if self._is_much(lost) else UNEVEN_LOAD, "", text)
        if (failed := outcome.failed_starts) > self._account.queue_stops:
            text = f"{self._part(failed)} of {self._who} did not run, because their new users ended first"
            kind = STOPPED_USERS if self._is_much(failed) else FEWER_USERS
            yield self._feeds.explain_observation(self._observe(kind, text))

    def _of_end(self) -> Iterator[Observation]:
        group, outcome, run_time_s = self._group, self._outcome, self._load.run_time_s
        if group.iterations and outcome.not_started:
            if not self._is_held_by_queue:
                yield self._feeds.explain_observation(self._of_missing_iterations())
        elif outcome.ending == Ending.RUN_TIME and run_time_s and run_time_s < last_change_s(group) and group.name:
            text = f"the run time of {run_time_s:g} s cut short the stages of {self._who}"
            step = "raise the run time or leave it out, or add --tolerate early-end"
            yield self._observe(EARLY_END, f"{text}, which last until {last_change_s(group):g} s", step)
        if cut := outcome.cut_off:
            text = f"{self._part(cut)} of {self._who} did not finish"
            if self._load.lost_workers:
                text += " in time, or ran in a lost worker"
            elif not group.is_common:
                text += f" within its stop_timeout of {group.stop_timeout_s:g} s"
            longer = self._setting("stop_timeout", "...") if group.name else "raise --stop-timeout"
            is_missing = self._is_much(cut) or (group.iterations and not self._load.lost_workers)
            step = f"if the tasks are meant to take longer, {longer}, {_OR_TOLERATE}"
            if wait := self._longest_wait():
                text = f"the server had not answered {wait.name} after {wait.waited_s:.1f} s; {text}"
                step = f"look up {wait.name} in {SERVER_LOG}; {step}"
            yield self._observe(UNFINISHED_WORK if is_missing else CUT_TASKS, text, step)

    def _longest_wait(self) -> Abandoned | None:
        """Of the group's request names that are reported as unanswered."""
        if not (latency := self._case.latency):
            return None
        waits = latency.abandoned(latency.span().end_s, self._account.requests if self._group.name else None)
        return max((one for one in waits if one.waited_s >= RELAPSE_S), key=lambda one: one.waited_s, default=None)

    def _of_missing_iterations(self) -> Observation:
        outcome, run_time_s = self._outcome, self._load.run_time_s
        if outcome.ending == Ending.RUN_TIME and run_time_s:
            why, step = f"the run time of {run_time_s:g} s was over", "raise the run time or leave it out"
        elif outcome.ending == Ending.RUN_TIME:
            why, step = "it stopped making progress", "see in the report what its users waited for"
        elif outcome.ending == Ending.COMPLETE:
            why, step = "its schedule ended", "give it more users or longer stages"
        else:
            why, step = "its users ended", "see in the report why they ended"
        text = f"{self._who} had started only {self._part(outcome.started)} when {why}"
        return self._observe(UNFINISHED_WORK, text, f"{step}, {_OR_TOLERATE}")

    def _setting(self, argument: str, value: str) -> str:
        """Name the line to change. A plan's table overrides the script."""
        name = self._group.name
        if name in self._case.info.stored_plan.load.classes:
            return f"set {argument} = {value} under [load.classes.{name}]"
        return f"set {argument}={value} in the Load of {name}"

    def _total(self) -> int:
        return self._outcome.asked or self._outcome.started

    def _part(self, count: int) -> str:
        return f"{grouped(count)} of {plural(self._total(), self._noun)}"

    def _is_much(self, count: int) -> bool:
        return count > MAX_MISSING_SHARE * self._total()

    def _observe(self, kind: str, text: str, step: str = "") -> Observation:
        return Observation(kind, self._group.name, text, next_step=step)
