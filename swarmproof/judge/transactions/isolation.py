"""From a history of appends to the answer: the weakest level that it refutes, and the strongest that stands."""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any, Final

import numpy as np

from swarmproof.core.listing import and_more
from swarmproof.judge.foreign.events import Event
from swarmproof.judge.transactions import levels
from swarmproof.judge.transactions.anomalies import NO_ORDER, Anomaly
from swarmproof.judge.transactions.columns import STATUS_OK, Transactions, without_gc
from swarmproof.judge.transactions.contention import contended
from swarmproof.judge.transactions.cycles import cycles
from swarmproof.judge.transactions.direct import direct_anomalies
from swarmproof.judge.transactions.edges import NEIGHBOURS, edges_of
from swarmproof.judge.transactions.explain import anomaly_of, shown, step_of_appends
from swarmproof.judge.transactions.order_search import OrderDecision, decide, in_probable_order, smallest_proof
from swarmproof.judge.transactions.register_edges import edges_of_registers, step_of_registers
from swarmproof.judge.transactions.registers import Registers, read_registers, shown_registers
from swarmproof.judge.transactions.unread_appends import as_registers, most_unordered_appends
from swarmproof.judge.transactions.version_orders import Taken, taken
from swarmproof.judge.transactions.versions import appended_twice, undecidable, versions_of


@dataclass(slots=True)
class Isolation:
    """What a history says of isolation. ``undecidable``: why it says nothing at all."""

    transactions: int
    reads: int
    anomalies: list[Anomaly] = field(default_factory=list)
    timed: bool = True
    undecidable: str = ""
    #: Levels that are neither refuted nor established, and why.
    unsettled: set[str] = field(default_factory=set)
    why_unsettled: str = field(default="the search for an order of the versions took too many steps", kw_only=True)
    #: How many transactions overlapped another on a key that one of them wrote. None for a history without times.
    overlapping: int | None = field(default=None, kw_only=True)
    #: swarmproof's final reads, which `transactions` leaves out.
    final_reads: int = field(default=0, kw_only=True)
    #: One transaction as plain data, by its number.
    shown: Callable[[int], dict[str, Any]] = field(default=lambda number: {"name": f"T{number}"})

    @property
    def refuted(self) -> set[str]:
        return levels.with_stronger(anomaly.refutes for anomaly in self.anomalies)

    def against(self, level: str) -> Anomaly | None:
        """The first anomaly that this level forbids."""
        forbidden = {level, *levels.weaker_than(level)}
        return next((anomaly for anomaly in self.anomalies if anomaly.refutes in forbidden), None)


def judge_transactions(history: Transactions, *, timed: bool = True) -> Isolation:
    """Those that append to lists and read them."""
    found = Isolation(len(history) - len(history.final), len(history.reads), timed=timed, shown=partial(shown, history))
    found.overlapping, found.final_reads = _overlapping(history) if timed else None, len(history.final)
    twice = appended_twice(history)
    if twice is not None:
        key = history.keys[history.appends.key[twice]]
        element = history.element(int(history.appends.value[twice]))
        found.undecidable = f"{element!r} was appended to {key} twice: only unique elements identify their writer"
        return found
    found.undecidable = undecidable(history)
    if found.undecidable:
        return found
    versions = versions_of(history)
    found.anomalies = direct_anomalies(history, versions)
    for cycle in cycles(edges_of(history, versions), history.moments, timed=timed):
        found.anomalies.append(anomaly_of(cycle, history.moments, partial(step_of_appends, history, versions)))
    if history.incompatible:  # such lists make no edges, so a cycle of writes may have gone unnoticed
        found.unsettled = {levels.READ_UNCOMMITTED} - found.refuted
        found.why_unsettled = f"the reads of {history.keys[history.incompatible[0].key]} have no common order"
    elif _needs_search(found, most_unordered_appends(history, versions)):
        with without_gc():
            _try_orders(as_registers(history, versions), history.keys, found)
    return found


