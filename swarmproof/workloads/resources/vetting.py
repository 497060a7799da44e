"""Tries whether a field's given values can be sent in any order and to any object, before `new api` declares them.

Unlike free text, a flag, a state or a position often has a meaning, which a check would take for a loss.
"""

from collections.abc import Sequence
from typing import Any

from swarmproof.workloads.ledger.tokens import token
from swarmproof.workloads.resources.api import Exchange, Unproved
from swarmproof.workloads.resources.documents import MISSING
from swarmproof.workloads.resources.endpoint import Endpoint
from swarmproof.workloads.resources.fields import Field
from swarmproof.workloads.resources.own_objects import Object, Objects
from swarmproof.workloads.resources.places import Places


class Vetting:
    """`proved` has the fields that are already known to read back."""

    def __init__(self, objects: Objects, update: Endpoint, field: Field, proved: Sequence[Field]) -> None:
        self._objects, self._update, self._field = objects, update, field
        self._text = next((other for other in proved if not other.values), None)
        self._others = [other for other in proved if other.values]
        self._spares: list[Object] = []
        #: Of an object that remains.
        self.failed_delete: Exchange | None = None

    def run(self) -> None:
        """Raises Unproved if the field cannot be checked. An edit without effect is left for the proof to find."""
        values, subject = self._field.values, self._create()
        self._places = Places(subject.edits.created, subject.read.document, self._objects.routes.id_paths)
        self._original = self._shown(subject.read)
        try:
            # A value may protect an object for good, so no two get it before one was deleted with it.
            for value in values:
                self._try_alone(subject, value)
                subject = self._create()
            shown = [self._try_on_two(subject, value) for value in values]
            self._set(subject, values[0], "it cannot be changed back")
            differs = any(read not in (sent, MISSING) for sent, read in zip(values, shown, strict=True))
            if differs and len(set(map(repr, shown))) == len(values):
                raise Unproved("it is stored in another form", subject.read)
            for place in (0, -1) if self._others else ():
                self._combine(subject, {other: other.values[place] for other in self._others})
        finally:
            for spare in self._spares:
                self._remove(spare)

    def _create(self) -> Object:
        self._spares.append(spare := self._objects.create())
        return spare

    def _try_alone(self, spare: Object, value: Any) -> None:
        """Give the latest object that value, edit it and delete it."""
        objects = self._objects
        self._set(spare, value, "")
        shown = self._read(spare)
        if self._text and not (reply := objects.send(spare.edits.request(self._update, {self._text: token()}))).ok:
            raise Unproved("one of its values prevents other edits", reply)
        if not objects.routes.can_delete:
            self._remove(self._spares.pop())
            return
        if not (reply := objects.delete(spare.path)).ok:
            raise Unproved("one of its values prevents a deletion", reply)
        self._spares.pop()
        if (read := objects.get(spare.path)).status == 200 and self._shown(read) not in (shown, MISSING):
            raise Unproved("a deletion changes it", read)

    def _try_on_two(self, subject: Object, value: Any) -> Any:
        """Return what a read shows for that value."""
        self._set(subject, value, "")
        shown = self._read(subject)
        self._set(other := self._create(), value, "two objects cannot have the same value")
        if self._read(subject) != shown:
            raise Unproved("it changes by itself, or with other objects", subject.read)
        self._spares.pop()
        if not self._objects.delete(other.path).ok:
            self._remove(other)
        return shown

    def _combine(self, subject: Object, others: dict[Field, Any]) -> None:
        """One field may limit another, as a minimum does a maximum."""
        for value in self._field.values:
            changes = others | {self._field: value}
            if not (reply := self._objects.send(subject.edits.request(self._update, changes))).ok:
                raise Unproved("its values depend on another field", reply)
            subject.edits.current.update(changes)

    def _set(self, spare: Object, value: Any, otherwise: str) -> None:
        if not (reply := self._objects.send(spare.edits.request(self._update, {self._field: value}))).ok:
            raise Unproved(otherwise, reply)
        spare.edits.current[self._field] = value

    def _read(self, spare: Object) -> Any:
        if (read := self._objects.get(spare.path)).status != 200:
            raise Unproved("one of its values hides the object", read)
        spare.saw(read)
        return self._shown(read)

    def _shown(self, read: Exchange) -> Any:
        return self._places.value(self._field, read.document)

    def _remove(self, spare: Object) -> None:
        """Undo the edit first, which may hide or protect the object."""
        if (current := spare.edits.current.get(self._field, self._original)) != self._original:
            value = self._field.after(current) if self._original in (MISSING, None) else self._original
            self._objects.send(spare.edits.request(self._update, {self._field: value}))
            self._objects.get(spare.path)
        if self._objects.routes.can_delete and not (reply := self._objects.delete(spare.path)).ok:
            self.failed_delete = reply
