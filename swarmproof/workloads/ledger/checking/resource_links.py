"""Judges each way in which requests concern the objects of a `Resource` by what became of all those objects.

It removes them, if the script declares that or the run has shown it. It is harmless, if enough of them are intact.
Otherwise only the user can know.
"""

import json
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from enum import Enum, auto
from statistics import median
from typing import Any, NamedTuple

from swarmproof.judge.foreign.events import Event
from swarmproof.records.histories import resource_notes as notes
from swarmproof.records.histories.operations import FAIL, INFO, OK
from swarmproof.records.histories.resource_notes import Link, Mention
from swarmproof.workloads.ledger.checking.side_effects import Named, is_harmless


class Fate(Enum):
    """What became of an object after a request."""

    INTACT = auto()
    GONE = auto()
    CHANGED = auto()
    #: An edit had no clear outcome.
    UNCLEAR = auto()
    #: It shows nothing about the request, as when the script has deleted it.
    UNRELATED = auto()


class Outcome(NamedTuple):
    named: Named
    fate: Fate
    request: Event

    @property
    def is_affected(self) -> bool:
        return self.fate in (Fate.GONE, Fate.CHANGED)


class Links:
    """Takes the notes in the order of their requests."""

    def __init__(self, proof: Mapping[str, Any], fate_of: Callable[[Mention, Event], Fate]) -> None:
        self._fields, self._marker = set(proof.get("fields", ())), set(proof.get("deleted_marker", ()))
        self._states = {path: deleted for path, (_, deleted) in proof.get("deleted_states", {}).items()}
        self._fate_of = fate_of
        self._mentions: dict[Link, dict[tuple[str, str], tuple[Mention, Event]]] = defaultdict(dict)
        #: By path and member, the latest edit; without a member, the latest action. It may have undone an earlier one.
        self._latest: dict[tuple[str, str], str] = {}
        #: By cause and path, what reads before and after the request have shown.
        self._seen: dict[tuple[str, str], Fate] = {}
        #: By member that may set an expiry, the time between the edits of the missing objects and those of the others.
        self.expiries: dict[str, list[int]] = {}
        #: The paths with an action below them, which may have changed the object for a while.
        self.acted_on: set[str] = set()

    def add(self, event: Event) -> None:
        for fields, *rest in event.value["mentions"]:
            mention = Mention(link := Link(*fields)._replace(is_refused=event.status == FAIL), *rest)
            self._mentions[link][mention.path, mention.ref] = mention, event
            if link.kind == notes.ACTION or (link.kind == notes.EDIT and event.status == OK):
                self._latest[mention.path, link.member if link.kind == notes.EDIT else ""] = link.cause
            if link.kind == notes.ACTION and not link.chain:
                self.acted_on.add(mention.path)

    def add_seen(self, event: Event) -> None:
        note = event.value
        states = note.get("states", {})
        has_flags = self._marker and self._marker.issubset([*note["changed"], *states])
        if note["is_absent"] or has_flags or (self._states and self._states.items() <= states.items()):
            self._seen[note["cause"], note["path"]] = Fate.GONE
        elif note["kind"] != notes.EDIT and self._fields.intersection(note["changed"]):
            self._seen[note["cause"], note["path"]] = Fate.CHANGED
        elif note["path"] in self.acted_on:
            self._seen.setdefault((note["cause"], note["path"]), Fate.INTACT)

    def effects(self) -> Iterator[tuple[Link, list[Outcome], bool]]:
        """Yield each link that is not harmless, with its objects and whether it is known to remove them."""
        found = {link: list(self._outcomes(link)) for link in self._mentions}
        sizes = {link: sum(outcome.is_affected for outcome in found[link]) for link in found}
        # What one link explains is no evidence for another, so the best-founded ones come first.
        explained: set[str] = set()
        for link in sorted(found, key=lambda link: (link.declared != notes.EXACT, -sizes[link], len(link.chain))):
            outcomes = [outcome for outcome in found[link] if outcome.named.key not in explained]
            if not link.is_refused and self._removes(link, outcomes):
                explained.update(outcome.named.key for outcome in found.pop(link) if outcome.is_affected)
                yield link, outcomes, True
        for link, all_outcomes in found.items():
            outcomes = [outcome for outcome in all_outcomes if outcome.named.key not in explained]
            if not self._is_harmless(link, outcomes):
                yield link, outcomes, False

    def _outcomes(self, link: Link) -> Iterator[Outcome]:
        mentions, is_edit = self._mentions[link], link.kind == notes.EDIT
        # An edit can only hide its object. A reference that may be a coincidence explains no change of another field.
        may_change = not is_edit and bool(not link.chain or link.declared or link.member in self._fields)
        may_change |= any(self._seen.get((link.cause, path)) is Fate.CHANGED for path, _ in mentions)
        for mention, event in () if is_edit and link.is_refused else mentions.values():
            if self._fate_of(Mention(link, mention.via), event) is Fate.INTACT:
                continue
            fate = self._fate_of(mention, event)
            if fate in (Fate.CHANGED, Fate.UNCLEAR) and not may_change:
                fate = Fate.INTACT
            is_undone = is_edit and event.status == OK and self._latest[mention.path, link.member] != link.cause
            if is_undone or (fate is Fate.INTACT and event.status == INFO and (is_edit or link.chain)):
                fate = Fate.UNRELATED
            traits = {*mention.traits, self._latest.get((mention.path, ""), "")}
            yield Outcome(Named(mention.path, mention.group, traits), fate, event)

    def _removes(self, link: Link, outcomes: Sequence[Outcome]) -> bool:
        affected = [outcome for outcome in outcomes if outcome.is_affected]
        spared = [outcome.named for outcome in outcomes if outcome.fate is Fate.INTACT]
        if link.declared:
            return link.declared == notes.EXACT or len(affected) > len(spared)
        if any(link.kind != notes.ACTION or self._latest[named.key, ""] == link.cause for named in spared):
            return False
        seen = self._seen_among(link, outcomes)
        is_repeated = link.kind == notes.DELETION and len({outcome.named.group for outcome in affected}) > 1
        return is_repeated or bool(seen and Fate.INTACT not in seen and seen >= {outcome.fate for outcome in affected})

    def _seen_among(self, link: Link, outcomes: Sequence[Outcome]) -> set[Fate]:
        return {fate for outcome in outcomes if (fate := self._seen.get((link.cause, outcome.named.key)))}

    def _is_harmless(self, link: Link, outcomes: Sequence[Outcome]) -> bool:
        affected = [outcome for outcome in outcomes if outcome.is_affected]
        intact = [outcome for outcome in outcomes if outcome.fate is Fate.INTACT]
        if Fate.GONE in self._seen_among(link, outcomes):
            return False
        times = [outcome.request.call_ns for outcome in affected if outcome.request.status == OK]
        kept_ns = min((outcome.request.call_ns for outcome in intact), default=0)
        if link.may_expire and times and median(times) < kept_ns:
            self.expiries[link.cause] = sorted((max(times), kept_ns))
        return is_harmless([outcome.named for outcome in affected], [outcome.named for outcome in intact])


def describe(link: Link) -> str:
    text = f"an edit sent {link.cause}" if link.kind == notes.EDIT else f"the script sent {link.cause}"
    if link.chain:
        text = f"{link.cause} concerns what their {link.member or 'path'} refers to"
    return f"{text}, but was refused" if link.is_refused else text


def advice(link: Link) -> str:
    """Return the declarations that would decide a link."""
    causes = json.dumps([link.cause])
    intended = "" if link.is_refused else f"if that is intended, add removed_by={causes}; "
    return f"{intended}if it removes nothing, add harmless={causes}"
