"""All checks of one workload, for runs and files alike: the model's own question, and whether writes are lost."""

from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, Final

import numpy as np

from swarmproof.judge.claims import LINEARIZABLE, NO_LOST_WRITES, SEQUENTIAL
from swarmproof.judge.foreign.events import Event
from swarmproof.judge.loss_counts import Losses, end_ns
from swarmproof.judge.models.answers import judged_apart, with_keys
from swarmproof.judge.transactions import check as isolation
from swarmproof.judge.transactions import lost_appends
from swarmproof.judge.transactions.columns import STATUS_OK, Transactions, without_gc
from swarmproof.judge.transactions.isolation import judge_registers, judge_transactions
from swarmproof.judge.transactions.levels import LEVELS, SERIALIZABLE
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID, Check, Examined
from swarmproof.records.events import BANK, COUNTER, LOCK, LONG_FORK, QUEUE, RW_REGISTER, SET
from swarmproof.records.operations import OK
from swarmproof.workloads.bank import checker as bank
from swarmproof.workloads.bank import losses as lost_transfers
from swarmproof.workloads.counter import checker as counter
from swarmproof.workloads.lock import checker as lock
from swarmproof.workloads.long_fork import checker as long_fork
from swarmproof.workloads.queue import checker as queue
from swarmproof.workloads.registers import losses as lost_registers
from swarmproof.workloads.sets import checker as sets


@dataclass(frozen=True, slots=True)
class Asked:
    """What the checks need to know beside the operations."""

    claims: str = LINEARIZABLE
    #: Times count from here; by default from the first call.
    start_ns: int | None = None
    #: Nodes that had not caught up before the final reads.
    outdated: Collection[int] = ()
    #: What a register, a counter or all accounts together held at first.
    initial: Any = None
    #: Whether the times of calls and returns are real.
    timed: bool = True

    @property
    def level(self) -> str:
        return self.claims if self.claims in LEVELS else SERIALIZABLE

    @property
    def allows_stale_reads(self) -> bool:
        return self.claims in (SEQUENTIAL, NO_LOST_WRITES)


@without_gc()
def checks_of(model: str, events: Sequence[Event], asked: Asked) -> list[Check]:
    """`model`: one of MODELS. Errors: HistoryError, TypeError or ValueError for operations that it does not have."""
    if asked.start_ns is None:
        asked = replace(asked, start_ns=min((event.call_ns for event in events), default=0))
    checks = MODELS[model](events, asked)
    done = [event for event in events if event.status == OK]
    period = (min(one.call_ns for one in done), max(map(end_ns, done))) if done else None
    examined = _examined(sum(not one.final for one in done), "operations", {one.node for one in done}, period, asked)
    read = {one.node for one in done if one.final}
    return [_completed(check, examined, read, has_writes=any(map(_is_write, done))) for check in checks]


def checks_of_appends(history: Transactions, asked: Asked) -> list[Check]:
    """Lists are apart from MODELS because there may be a million transactions."""
    history = replace(history, moments=replace(history.moments, start_ns=asked.start_ns))
    moments = history.moments
    own = isolation.check(judge_transactions(history, timed=asked.timed), asked.level)
    checks = [own]
    if history.final or asked.claims == NO_LOST_WRITES:
        checks.append(_unless_late(partial(lost_appends.losses, history), asked))
    done = moments.status == STATUS_OK
    period = (int(moments.call[done].min()), int(moments.ret[done].max())) if done.any() else None
    nodes = np.unique(moments.node[done]).tolist()
    done[list(history.final)] = False
    examined = _examined(int(done.sum()), "transactions", nodes, period, replace(asked, start_ns=moments.origin_ns))
    read = {one.node for one in history.final.values() if one.status == OK}
    return [_completed(one, examined, read, has_writes=bool(done[history.appends.transaction].any())) for one in checks]


def _registers(events: Sequence[Event], asked: Asked) -> list[Check]:
    found = judge_registers(events, timed=asked.timed, initial=asked.initial, start_ns=asked.start_ns)
    search = partial(lost_registers.losses, initial=asked.initial, start_ns=asked.start_ns)
    return _with_durability(isolation.check(found, asked.level), search, events, asked)


def _long_fork(events: Sequence[Event], asked: Asked) -> list[Check]:
    own = judged_apart(events, partial(long_fork.check, start_ns=asked.start_ns))
    return _with_durability(own, partial(lost_registers.losses, start_ns=asked.start_ns), events, asked)


def _bank(events: Sequence[Event], asked: Asked) -> list[Check]:
    claimed = asked.claims if asked.claims in bank.CLAIMS else bank.NO_DEBTS
    own = judged_apart(events, partial(bank.check, claimed=claimed, total=asked.initial, start_ns=asked.start_ns))
    return _with_durability(own, partial(lost_transfers.losses, start_ns=asked.start_ns), events, asked)


def _queue(events: Sequence[Event], asked: Asked) -> list[Check]:
    own = judged_apart(events, partial(queue.check, in_order=asked.claims != NO_LOST_WRITES, start_ns=asked.start_ns))
    found = _merged(own, queue.losses(events).as_check())
    if asked.claims != NO_LOST_WRITES:
        found.not_checked += ("the order of messages of different producers", "exactly-once delivery")
    if "duplicated_writes" in found.evidence:  # counted, and allowed: delivery is at least once
        found.evidence["duplicated_writes"] = queue.redelivered(events)
    return [found]


