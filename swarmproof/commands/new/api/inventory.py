"""The objects that the command has created, what they refer to, and what may therefore be created or deleted.

A kind gets a second object only after one was seen to be deleted, and none after a deletion has failed. An object stays
as long as another that refers to it does: without its filter, a rule that cannot be deleted may apply to everything.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Any, NamedTuple

from swarmproof.commands.new.api.paths import shape_of
from swarmproof.workloads.resources.api import Exchange
from swarmproof.workloads.resources.endpoint import Endpoint, filled_path
from swarmproof.workloads.resources.routes import Matcher, Routes
from swarmproof.workloads.resources.templates import parts_of


class State(Enum):
    OURS = auto()
    #: An update has hidden or moved it. Only another update, which undoes that, is sent.
    HIDDEN = auto()
    #: Its id may have been given away, so nothing is sent until a read shows it again.
    DELETED = auto()
    #: A DELETE has changed it. It counts as left behind unless a proof shows that deleted objects look like this.
    CHANGED = auto()


@dataclass(eq=False)
class OwnObject:
    """`item` is its resource's path, `tokens` are all that were sent to it, and `shown` is its latest read."""

    item: str
    kind: str
    created: Exchange
    tokens: set[str]
    parent: OwnObject | None = None
    #: Its parent, and the objects whose ids it was sent.
    needs: set[OwnObject] = field(default_factory=set)
    #: Empty until a read has found it.
    path: str = ""
    shown: Any = None
    state: State = State.OURS
    #: A DELETE was sent to it, or has removed its parent.
    should_be_gone: bool = False

    @property
    def is_stuck(self) -> bool:
        """Whether it has outlasted its deletion, or was never found."""
        return not self.path or (self.should_be_gone and self.state is State.OURS)

    def lineage(self) -> Iterator[OwnObject]:
        yield self
        yield from self.parent.lineage() if self.parent else ()

    def values(self, routes: Routes) -> dict[str, Any]:
        """Return its placeholders. A further id counts only if its read shows it."""
        created, matcher = self.created, Matcher(routes)
        ids = (routes.identify(created.sent, created.document, created.headers) or {}).items()
        further = {name: value for name, value in ids if value in parts_of(self.shown)}
        return (matcher.create(created.path) or {}) | further | matcher.placeholders(self.path)

    def path_for(self, routes: Routes, edit: Endpoint) -> str:
        values = self.values(routes)
        return filled_path(edit.path, values) if values.keys() >= set(edit.names) else ""


class Needs(NamedTuple):
    """The objects that the requests to one resource name."""

    parent: OwnObject | None = None
    by_create: frozenset[OwnObject] = frozenset()
    by_update: frozenset[OwnObject] = frozenset()


class Leftovers(NamedTuple):
    """By path."""

    undeleted: list[str]
    #: No DELETE was sent to these, because another leftover refers to them.
    kept: list[str]


def kind_of(routes: Routes) -> str:
    """Resources with the same create have the same objects, whatever the paths of their reads."""
    return f"{routes.create.method} {shape_of(routes.create.path)}"


class Inventory:
    def __init__(self) -> None:
        #: By path, until a read shows that one is gone. Each follows those that it needs.
        self.objects: dict[str, OwnObject] = {}
        #: Those that a create may have made, but that no read has found.
        self.unlocated: list[OwnObject] = []
        #: The kinds of which an object was seen to be deleted.
        self.deletable: set[str] = set()
        #: Those of them whose object went with an ancestor.
        self.cascading: set[str] = set()

    def remaining(self) -> list[OwnObject]:
        return [own for own in (*self.objects.values(), *self.unlocated) if own.state is not State.DELETED]

    def may_create(self, kind: str) -> bool:
        existing = [own for own in self.remaining() if own.kind == kind]
        if kind not in self.deletable:
            return not existing
        # The field that has hidden one object is not sent again.
        return not any(own.is_stuck for own in existing) and sum(own.state is State.HIDDEN for own in existing) < 2

    def with_dependents(self, target: OwnObject) -> list[OwnObject]:
        """Return it and all that refer to it, also through others, oldest first."""
        found, remaining = {target}, self.remaining()
        while more := {own for own in remaining if own.needs & found} - found:
            found |= more
        return [own for own in remaining if own in found]

    def contents(self, target: OwnObject) -> list[OwnObject]:
        """Return it and the descendants that its deletion may be expected to remove."""
        inner = (own for own in self.remaining() if own is not target and target in own.lineage())
        return [target, *filter(self._may_go_with_ancestor, inner)]

    def _may_go_with_ancestor(self, own: OwnObject) -> bool:
        can_be_verified = bool(own.path) and own.state is State.OURS
        return not own.should_be_gone and (can_be_verified or own.kind in self.cascading)

    def is_needed(self, target: OwnObject) -> bool:
        """Return whether its deletion would take something from an object that remains."""
        contents = set(self.contents(target))
        return any(own.needs & contents for own in self.remaining() if own not in contents)

    def leftovers(self, *, deletable_items: set[str]) -> Leftovers:
        located = [own for own in self.remaining() if own.path]
        untried = (own for own in located if own.state is State.OURS and not own.should_be_gone)
        kept = [own.path for own in untried if own.item in deletable_items and self.is_needed(own)]
        return Leftovers([own.path for own in located if own.path not in kept], kept)
