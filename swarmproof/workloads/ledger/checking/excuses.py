"""Keeps what the script itself deleted or changed, outside a ledger's blocks, from being blamed on the application.

A kind of request puts the entries in doubt that it concerns, unless it has left others of them intact. Those are the
entries that it names or, if it names none, the earlier ones. Failing that, the numbers of requests and entries decide.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import Final

import numpy as np

from swarmproof.core.message import Message
from swarmproof.judge.verdict import plural
from swarmproof.records.histories.ledgers import CHANGE, DELETE, OutsideRequests
from swarmproof.workloads.ledger.checking import old_untracked
from swarmproof.workloads.ledger.checking.audit import Audit
from swarmproof.workloads.ledger.checking.discrepancies import (
    LOST,
    LOST_EDITS,
    STALE_READS,
    WRONG_CONTENTS,
    Cause,
    Uncertainty,
)
from swarmproof.workloads.ledger.checking.evidence import entries
from swarmproof.workloads.ledger.checking.side_effects import Named, is_harmless
from swarmproof.workloads.ledger.history import ACKNOWLEDGED
from swarmproof.workloads.ledger.request_paths import shape_of

#: What HTTP defines these methods to do. Any other request may do either.
_EFFECTS: Final = {"DELETE": DELETE, "PUT": CHANGE, "PATCH": CHANGE}
#: The paths of a ledger are taken from about so many of its writes and edits.
_SAMPLED_BLOCKS: Final = 100


def outside_edits(audit: Audit) -> Iterator[Uncertainty]:
    if audit.leader or audit.tally is None:
        return
    yield from _Excuses(audit, DELETE, LOST).doubts()
    yield from _Excuses(audit, CHANGE, LOST_EDITS, WRONG_CONTENTS, STALE_READS).doubts()


class _Excuses:
    """For the discrepancies that one effect, `DELETE` or `CHANGE`, would explain."""

    def __init__(self, audit: Audit, effect: str, *discrepancy_kinds: str) -> None:
        assert audit.tally is not None
        self._audit, self._effect, self._tally = audit, effect, audit.tally
        self._discrepancies = audit.of(*discrepancy_kinds)
        faults_ns = [fault.effect_ns for fault in audit.asked.faults]
        self._discrepancies.sort(
            key=lambda found: -min((abs(found.step.call_ns - at_ns) for at_ns in faults_ns), default=0)
        )
        #: By ref, from when on a request can have caused its discrepancies. Those furthest from a fault come first.
        self._wrong: dict[str, int] = {}
        for discrepancy in self._discrepancies:
            at_ns = 0 if discrepancy.kind == WRONG_CONTENTS else discrepancy.step.call_ns
            self._wrong[discrepancy.key] = min(at_ns, self._wrong.get(discrepancy.key, at_ns))
        #: Those of them that no request explains yet.
        self._open = dict(self._wrong)

    def doubts(self) -> Iterator[Uncertainty]:
        audit = self._audit
        kinds = [OutsideRequests(*fields) for fields in audit.how.outside]
        kinds = [*kinds, *old_untracked.converted(audit.ledger, audit.everyone)] if self._wrong else []
        #: By name, how many unidentified entries its requests have affected, and how many they may have.
        counts, guesses = Counter({"": audit.edits.unmatched[self._effect] if audit.edits else 0}), Counter[str]()
        for kind in kinds:
            if keys := self._named_by(kind):
                counts[kind.name] += kind.omitted
            if keys := keys or self._swept_by(kind):
                yield self._doubt(keys, kind.name)
        first_ns = min(self._open.values(), default=0)
        for kind in filter(self._open_before, kinds):
            later = sum(end_ns > first_ns for end_ns in kind.ends_ns) + kind.omitted
            knows_ids = kind.named or (kind.targets and not audit.ledger.resource and any(audit.writes.ids))
            if self._is_certain(kind) and not knows_ids:
                counts[kind.name] += later
            elif self._may_affect_one_each(kind):
                guesses[kind.name] += later
        if explains_all := (counts + guesses).total() >= len(self._open):
            counts += guesses
        if self._open and counts.total() and (explains_all or self._effect == DELETE):
            yield self._doubt(list(self._open)[: counts.total()], counts.most_common(1)[0][0])
        elif counts[""] and not self._wrong and not (self._effect == DELETE and audit.how.lookup):
            yield self._doubt([], "")  # a list that never showed a key cannot show its edit

    def _doubt(self, keys: Sequence[str], request: str) -> Uncertainty:
        """Without a request, the cause is the blocks whose keys the reader does not know."""
        chosen, block = set(keys), f"{self._effect}() block"
        self._open = {key: at_ns for key, at_ns in self._open.items() if key not in chosen}
        text, harmless = f"{request} was sent outside a {block}", f'add harmless=["{request}"]'
        why = Message(text, f"send it in a {block}, or {harmless}", details=f"{text}; use one, or {harmless}")
        if not request and self._audit.edits:
            blocks = plural(self._audit.edits.unmatched[self._effect], block)
            why = Message(f"{blocks} named no entry that the reader lists", "pass the ref, or assign() the id")
        if chosen and self._effect == DELETE:
            why = why.with_prefix(f"{plural(len(chosen), 'missing write')} may have been deleted: ")
        elif chosen:
            why = why.with_prefix(f"{entries(len(chosen))} with other contents may have been changed: ")
        return Uncertainty(
            Cause.OUTSIDE_EDIT, why, [discrepancy for discrepancy in self._discrepancies if discrepancy.key in chosen]
        )

    def _named_by(self, kind: OutsideRequests) -> list[str]:
        """Each place in the requests is judged by itself: one member may hold the id, and another a quantity."""
        keys: list[str] = []
        places: dict[tuple[int, bool], tuple[dict[str, Named], dict[str, Named]]] = defaultdict(lambda: ({}, {}))
        for key, place, at_ns, has_succeeded, traits in kind.named:
            affected, intact = places[place, key.isdecimal()]
            for row in self._rows.get(key, [None]):
                if row is not None and kind.method != "DELETE" and at_ns <= self._ends_ns[row]:
                    continue  # the write itself, sent by another thread
                ref = key if row is None else self._audit.writes.refs[row]
                # An edit may set the value that an entry has already, so it need not treat all alike.
                named = Named(ref, ref if self._effect == CHANGE else "", set(traits))
                if self._wrong.get(ref, at_ns) < at_ns:
                    affected[ref] = named
                elif has_succeeded and row is not None and ref not in self._wrong and self._is_intact(row, at_ns):
                    intact[ref] = named
        for (_, is_number), (affected, intact) in places.items():
            # A number may be that of something else, as in DELETE /cart/5.
            is_ours = not is_number or self._is_near(kind) or (len(affected) > 1 and not intact)
            if self._is_certain(kind) or (is_ours and not is_harmless([*affected.values()], [*intact.values()])):
                keys += affected
        return keys

    def _is_intact(self, row: int, at_ns: int) -> bool:
        is_rewritten = self._effect == CHANGE and self._last_edit_ns.get(row, 0) > at_ns
        return bool(self._tally.copies[row]) and self._audit.writes.return_ns[row] < at_ns and not is_rewritten

    def _swept_by(self, kind: OutsideRequests) -> list[str]:
        """A request to a whole collection, or to a parent in another one, may affect all earlier entries."""
        is_certain, segments = self._is_certain(kind), _segments(kind.path)
        if is_certain and kind.path and not kind.path.rstrip("/").endswith("}"):
            return self._open_before(kind)
        is_entry = is_certain and (segments in self._paths or not (segments and self._paths))
        sweeps = self._effect == DELETE and not is_entry and self._may_empty(kind)
        return self._open_before(kind) if sweeps else []

    def _open_before(self, kind: OutsideRequests) -> list[str]:
        last_ns = max(kind.ends_ns, default=0)
        return [key for key, at_ns in self._open.items() if at_ns < last_ns or (last_ns and kind.omitted)]

    def _may_empty(self, kind: OutsideRequests) -> bool:
        """Return whether the earlier entries are gone, at least its users', and not merely because of a restart."""
        writes, faults, copies = self._audit.writes, self._audit.asked.faults, self._tally.copies
        rows = [row for ref in kind.earlier_refs for row in self._rows.get(ref, ()) if row is not None]
        rows = [row for row in rows if copies[row] or writes.refs[row] in self._wrong]  # blocks deleted the others
        if copies[rows or np.asarray(writes.return_ns) < kind.last_sent_ns].any():
            return False
        if not kind.path or any(path[-1] in _segments(kind.path) for path in self._paths):
            return (kind.targets == 1 or bool(rows)) and len(self._open_before(kind)) == len(self._open)
        # Elsewhere, it may be the login after a restart that has lost everything.
        is_repeated = any(writes.call_ns[row] > kind.first_sent_ns for row in rows)
        return is_repeated and all(copies.any() and kind.first_sent_ns < fault.effect_ns for fault in faults)

    def _may_affect_one_each(self, kind: OutsideRequests) -> bool:
        """Return whether enough entries are affected for that. Away from the ledger's paths, the numbers must agree."""
        count, affected = (kind.targets if kind.targets > 1 else kind.succeeded) + kind.omitted, len(self._open)
        unnoticed = self._audit.how.old_rows_gone + len(self._tally.absent_indeterminate)
        has_other_effect = kind.method in _EFFECTS and (kind.named or not self._is_certain(kind))
        least = count - kind.omitted // 2  # those that were not examined may have failed
        if has_other_effect or least > affected + (affected if self._effect == CHANGE else unnoticed):
            return False
        if self._ends_at_a_fault and not kind.omitted:  # that explains it too, so only equal numbers leave a doubt
            unanswered = len(kind.ends_ns) - kind.succeeded
            if not any(-unnoticed <= affected - number <= unanswered for number in (count, kind.succeeded)):
                return False
        has_unknown_ids = kind.targets > 1 and not any(self._audit.writes.ids)
        return self._is_near(kind) or (has_unknown_ids and 0 <= affected - count <= len(kind.ends_ns) - kind.succeeded)

    def _is_certain(self, kind: OutsideRequests) -> bool:
        return _EFFECTS.get(kind.method) == self._effect and self._is_near(kind)

    def _is_near(self, kind: OutsideRequests) -> bool:
        """Return whether its path ends in a collection of the ledger, or in an action on one."""
        last = _segments(kind.path)[-1 if kind.method in _EFFECTS else -2 :]
        return not (last and self._paths) or any(segment in path for segment in last for path in self._paths)

    @cached_property
    def _ends_at_a_fault(self) -> bool:
        """Whether several writes are missing, exactly the last ones before a fault, and the later ones are there."""
        if self._effect != DELETE or len(self._wrong) < 2:
            return False
        writes = self._audit.writes
        sent, returned = np.asarray(writes.call_ns), np.asarray(writes.return_ns)
        is_missing = np.array([ref in self._wrong for ref in writes.refs], bool)
        if not is_missing.any():
            return False
        # Concurrent writes may have been applied in either order.
        kept = returned[
            (self._tally.copies > 0) & (self._audit.outcomes == ACKNOWLEDGED) & (sent > returned[is_missing].min())
        ]
        return bool(len(kept)) and any(
            sent[is_missing].max() <= fault.effect_ns and fault.requested_ns <= kept.min()
            for fault in self._audit.asked.faults
        )

    @cached_property
    def _paths(self) -> list[list[str]]:
        writes, steps = self._audit.writes, self._audit.steps
        edits = steps.places_of(CHANGE, DELETE)
        traces = [*map(writes.trace, range(0, len(writes.refs), len(writes.refs) // _SAMPLED_BLOCKS + 1))]
        traces += [steps[place].trace for place in edits[:: len(edits) // _SAMPLED_BLOCKS + 1]]
        paths = {self._audit.how.path, *(attempt.path for trace in traces for attempt in trace.attempts)}
        return list(filter(None, map(_segments, set(map(shape_of, paths)))))

    @cached_property
    def _rows(self) -> dict[str | None, list[int | None]]:
        writes, rows = self._audit.writes, defaultdict[str | None, list[int | None]](list)
        for row, key in (*enumerate(writes.refs), *enumerate(writes.ids), *writes.further_ids):
            rows[key].append(row)
        return rows

    @cached_property
    def _ends_ns(self) -> list[int]:
        return list(self._audit.writes.ends())

    @cached_property
    def _last_edit_ns(self) -> dict[int | None, int]:
        return {entry.row: step.return_ns for entry in self._audit.entries for step in entry.edits()}


def _segments(path: str) -> list[str]:
    return [segment.partition(".")[0] for segment in path.split("/")[1:] if segment not in ("", "{id}")]