def _set(events: Sequence[Event], asked: Asked) -> list[Check]:
    check = partial(sets.check, monotonic=not asked.allows_stale_reads, start_ns=asked.start_ns)
    return [_of_sums(check, sets.losses, with_keys(events), asked)]


def _counter(events: Sequence[Event], asked: Asked) -> list[Check]:
    initial = asked.initial or 0
    check = partial(counter.check, initial=initial, monotonic=not asked.allows_stale_reads, start_ns=asked.start_ns)
    return [_of_sums(check, partial(counter.losses, initial=initial), with_keys(events), asked)]


def _lock(events: Sequence[Event], asked: Asked) -> list[Check]:
    found = judged_apart(events, partial(lock.check, start_ns=asked.start_ns), one_is_enough=True)
    if found.verdict != INVALID:
        return [found]
    reason, evidence = lock.in_all(events)
    return [replace(found, reason=reason or found.reason, evidence=evidence)]


MODELS: Final[dict[str, Callable[[Sequence[Event], Asked], list[Check]]]] = {
    RW_REGISTER: _registers,
    BANK: _bank,
    LONG_FORK: _long_fork,
    QUEUE: _queue,
    SET: _set,
    COUNTER: _counter,
    LOCK: _lock,
}

_Search = Callable[[Sequence[Event]], Losses]


def _with_durability(own: Check, search: _Search, events: Sequence[Event], asked: Asked) -> list[Check]:
    """A proven loss counts whatever is claimed; an undecided search only against "no lost writes"."""
    is_claimed = asked.claims == NO_LOST_WRITES
    if not is_claimed and not any(event.final for event in events):
        return [own]
    found = _unless_late(lambda nodes: search(_without_final_reads(events, nodes)), asked)
    return [own, found] if is_claimed or found.verdict != UNKNOWN else [_without_losses(own, found)]


def _of_sums(
    check: Callable[[Sequence[Event]], Check], search: _Search, events: Sequence[Event], asked: Asked
) -> Check:
    """Sets and counters. Where reads may be stale, only the final ones of nodes that had caught up count."""
    counting = events
    if asked.allows_stale_reads:
        events = [event for event in events if event.what != "read" or event.final]
        counting = _without_final_reads(events, asked.outdated)
    own = judged_apart(counting, check)
    if asked.claims == SEQUENTIAL:
        own.not_checked += ("the order of the reads before the final ones",)
    found = _unless_late(lambda nodes: search(_without_final_reads(events, nodes)), asked)
    if own.verdict == INVALID or found.verdict != UNKNOWN:
        return _merged(own, found)
    if asked.allows_stale_reads or any(event.final for event in events):
        return replace(found, name=own.name)
    return _without_losses(own, found)


def _merged(own: Check, found: Check) -> Check:
    """One check for a model whose own question includes losses: the counts are over all keys."""
    return replace(
        own,
        reason=found.reason if own.verdict == found.verdict == INVALID else own.reason,
        evidence=own.evidence | found.evidence,
        examined=found.examined,
        not_checked=own.not_checked + found.not_checked,
    )


def _without_losses(own: Check, undecided: Check) -> Check:
    return replace(own, not_checked=(*own.not_checked, f"lost writes ({undecided.reason})"))


def _without_final_reads(events: Sequence[Event], nodes: Collection[int]) -> Sequence[Event]:
    return [event for event in events if not (event.final and event.node in nodes)] if nodes else events


def _unless_late(search: Callable[[Collection[int]], Losses], asked: Asked) -> Check:
    """What only outdated nodes lack is late, not lost. `search` takes the nodes whose final reads it ignores."""
    found = search(())
    if found.lost and asked.outdated:
        found = search(asked.outdated)
        if not found.lost:
            late = ", ".join(_names(asked.outdated))
            found.undecided = f"{late} had not caught up before the final reads: what is missing there proves no loss"
    return found.as_check()


def _is_write(event: Event) -> bool:
    if event.what == "txn":
        return any(step[0] != "r" for step in event.value or ())
    return event.what != "read" and event.what not in queue.RECEIVES


def _examined(
    count: int, what: str, nodes: Iterable[int | None], period_ns: tuple[int, int] | None, asked: Asked
) -> Examined:
    period_s = [round((at_ns - (asked.start_ns or 0)) / 1e9, 3) for at_ns in period_ns] if period_ns else []
    return Examined(count, what, _names(nodes), *period_s)


def _names(nodes: Iterable[int | None]) -> tuple[str, ...]:
    return tuple(f"n{node}" for node in sorted(filter(None, nodes)))


def _completed(check: Check, examined: Examined, read: Iterable[int | None], *, has_writes: bool) -> Check:
    """With what it examined. `read`: the nodes that answered final reads."""
    if check.examined is not None:
        nodes = _names(read) or examined.nodes
        examined = replace(examined, operations=check.examined.operations, what=check.examined.what, nodes=nodes)
    if check.verdict == VALID and not has_writes:
        check = replace(check, verdict=UNKNOWN, reason="no write was acknowledged, so the reads prove nothing")
    return replace(check, examined=examined)
