"""A cycle of transactions in words: what each of its steps rests on, and the name of the anomaly."""

from collections.abc import Callable
from typing import Any, Final

import numpy as np

from swarmproof.core.units import NS_PER_S
from swarmproof.judge.transactions.anomalies import (
    CIRCULAR_FLOW,
    DIRTY_WRITE,
    LONG_FORK,
    READ_SKEW,
    WRITE_SKEW,
    Anomaly,
)
from swarmproof.judge.transactions.columns import NEVER, Ints, Moments, Transactions
from swarmproof.judge.transactions.cycles import Cycle
from swarmproof.judge.transactions.edges import KINDS, REAL_TIME, RW, SESSION, WR, WW
from swarmproof.judge.transactions.versions import NONE, Versions
from swarmproof.records.histories.operations import FAIL, INFO, OK

#: Elements of a list that are shown: its last ones, or those around the place where two reads differ.
_LISTED: Final = 8

#: What a cycle says, by its name.
_MEANING: Final = {
    DIRTY_WRITE: "two transactions overwrote each other in different orders",
    CIRCULAR_FLOW: "transactions saw one another's writes in a cycle",
    READ_SKEW: "one transaction saw only some of another's writes",
    LONG_FORK: "two writes were seen in different orders",
    WRITE_SKEW: "each missed the other's write",
}


def name_of(cycle: Cycle) -> str:
    """As the literature has it; with its suffix when the order of sessions or of real time has a part in it."""
    kinds = [kind for kind in cycle.kinds if kind not in (SESSION, REAL_TIME)]
    count = kinds.count(RW)
    if count:
        apart = all(pair != (RW, RW) for pair in zip(cycle.kinds, (*cycle.kinds[1:], cycle.kinds[0]), strict=True))
        name = READ_SKEW if count == 1 else LONG_FORK if apart else WRITE_SKEW
    else:
        name = CIRCULAR_FLOW if WR in kinds else DIRTY_WRITE
    suffix = "-realtime" if REAL_TIME in cycle.kinds else "-session" if SESSION in cycle.kinds else ""
    return name.replace(")", f"{suffix})")


def anomaly_of(cycle: Cycle, moments: Moments, step: Callable[[int, int, int], str]) -> Anomaly:
    """The cycle with a sentence; `step` says what an edge between two transactions rests on."""
    name = name_of(cycle)
    following = (*cycle.transactions[1:], cycle.transactions[0])
    steps = [
        _in_order(moments, one, other, kind) or step(one, other, kind)
        for one, other, kind in zip(cycle.transactions, following, cycle.kinds, strict=True)
    ]
    meaning = _MEANING.get(name, "a transaction's writes were missed by one that began later")
    if name == WRITE_SKEW and len(cycle.transactions) > 2:
        meaning = "there is no order of these transactions that explains what each read"
    kinds = tuple(KINDS[kind] for kind in cycle.kinds)
    sentence = f"{meaning}: {'; '.join(steps)}"
    return Anomaly(name, cycle.refutes, cycle.transactions, sentence, edges=kinds, reasons=tuple(steps))


def _in_order(moments: Moments, one: int, other: int, kind: int) -> str | None:
    """Why one transaction came before the other, if it is for the time alone."""
    if kind == SESSION:
        return f"the client of T{one} had ended it before it began T{other}"
    if kind == REAL_TIME:
        return f"T{one} had returned {_span(int(moments.call[other] - moments.ret[one]))} before T{other} was called"
    return None


def _span(time_ns: int) -> str:
    return f"{time_ns / NS_PER_S:.3g} s" if time_ns >= 1000 else f"{time_ns} ns"


def step_of_appends(history: Transactions, versions: Versions, one: int, other: int, kind: int) -> str:
    """The key and the elements that show it."""
    appends, reads = history.appends, history.reads
    names = history.keys
    if kind == RW:
        written = np.flatnonzero(appends.transaction == other)
        for read in np.flatnonzero(reads.transaction == one).tolist():
            for row in written[appends.key[written] == reads.key[read]].tolist():
                place = versions.place[row]
                if place == reads.value[read] or (
                    place == NONE and reads.value[read] == versions.length[reads.key[read]]
                ):
                    return f"T{one} read {names[reads.key[read]]} without T{other}'s append of {_element(history, row)}"
    for row in np.flatnonzero(appends.transaction == one).tolist():
        key, place = appends.key[row], versions.place[row]
        if kind == WR:
            seen = reads.value[(reads.transaction == other) & (reads.key == key)]
            if place != NONE and (seen == place + 1).any():
                return f"T{other} read T{one}'s append of {_element(history, row)} to {names[key]}"
        elif kind == WW:
            following = _appends_of(history, other, key)
            last = place == versions.length[key] - 1
            for later in following.tolist():
                if versions.place[later] == place + 1 or (last and versions.place[later] == NONE):
                    return (
                        f"T{other} appended {_element(history, later)} to {names[key]} "
                        f"after T{one}'s {_element(history, row)}"
                    )
    return f"T{one} came before T{other}"


def shown(history: Transactions, number: int) -> dict[str, Any]:
    """One transaction as plain data: who, what, and when, in seconds from the start."""
    appends, reads = history.appends, history.reads
    steps: list[tuple[int, list[Any]]] = [
        (one.place, ["r", history.keys[one.key], _listed(one.seen, one.fork)])
        for one in history.incompatible
        if one.transaction == number
    ]
    for row in np.flatnonzero(appends.transaction == number).tolist():
        key = history.keys[appends.key[row]]
        steps.append((int(appends.place[row]), ["append", key, history.element(int(appends.value[row]))]))
    for row in np.flatnonzero(reads.transaction == number).tolist():
        seen = [history.element(one) for one in history.order[reads.key[row]][: reads.value[row]]]
        fork = next((one.fork for one in history.incompatible if one.key == reads.key[row]), len(seen))
        steps.append((int(reads.place[row]), ["r", history.keys[reads.key[row]], _listed(seen, fork)]))
    steps.sort(key=lambda step: step[0])
    return {**moment_of(history.moments, number), "steps": [step for _, step in steps]}


def _listed(seen: list[Any], place: int) -> list[Any]:
    """A few elements around this place."""
    end = min(len(seen), max(place + _LISTED // 2, _LISTED))
    begin = max(0, end - _LISTED)
    return ["..."] * (begin > 0) + list(seen[begin:end]) + ["..."] * (end < len(seen))


def moment_of(moments: Moments, number: int) -> dict[str, Any]:
    """Who sent the transaction, when, and what came of it."""
    start, call, ret = moments.origin_ns, int(moments.call[number]), int(moments.ret[number])
    return {
        "name": f"T{number}",
        "op": "txn",
        "client": moments.clients[moments.client[number]],
        **({"node": f"n{moments.node[number]}"} if moments.node[number : number + 1].any() else {}),
        "status": (OK, INFO, FAIL)[int(moments.status[number])],
        "call_s": round((call - start) / NS_PER_S, 9),
        "return_s": None if ret == NEVER else round((ret - start) / NS_PER_S, 9),
    }


def _appends_of(history: Transactions, transaction: int, key: int) -> Ints:
    return np.flatnonzero((history.appends.transaction == transaction) & (history.appends.key == key))


def _element(history: Transactions, row: int) -> Any:
    return repr(history.element(int(history.appends.value[row])))
