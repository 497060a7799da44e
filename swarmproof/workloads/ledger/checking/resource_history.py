"""Narrows the ledger of a `Resource` to what can be judged: this test's objects, proved fields and mapped requests."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from typing import TYPE_CHECKING, Any, Final

from swarmproof.judge.foreign.events import LARGEST, Event
from swarmproof.records.histories import resource_notes as notes
from swarmproof.records.histories.entry_values import Values, fields_of, values_of
from swarmproof.records.histories.ledgers import CHANGE, DELETE, SAW
from swarmproof.records.histories.operations import FAIL
from swarmproof.workloads.ledger.checking import old_resource_notes
from swarmproof.workloads.ledger.checking.resource_links import Fate, Links, advice
from swarmproof.workloads.ledger.checking.reused_ids import Identities, Identity, digests
from swarmproof.workloads.ledger.history import ACKNOWLEDGED, INDETERMINATE, REFUSED, Step

if TYPE_CHECKING:
    from swarmproof.workloads.ledger.history import LedgerHistory

_ABSENT: Final = values_of(None)
_ALL_EDITS: Final = "edits and deletions"
_MOVED: Final = "a field that moves the object was sent"


@dataclass
class ResourceFacts:
    """The notes of one resource, and what was left out because of them."""

    plan: dict[str, Any] = field(default_factory=dict)
    proof: dict[str, Any] = field(default_factory=dict)
    races: dict[str, dict[str, Any]] = field(default_factory=dict)
    listing: dict[str, Any] = field(default_factory=dict)
    #: By what was left out and why, the paths of the objects.
    skipped: dict[tuple[str, str], set[str]] = field(default_factory=lambda: defaultdict(set))
    #: The objects of which nothing is required.
    released: set[str] = field(default_factory=set)
    #: Further things that are not checked; requests that may have changed any object; why nothing can be trusted.
    omissions: set[str] = field(default_factory=set)
    excuses: set[str] = field(default_factory=set)
    doubt: str = ""
    #: The objects that were left out and differ, although no request was expected to remove them; with the reasons.
    suspects: dict[str, str] = field(default_factory=dict)
    #: The objects that were absent or differed in their last read before what they belong to was deleted.
    misread: list[str] = field(default_factory=list)
    #: The deleted paths that have an object again, which may be the deleted one or that of another client.
    unidentified: list[str] = field(default_factory=list)
    foreign_edits: int = 0
    #: The script's acknowledged deletions, if the proof has seen none take effect.
    unproved_deletions: int = 0
    #: Likewise, by field.
    unproved_edits: Counter[str] = field(default_factory=Counter)
    #: The paths that remain after the clean-up. Without one, those that outlasted a DELETE of swarmproof or the script.
    left_behind: list[str] = field(default_factory=list)
    #: The steps on its objects before any were left out. Their requests were all inside a block.
    all_steps: list[Step] = field(default_factory=list)


def narrow(ledger: "LedgerHistory", events: Sequence[Event]) -> ResourceFacts:
    """Change the ledger in place. Raises what `ledgers_in` reports as an invalid event."""
    facts, skips, cleaned = ResourceFacts(), [], None
    for event in events:
        note = event.value["note"]
        if note in (notes.SKIP, notes.LINK):
            skips.append(event)
        elif note == notes.LEFT:
            facts.left_behind += map(str, event.value["paths"])
        elif note == notes.CLEANED:
            cleaned = list(map(str, event.value["paths"]))
        elif note == notes.RACE:
            facts.races[event.value["race"]] = event.value
        else:
            {notes.PLAN: facts.plan, notes.PROOF: facts.proof, notes.LIST: facts.listing}[note].update(event.value)
    if not facts.plan.get("has_links"):
        skips = list(old_resource_notes.converted(skips))
    narrowing = _Narrowing(
        ledger, facts, {event.value["path"] for event in skips if event.value.get("what") == notes.LISTS}
    )
    for event in skips:
        narrowing.skip(event)
    narrowing.apply()
    if cleaned is not None:
        facts.left_behind = cleaned
    return facts


class _Narrowing:
    def __init__(self, ledger: "LedgerHistory", facts: ResourceFacts, searches: set[str]) -> None:
        self._searches = searches
        self._ledger, self._writes, self._facts = ledger, ledger.writes, facts
        self._rows: dict[str, list[int]] = defaultdict(list)
        for row, key in enumerate(ledger.writes.ids):
            if key is not None:
                self._rows[key].append(row)
        self._steps: dict[str, list[Step]] = defaultdict(list)
        for step in sorted(ledger.steps, key=lambda one: one.call_ns):
            if step.key in self._rows:
                self._steps[step.key].append(step)
                facts.all_steps.append(step)
            elif step.kind != SAW:
                facts.foreign_edits += 1
                self._note_stranger(step.key, next((attempt.name for attempt in step.trace.attempts), ""))
        self._fields = set(facts.proof.get("fields", ()))
        self._ignored = set(facts.proof.get("ignored_by_update", ()))
        self._ignored_by_create = set(facts.proof.get("ignored_by_create", ()))
        self._identities = Identities(ledger, self._fields - self._ignored_by_create)
        #: The reasons for leaving out objects whose requests are expected to remove them.
        self._removing = {_MOVED}
        #: By path, the fields that are not compared; and the objects whose deletion is not required to hold.
        self._unread: dict[str, set[str]] = defaultdict(set)
        self._undeleted: set[str] = set()
        #: The objects whose reads during the load are not compared.
        self._unseen: set[str] = set()
        #: The rows that may be absent.
        self._optional: set[int] = set()
        self._links = Links(self._fields)
        #: By path, the start and the reason of each request that deleted what the object belongs to.
        self._cascades: dict[str, list[tuple[int, str]]] = defaultdict(list)

    def _note_stranger(self, key: str, request: str) -> None:
        """A word in the place of an id, as in /notes/bulk-delete, may stand for many objects."""
        if not any(map(str.isdigit, key.rpartition("/")[2])) and key not in self._searches:
            self._facts.excuses.add(request)

    def skip(self, event: Event) -> None:
        if event.value["note"] == notes.LINK or event.value["what"] in (notes.BELOW, notes.MEMBERS):
            self._links.add(event)
            if event.value.get("what") == notes.BELOW:
                self._unseen.add(event.value["path"])
            return
        key, what, why = (str(event.value[name]) for name in ("path", "what", "why"))
        if event.status == FAIL:
            why = f"{why}, but was refused"
        elif event.value.get("removes"):
            self._removing.add(why)
        if what == notes.NOTHING:
            self._facts.omissions.add(why)
        elif what == notes.DOUBT:
            self._facts.doubt = why
        elif what == notes.CHILDREN:
            end_ns = event.return_ns or LARGEST
            for path, rows in self._rows.items():
                if path.startswith(f"{key}/") and self._writes.call_ns[rows[0]] < end_ns:
                    self._cascades[path].append((event.call_ns, why))
        elif what == notes.ANY:
            self._facts.excuses.add(event.value.get("request", why))
        elif key not in self._rows:
            if what == notes.OBJECT:
                self._note_stranger(key, event.value.get("request", why))
        elif what == notes.OBJECT:
            self._release(key, why)
        elif what == notes.REFERRER:
            self._cascades[key].append((event.call_ns, why))
        elif what == notes.HIDDEN:
            self._optional.update(self._rows[key])
            self._facts.skipped["the existence", why].add(key)
            if self._ledger.read and not (self._ledger.read.counts[key] or self._may_be_deleted(key)):
                self._facts.released.add(key)
        elif what != notes.LISTS:
            self._leave_fields(key, why, event.value.get("fields"))

    def _fate(self, key: str, ref: str, request: Event) -> Fate:
        """Return what became of the object that this create made, or else of the one that had the path at the time."""
        read, writes = self._ledger.read, self._writes
        if read is None or key not in self._rows or key in self._cascades or self._rows[key][0] in self._optional:
            return Fate.UNRELATED
        rows = sorted(self._rows[key], key=writes.call_ns.__getitem__)
        fitting = (
            row for row in rows[::-1] if (writes.refs[row] == ref if ref else writes.call_ns[row] < request.call_ns)
        )
        row = next(fitting, rows[0])
        until_ns = LARGEST if row == rows[-1] else writes.return_ns[rows[rows.index(row) + 1]]
        steps = [step for step in self._steps.get(key, ()) if writes.call_ns[row] <= step.call_ns < until_ns]
        edits = [step for step in steps if step.kind != SAW and step.outcome != REFUSED]
        if not (read.counts[key] and row == rows[-1]):
            deleted_ns = min((step.call_ns for step in edits if step.kind == DELETE), default=LARGEST)
            misses = (step for step in steps if step.kind == SAW and step.values == _ABSENT)
            is_gone = deleted_ns == LARGEST or any(request.call_ns < step.return_ns < deleted_ns for step in misses)
            return Fate.GONE if is_gone and writes.outcomes[row] == ACKNOWLEDGED else Fate.UNRELATED
        if any(step.outcome == INDETERMINATE for step in edits):
            return Fate.UNCLEAR
        if not self._agrees(key, row, edits, read.field_values.get(key), exists=True):
            return Fate.CHANGED
        end_ns = request.return_ns or LARGEST
        may_have_moved = any(step.call_ns < end_ns and request.call_ns < step.return_ns for step in edits)
        return Fate.UNRELATED if may_have_moved and request.value["note"] == notes.LINK else Fate.INTACT

    def _agrees(self, key: str, row: int, steps: Sequence[Step], shown: Values | None, *, exists: bool) -> bool:
        """Return whether a read shows what the create and these edits have certainly left."""
        if any(one.outcome == INDETERMINATE for one in steps):
            return False
        done = [one for one in steps if one.outcome == ACKNOWLEDGED]
        if any(one.kind == DELETE for one in done):
            return not exists
        sent = (
            self._kept(key, self._writes.field_values.get(row), self._ignored_by_create),
            *(one.values for one in done),
        )
        last = {name: digest for values in sent for name, digest in digests(self._kept(key, values)).items()}
        return exists and last.items() <= digests(shown).items()

    def _was_misread(self, key: str, until_ns: int) -> bool:
        """Return whether the last read before this time contradicts edits that had all been acknowledged by then."""
        rows, steps = self._rows[key], [one for one in self._steps.get(key, ()) if one.call_ns < until_ns]
        if not steps or (read := steps[-1]).kind != SAW or read.return_ns >= until_ns or len(rows) > 1:
            return False
        edits = [one for one in steps if one.kind != SAW and one.outcome != REFUSED]
        done_ns = max([self._writes.return_ns[rows[0]], *(one.return_ns for one in edits)])
        is_excused = key in self._unseen or key in self._undeleted or rows[0] in self._optional
        if is_excused or self._has_overlap(rows, edits) or any(one.kind == DELETE for one in edits):
            return False
        if done_ns >= read.call_ns - (self._ledger.within_s or 0) * 1e9:
            return False
        return not self._agrees(key, rows[0], edits, read.values, exists=read.values != _ABSENT)

    def _may_be_deleted(self, key: str) -> bool:
        return any(one.kind == DELETE and one.outcome != REFUSED for one in self._steps.get(key, ()))

    def _leave_fields(self, key: str, why: str, fields: Iterable[str] | None = None) -> None:
        """Without `fields`, only the existence of an object that nobody deleted is left to check."""
        if names := self._fields.intersection(fields or self._fields):
            self._unread[key] |= names
        if not fields:
            self._undeleted.add(key)
        if names or not fields:
            self._facts.skipped[", ".join(sorted(names)) if fields else _ALL_EDITS, why].add(key)

    def _release(self, key: str, why: str) -> None:
        self._unread[key] |= self._fields
        self._undeleted.add(key)
        self._optional.update(self._rows[key])
        self._facts.released.add(key)
        read = self._ledger.read
        if read and not (read.counts[key] or self._may_be_deleted(key) or why in self._removing):
            self._facts.suspects[key] = f"{why}; check those with a Ledger"
        self._facts.skipped["", why].add(key)

    def _release_links(self) -> None:
        read, call_ns = self._ledger.read, self._writes.call_ns
        existing = (max(call_ns[row] for row in rows) for key, rows in self._rows.items() if read and read.counts[key])
        effects = list(self._links.effects(self._fate, min(existing, default=LARGEST)))
        intended = {key for effect in effects if effect.is_intended for key, _, _ in effect.objects}
        for link, is_intended, objects in effects:
            self._removing.add(why := str(link))
            remedy = advice(link, (effect.link for effect in effects))
            for key, fate, at_ns in objects:
                if fate in (Fate.GONE, Fate.CHANGED) and key not in intended:
                    self._facts.suspects[key] = f"{why}; {remedy}"
                if fate not in (Fate.INTACT, Fate.UNRELATED) and (is_intended or key not in intended):
                    self._cascades[key].append((at_ns, why))
                elif is_intended and key not in self._cascades:
                    self._unseen.add(key)

    def _release_cascades(self) -> None:
        for key, requests in self._cascades.items():
            if self._was_misread(key, min(requests)[0]):
                self._facts.misread.append(key)
            for why in {why for _, why in requests if why in self._removing} or {why for _, why in requests}:
                self._release(key, why)

    def apply(self) -> None:
        self._release_links()
        self._release_cascades()
        ledger, proof, writes = self._ledger, self._facts.proof, self._writes
        reuses_ids = proof.get("reuses_ids") or any(len(rows) > 1 for rows in self._rows.values())
        moving = set(proof.get("moving", ()))
        for key, rows in self._rows.items():
            steps = self._steps.get(key, [])
            if self._is_left_behind(key, rows, steps):
                self._facts.left_behind.append(key)
                is_done = any(one.kind == DELETE and one.outcome == ACKNOWLEDGED for one in steps)
                if is_done and key in self._facts.skipped.get((_ALL_EDITS, notes.QUERY), ()):
                    self._facts.suspects[key] = f"{notes.QUERY}; check those with a Ledger"
            if len(rows) > 1:
                self._check_same_id(key, rows, steps)
            if moving and any(
                name in moving for one in steps if one.kind == CHANGE for name, _ in fields_of(one.values)
            ):
                self._release(key, _MOVED)
            elif self._has_overlap(rows, steps):
                self._leave_fields(key, notes.SHARED)
            elif (identity := self._identity(key, rows, steps, reuses_ids=bool(reuses_ids))) is not Identity.SAME:
                self._leave_successor(key, identity)
        for row, values in list(writes.field_values.items()):
            if kept := self._kept(writes.ids[row] or "", values, self._ignored_by_create):
                writes.field_values[row] = kept
            else:
                del writes.field_values[row]
        hides_reads = bool(reuses_ids) or proof.get("absent_status") in (None, 200)
        ledger.steps = [one for key in self._steps for one in self._narrowed(key, hides_reads=hides_reads)]
        for row in self._optional:  # a deletion that may have happened, and that no request describes
            at_ns = writes.call_ns[row]
            ledger.steps.append(Step(DELETE, writes.refs[row], None, at_ns, LARGEST, INDETERMINATE, ""))

    def _leave_successor(self, key: str, identity: Identity) -> None:
        assert self._ledger.read is not None
        shown = self._kept(key, self._ledger.read.field_values.get(key))
        if identity is Identity.UNCLEAR or not (key in self._undeleted or self._identities.claim_create(shown)):
            self._facts.unidentified.append(key)
        self._leave_fields(key, "another object may have got the id")

    def _is_left_behind(self, key: str, rows: Sequence[int], steps: Sequence[Step]) -> bool:
        """Only the deletions since the latest create concern the object that has the id now."""
        created_ns, read = max(self._writes.call_ns[row] for row in rows), self._ledger.read
        outcomes = {one.outcome for one in steps if one.kind == DELETE and one.call_ns > created_ns}
        if not outcomes or read is None:
            return bool(outcomes) and ACKNOWLEDGED not in outcomes
        return read.counts[key] > 0 and self._identity(key, rows, steps, reuses_ids=True) is Identity.SAME

    def _kept(self, key: str, values: Values | None, ignored: Iterable[str] = ()) -> Values:
        names = self._fields.difference(self._unread.get(key, ()), ignored)
        return "\t".join(f"{name}\t{token}" for name, token in fields_of(values) if name in names)

    def _narrowed(self, key: str, *, hides_reads: bool) -> Iterable[Step]:
        """`hides_reads`: after a deletion, a read may show another object or a tombstone."""
        steps = self._steps[key]
        deleted_ns = min((one.call_ns for one in steps if one.kind == DELETE), default=LARGEST)
        is_proved = "delete" in self._facts.proof.get("operations", ())
        for step in steps:
            if step.kind == DELETE:
                self._facts.unproved_deletions += step.outcome == ACKNOWLEDGED and not is_proved
                is_open = step.outcome == ACKNOWLEDGED and (key in self._undeleted or not is_proved)
                yield step._replace(outcome=INDETERMINATE, return_ns=LARGEST, source="") if is_open else step
            elif step.kind == CHANGE:
                if step.outcome == ACKNOWLEDGED:
                    self._facts.unproved_edits.update(
                        name for name, _ in fields_of(step.values) if name in self._ignored
                    )
                if key not in self._facts.released:
                    yield step._replace(values=self._kept(key, step.values))
            elif (
                key not in self._undeleted
                and key not in self._unseen
                and not (hides_reads and step.return_ns > deleted_ns)
            ):
                yield step if step.values == _ABSENT else step._replace(values=self._kept(key, step.values))

    def _has_overlap(self, rows: Sequence[int], steps: Sequence[Step]) -> bool:
        """Return whether a change overlapped another edit, or the create of an object that got the same id."""
        writes = self._writes
        spans = [
            (one.call_ns, one.return_ns, one.kind) for one in steps if one.kind != SAW and one.outcome == ACKNOWLEDGED
        ]
        if len(rows) > 1:
            spans += [
                (writes.call_ns[at], writes.return_ns[at], "") for at in rows if writes.outcomes[at] == ACKNOWLEDGED
            ]
        any_until = change_until = 0
        for call_ns, return_ns, kind in sorted(spans):
            if call_ns < (any_until if kind == CHANGE else change_until):
                return True
            any_until = max(any_until, return_ns)
            change_until = max(change_until, return_ns if kind == CHANGE else 0)
        return False

    def _check_same_id(self, key: str, rows: Sequence[int], steps: Sequence[Step]) -> None:
        """A 201 with the id of another object shows its loss. Any other success may be an upsert."""
        writes = self._writes
        done = sorted((row for row in rows if writes.outcomes[row] == ACKNOWLEDGED), key=writes.return_ns.__getitem__)
        deletions = [one.call_ns for one in steps if one.kind == DELETE and one.outcome != REFUSED]
        for first, second in pairwise(done):
            if any(writes.call_ns[first] < at_ns < writes.return_ns[second] for at_ns in deletions):
                continue
            attempts = writes.trace(second).attempts
            is_new = attempts and attempts[0].method == "POST" and attempts[-1].status == 201
            if key not in self._facts.released and (
                not is_new or writes.field_values[first] == writes.field_values[second]
            ):
                self._facts.doubt = (
                    f"two creates returned {key}; if a create is an upsert, send new names, as from text()"
                )

    def _identity(self, key: str, rows: Sequence[int], steps: Sequence[Step], *, reuses_ids: bool) -> Identity:
        """Only an object that the final read shows at a deleted path can be another one."""
        read, writes = self._ledger.read, self._writes
        deletions = sum(one.kind == DELETE and one.outcome == ACKNOWLEDGED for one in steps)
        if read is None or not read.counts[key] or deletions < len(rows):
            return Identity.SAME
        sent = [self._kept(key, writes.field_values.get(row), self._ignored_by_create) for row in rows]
        sent += [self._kept(key, one.values) for one in steps if one.kind == CHANGE]
        return self._identities.of(self._kept(key, read.field_values.get(key)), sent, reuses_ids=reuses_ids)
