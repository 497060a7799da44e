"""The duplicates check: was any request applied twice?

A token that was appended once and is read twice shows it, and a cas that followed from its own result.
"""

from collections.abc import Iterator
from dataclasses import replace
from typing import Any

import numpy as np

from swarmproof.judge.case import Case
from swarmproof.judge.counterexamples.explain import counterexample
from swarmproof.judge.findings import ABORTED, APPLIED_TWICE, CYCLE, DISAGREEING, PHANTOM, SPLIT_BRAIN, Finding
from swarmproof.judge.history import APPEND, CAS, STATUS_FAIL, History, Ints, as_bytes
from swarmproof.judge.verdict import INVALID, NOT_APPLICABLE, UNKNOWN, VALID, Check, grouped, plural

NAME = "duplicates"


def check(case: Case) -> Check:
    history = case.history
    writes = history.is_write & (history.status != STATUS_FAIL)
    appends = int(np.count_nonzero(writes & (history.kind == APPEND)))
    swaps = int(np.count_nonzero(writes & (history.kind == CAS)))
    if not appends and not swaps:
        return Check(NAME, NOT_APPLICABLE, "no append or cas in this run: duplicates cannot be detected")
    examined = case.examined(writes & np.isin(history.kind, (APPEND, CAS)), "appends and cas")
    return replace(_answer(case, appends, swaps), examined=examined)


def _answer(case: Case, appends: int, swaps: int) -> Check:
    history = case.history
    findings = case.linearizability.lineage.findings
    twice = [finding for finding in findings.values() if finding.kind in (APPLIED_TWICE, CYCLE)]
    twice += _behind_others(case)
    evidence: dict[str, Any] = {
        "appends": appends,
        "cas": swaps,
        "applied_twice": len(twice),
        "duplicated_writes": _count(history, twice),
        "branched": sum(finding.kind == SPLIT_BRAIN for finding in findings.values()),
    }
    if twice:
        reason = f"a request was applied twice on {plural(len(twice), 'key')}"
        return Check(NAME, INVALID, reason, evidence, counterexample(case, twice[0]))
    seen = int(np.count_nonzero(history.is_read))
    if not seen:
        return Check(NAME, UNKNOWN, "nothing was read, so duplicates could not be detected", evidence)
    return Check(
        NAME, VALID, f"none of {plural(appends, 'append')} and {grouped(swaps)} cas was applied twice", evidence
    )


def _count(history: History, twice: list[Finding]) -> int:
    """How many writes were applied more than once; there is only one finding for each key."""
    rows_of_key = history.rows_of_keys() if twice else []
    repeated = ({one.rows[1] for one in _tokens_twice(history, found.key, rows_of_key[found.key])} for found in twice)
    return sum(max(1, len(writes)) for writes in repeated)


def _behind_others(case: Case) -> list[Finding]:
    """Tokens that occur twice in lists of which something else is told already, one for each key."""
    history, lineage = case.history, case.linearizability.lineage
    keys = [key for key, one in lineage.findings.items() if one.kind in (ABORTED, DISAGREEING, PHANTOM)]
    keys = [key for key in keys if key not in lineage.undecided]
    rows_of_key = history.rows_of_keys() if keys else []
    found = (next(_tokens_twice(history, key, rows_of_key[key]), None) for key in keys)
    return [one for one in found if one is not None]


def _tokens_twice(history: History, key: int, rows: Ints) -> Iterator[Finding]:
    """No written value is how another one begins, so a list has only one way to be taken apart."""
    writes = rows[history.is_write[rows] & (history.status[rows] != STATUS_FAIL) & (history.wrote[rows] >= 0)]
    writer = {as_bytes(history.values[int(history.wrote[row])] or ""): row for row in writes.tolist()}
    if not (history.kind[writes] == APPEND).any():
        return
    lengths = sorted({len(part) for part in writer if part})
    reads = rows[history.is_read[rows]]
    lists = {as_bytes(history.values[int(history.before[row])] or ""): row for row in reads.tolist()}
    seen: list[bytes] = []
    for text in sorted(lists, key=len, reverse=True):
        if any(longer.startswith(text) for longer in seen):
            continue
        seen.append(text)
        held: set[bytes] = set()
        place = 0
        while part := next(
            (text[place : place + size] for size in lengths if text[place : place + size] in writer), b""
        ):
            if part in held:
                yield Finding(key, APPLIED_TWICE, (lists[text], writer[part]))
            held.add(part)
            place += len(part)
