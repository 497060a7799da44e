"""Which phase a load is in, and what it waits for before it may end. No I/O; times are monotonic seconds.

Every wait has a limit, and a schedule is finite, so the load always ends. It does not stop at the first recovery,
which would miss relapses and rare writes.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Final, NamedTuple

from swarmproof.core.listing import name_some
from swarmproof.core.units import NS_PER_S
from swarmproof.faults.scheduling.engine import FaultProgress
from swarmproof.judge.data.backlogs import Backlog, Course
from swarmproof.judge.outages.deadline import RECOVERY_BOUND_S, Deadline, recovery_deadline
from swarmproof.judge.outages.ending import LATE_WATCH_S, MAX_CLOSING_S, MIN_CLOSING_S, Awaited
from swarmproof.records.loads.demand import last_change_s
from swarmproof.records.loads.wording import awaited_names
from swarmproof.records.measurements.load_account import ClassAccount
from swarmproof.records.run import phases
from swarmproof.records.run.faults import FaultPeriod
from swarmproof.records.run.phases import CurrentPhase, Ending, Phase, phases_between
from swarmproof.records.run.run_info import RunInfo

#: A fault that is due may wait this long for its trigger or its target, after the faults before it.
INJECTED_WITHIN_S: Final = 120.0
#: Beyond its planned duration. Restarts and rollouts have limits of their own, but a user's command has none.
OVER_WITHIN_S: Final = 900.0

HOW_LONG: Final = f"until its recovery is decided ({MIN_CLOSING_S:g} to {MAX_CLOSING_S:g} s past the deadline)"


class _PhaseWait(NamedTuple):
    #: The words after "waiting for"; "" for a planned time.
    text: str
    until_s: float


@dataclass(frozen=True)
class LoadState:
    """What the supervisor knows of a load at one moment."""

    now_s: float
    start_s: float
    info: RunInfo
    faults: FaultProgress
    #: The plan's.
    warm_up_s: float = 0.0
    #: When users were last seen being spawned.
    spawning_s: float = 0.0
    #: When a fault last waited for `on_start`. That wait has a limit of its own.
    logging_in_s: float = 0.0
    has_users: bool = True
    services_away: Sequence[str] = ()
    #: By ledger, the second of its last acknowledged write.
    last_writes: Mapping[str, int] = field(default_factory=dict)
    classes: Mapping[str, ClassAccount] = field(default_factory=dict)
    #: As `ReadStatus.delays`.
    delays: Mapping[str, tuple[float | None, Sequence[Sequence[int]]]] = field(default_factory=dict)

    @property
    def can_send(self) -> bool:
        """Whether it has users, or a rate that will add some."""
        return self.has_users or any(
            group.rate and not group.is_finite for group in self.info.load.profile.class_groups
        )

    @cached_property
    def deadline(self) -> Deadline | None:
        """That of the faults which are over. For one that is never healed, it counts from the effect."""
        held = [replace(fault, healed_ns=fault.effect_ns) for fault in self.faults.held]
        over = [fault for fault in (*self.faults.healed, *held) if fault.took_effect and fault.healed_ns]
        return recovery_deadline(self.info, over) if over else None

    def phases(self) -> list[Phase]:
        """Return the phases up to now."""
        faults, start_ns = self.faults, round(self.start_s * NS_PER_S)
        injected = (*faults.healed, *faults.held, *(record for record, _ in faults.acting))
        first_ns = min((fault.requested_ns for fault in injected), default=None)
        over_ns = deadline_ns = None
        if self.deadline and not faults.acting:
            heals_ns = (fault.healed_ns or 0 for fault in faults.healed if fault.took_effect)
            over_ns = max([round(self.deadline.healed_ns), *heals_ns])
            deadline_ns = round(self.deadline.at_ns) if self.deadline.at_ns < self.now_s * NS_PER_S else None
        warm_ns = self.info.load.warm_up_end_ns or start_ns
        ends_ns = (min(warm_ns, first_ns or warm_ns), first_ns, over_ns, deadline_ns)
        return phases_between(start_ns, ends_ns, round(self.now_s * NS_PER_S))

    def current_phase(self) -> CurrentPhase:
        name = phases_so_far[-1].name if (phases_so_far := self.phases()) else phases.BASELINE
        if name == phases.BASELINE:
            is_warming_up = self.info.load.has_warm_up and not self.info.load.warm_up_end_ns
            return CurrentPhase(name=phases.WARM_UP if is_warming_up else name)
        if self.faults.pending:
            return CurrentPhase(name=phases.FAULTS)
        if name == phases.DEADLINE and self.deadline and self.deadline.within_s < float("inf"):
            reason = self.deadline.reason if self.deadline.within_s > RECOVERY_BOUND_S else ""
            return CurrentPhase(name=name, reason=reason, until_s=self.deadline.at_ns / NS_PER_S - self.start_s)
        return CurrentPhase(name=name)


def decide(state: LoadState, evidence: Callable[[], Awaited | None]) -> tuple[CurrentPhase, Ending]:
    """Return the phase with what it waits for, and the ending so far. If that has a cause, the load is to end.

    `evidence` examines the requests. It is not called before the deadline.
    """
    waits = [*_for_faults(state), *_for_users(state), *_for_classes(state)]
    cap_s = max((wait.until_s for wait in waits), default=state.now_s)
    if state.deadline and not state.faults.acting:
        deadline_s = state.deadline.at_ns / NS_PER_S
        cap_s = max(cap_s, deadline_s + MAX_CLOSING_S)
        if state.now_s < deadline_s:
            waits.append(_PhaseWait("", deadline_s))
        elif state.can_send and all(wait.until_s <= state.now_s for wait in waits):
            waits += _for_recovery(state, state.deadline, evidence())
    running = [wait for wait in waits if state.now_s < wait.until_s]
    shown = [wait for wait in running or waits if wait.text]
    texts = list(dict.fromkeys(wait.text for wait in shown))
    latest_s = max((wait.until_s for wait in shown), default=cap_s)
    cause = "" if running else phases.SCRIPT if not state.can_send else phases.CAP if waits else phases.DECIDED
    return (
        state.current_phase() | CurrentPhase(awaited=texts, cap_s=round(latest_s - state.start_s, 1)),
        Ending(cause=cause, cap_s=round(cap_s - state.start_s, 1), awaited=texts),
    )


def _for_faults(state: LoadState) -> Iterator[_PhaseWait]:
    faults = state.faults
    for record, spec in faults.acting:
        planned_s = record.requested_ns / NS_PER_S + spec.duration_s
        victim = record.chosen or record.target
        text = f"{victim} to come back" if record.is_deadly and record.took_effect else f"{record.kind} {victim} to end"
        yield _PhaseWait(text if state.now_s > planned_s else "", planned_s + OVER_WITHIN_S)
    free_s = max((fault.healed_ns or 0 for fault in faults.healed), default=0) / NS_PER_S
    for fault in (*faults.pending[:1], *faults.pending[1:][-1:]):  # the next to show, and the last for the limit
        due_s = state.start_s + fault.due_s
        is_late = state.now_s > due_s and not faults.acting
        text = f"the injection of {fault.spec.what}{fault.spec.condition}" if is_late else ""
        yield _PhaseWait(text, max(due_s, free_s, state.logging_in_s) + INJECTED_WITHIN_S)


def _for_users(state: LoadState) -> Iterator[_PhaseWait]:
    """A ramp or a warm-up that outlasts the faults is not cut short."""
    load = state.info.load
    if state.now_s < max(state.spawning_s, state.start_s + state.warm_up_s) + MIN_CLOSING_S:
        ramp_s = load.users / load.spawn_rate if load.users and load.spawn_rate else 0.0
        is_last = state.deadline and state.deadline.at_ns < state.now_s * NS_PER_S
        text = "all users to start" if is_last and state.spawning_s >= state.now_s else ""
        yield _PhaseWait(text, state.start_s + max(ramp_s, state.warm_up_s) + MAX_CLOSING_S)


def _for_classes(state: LoadState) -> Iterator[_PhaseWait]:
    """The stages and iterations of a class are not cut short either, unless its iterations make no progress."""
    profile = state.info.load.profile
    is_last = state.deadline and not state.faults.pending and state.deadline.at_ns < state.now_s * NS_PER_S
    for group in profile.groups if profile.class_groups else ():
        account = state.classes.get(group.name) or ClassAccount()
        planned_s = state.start_s + last_change_s(group)
        if group.is_waiting:
            awaited = filter(None, map(profile.group_of, group.awaited))
            for before in (before for before in awaited if not before.is_waiting):
                task_starts = (state.classes.get(before.name) or ClassAccount()).task_starts
                last_s = max([state.start_s + last_change_s(before), *task_starts]) + before.stop_timeout_s
                text = f"{group.name} to start after {awaited_names(group)}" if is_last else ""
                yield _PhaseWait(text, last_s + MAX_CLOSING_S)
        elif group.iterations and group.end_s is None:
            last_second = max(account.running, default=0)
            has_users = account.running[last_second] > 0 and last_second > state.now_s - MIN_CLOSING_S
            if has_users or (account.task_starts.total() < group.iterations and (group.rate or not account.ends)):
                text = f"the iterations of {group.name}" if is_last else ""
                yield _PhaseWait(text, max([planned_s, *account.task_starts]) + MAX_CLOSING_S)
        elif state.now_s < (until_s := planned_s + MIN_CLOSING_S):
            yield _PhaseWait(f"the schedule of {name_some(group.classes)}" if is_last else "", until_s)


def _for_backlogs(state: LoadState, deadline_s: float) -> Iterator[_PhaseWait]:
    """A delay that seems to stay is watched for a while too, because a slow fall takes time to show."""
    faults = [FaultPeriod.of(fault) for fault in state.faults.healed if fault.took_effect]
    for name, (allowed_s, delays) in state.delays.items() if faults else ():
        course = Backlog(delays, allowed_s, state.info, faults, end_ns=int(state.now_s * NS_PER_S)).course
        if course not in (Course.NORMAL, Course.LATE):
            limit_s = MAX_CLOSING_S if course in (Course.FALLING, Course.TOO_EARLY) else LATE_WATCH_S
            yield _PhaseWait(f"{name} to catch up", deadline_s + limit_s)


def _for_recovery(state: LoadState, deadline: Deadline, requests: Awaited | None) -> Iterator[_PhaseWait]:
    deadline_s = deadline.at_ns / NS_PER_S
    if requests:  # their records lag behind the clock, or stand still with a generator that hangs
        yield _PhaseWait(requests.text, state.now_s if requests.is_capped else deadline_s + MAX_CLOSING_S)
    if state.faults.held:
        return
    yield from _for_backlogs(state, deadline_s)
    if state.services_away:
        yield _PhaseWait(f"{name_some(state.services_away)} to come back", deadline_s + LATE_WATCH_S)
    if idle := sorted(name for name, at_s in state.last_writes.items() if at_s * NS_PER_S < deadline.healed_ns):
        yield _PhaseWait(f"a write to {name_some(idle)}", deadline_s + LATE_WATCH_S)
