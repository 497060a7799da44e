"""Is the history linearizable? Each key by the fastest algorithm that can decide it.

Keys are independent (P-compositionality: a history is linearizable iff each key's part is). All keys go through
the lineage and the zone algorithm at once; those that they cannot decide go to the bounded general search.
"""

import time
from dataclasses import dataclass, field

import numpy as np

from swarmproof.judge.contradictions import NO_ORDER, REFUSED_MATCH, Contradiction
from swarmproof.judge.history import NONE, Bools, History
from swarmproof.judge.order.lineage import Lineage, trace
from swarmproof.judge.order.search import DEFAULT_MEMORY_BYTES, DEFAULT_STEPS, LINEARIZABLE, NOT_LINEARIZABLE, search
from swarmproof.judge.order.steps import steps_of
lazy from swarmproof.judge.order import zones
lazy from swarmproof.judge.order.by_version import explained_by_versions

#: Steps of all general searches of one history together.
TOTAL_STEPS = 4 * DEFAULT_STEPS


@dataclass(frozen=True, slots=True)
class Limits:
    """What the general search may use, per key and for all keys together.

    Steps and bytes are the same on every machine. Seconds are not, so there is no limit of them unless it is asked for.
    """

    key_time_s: float | None = None
    key_memory_bytes: int = DEFAULT_MEMORY_BYTES
    total_time_s: float | None = None
    key_steps: int = DEFAULT_STEPS
    total_steps: int = TOTAL_STEPS


@dataclass(slots=True)
class Effort:
    """What the general search has used of the totals in `Limits`."""

    steps: int = 0
    time_s: float = 0.0


@dataclass(slots=True)
class Linearizability:
    """The answer per key: ``findings`` (not linearizable, with the rows that show it), ``unknown`` (with the
    reason); every other key is linearizable. ``by_version`` keys are so in the order that replies told, ``searched``
    keys needed the general search."""

    lineage: Lineage
    findings: dict[int, Contradiction] = field(default_factory=dict)
    unknown: dict[int, str] = field(default_factory=dict)
    by_version: list[int] = field(default_factory=list)
    searched: list[int] = field(default_factory=list)
    operations: int = 0


def check(history: History, limits: Limits | None = None, effort: Effort | None = None) -> Linearizability:
    """Decide every key of a history. The parts of one history share an `effort`."""
    limits = limits or Limits()
    lineage = trace(history)
    result = Linearizability(lineage)
    result.operations = int((lineage.reads | lineage.writes).sum())
    contradictions = _contradictions(history, lineage)
    doubtful = set(lineage.undecided) | lineage.guessed
    to_search = set(lineage.undecided) | (lineage.guessed & set(contradictions))
    # What a cas did not see is more than versions and zones can take into account.
    to_search |= set(np.unique(history.key[history.is_untold]).tolist()) - set(contradictions)
    if doubtful:
        # What cannot be ordered even without the uncertain part is decided, and with a short counterexample.
        result.lineage = lineage = trace(history, frozenset(doubtful))
        relaxed = _contradictions(history, lineage)
        for key in doubtful & set(relaxed):
            contradictions[key] = relaxed[key]
            to_search.discard(key)
    for key, finding in refused_matches(history).items():
        if key in to_search or key not in contradictions:
            contradictions[key] = finding
            to_search.discard(key)
    result.findings = {key: finding for key, finding in contradictions.items() if key not in to_search}
    _search_keys(history, sorted(to_search), limits, effort or Effort(), result)
    return result


def _contradictions(history: History, lineage: Lineage) -> dict[int, Contradiction]:
    """Per key what the lineage or the zones hold against it."""
    excluded = np.zeros(len(history.keys), np.bool_)
    excluded[list(lineage.findings)] = True
    excluded[list(lineage.undecided)] = True
    contradictions = {key: finding for key, finding in lineage.findings.items() if key not in lineage.undecided}
    for finding in _zone_findings(history, lineage, excluded):
        contradictions[finding.key] = finding
    return contradictions


def refused_matches(history: History) -> dict[int, Contradiction]:
    """Per key the first cas that failed and told of seeing what it demanded: no order explains that reply."""
    rows = history.refused_matches
    rows = rows[np.argsort(history.ret[rows], kind="stable")]
    findings: dict[int, Contradiction] = {}
    for key, row in zip(history.key[rows].tolist(), rows.tolist(), strict=True):
        findings.setdefault(key, Contradiction(key, REFUSED_MATCH, (row,)))
    return findings


def _zone_findings(history: History, lineage: Lineage, excluded: Bools) -> list[Contradiction]:
    """Lay the live operations out in groups and slots, and look for conflicts."""
    rows, version, is_read = lineage.live_operations(~excluded[history.key])
    group = lineage.root[version]
    slot = 2 * lineage.depth[version] + is_read
    initial = np.zeros(len(lineage.version_key), np.bool_)
    initial[history.initial] = True
    conflicts = zones.find_conflicts(
        key=history.key[rows],
        group=group,
        slot=slot,
        call=history.call[rows],
        ret=history.ret[rows],
        initial=initial[group],
    )
    return [
        Contradiction(
            conflict.key,
            conflict.rule,
            tuple(int(rows[place]) if place >= 0 else NONE for place in conflict.rows),
        )
        for conflict in conflicts
    ]


def _search_keys(history: History, keys: list[int], limits: Limits, effort: Effort, result: Linearizability) -> None:
    if not keys:
        return
    rows_of_key = history.rows_of_keys()
    started = time.monotonic() - effort.time_s
    deadline = None if limits.total_time_s is None else started + limits.total_time_s
    for key in sorted(keys, key=lambda key: len(rows_of_key[key])):
        rows = rows_of_key[key]
        steps = steps_of(history, rows)
        named = zip(rows.tolist(), history.named[rows].tolist(), strict=True)
        if explained_by_versions(steps, {row: version for row, version in named if version > 0}):
            result.by_version.append(key)
            continue
        result.searched.append(key)
        found = search(
            steps,
            max_steps=min(limits.key_steps, limits.total_steps - effort.steps),
            memory_bytes=limits.key_memory_bytes,
            time_s=_least(limits.key_time_s, None if deadline is None else deadline - time.monotonic()),
        )
        effort.steps += found.steps
        if found.answer == NOT_LINEARIZABLE:
            result.findings[key] = Contradiction(key, NO_ORDER, tuple(step.row for step in steps))
        elif found.answer != LINEARIZABLE:
            result.unknown[key] = f"{found.reason} ({len(steps)} operations with ambiguous replies)"
    effort.time_s = time.monotonic() - started


def _least(*limits_s: float | None) -> float | None:
    return min((limit_s for limit_s in limits_s if limit_s is not None), default=None)
