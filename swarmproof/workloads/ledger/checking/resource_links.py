"""Finds the objects of a `Resource` that the script may have removed or changed by a side effect of a request."""

import json
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Set
from enum import Enum, auto
from typing import Final, NamedTuple

from swarmproof.judge.foreign.events import Event
from swarmproof.records.histories import resource_notes as notes
from swarmproof.records.histories.operations import FAIL, OK
from swarmproof.workloads.ledger.checking.side_effects import Named, is_harmless

#: So many objects must vanish to show a cascade, if only one numeric id was deleted.
_MIN_OF_ONE_NUMBER: Final = 5


class Fate(Enum):
    """What became of an object after a request."""

    INTACT = auto()
    GONE = auto()
    CHANGED = auto()
    #: An edit had no clear outcome.
    UNCLEAR = auto()
    #: It shows nothing about the request, as when the script has deleted it.
    UNRELATED = auto()


class Link(NamedTuple):
    """One way in which requests name objects. `cause` is a kind of request, or a member of edits."""

    what: str
    cause: str
    basis: str
    chain: tuple[tuple[str, str], ...] = ()
    is_refused: bool = False

    @property
    def member(self) -> str:
        """The member of the object that has the reference, if any."""
        return self.chain[-1][1] if self.chain and not self.chain[-1][1].startswith("/") else ""

    def __str__(self) -> str:
        text = {
            notes.BELOW: f"a request that the resource does not know, {self.cause}",
            notes.MEMBERS: f"an edit sent {self.cause}",
            notes.LINK: f"{self.cause} concerns what their {self.member or 'path'} refers to",
        }[self.what]
        return f"{text}, but was refused" if self.is_refused else text


class Effect(NamedTuple):
    """A link that is not shown to be harmless. `is_intended`: the affected objects are no reason for doubt."""

    link: Link
    is_intended: bool
    #: The key and fate of each object, and when the request began.
    objects: list[tuple[str, Fate, int]]


class _Mention(NamedTuple):
    event: Event
    group: str
    traits: Iterable[str] = ()
    via: str = ""


class Links:
    """Takes the notes in the order of their requests."""

    def __init__(self, fields: Set[str]) -> None:
        self._fields = fields
        self._mentions: dict[Link, dict[tuple[str, str], _Mention]] = defaultdict(dict)
        #: By key, the latest action on the object or on what it refers to, which may have undone an earlier one.
        self._latest: dict[str, str] = {}
        #: By key and member, the link of the latest edit.
        self._edits: dict[tuple[str, str], Link] = {}

    def add(self, event: Event) -> None:
        note, is_refused = event.value, event.status == FAIL
        if note["note"] == notes.LINK:
            link = Link(notes.LINK, note["request"], note["basis"], tuple(map(tuple, note["chain"])), is_refused)
            for key, ref, via, traits in note["objects"]:
                self._mentions[link].setdefault((key, ref), _Mention(event, note["group"], traits, via))
                if link.basis == notes.POSSIBLE:
                    self._latest[key] = link.cause
        elif note["what"] == notes.BELOW:
            basis = notes.DECLARED if note.get("removes") else notes.POSSIBLE
            link = Link(notes.BELOW, note["request"], basis, (), is_refused)
            self._mentions[link][note["path"], ""] = _Mention(event, note["path"])
            self._latest[note["path"]] = link.cause
        elif not is_refused:
            for member, (cause, trait) in note["members"].items():
                if event.status == OK and (previous := self._edits.get((note["path"], member))):
                    del self._mentions[previous][note["path"], ""]
                link = self._edits[note["path"], member] = Link(notes.MEMBERS, cause, notes.POSSIBLE)
                self._mentions[link][note["path"], ""] = _Mention(event, "", [trait])

    def effects(self, fate_of: Callable[[str, str, Event], Fate], oldest_ns: int) -> Iterator[Effect]:
        """What an intended effect explains is no evidence for other links, so the best-founded ones come first.

        `oldest_ns` is when the oldest object was created that still exists.
        """
        explained: set[str] = set()
        bases = notes.DECLARED, notes.EXPECTED, notes.NAMED, notes.LIKELY, notes.POSSIBLE
        for link in sorted(
            self._mentions, key=lambda link: (link.is_refused, bases.index(link.basis), len(link.chain))
        ):
            objects, affected, intact = [], [], []
            # A member may hide its object. A weak link explains other contents only if its own member is checked.
            is_weak = link.basis in (notes.LIKELY, notes.POSSIBLE) and link.what == notes.LINK
            only_removes = link.what == notes.MEMBERS or (is_weak and link.member not in self._fields)
            for (key, ref), (event, group, traits, via) in self._mentions[link].items():
                if key in explained or (via and fate_of(via, "", event) is Fate.INTACT):
                    continue
                fate, named = fate_of(key, ref, event), Named(key, group, {*traits, self._latest.get(key, "")})
                if only_removes and fate in (Fate.CHANGED, Fate.UNCLEAR):
                    fate = Fate.INTACT
                objects.append((key, fate, event.call_ns))
                if fate in (Fate.GONE, Fate.CHANGED):
                    affected.append(named)
                elif fate is Fate.INTACT and (event.status in (OK, FAIL) or link.what == notes.BELOW):
                    intact.append(named)
            is_declared = link.basis == notes.DECLARED and not link.is_refused
            if not is_declared and (is_harmless(affected, intact) or not (affected or link.what == notes.BELOW)):
                continue
            # One number may match by chance: with a few lost objects, or with all that a restart has lost.
            is_selective = len({named.group for named in affected}) > 1 or (
                len(affected) >= _MIN_OF_ONE_NUMBER and any(oldest_ns < at_ns for _, _, at_ns in objects)
            )
            is_shown = not intact and (link.basis == notes.NAMED or (link.basis == notes.LIKELY and is_selective))
            is_expected = link.basis == notes.EXPECTED and len(affected) > len(intact)
            is_intended = is_declared or (not link.is_refused and (is_shown or is_expected))
            explained.update(named.key for named in affected if is_intended)
            yield Effect(link, is_intended, objects)


def advice(doubtful: Link, links: Iterable[Link]) -> str:
    """Return the declarations that would decide a link. `parent=` must also have the other members that are parents."""
    if doubtful.is_refused:
        return f"if that removes nothing, add harmless={json.dumps([doubtful.cause])}"
    intended = f"removed_by={json.dumps([doubtful.cause])}"
    parents = [link for link in links if link.member and link.basis != notes.POSSIBLE]
    if doubtful in parents and all(len(link.chain) == 1 and link.cause.endswith("}") for link in parents):
        paths = {link.member: link.cause.partition(" ")[2] for link in (*parents, doubtful)}
        intended = f"parent={json.dumps(paths)}"
    return f"if that is intended, add {intended}, and otherwise harmless={json.dumps([doubtful.cause])}"
