"""Decide one isolation level for a history of registers of any size, with bounded work.

Whatever refutes a part of a history refutes the whole, but a level holds only if one order explains it all. Scheduling
decides most histories. Where it gives up, each group of related transactions is searched by itself, a large one in
windows around the place where scheduling got stuck.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Final, NamedTuple

from swarmproof.judge.transactions import levels
from swarmproof.judge.transactions.schedule import Schedule
from swarmproof.judge.transactions.version_orders import MAX_TRANSACTIONS, Budget, Taken, TooManyStepsError, explains
from swarmproof.judge.transactions.versions import NONE

#: Steps that scheduling may spend on deadlocks: about a second, and more for a longer history.
STEPS: Final = 300_000
STEPS_PER_TRANSACTION: Final = 30
#: Transactions that are looked at in all while a proof is made smaller: a few seconds.
_SHRINKING_STEPS: Final = 400_000
_SMALLEST_WINDOW: Final = 40


class OrderDecision(NamedTuple):
    """`holds`: None when undecided. `proof`: transactions that no order explains."""

    holds: bool | None
    proof: Sequence[Taken] = ()


def in_probable_order(transactions: Sequence[Taken]) -> list[Taken]:
    """By their returns; an unanswered one by that of its first reader."""
    known = {one.number: one.ret for one in transactions}
    unanswered = {one.number for one in transactions if not one.answered}
    for one in transactions if unanswered else ():
        for _, writer in one.reads:
            if writer in unanswered:
                known[writer] = min(known[writer], one.ret)
    return sorted(transactions, key=lambda one: known[one.number])


def decide(transactions: Sequence[Taken], level: str) -> OrderDecision:
    """`transactions`: `in_probable_order`."""
    holds, stuck = _scheduled(transactions, level, _budget(transactions))
    if holds is not None:
        return OrderDecision(True) if holds else _refuted(transactions, level, stuck)
    groups = _related(transactions)
    if len(groups) > 1 and level in (levels.SNAPSHOT, levels.SERIALIZABLE):  # other levels also order across groups
        return _by_group(groups, level)
    answer = _by_pairs(transactions, level, stuck, Budget())
    if answer.holds is None and len(groups) > 1 and (apart := _by_group(groups, level)).holds is False:
        return apart
    return answer


def smallest_proof(transactions: Sequence[Taken], level: str) -> list[Taken]:
    """A few of them that nothing explains: whatever can be left out is. Reads of what was left out say nothing."""
    budget, of_pairs = Budget(_SHRINKING_STEPS), Budget()
    size = len(transactions)
    with suppress(TooManyStepsError):
        while size > 1:
            size = (size + 1) // 2
            begin = 0
            while begin < len(transactions):
                fewer = [*transactions[:begin], *transactions[begin + size :]]
                budget.take(len(fewer))
                holds, _ = _scheduled(fewer, level, Budget(STEPS_PER_TRANSACTION * len(fewer)))
                if holds is None:
                    holds = len(fewer) > MAX_TRANSACTIONS or explains(_alone(fewer), level, of_pairs)
                if holds:
                    begin += size
                else:
                    transactions = fewer
    return _alone(transactions)


def _budget(transactions: Sequence[Taken]) -> Budget:
    return Budget(STEPS + STEPS_PER_TRANSACTION * len(transactions))


def _scheduled(transactions: Sequence[Taken], level: str, budget: Budget) -> tuple[bool | None, int]:
    """Whether there is a schedule, and where the search ended."""
    schedule = Schedule(transactions, level, budget)
    try:
        return schedule.exists(), schedule.reached
    except TooManyStepsError:
        return None, schedule.reached


def _refuted(transactions: Sequence[Taken], level: str, stuck: int) -> OrderDecision:
    budget = _budget(transactions)
    proofs = (window for window in _windows(transactions, stuck) if _scheduled(window, level, budget)[0] is False)
    return OrderDecision(False, next(proofs, transactions))


def _by_group(groups: Sequence[Sequence[Taken]], level: str) -> OrderDecision:
    spare, of_pairs = STEPS, Budget()
    undecided = False
    for group in sorted(groups, key=len):
        budget = Budget(spare + STEPS_PER_TRANSACTION * len(group))
        holds, stuck = _scheduled(group, level, budget)
        spare = max(budget.steps, 0)
        if holds:
            continue
        answer = _by_pairs(group, level, stuck, of_pairs) if holds is None else _refuted(group, level, stuck)
        if answer.holds is False:
            return answer
        undecided |= answer.holds is None
    return OrderDecision(None if undecided else True)


def _by_pairs(transactions: Sequence[Taken], level: str, stuck: int, budget: Budget) -> OrderDecision:
    """The search that looks at every pair of writers: slow, but it needs no good first guess."""
    is_small = len(transactions) <= MAX_TRANSACTIONS
    with suppress(TooManyStepsError):
        for window in [transactions] if is_small else _windows(transactions, stuck):
            if len(window) > MAX_TRANSACTIONS:
                break
            budget.take(len(window))
            if not explains(_alone(window), level, budget):
                return OrderDecision(False, window)
        return OrderDecision(is_small or None)
    return OrderDecision(None)


def _windows(transactions: Sequence[Taken], middle: int) -> Iterator[Sequence[Taken]]:
    """Ever larger parts around one transaction."""
    reach = _SMALLEST_WINDOW
    while reach < len(transactions):
        yield transactions[max(middle - reach, 0) : middle + reach]
        reach *= 2


def _alone(transactions: Sequence[Taken]) -> list[Taken]:
    """By number, and without their reads of what others wrote."""
    kept = {NONE, *(one.number for one in transactions)}
    return sorted(one._replace(reads=tuple(read for read in one.reads if read[1] in kept)) for one in transactions)


def _related(transactions: Sequence[Taken]) -> list[list[Taken]]:
    """Groups that have no key in common."""
    parent: dict[int, int] = {}

    def root(key: int) -> int:
        while parent.setdefault(key, key) != key:
            parent[key] = parent[parent[key]]
            key = parent[key]
        return key

    used = [[*one.writes, *(key for key, _ in one.reads)] or [NONE] for one in transactions]
    for first, *others in used:
        for key in others:
            parent[root(key)] = root(first)
    groups: dict[int, list[Taken]] = {}
    for one, keys in zip(transactions, used, strict=True):
        groups.setdefault(root(keys[0]), []).append(one)
    return list(groups.values())
