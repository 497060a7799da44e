"""Durability of transactions on lists: is every acknowledged append in the final reads of its list, at every node?

Only the contents of the final reads count. After a loss, they and the earlier reads often have no common order.
"""

from collections import Counter
from collections.abc import Collection
from typing import Any

import numpy as np

from swarmproof.judge.data.loss_counts import FinalReads, Losses
from swarmproof.judge.foreign.events import mixed
from swarmproof.judge.history import by_key
from swarmproof.judge.transactions.columns import STATUS_OK, Transactions
from swarmproof.judge.transactions.explain import shown
from swarmproof.judge.transactions.versions import appended_twice
from swarmproof.records.histories.lost_write_list import LostWrite


def losses(history: Transactions, ignored: Collection[int] = ()) -> Losses:
    """`ignored`: nodes whose final reads do not count."""
    appends, moments = history.appends, history.moments
    sure = np.flatnonzero(moments.status[appends.transaction] == STATUS_OK)
    final = FinalReads(
        (step[1], event._replace(value=(number, step[2] or [])))
        for number, event in history.final.items()
        if event.node not in ignored
        for step in event.value or ()
        if step[0] == "r"
    )
    found = Losses("append", len(sure))
    found.evidence = {"acknowledged_appends": len(sure), "final_reads": sum(map(len, final.of.values()))}
    is_unique = appended_twice(history) is None
    last_ns: dict[Any, int] = {}
    lost: dict[int, int] = {}  # by append, a final read that lacks it
    for key, rows in by_key(appends.key, sure).items():
        name = history.keys[key]
        returned_ns = moments.ret[appends.transaction[rows]]
        last_ns[name] = int(returned_ns.max())
        elements = [history.elements[number] for number in appends.value[rows].tolist()]
        for read in final.of.get(name, ()):
            reader, seen = read.value[0], set(read.value[1])
            if seen.issuperset(elements):
                continue
            for row, element, at_ns in zip(rows.tolist(), elements, returned_ns.tolist(), strict=True):
                if element in seen or at_ns >= read.call_ns:
                    continue
                if mixed(element, seen):
                    found.undecided = next(filter(None, (mixed(one, [element]) for one in seen)))
                else:
                    lost.setdefault(row, reader)
    found.undecided = found.undecided or final.gap(last_ns)
    if is_unique:
        _count_duplicates(history, final, found)
    else:
        found.undecided = "the same element was appended twice: the two writes cannot be distinguished"
    if final.of:
        found.lost = found.evidence["lost_appends"] = len(lost)
    found.missing.extend(_lost_append(history, row) for row in lost)
    if lost:
        first = min(lost, key=lambda row: moments.call[appends.transaction[row]])
        found.example = _example(history, first, lost[first])
    return found


def _lost_append(history: Transactions, row: int) -> LostWrite:
    appends, moments = history.appends, history.moments
    writer, key = appends.transaction[row], history.keys[appends.key[row]]
    element, user = history.elements[appends.value[row]], moments.clients[moments.client[writer]]
    return LostWrite(key, int(moments.call[writer]), int(moments.ret[writer]), key, element, user, "append")


def _count_duplicates(history: Transactions, final: FinalReads, found: Losses) -> None:
    twice: dict[tuple[Any, Any], int] = {}
    for name, reads in final.of.items():
        for reader, seen in (read.value for read in reads):
            if len(set(seen)) < len(seen):
                twice |= {(name, element): reader for element, count in Counter(seen).items() if count > 1}
    found.duplicated = len(twice)
    if twice:
        (name, element), reader = next(iter(twice.items()))
        sentence = f"the final read T{reader} has {element!r} more than once in {name}"
        found.example = {"kind": "duplicate element", "sentence": sentence, "operations": [shown(history, reader)]}


def _example(history: Transactions, row: int, reader: int) -> dict[str, Any]:
    appends = history.appends
    writer, element = int(appends.transaction[row]), history.element(int(appends.value[row]))
    sentence = (
        f"T{writer} appended {element!r} to {history.keys[appends.key[row]]}, which was acknowledged, "
        f"and the final read T{reader} does not have it"
    )
    return {"kind": "lost append", "sentence": sentence, "operations": [shown(history, writer), shown(history, reader)]}
