"""From a finding to something a person can check by hand: a few operations and one sentence."""

from collections.abc import Mapping
from typing import Any

from swarmproof.core.units import NS_PER_S
from swarmproof.judge import contradictions
from swarmproof.judge.case import Case, CasePart
from swarmproof.judge.contradictions import Contradiction
from swarmproof.judge.counterexamples.excerpts import excerpts_of
from swarmproof.judge.counterexamples.proof import Proof
from swarmproof.judge.history import (
    CAS,
    FAILED_CAS,
    NEVER,
    NO_VERSION,
    NONE,
    OP_OF_KIND,
    STATUS_NAMES,
    STATUS_OK,
    Value,
)
from swarmproof.records.run.faults import FaultRecord
lazy from swarmproof.judge.counterexamples.sentences import Wording, node_name, shorten

#: Characters of a value in the list of operations.
MAX_LISTED_CHARS = 200


class BestExample:
    """Chooses among the findings of all parts, so that only one counterexample has to be worked out."""

    def __init__(self) -> None:
        self._best: tuple[tuple[int, ...], int, Contradiction] | None = None

    def offer(self, part: CasePart, finding: Contradiction, *rank: int) -> None:
        """The lowest `rank` wins, and then the first key."""
        rank = *rank, int(part.keys[finding.key])
        if self._best is None or rank < self._best[0]:
            self._best = rank, part.number, finding

    def counterexample(self, case: Case) -> dict[str, Any] | None:
        if self._best is None:
            return None
        _, number, finding = self._best
        return counterexample(case.part(number), finding)


def counterexample(case: Case, finding: Contradiction) -> dict[str, Any]:
    """The finding as plain data: ``key``, ``kind``, ``sentence``, ``operations``, and the nearest ``fault``.

    The operations contradict one another by themselves, and none of them can be left out.
    """
    rows = finding.rows if finding.kind in (contradictions.BACK, contradictions.CROSSED) else _fewest(case, finding)
    return counterexample_of_rows(case, finding, Wording(case, finding).sentence(rows), rows)


def counterexample_of_rows(case: Case, finding: Contradiction, sentence: str, rows: tuple[int, ...]) -> dict[str, Any]:
    """The same of rows and a sentence that are known."""
    nearest = nearest_fault(case, list(rows))
    fault = _crash_between(case, rows) or nearest
    mark = {} if fault is nearest else {"is_crash_between": True}
    excerpts = excerpts_of(case.history, (*finding.rows, *rows))
    return {
        "key": case.history.keys[finding.key],
        "kind": finding.kind,
        "sentence": sentence,
        "operations": [operation_of(case, row, fault, excerpts) for row in rows],
        "fault": None if fault is None else fault_of(case, fault) | mark,
    }


def _fewest(case: Case, finding: Contradiction) -> tuple[int, ...]:
    """The fewest operations that prove it, those that the judge stumbled over first."""
    history = case.history
    refused = None
    if finding.kind == contradictions.ABORTED:
        refused = finding.rows[1]
    elif finding.kind == contradictions.PHANTOM:
        refused = case.refused_cas_of(finding.key, history.values[int(history.before[finding.rows[0]])])
    candidates = () if finding.kind == contradictions.NO_ORDER else dict.fromkeys((*finding.rows, refused))
    rows = sorted((row for row in candidates if row is not None and row != NONE), key=history.call.__getitem__)
    # Kept to the last: writes, and the read that came latest.
    reads = [row for row in rows if history.is_read[row]]
    rows = reads[:-1] + [row for row in rows if row not in reads] + reads[-1:]
    return Proof(history, finding.key).fewest(rows, refused)


def operation_of(
    case: Case, row: int, fault: FaultRecord | None, excerpts: Mapping[Value, str] | None = None
) -> dict[str, Any]:
    """One operation: who, what, and when, in seconds from the start of the load and from the fault."""

    def listed(value: Value) -> str | None:
        return shorten((excerpts or {}).get(value, value), MAX_LISTED_CHARS)

    history = case.history
    kind = int(history.kind[row])
    wrote, before = int(history.wrote[row]), int(history.before[row])
    call, ret = int(history.call[row]), int(history.ret[row])
    answered = ret != NEVER
    result: dict[str, Any] = {
        "id": int(history.id[row]),
        "client": int(history.client[row]),
        "node": node_name(case, row) or None,
        "op": OP_OF_KIND[kind],
        "key": history.keys[int(history.key[row])],
        "status": STATUS_NAMES[int(history.status[row])],
    }
    if wrote != NONE:
        result["value"] = listed(history.values[wrote])
    if kind == FAILED_CAS:
        result["expect"], result["value"] = map(listed, history.refused_cas[row])
    if before != NONE:
        name = "expect" if kind == CAS else "out"
        result[name] = listed(history.values[before])
    if kind in (CAS, FAILED_CAS) and history.status[row] == STATUS_OK:
        result["ok"] = kind == CAS
    if int(history.named[row]) != NO_VERSION:
        result["version"] = int(history.named[row])
    if history.final[row]:
        result["final"] = True
    result["call_s"] = round(case.seconds(call), 9)
    result["return_s"] = round(case.seconds(ret), 9) if answered else None
    if fault is not None:
        moment = moment_of(fault)
        result["call_after_fault_s"] = round((call - moment) / NS_PER_S, 6)
        result["return_after_fault_s"] = round((ret - moment) / NS_PER_S, 6) if answered else None
    return result


def moment_of(fault: FaultRecord) -> int:
    return fault.effect_ns if fault.effect_ns is not None else fault.requested_ns


def nearest_fault(case: Case, rows: list[int]) -> FaultRecord | None:
    """The fault closest to any of these operations."""
    times = [
        int(column[row]) for row in rows for column in (case.history.call, case.history.ret) if column[row] != NEVER
    ]
    if not times or not case.faults:
        return None
    return min(case.faults, key=lambda fault: min(abs(moment_of(fault) - at) for at in times))


def _crash_between(case: Case, rows: tuple[int, ...]) -> FaultRecord | None:
    """The first fault that ended a node between these operations. It explains a loss better than a nearer one."""
    calls = [int(case.history.call[row]) for row in rows]
    crashes = (fault for fault in case.faults if fault.took_effect and fault.is_deadly)
    return next((fault for fault in crashes if calls and min(calls) <= moment_of(fault) <= max(calls)), None)


def fault_of(case: Case, fault: FaultRecord) -> dict[str, Any]:
    return {
        "id": fault.id,
        "kind": fault.kind,
        "chosen": fault.chosen or fault.target,
        "at_s": round(case.seconds(moment_of(fault)), 6),
    }
