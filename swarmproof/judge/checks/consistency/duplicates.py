"""The duplicates check: was any request applied twice?

A token that was appended once and is read twice shows it, and a cas that followed from its own result.
"""

from collections.abc import Iterator
from functools import partial
from typing import Any

import numpy as np

from swarmproof.judge.assessment import Assessment, WriteCounts
from swarmproof.judge.case import Case, CasePart
from swarmproof.judge.contradictions import (
    ABORTED,
    APPLIED_TWICE,
    CYCLE,
    DISAGREEING,
    PHANTOM,
    SPLIT_BRAIN,
    Contradiction,
)
from swarmproof.judge.counterexamples.explain import BestExample
from swarmproof.judge.finding import Finding
from swarmproof.judge.history import APPEND, CAS, STATUS_FAIL, History, Ints
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID, grouped, plural

NAME = "duplicates"


def assess(case: Case) -> Assessment:
    history = case.outline
    writes = history.is_write & (history.status != STATUS_FAIL)
    appends = int(np.count_nonzero(writes & (history.kind == APPEND)))
    swaps = int(np.count_nonzero(writes & (history.kind == CAS)))
    if not appends and not swaps:
        return Assessment.not_applicable(NAME, "no append or cas in this run: duplicates cannot be detected")
    examined = case.examined(writes & ((history.kind == APPEND) | (history.kind == CAS)), "appends and cas")
    answer = partial(Assessment, NAME, examined=examined)
    twice: list[int] = []  # the number of repeated writes, for each key that has some
    branched, example = 0, BestExample()
    for part in case.parts():
        findings = part.linearizability.lineage.findings
        branched += sum(found.kind == SPLIT_BRAIN for found in findings.values())
        for found, repeated in _applied_twice(part):
            twice.append(repeated)
            was_hidden = found is not findings[found.key]
            example.offer(part, found, was_hidden, found.kind == CYCLE)
    evidence: dict[str, Any] = {
        "appends": appends,
        "cas": swaps,
        "applied_twice": len(twice),
        "duplicated_writes": sum(twice),
        "branched": branched,
    }
    if twice:
        reason = f"a request was applied twice on {plural(len(twice), 'key')}"
        finding = Finding.of(NAME, INVALID, reason)
        return answer(
            [finding],
            evidence,
            example.counterexample(case),
            writes=WriteCounts(duplicated=sum(twice)),
        )
    if not history.is_read.any():
        return answer([Finding.of(NAME, UNKNOWN, "nothing was read, so duplicates could not be detected")], evidence)
    finding = Finding.of(NAME, VALID, f"none of {plural(appends, 'append')} and {grouped(swaps)} cas was applied twice")
    return answer([finding], evidence)


def _applied_twice(part: CasePart) -> Iterator[tuple[Contradiction, int]]:
    """Yield one finding for each key, with the number of its repeated writes. Another finding may have hidden them."""
    history, lineage = part.history, part.linearizability.lineage
    known = [found for found in lineage.findings.values() if found.kind in (APPLIED_TWICE, CYCLE)]
    others = [found for found in lineage.findings.values() if found.kind in (ABORTED, DISAGREEING, PHANTOM)]
    rows_of_key = history.rows_of_keys() if known or others else []
    for found in known:
        repeated = {token.rows[1] for token in _tokens_twice(history, found.key, rows_of_key[found.key])}
        yield found, max(1, len(repeated))
    for key in (found.key for found in others if found.key not in lineage.undecided):
        if tokens := list(_tokens_twice(history, key, rows_of_key[key])):
            yield tokens[0], len({token.rows[1] for token in tokens})


def _tokens_twice(history: History, key: int, rows: Ints) -> Iterator[Contradiction]:
    """No written value is how another one begins, so a list has only one way to be taken apart."""
    writes = rows[history.is_write[rows] & (history.status[rows] != STATUS_FAIL) & (history.wrote[rows] >= 0)]
    writer = {history.text(history.wrote[row]): row for row in writes.tolist()}
    if not (history.kind[writes] == APPEND).any():
        return
    lengths = sorted({len(part) for part in writer if part})
    reads = rows[history.is_read[rows]]
    lists = {history.text(history.before[row]): row for row in reads.tolist()}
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
                yield Contradiction(key, APPLIED_TWICE, (lists[text], writer[part]))
            held.add(part)
            place += len(part)