def _needs_search(found: Isolation, unordered: int) -> bool:
    """Return whether the order of the unread appends can refute a level. The search needs four times the memory.

    If no edge was left out, the cycles decide the serializable levels: any order along the edges is a serial one.
    """
    if unordered < 2 or levels.SNAPSHOT in found.refuted:
        return False
    strongest = levels.strongest(found.refuted, timed=found.timed)
    return unordered > NEIGHBOURS or not _SNAPSHOT_LEVELS.isdisjoint(strongest)


@without_gc()
def judge_registers(
    events: Iterable[Event], *, timed: bool = True, initial: Any = None, start_ns: int | None = None
) -> Isolation:
    """Errors: HistoryError for what is no history of reads and writes."""
    history = read_registers(events, initial)
    history.moments.start_ns = start_ns
    found = Isolation(
        len(history.moments) - len(history.final),
        len(history.reads.key),
        timed=timed,
        shown=partial(shown_registers, history),
    )
    found.overlapping, found.final_reads = _overlapping(history) if timed else None, len(history.final)
    found.undecidable = history.undecidable
    if found.undecidable:
        return found
    found.anomalies = history.anomalies
    edges, in_time = edges_of_registers(history, timed=timed)
    for cycle in cycles(edges, history.moments, timed=timed, in_time=in_time):
        found.anomalies.append(anomaly_of(cycle, history.moments, partial(step_of_registers, history)))
    if levels.SNAPSHOT not in found.refuted and _has_blind_writes(history):
        _try_orders(taken(history), history.keys, found)
    return found


def _overlapping(history: Transactions | Registers) -> int:
    moments = history.moments
    counts = moments.status == STATUS_OK
    counts[list(history.final)] = False
    writes = history.appends if isinstance(history, Transactions) else history.writes
    return contended(moments.call, moments.ret, counts, writes, history.reads)


#: Transactions that the sentence of a proof names.
_MOST_NAMED: Final = 20

_SNAPSHOT_LEVELS: Final = frozenset({levels.SNAPSHOT, levels.SESSION_SNAPSHOT, levels.STRONG_SNAPSHOT})

#: From weak to strong: what is refuted settles all that is stronger, what holds all that is weaker.
_DECIDED: Final = (
    levels.SNAPSHOT,
    levels.SERIALIZABLE,
    levels.SESSION_SNAPSHOT,
    levels.SESSION_SERIALIZABLE,
    levels.STRONG_SNAPSHOT,
    levels.STRICT_SERIALIZABLE,
)


def _try_orders(committed: Sequence[Taken], keys: Sequence[Any], found: Isolation) -> None:
    """Levels that no known order refutes: does any order of the versions explain the history?"""
    transactions = in_probable_order(committed)
    answers: dict[str, OrderDecision] = {}
    holds: set[str] = set()
    for level in reversed(_DECIDED):
        if level in found.refuted or level in holds or (level in levels.OF_REAL_TIME and not found.timed):
            continue
        answers[level] = decide(transactions, level)
        if answers[level].holds:
            holds |= levels.weaker_than(level)
    for level in _DECIDED:
        if level not in answers or answers[level].holds or level in found.refuted:
            continue
        if answers[level].holds is None:
            found.unsettled.add(level)
            continue
        proof = smallest_proof(answers[level].proof, level)
        numbers = tuple(one.number for one in proof)
        names = [str(keys[key]) for key in sorted({key for one in proof for key, _ in one.reads} | _contested(proof))]
        named = numbers[:-1][:_MOST_NAMED]
        rest = len(numbers) - len(named)
        shown = f"{', '.join(f'T{number}' for number in named)} {and_more(rest) if rest > 1 else f'and T{numbers[-1]}'}"
        sentence = f"no order of the writes to {' and '.join(names)} explains what {shown} read"
        found.anomalies.append(Anomaly(NO_ORDER, level, numbers, sentence))


def _contested(transactions: Sequence[Taken]) -> set[int]:
    """The keys that several of them wrote."""
    return {key for key, count in Counter(key for one in transactions for key in one.writes).items() if count > 1}


def _has_blind_writes(history: Registers) -> bool:
    """Without them the order of all versions is known, and the cycles have decided every level."""
    written, read = (rows.transaction * len(history.keys) + rows.key for rows in (history.writes, history.reads))
    return not np.isin(written, read).all()
