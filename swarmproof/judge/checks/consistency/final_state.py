"""The check `final state`: every node answered its final reads, and the nodes agree.

A claim that needs this is refuted or left open by its own checks. A weaker one can hold without it, and these
observations are then printed beside the result. Ledgers compare their own final reads.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Any, Final, NamedTuple

import numpy as np

from swarmproof.judge.assessment import Assessment
from swarmproof.judge.case import Case
from swarmproof.judge.finding import Finding
from swarmproof.judge.foreign.events import Event
from swarmproof.judge.history import GET, NONE, STATUS_OK
from swarmproof.judge.kinds import DIVERGED_NODES, INCOMPLETE_FINAL_STATE
from swarmproof.judge.parts.part import Part
from swarmproof.judge.verdict import VALID, plural
from swarmproof.records.histories.events import TRANSACTION
from swarmproof.records.histories.history import consumes, is_write
from swarmproof.records.histories.operations import OK
from swarmproof.records.run.observations import Observation
from swarmproof.records.workloads import KEYS, is_declared

NAME: Final = "final state"


class _Read(NamedTuple):
    #: Its position in the history.
    row: int
    call_ns: int
    key: Any
    node: int | None
    is_answered: bool
    value: Any

    @property
    def rank(self) -> tuple[int, ...]:
        return self.is_answered, self.call_ns, self.row


@dataclass
class _Tally:
    """A count, and the example with the lowest rank."""

    total: int = 0
    example: str = ""
    rank: tuple[int, ...] = ()

    def add(self, example: str, rank: tuple[int, ...]) -> None:
        if not self.total or rank < self.rank:
            self.example, self.rank = example, rank
        self.total += 1


def assess(case: Case) -> Assessment | None:
    """Return no check if there is nothing to report."""
    found: list[Observation] = []
    reads: dict[str, Iterable[Iterable[_Read]]] = {KEYS: map(_of_keys, case.divided.parts)}
    events = dict(case.events.others)
    if final := getattr(case.events.packed, "final", None):  # the packed form of transactions keeps these whole
        events[case.events.packed_workload] = list(final.values())
    reads |= {name: [_of_events(name, listed)] for name, listed in events.items() if not is_declared(name)}
    for workload in (name for name in reads if name not in case.read_back.shared):
        found += _compare(case, workload, reads[workload])
    if any(not is_declared(name) for name in case.workloads):
        gaps = filter(None, [case.read_back.why_incomplete, *case.read_back.late_sentences])
        found += [Observation(INCOMPLETE_FINAL_STATE, "", text) for text in gaps]
    if not found:
        return None
    return Assessment(NAME, [Finding.of(NAME, VALID, "; ".join(one.text for one in found))], observations=tuple(found))


def _of_keys(part: Part) -> Iterator[_Read]:
    history = part.history
    for row in np.flatnonzero(history.final & (history.kind == GET)).tolist():
        node, is_answered = int(history.node[row]), bool(history.status[row] == STATUS_OK)
        key, version = history.keys[history.key[row]], int(history.before[row])  # equal values have one version
        yield _Read(
            int(part.rows[row]), int(history.call[row]), key, None if node == NONE else node, is_answered, version
        )


def _of_events(workload: str, events: Iterable[Event]) -> Iterator[_Read]:
    for row, event in enumerate(events):
        if not event.final or consumes(workload, event.what) or is_write(workload, event.what, event.value):
            continue
        if event.what == TRANSACTION:
            results = [(step[1], step[2]) for step in event.value or () if len(step) == 3]
        else:  # the order of a set's members means nothing
            results = [(event.key, sorted(map(repr, event.value)) if isinstance(event.value, list) else event.value)]
        for key, value in results:
            yield _Read(row, event.call_ns, key, event.node, event.status == OK, value or None)


def _compare(case: Case, workload: str, parts: Iterable[Iterable[_Read]]) -> Iterator[Observation]:
    """Compare the last answer of each node. Nodes that are known to be late or incomplete are reported as such."""
    diverged, unanswered = _Tally(), _Tally()
    for reads in parts:
        by_key: defaultdict[str, list[_Read]] = defaultdict(list)
        for read in sorted(reads, key=lambda read: read.rank):
            if read.node not in case.read_back.outdated:
                by_key[workload if read.key is None else str(read.key)].append(read)
        for key, of_key in by_key.items():
            last = {read.node: read for read in of_key}.values()
            answers = [read for read in last if read.is_answered]
            if other := next((read for read in answers if read.value != answers[0].value), None):
                diverged.add(f"{key} at {_node(case, answers[0])} and {_node(case, other)}", of_key[0].rank)
            for read in last:
                if not read.is_answered:
                    unanswered.add(f"{key} at {_node(case, read)}", of_key[0].rank)
    if diverged.total:
        text = f"the final reads of {plural(diverged.total, 'key')} disagree, such as {diverged.example}"
        yield Observation(DIVERGED_NODES, workload, text)
    if unanswered.total and not case.read_back.why_incomplete:
        text = f"{plural(unanswered.total, 'final read')} had no answer, such as {unanswered.example}"
        yield Observation(INCOMPLETE_FINAL_STATE, workload, text)


def _node(case: Case, read: _Read) -> str:
    label = "an unknown node" if read.node is None else f"n{read.node}"
    return case.read_back.names.get(label, label) if case.read_back.stores == 1 else label
