"""The recovery deadline: by when requests and services must work again after a fault.

A heal includes the start of the fault's own victims. Other services may go down too, such as one that exits when it
loses its database. The default deadline then counts from their return, as far as recorded facts explain the wait.
"""

import math
from collections.abc import Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from swarmproof.core.units import NS_PER_S
from swarmproof.records.run.faults import FaultPeriod, FaultRecord
from swarmproof.records.run.run_info import Absence, RunInfo

#: Requests must work again this long after a heal: twenty election timeouts.
RECOVERY_BOUND_S: Final = 10.0
#: A service that is back this soon after the heal leaves its clients enough of that time.
_PROMPT_S: Final = RECOVERY_BOUND_S / 2
#: A start under load may take so many times as long as the first one.
_SLOWDOWN: Final = 2
#: Twice the kubelet's longest back-off.
_MAX_DEFAULT_S: Final = 600.0


class Deadline(NamedTuple):
    #: The seconds after the heal, and a phrase that says why.
    within_s: float
    reason: str
    #: Infinite while the fault is active, and without a fault.
    healed_ns: float = math.inf

    @property
    def at_ns(self) -> float:
        return self.healed_ns + self.within_s * NS_PER_S


def recovery_deadline(info: RunInfo, faults: Iterable[FaultRecord] = ()) -> Deadline:
    """Return the latest deadline of these faults, or the plain one. While the load runs, it can move either way."""
    periods = [FaultPeriod.of(fault) for fault in faults if fault.took_effect]
    return max(deadlines_of(info, periods).values(), key=lambda deadline: deadline.at_ns, default=_plain(info))


def deadlines_of(info: RunInfo, faults: Sequence[FaultPeriod]) -> dict[FaultPeriod, Deadline]:
    """Return the deadline of each fault. One that the plan states is never extended."""
    plain = _plain(info)
    absences = list(_without_crash_loops(info.absences, faults)) if info.evidence.recovery_within_s is None else []
    return {fault: _deadline_of(fault, plain, reversed(absences)) for fault in faults}


def _plain(info: RunInfo) -> Deadline:
    stated_s = info.evidence.recovery_within_s
    return Deadline(RECOVERY_BOUND_S, "the default") if stated_s is None else Deadline(stated_s, "recovery_within_s")


def _without_crash_loops(absences: Sequence[Absence], faults: Sequence[FaultPeriod]) -> Iterator[Absence]:
    """Yield, latest first, those after which the service stayed up, or may yet. A new fault may end it again."""
    next_exits: dict[str, int] = {}
    for absence in sorted(absences, key=lambda absence: -absence.down_ns):
        down_ns, exit_ns = absence.down_ns, next_exits.get(absence.subject, math.inf)
        stayed_up = exit_ns >= (absence.ready_ns or _due_ns(absence)) + RECOVERY_BOUND_S * NS_PER_S
        if stayed_up or any(down_ns < fault.requested_ns <= exit_ns for fault in faults):
            yield absence
        if absence.has_exited:
            next_exits[absence.subject] = down_ns


def _deadline_of(fault: FaultPeriod, plain: Deadline, absences: Iterable[Absence]) -> Deadline:
    if (healed_ns := fault.healed_ns) is None:
        return plain
    deadline = plain._replace(healed_ns=healed_ns)
    plain_ns = deadline.at_ns
    allowed: set[str] = set()
    for absence in absences:
        # A service may go down while it waits for another, but two must not take turns for ever.
        until_ns = plain_ns if absence.subject in allowed else deadline.at_ns
        if not fault.requested_ns <= absence.down_ns <= until_ns + absence.unnoticed_s * NS_PER_S:
            continue
        back_s = (min(_due_ns(absence, healed_ns), absence.ready_ns or math.inf) - healed_ns) / NS_PER_S
        within_s = min(math.ceil(back_s) + plain.within_s, _MAX_DEFAULT_S)
        if back_s > _PROMPT_S and within_s > deadline.within_s:
            allowed.add(absence.subject)
            reason = f"{plain.within_s:g} s, and {within_s - plain.within_s:g} s for {_describe(absence)}"
            deadline = Deadline(within_s, reason, healed_ns)
    return deadline


def _due_ns(absence: Absence, healed_ns: int = 0) -> float:
    """When the service should be ready. Its start may have waited for the heal."""
    started_ns = max(absence.down_ns + absence.back_off_s * NS_PER_S, healed_ns)
    return started_ns + (_SLOWDOWN * absence.start_s + absence.probes_s) * NS_PER_S


def _describe(absence: Absence) -> str:
    parts = {"back-off": absence.back_off_s, "start": absence.start_s, "probes": absence.probes_s + absence.unnoticed_s}
    *others, last = [name for name, seconds in parts.items() if seconds >= 1] or ["restart"]
    return f"the {', '.join(others)}{' and ' if others else ''}{last} of {absence.subject}"
