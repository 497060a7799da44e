"""A case is what `shrink` varies: faults, users and seconds. Each reduction yields smaller ones, the boldest first."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Final

from swarmproof.faults.catalogue import CATALOGUE
from swarmproof.faults.schedule import FaultSpec
from swarmproof.records.run.spike_protocol import MIN_DURATION_S
from swarmproof.report.numbers import some

#: Enough for users to connect and write something that a fault can put at risk.
LEAD_S: Final = 1.5
#: Time for a restart between two faults.
GAP_S: Final = 1.5
MIN_RUN_S: Final = 2
MIN_HOLD_S: Final = 0.2


@dataclass(frozen=True)
class ShrinkCase:
    """`faults` are single injections, by time. Without `run_time_s`, the load ends by itself after them."""

    faults: tuple[FaultSpec, ...]
    #: 0 if every class has a `Load`, whose users stay as they are.
    users: int
    run_time_s: int | None

    def __str__(self) -> str:
        length = f"{self.run_time_s} s" if self.run_time_s else f"{self.planned_s} s and the recovery"
        users = f"{some(self.users, 'user')}, " if self.users else ""
        return f"{some(len(self.faults), 'fault')}, {users}{length}"

    @property
    def planned_s(self) -> int:
        """Its run time, or else the end of its faults."""
        return self.run_time_s or math.ceil(_end(self.faults))

    @property
    def size(self) -> tuple[float, ...]:
        return len(self.faults), self.planned_s, self.users, sum(one.heal_after_s or 0 for one in self.faults)


def _at(fault: FaultSpec) -> float:
    return fault.at_s or 0.0


def _end(faults: Sequence[FaultSpec]) -> float:
    return max((fault.end_s for fault in faults), default=0.0)


def _active_s(faults: Sequence[FaultSpec], until_s: float) -> float:
    """For how long before that moment some fault was active."""
    total_s = covered_s = 0.0
    for fault in faults:
        total_s += max(0.0, min(fault.end_s, until_s) - max(_at(fault), covered_s))
        covered_s = max(covered_s, fault.end_s)
    return total_s


@dataclass(frozen=True)
class Reductions:
    """`tail_s`: what a shortened run time leaves after the faults. The plan's `spawn_rate` delays the first fault."""

    tail_s: float = 2.5
    spawn_rate: float | None = None

    def packed(self, case: ShrinkCase, faults: Sequence[FaultSpec], slack: float = 1.0) -> ShrinkCase:
        """These faults, as early as possible and without idle time; `slack` multiplies the times that remain."""
        lead_s = slack * LEAD_S + (max(0.0, case.users / self.spawn_rate - 1) if self.spawn_rate else 0)
        moved: list[FaultSpec] = []
        shift_s = busy_until_s = 0.0
        for fault in faults:
            idle_s = _at(fault) - busy_until_s
            shift_s += max(0.0, idle_s - (slack * GAP_S if moved else lead_s))
            moved.append(replace(fault, at_s=round(_at(fault) - shift_s, 1)))
            busy_until_s = max(busy_until_s, fault.end_s)
        if moved:
            return ShrinkCase(tuple(moved), case.users, None)
        return ShrinkCase((), case.users, max(MIN_RUN_S, min(case.planned_s, math.ceil(lead_s + 2 * (slack - 1)))))

    def fewer_faults(self, case: ShrinkCase, suspect: FaultSpec | None, slack: float) -> Iterator[ShrinkCase]:
        """Delta debugging: single parts, then everything but a part, with ever smaller parts."""
        faults = case.faults
        subsets: list[tuple[FaultSpec, ...]] = [(one,) for one in faults if one == suspect and len(faults) > 1]
        size = len(faults)
        while size > 1:
            size = (size + 1) // 2
            starts = range(0, len(faults), size)
            subsets += [faults[at : at + size] for at in starts]
            subsets += [faults[:at] + faults[at + size :] for at in starts]
        return (self.packed(case, subset, slack) for subset in dict.fromkeys(subsets))

    def shorter(self, case: ShrinkCase) -> Iterator[ShrinkCase]:
        yield from (self.packed(case, case.faults, slack) for slack in (1, 2, 4))
        last_s = _end(case.faults) + self.tail_s if case.faults else MIN_RUN_S
        if case.run_time_s and case.run_time_s > last_s + 4:  # the violation may need a long load
            yield replace(case, run_time_s=math.ceil((case.run_time_s + last_s) / 2))

    def briefer_faults(self, case: ShrinkCase) -> Iterator[ShrinkCase]:
        """Only where that shortens the run."""
        for factor in (0.25, 0.6):
            faults = tuple(
                replace(
                    fault,
                    at_s=round(_at(fault) - (1 - factor) * _active_s(case.faults, _at(fault)), 1),
                    heal_after_s=fault.heal_after_s
                    and round(max(_least_hold_s(fault), fault.heal_after_s * factor), 1),
                )
                for fault in case.faults
            )
            saved_s = math.floor(_end(case.faults) - _end(faults))
            if saved_s >= 1:
                yield ShrinkCase(faults, case.users, case.run_time_s and max(MIN_RUN_S, case.run_time_s - saved_s))

    def fewer_users(self, case: ShrinkCase) -> Iterator[ShrinkCase]:
        counts = dict.fromkeys(math.ceil(case.users / divisor) for divisor in (10, 4, 2))
        return (replace(case, users=users) for users in counts if users < case.users)

    def repeated(self, case: ShrinkCase, times: int) -> ShrinkCase | None:
        """Its faults several times over, which makes a violation that depends on timing more likely."""
        if not case.faults or any(
            one.heal_after_s is None or not CATALOGUE[one.kind].hits_members or one.version for one in case.faults
        ):
            return None
        period_s = _end(case.faults) - _at(case.faults[0]) + GAP_S
        faults = [
            replace(one, at_s=round(_at(one) + turn * period_s, 1)) for turn in range(times) for one in case.faults
        ]
        return ShrinkCase(
            tuple(faults), case.users, case.run_time_s and math.ceil(case.run_time_s + (times - 1) * period_s)
        )


def _least_hold_s(fault: FaultSpec) -> float:
    return MIN_DURATION_S if fault.is_spike else MIN_HOLD_S
