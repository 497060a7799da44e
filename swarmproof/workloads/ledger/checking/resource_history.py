"""Narrows the ledger of a `Resource` to what can be judged: this test's objects, proved fields and mapped requests."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import cache
from typing import Any, Final

from swarmproof.core.message import Message
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.foreign.events import LARGEST, Event
from swarmproof.records.histories import resource_notes as notes
from swarmproof.records.histories.entry_values import digest_of, fields_of, from_tokens, token_of, tokens_of
from swarmproof.records.histories.ledgers import CHANGE, DELETE, SAW
from swarmproof.records.histories.operations import FAIL
from swarmproof.workloads.ledger.acknowledgement import is_acknowledgement
from swarmproof.workloads.ledger.checking import old_resource_notes
from swarmproof.workloads.ledger.checking.partial_updates import (
    last_edits_ns,
    possible_resets,
    unexplained_resets,
    written_after,
)
from swarmproof.workloads.ledger.checking.resource_links import Fate, Links, advice, describe
from swarmproof.workloads.ledger.checking.resource_paths import ABSENT, PathHistory, only_fields
from swarmproof.workloads.ledger.checking.reused_ids import Identities, Identity, is_generated_text
from swarmproof.workloads.ledger.history import ACKNOWLEDGED, INDETERMINATE, LedgerHistory, Narrowed, Step, Steps

_MISREAD: Final = Message("it was absent or differed in its last read before the script removed it")
_ALL_EDITS: Final = "edits and deletions"


@dataclass
class ResourceFacts(Narrowed):
    """The notes of one resource, and what was left out because of them."""

    plan: dict[str, Any] = field(default_factory=dict)
    proof: dict[str, Any] = field(default_factory=dict)
    races: dict[str, dict[str, Any]] = field(default_factory=dict)
    listing: dict[str, Any] = field(default_factory=dict)
    failure: dict[str, Any] = field(default_factory=dict)
    #: The notes of these kinds.
    blocked: list[dict[str, Any]] = field(default_factory=list)
    absences: list[dict[str, Any]] = field(default_factory=list)
    #: The fields that `new api` had proved, and that no edit of this test has changed.
    frozen_fields: list[str] = field(default_factory=list)
    #: The objects of which nothing is required.
    released: set[str] = field(default_factory=set)
    #: Further things that are not checked; requests that may have changed any object; why nothing can be trusted.
    omissions: set[str] = field(default_factory=set)
    excuses: set[str] = field(default_factory=set)
    doubt: Message | None = None
    #: The members with which creates have sent the value of a deleted object.
    created_as_deleted: list[str] = field(default_factory=list)
    #: As `Links.expiries`.
    expiries: dict[str, list[int]] = field(default_factory=dict)
    #: By path, why an object may be lost or wrong although that is not proved.
    suspects: dict[str, Message] = field(default_factory=dict)
    #: For each DELETE that would succeed without its object too, the time since the read just before it, if any.
    blind_deletions: list[tuple[int, int] | None] = field(default_factory=list)
    #: Some create has sent a unique text in a checked field, by which a duplicate would be recognized.
    has_unique_creates: bool = False
    #: If the load has updates, the fields whose values an update lost in the proof.
    reset_fields: list[str] = field(default_factory=list)
    #: The fields that a mixed load had no time to edit.
    unedited_fields: list[str] = field(default_factory=list)
    #: The paths that remain after the clean-up. Without one, those that outlasted a DELETE of swarmproof or the script.
    left_behind: list[str] = field(default_factory=list)


def narrow(ledger: LedgerHistory, events: Sequence[Event]) -> ResourceFacts:
    """Change the ledger in place. Raises what `ledgers_in` reports as an invalid event."""
    if not any(event.value.get("has_links") for event in events):
        events = list(old_resource_notes.converted(events))
    found: dict[str, list[dict[str, Any]]] = defaultdict(list)
    for event in events:
        found[event.value["note"]].append(event.value)
    plan, proof, listing = ((found[kind] or [{}])[-1] for kind in (notes.PLAN, notes.PROOF, notes.LIST))
    facts = ResourceFacts(plan, proof, {note["race"]: note for note in found[notes.RACE]}, listing)
    facts.failure = (found[notes.FAILURE] or [{}])[-1]
    if "places" in proof:
        ledger.steps = Steps(_by_field(step, proof) for step in ledger.steps)
    if proof and ledger.within_s is None:
        ledger.steps = Steps(_without_promises(ledger.steps, proof))
    facts.blocked, facts.absences = found[notes.BLOCKED], found[notes.ABSENCE]
    facts.created_as_deleted = sorted({note["member"] for note in found[notes.INITIAL] if _marks_deletion(note, proof)})
    _restore_frozen_fields(ledger, facts)
    facts.left_behind = [str(path) for note in found[notes.LEFT] for path in note["paths"]]
    _Narrowing(ledger, facts, {note["path"] for note in found[notes.SKIP] if note["what"] == notes.LISTS}).apply(events)
    sent = (token for values in ledger.writes.field_values.values() for token in tokens_of(values))
    facts.has_unique_creates = any(map(is_generated_text, sent))
    changes = [step for step in facts.all_steps if step.kind == CHANGE and step.outcome == ACKNOWLEDGED]
    if plan.get("edits_all") or changes:
        facts.reset_fields = list(dict.fromkeys(proof.get("reset", ())))
    if plan.get("edits_all"):
        _expect_all_edits(facts, changes)
    for note in found[notes.CLEANED]:
        facts.left_behind = list(map(str, note["paths"]))
    facts.left_behind += [str(text) for note in found[notes.LEFT] for text in note.get("unlocated", ())]
    return facts


def _restore_frozen_fields(ledger: LedgerHistory, facts: ResourceFacts) -> None:
    """Check a field that failed this run's proof after all, if it once passed and no read has seen it change.

    An edit that appears late, or in another form, changes what the reads of its object show.
    """
    proof = facts.proof
    names = [name for name in proof.get("unchanged", ()) if name in facts.plan.get("proved", ())]
    if not names:
        return
    creates, deleted = Counter(ledger.writes.ids), {step.key for step in ledger.steps if step.kind == DELETE}
    reads = [(step.key, step.values) for step in ledger.steps if step.kind == SAW]
    if ledger.read:  # the reader narrows the ledger too, to know which fields to record
        reads += [(key, values) for key, values in ledger.read.field_values.items() if key not in deleted]
    shown = defaultdict(list)
    for key, values in reads:
        for name, token in fields_of(values) if creates[key] == 1 else ():
            shown[key, name].append(digest_of(token))
    compared = {name for (_, name), digests in shown.items() if len(digests) > 1}
    changed = {name for (_, name), digests in shown.items() if len(set(digests)) > 1}
    facts.frozen_fields = [name for name in names if name in compared - changed]
    facts.proof = proof | {
        "fields": [*proof["fields"], *facts.frozen_fields],
        "dropped": {name: why for name, why in proof["dropped"].items() if name not in facts.frozen_fields},
    }


def _expect_all_edits(facts: ResourceFacts, changes: Iterable[Step]) -> None:
    """A mixed load edits every field, so what the proof saw of one counts even if the load ended before its turn."""
    facts.unproved_edits |= Counter(facts.proof.get("ignored_by_update", ()))
    if edited := {name for step in changes for name, _ in fields_of(step.values)}:
        facts.unedited_fields = [name for name in facts.proof.get("fields", ()) if name not in edited]


def _marks_deletion(sent: dict[str, Any], proof: dict[str, Any]) -> bool:
    """A state that is a checked field does not count, because its objects are known and are released one by one."""
    checked = {proof.get("places", {}).get(name) for name in proof.get("fields", ())}
    marks = {place: deleted for place, (_, deleted) in proof.get("deleted_states", {}).items() if place not in checked}
    flags = proof.get("deleted_marker", {})
    marks |= {place: digest_of(token_of(not usual)) for place, usual in flags.items() if isinstance(usual, bool)}
    name = sent["member"].rpartition(".")[2]
    return any(place.rpartition(".")[2] == name and digest == sent["digest"] for place, digest in marks.items())


def _without_promises(steps: Iterable[Step], proof: dict[str, Any]) -> Iterator[Step]:
    """Make an edit indeterminate if it got a 202 and that of the proof did not."""
    trusted = {CHANGE: 202 in proof.get("update_statuses", {}).values(), DELETE: proof.get("delete_status") == 202}
    for step in steps:
        last = step.trace.attempts[-1:] if step.kind in trusted and step.outcome == ACKNOWLEDGED else ()
        is_kept = all(is_acknowledgement(attempt.status, trusts_202=trusted[step.kind]) for attempt in last)
        yield step if is_kept else step._replace(outcome=INDETERMINATE, return_ns=LARGEST)


def _by_field(step: Step, proof: dict[str, Any]) -> Step:
    """Pick the fields from a read, which was recorded by place."""
    if step.kind != SAW or step.values == ABSENT:
        return step
    shown = dict(fields_of(step.values))
    tokens = {name: token_of(value, name) for name, value in proof["omitted"].items()}
    tokens |= {name: shown[place] for name, place in proof["places"].items() if place in shown}
    texts = {name: proof["places"][name] + notes.UNWRAPPED for name in proof.get("wrapped", ())}
    tokens |= {name: shown[place] for name, place in texts.items() if place in shown}
    return step._replace(values=from_tokens(tokens))


class _Narrowing:
    def __init__(self, ledger: LedgerHistory, facts: ResourceFacts, searches: set[str]) -> None:
        self._ledger, self._facts, self._searches = ledger, facts, searches
        self._fields = frozenset(facts.proof.get("fields", ()))
        self._stored = self._fields.difference(facts.proof.get("ignored_by_create", ()))
        self._identities = Identities(ledger, self._stored)
        self._within_ns = (ledger.within_s or 0) * NS_PER_S
        self._paths: dict[str, PathHistory] = {}
        writes, read = ledger.writes, ledger.read
        for row in sorted(range(len(writes.ids)), key=writes.call_ns.__getitem__):
            if (key := writes.ids[row]) is not None:
                final = read.field_values.get(key, "") if read and read.counts[key] else None
                path = self._paths.setdefault(key, PathHistory(key, self._fields, self._stored, final))
                path.creates.append(writes.as_step(row))
        for step in sorted(ledger.steps, key=lambda step: step.call_ns):
            if step.key in self._paths:
                self._paths[step.key].steps.append(step)
                facts.all_steps.append(step)
            elif step.kind != SAW:
                facts.foreign_edits += 1
                self._note_stranger(step.key, next((attempt.name for attempt in step.trace.attempts), ""))
        is_reused = any(len(path.creates) > 1 for path in self._paths.values())
        self._reuses_ids = is_reused or bool(facts.proof.get("reuses_ids"))

    def apply(self, events: Sequence[Event]) -> None:
        self._leave_out_resets([one for one in events if one.value["note"] == notes.PARTIAL and one.status != FAIL])
        links, writes = Links(self._facts.proof, self._fate), self._ledger.writes
        readers = {notes.SKIP: self._skip, notes.LINKS: links.add, notes.SEEN: links.add_seen}
        for event in events:
            if reader := readers.get(event.value["note"]):
                reader(event)
        self._add_side_effects(links)
        for path in self._paths.values():
            self._check_values(path)
            self._check_edits(path)
            self._check_deletions(path)
        self._check_states([event.value for event in events if event.value["note"] == notes.STATES])
        self._ledger.steps = Steps(step for path in self._paths.values() for step in self._narrowed(path))
        for row in list(writes.field_values):
            known = self._paths.get(writes.ids[row] or "")
            if kept := only_fields(
                writes.field_values.pop(row), known.fields & self._stored if known else self._stored
            ):
                writes.field_values[row] = kept

    def _leave_out_resets(self, updates: Sequence[Event]) -> None:
        self._facts.omitted_fields = {name for update in updates for name in update.value["fields"]} & self._fields
        edits_ns = cache(lambda key: last_edits_ns(self._paths[key]))
        # With within=, the reader waits only for the fields that were known to be checked before it began.
        for path, update, names in possible_resets(updates, self._paths, uses_final_read=not self._within_ns):
            path.final_only |= names
            method = update.value["method"]
            why = f"a {method} omitted it, which may reset it"
            step = f'send every field; if {method} keeps the others, pass update=Endpoint("{method}", replaces=False)'
            if unknown := names - written_after(update, edits_ns(path.key)):
                self._leave_out(path, Message(why, step, details=why), unknown)

    def _note_stranger(self, key: str, request: str) -> None:
        """A word in the place of an id, as in /notes/bulk-delete, may stand for many objects."""
        if not any(map(str.isdigit, key.rpartition("/")[2])) and key not in self._searches:
            self._facts.excuses.add(request)

    def _skip(self, event: Event) -> None:
        key, what, why = (str(event.value[name]) for name in ("path", "what", "why"))
        path, is_doubtful = self._paths.get(key), event.status == FAIL or not event.value.get("removes")
        why += ", but was refused" if event.status == FAIL else ""
        if what == notes.NOTHING:
            self._facts.omissions.add(why)
        elif what == notes.DOUBT:
            self._facts.doubt = Message(why)
        elif what == notes.CHILDREN:
            for child in self._paths.values():
                if child.key.startswith(f"{key}/") and child.creates[0].call_ns < (event.return_ns or LARGEST):
                    child.removals.append((is_doubtful, event.call_ns, why))
        elif what == notes.ANY or (what == notes.OBJECT and not path):
            self._note_stranger(key, event.value.get("request", why))
        elif path and what == notes.REFERRER:
            path.removals.append((is_doubtful, event.call_ns, why))
        elif path and what == notes.OBJECT:
            self._release(path, why, str(event.value.get("remedy", "")), is_doubtful=is_doubtful)
        elif path and what == notes.FIELDS:
            self._leave_out(path, Message(why), event.value.get("fields"))

    def _fate(self, mention: notes.Mention, request: Event) -> Fate:
        path = self._paths.get(mention.path)
        if not (path and self._ledger.read) or path.removals or path.key in self._facts.released:
            return Fate.UNRELATED
        return path.fate(mention.ref, request)

    def _add_side_effects(self, links: Links) -> None:
        for link, outcomes, removes in links.effects():
            for outcome in (outcome for outcome in outcomes if outcome.named.key in self._paths):
                path = self._paths[outcome.named.key]
                if outcome.fate not in (Fate.INTACT, Fate.UNRELATED):
                    path.removals.append((False, outcome.request.call_ns, describe(link)))
                if removes:
                    path.reads_until_ns = min(path.reads_until_ns, outcome.request.call_ns)
                elif outcome.is_affected:
                    self._facts.suspects[path.key] = Message(describe(link), advice(link))
        for key in links.acted_on & self._paths.keys():
            self._paths[key].reads_until_ns = 0
        self._facts.expiries = links.expiries

    def _leave_out(
        self, path: PathHistory, why: Message, fields: Iterable[str] | None = None, what: str = _ALL_EDITS
    ) -> None:
        """Without `fields`, only the existence of an object that nobody deleted is left to check."""
        if not fields:
            path.fields, path.checks_deletions, path.reads_until_ns = frozenset(), False, 0
            self._facts.skipped[what, why].add(path.key)
        elif names := self._fields.intersection(fields):
            path.fields -= names
            self._facts.skipped[", ".join(sorted(names)), why].add(path.key)

    def _release(self, path: PathHistory, why: str, next_step: str = "", *, is_doubtful: bool = False) -> None:
        self._leave_out(path, Message(why, next_step), what="")
        self._facts.released.add(path.key)
        if is_doubtful and self._ledger.read and path.final is None and not path.edits(DELETE):
            self._facts.suspects[path.key] = Message(why, "check those with a Ledger")

    def _check_values(self, path: PathHistory) -> None:
        """Leave out a value that cannot be found in a longer text, and an object that a field has put in the trash."""
        proof = self._facts.proof
        wrapped, states = proof.get("wrapped", ()), proof.get("deleted_states", {})
        for step in (*path.creates, *path.edits(CHANGE)) if wrapped or states else ():
            for name, token in fields_of(path.kept(step)):
                if name in wrapped and not is_generated_text(token):
                    self._leave_out(
                        path, Message("the application shows the value in another form; use text()"), [name]
                    )
                if (place := proof["places"][name]) in states and digest_of(token) == states[place][1]:
                    self._release(path, f"the script sent the {name} of a deleted object")

    def _check_states(self, noted: Iterable[dict[str, Any]]) -> None:
        """An object that looks neither new nor deleted is alive if objects that nobody deleted look the same."""
        facts, names = self._facts, ", ".join(self._facts.proof.get("deleted_states", ()))
        latest = {note["path"]: note for note in noted}
        paths = [
            path for key in latest.keys() - facts.released if (path := self._paths.get(key)) and path.final is not None
        ]
        alive = {tuple(latest[path.key]["states"]) for path in paths if not path.edits(DELETE)}
        for path in paths:
            note = latest[path.key]
            if not path.edits(DELETE):
                if note["deleted"]:
                    why = f"it has some of the marks of a deleted object ({names})"
                    facts.suspects[path.key] = Message(
                        why, "if a request of the script sets them, list it in removed_by="
                    )
            elif not note["live"] and tuple(note["states"]) not in alive:
                why = f"after its DELETE, its {names} is neither that of a live object nor that of a deleted one"
                facts.suspects[path.key] = Message(why, "check those with a Ledger")
                self._leave_out(path, Message(why))

    def _check_edits(self, path: PathHistory) -> None:
        facts, moving = self._facts, self._facts.proof.get("moving")
        if path.removals:
            if path.was_misread(self._within_ns):
                facts.suspects[path.key] = _MISREAD
            is_doubtful, _, why = min(path.removals)
            self._release(path, why, is_doubtful=is_doubtful)
        if path.key not in facts.released and facts.plan.get("upserts", True) and path.may_be_upserted():
            facts.doubt = Message(
                f"two creates returned {path.key}",
                "if a create is an upsert, send new names, as from text(); if not, pass upserts=False",
            )
        if moving and any(only_fields(step.values, moving) for step in path.steps if step.kind == CHANGE):
            self._release(path, "a field that moves the object was sent")
        elif path.has_overlap():
            self._leave_out(path, Message(notes.SHARED))
        if names := unexplained_resets(path):
            why = f"after an update that omitted {names[0]}, it has a text that was never sent for it"
            facts.suspects[path.key] = Message(why, "fix the update; if that text is a default, send every field")

    def _check_deletions(self, path: PathHistory) -> None:
        """An object at a deleted path was left behind, or is another one that got the id."""
        facts, identity, shown = self._facts, Identity.SAME, only_fields(path.final, path.fields)
        deletions = sum(step.outcome == ACKNOWLEDGED for step in path.edits(DELETE))
        if path.final is not None and deletions >= len(path.creates):
            sent = [path.kept(step) for step in (*path.creates, *path.steps) if step.kind != SAW]
            identity = self._identities.of(shown, sent, reuses_ids=self._reuses_ids)
        latest = {
            step.outcome for step in path.steps if step.kind == DELETE and step.call_ns > path.creates[-1].call_ns
        }
        if identity is not Identity.SAME:
            if identity is Identity.UNCLEAR or (path.checks_deletions and not self._identities.claim_create(shown)):
                facts.suspects[path.key] = Message(
                    "it exists again after its deletion, but another object may have got its id"
                )
            self._leave_out(path, Message("another object may have got the id"))
        elif latest and (path.final is not None if self._ledger.read else ACKNOWLEDGED not in latest):
            facts.left_behind.append(path.key)
            if deletions and path.key in facts.skipped.get((_ALL_EDITS, Message(notes.QUERY)), ()):
                facts.suspects[path.key] = Message(notes.QUERY, "check those with a Ledger")

    def _narrowed(self, path: PathHistory) -> Iterable[Step]:
        facts, proof = self._facts, self._facts.proof
        if self._reuses_ids or proof.get("absent_status") in (None, 200):  # a read may show another, or a tombstone
            deleted_ns = (step.call_ns for step in path.steps if step.kind == DELETE)
            path.reads_until_ns = min([path.reads_until_ns, *deleted_ns])
        is_proved = "delete" in proof.get("operations", ())
        if is_proved and path.checks_deletions and not proof.get("delete_needs_object"):
            for span, was_absent in path.deletions(self._within_ns):
                facts.blind_deletions.append(span)
                if was_absent:
                    facts.suspects[path.key] = _MISREAD
        for step in path.steps:
            if step.kind == DELETE:
                if step.outcome == ACKNOWLEDGED and not is_proved:
                    facts.unproved_edits[""] += 1
                is_open = step.outcome == ACKNOWLEDGED and not (path.checks_deletions and is_proved)
                yield step._replace(outcome=INDETERMINATE, return_ns=LARGEST, source="") if is_open else step
            elif step.kind == CHANGE:
                if step.outcome == ACKNOWLEDGED and (ignored := proof.get("ignored_by_update")):
                    facts.unproved_edits.update(name for name, _ in fields_of(step.values) if name in ignored)
                if path.key not in facts.released:
                    yield step._replace(values=path.kept(step))
            elif path.compares(step):
                yield step if step.values == ABSENT else step._replace(values=path.kept(step))
        if path.key in facts.released:  # a deletion that may have happened, and that no request describes
            yield from (Step(DELETE, step.key, None, step.call_ns, LARGEST, INDETERMINATE, "") for step in path.creates)
