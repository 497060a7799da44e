"""Proves on the live application what the checks of a resource rely on. It does not import Locust.

Two objects are created. One is edited field by field and then deleted; the other is the control, which shows that the
login can still read when the first is absent. A third shows whether ids are reused. The control is deleted twice, to
learn whether a DELETE notices that its object is missing. The caller cleans up what remains.
"""

import contextlib
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from swarmproof.core.json_members import leaves
from swarmproof.core.message import Message
from swarmproof.core.redaction import redact
from swarmproof.workloads.ledger.tokens import is_token
from swarmproof.workloads.resources.api import ABSENT, Exchange, Transcript, Unproved
from swarmproof.workloads.resources.documents import (
    MISSING,
    is_empty,
    is_object,
    members,
    texts_in,
    unwrapped,
    value_at,
)
from swarmproof.workloads.resources.fields import Field, as_fields
from swarmproof.workloads.resources.own_objects import NEEDS_DEADLINE, RETRY_PAUSES_S, Object, Objects
from swarmproof.workloads.resources.places import Places, places_of, wrappers_of
from swarmproof.workloads.resources.tombstones import Change, Tombstone, common_marks
from swarmproof.workloads.resources.vetting import Vetting

CREATE: Final = "create"
READ: Final = "read"
UPDATE: Final = "update"
DELETE: Final = "delete"

#: What `If-Match` does: there is no ETag, an outdated one is accepted, or it gets 412.
NO_ETAG: Final = "none"
IGNORED: Final = "ignored"
ENFORCED: Final = "enforced"

AFTER_LEFTOVER: Final = "it was not tried, because another field has left an object behind"
NOT_ABSENT: Final = "a deleted object does not look absent"

#: It fits a signed 32-bit column.
_FAR_ID: Final = 2_147_480_021
#: An edit without effect is sent so many more times, to tell a field that loses some edits from one that takes none.
_REPEATS: Final = 2
_NO_SUCH_METHOD: Final = (404, 405, 415, 501)


@dataclass
class ResourceProof:
    """What was proved. After a `failure`, nothing else can be relied on. All texts are redacted."""

    #: Why the resource cannot be checked, with the server's reply; and the status of that reply, 0 if there was none.
    failure: Message | None = None
    failure_status: int = 0
    failure_exchange: Transcript | None = None
    #: For a dropped field and for DELETE, the exchange that shows why.
    exchanges: dict[str, Transcript] = field(default_factory=dict)
    #: Of CREATE, READ, UPDATE and DELETE; and for the others, why not.
    operations: list[str] = field(default_factory=list)
    unproved: dict[str, str] = field(default_factory=dict)
    #: The method, if UPDATE is proved.
    update: str | None = None
    #: The fields that read back, and the reason for each other one.
    fields: list[str] = field(default_factory=list)
    dropped: dict[str, str] = field(default_factory=dict)
    #: By field, its dotted path in a read; and for one that a read may omit, the value that this stands for.
    places: dict[str, str] = field(default_factory=dict)
    omitted: dict[str, Any] = field(default_factory=dict)
    #: The fields whose text a read shows within a longer one, or in another case.
    wrapped: list[str] = field(default_factory=list)
    #: The fields of which an update succeeded without moving the object, whether or not they were dropped.
    accepted: list[str] = field(default_factory=list)
    #: The dropped fields whose update succeeded without effect, and those whose update moved the object.
    ignored_by_update: list[str] = field(default_factory=list)
    moving: list[str] = field(default_factory=list)
    #: Those of `ignored_by_update` that still showed their earlier value. They have `places` too.
    unchanged: list[str] = field(default_factory=list)
    #: The dropped fields that lost the value we had sent when a free text was edited.
    reset: list[str] = field(default_factory=list)
    #: The fields of which an edit took effect only when it was repeated.
    unreliable: list[str] = field(default_factory=list)
    #: The kept fields that a create was given and did not store as given.
    ignored_by_create: list[str] = field(default_factory=list)
    #: The statuses of a DELETE, and of reading a deleted object.
    delete_status: int | None = None
    absent_status: int | None = None
    #: The parts of `tombstone`, as they are stored.
    absent_is_empty: bool = False
    deleted_marker: dict[str, Any] = field(default_factory=dict)
    deleted_states: dict[str, Sequence[str]] = field(default_factory=dict)
    reuses_ids: bool = False
    #: A DELETE of a missing object is refused, so one that succeeds shows that its object still existed.
    delete_needs_object: bool = False
    etag: str = NO_ETAG
    requests: int = 0
    #: The status of each field's latest update.
    update_statuses: dict[str, int] = field(default_factory=dict)

    @property
    def ok(self) -> bool:
        return not self.failure

    @property
    def tombstone(self) -> Tombstone:
        return Tombstone(self.absent_is_empty, self.deleted_marker, self.deleted_states)

    def shows_absence(self, read: Exchange) -> bool:
        """Return whether a read says that there is no such object. Believe it only if a control object is readable."""
        if read.status == 200:
            return self.tombstone.matches(read.document)
        return read.status in (404, 410, self.absent_status)

    def shows_object(self, read: Exchange) -> bool:
        return read.status == 200 and is_object(read.document) and not self.shows_absence(read)

    def value(self, read: Exchange, name: str) -> Any:
        """Return what a read shows for a field."""
        shown = value_at(read.document, self.places.get(name, name))
        return self.omitted.get(name) if shown is MISSING else self.as_sent(name, shown)

    def as_sent(self, name: str, shown: Any) -> Any:
        """Return the value that the content of a field's place stands for."""
        return unwrapped(shown) if name in self.wrapped else shown


def prove_resource(
    objects: Objects, fields: Sequence[str | Field], *, vet_values: bool = False, is_repeatable: bool = False
) -> ResourceProof:
    """Prove one resource with about 13 requests, two for each text and four for each value.

    `vet_values`: nobody has declared that edits of these fields are harmless. `is_repeatable`: the caller tries
    again, so any request without a response fails the proof. Raises what `example` raises.
    """
    result = ResourceProof()
    try:
        if vet_values and objects.routes.can_delete:
            _edit_and_delete_one(objects, result, [item for item in as_fields(fields) if not item.values])
            result = ResourceProof()
        control, subject = objects.create(), objects.create()
        result.operations += [CREATE, READ]
        _UpdateProver(objects, result, subject, as_fields(fields)).prove(control, vet_values=vet_values)
        if result.unchanged and not result.fields:  # only this object may be losing its edits
            other = ResourceProof(operations=[CREATE, READ])
            _UpdateProver(objects, other, control, as_fields(fields)).prove(subject, vet_values=vet_values)
            if lost := [name for name in other.fields if name in result.unchanged]:
                other.unreliable += lost
                result, subject, control = other, control, subject
        _DeleteProver(objects, result).prove(subject, control)
        if objects.unanswered and is_repeatable:  # what a fault has interrupted says nothing about the application
            raise Unproved("", objects.unanswered)
    except Unproved as error:
        result.failure, result.failure_status = error.problem, error.reply.status
        result.failure_exchange = error.reply.transcript()
    result.requests = objects.api.requests
    return result


def _edit_and_delete_one(objects: Objects, result: ResourceProof, texts: Sequence[Field]) -> None:
    """An edit may protect an object from deletion, so no other exists until that is ruled out. Raises Unproved."""
    only = objects.create()
    result.operations += [CREATE, READ]
    _UpdateProver(objects, result, only, texts).prove(only, vet_values=False)
    if not (reply := _DeleteProver(objects, result).delete(only)).ok:
        raise Unproved("its test objects may remain, because a later DELETE failed", reply)


class _Dropped(Exception):
    """One field cannot be checked."""

    def __init__(self, why: str, evidence: Exchange) -> None:
        super().__init__(why)
        self.reply = evidence


class _UpdateProver:
    def __init__(self, objects: Objects, result: ResourceProof, subject: Object, fields: Sequence[Field]) -> None:
        self._objects, self._result, self._subject, self._fields = objects, result, subject, fields
        routes = objects.routes
        self._methods = [routes.update.method] if routes.update else ["PATCH", "PUT"]
        self._places = Places(subject.edits.created, subject.read.document, routes.id_paths)
        #: The DELETE that could not remove an object after one of the given values.
        self._failed_delete: Exchange | None = None

    def prove(self, control: Object, *, vet_values: bool) -> None:
        result, first = self._result, self._subject.read
        result.moving = [item.name for item in self._fields if item.name in self._objects.routes.id_paths]
        result.dropped = dict.fromkeys(result.moving, "it is the id, so changing it moves the object")
        self._subject.edits.include(self._kept())
        for item in self._kept():
            with self._dropping(item):
                if vet_values and item.values:
                    self._vet(item)
                self._try_field(item)
        if kept := self._kept():
            with self._dropping(kept[0]):
                self._try_again(kept[0], first.etag)
        result.fields = [item.name for item in self._fields if item.name not in result.dropped]
        result.ignored_by_update = [name for name in result.dropped if name in result.ignored_by_update]
        for item in self._kept():
            place = result.places[item.name] = self._places.learned[item.name]
            if item.may_be_at(place) and value_at(first.document, place) is MISSING:
                result.omitted.setdefault(item.name, None)
        result.wrapped = sorted(self._places.wrapped & result.places.keys())
        for name in result.places:
            if value_at(control.edits.created, name) not in (MISSING, result.value(control.read, name)):
                result.ignored_by_create.append(name)
        if result.fields:
            result.operations.append(UPDATE)
            result.update = self._methods[0]
        else:
            result.unproved[UPDATE] = "no field reads back" if self._fields else "no fields are declared"

    def _kept(self) -> list[Field]:
        """Free texts come first, because only their values are unique."""
        kept = (item for item in self._fields if item.name not in self._result.dropped)
        return sorted(kept, key=lambda item: bool(item.values))

    @contextlib.contextmanager
    def _dropping(self, item: Field) -> Iterator[None]:
        try:
            yield
        except _Dropped as error:
            self._result.dropped[item.name] = str(error)
            self._result.exchanges[item.name] = error.reply.transcript()

    def _vet(self, item: Field) -> None:
        proved = [other for other in self._kept() if other.name in self._result.accepted]
        if self._failed_delete:
            raise _Dropped(AFTER_LEFTOVER, self._failed_delete)
        vetting = Vetting(self._objects, self._objects.routes.update_by(self._methods[0]), item, proved)
        try:
            vetting.run()
        except Unproved as error:
            raise _Dropped(str(error), error.reply) from None
        finally:
            self._failed_delete = vetting.failed_delete
            # Its effect on other objects must not be blamed on the next field.
            self._subject.saw(self._objects.get(self._subject.path))

    def _update(self, item: Field, value: Any, if_match: str = "") -> Exchange:
        subject, update = self._subject, self._objects.routes.update_by(self._methods[0])
        reply = self._objects.send(subject.edits.request(update, {item: value}).if_match(if_match))
        if reply.status in _NO_SUCH_METHOD and len(self._methods) > 1:
            del self._methods[0]
            other = self._update(item, value, if_match)
            return reply if reply.status == 415 and other.status in _NO_SUCH_METHOD else other
        if reply.status == 428 and not if_match and subject.read.etag:
            return self._update(item, value, subject.read.etag)
        if not reply.status:
            raise Unproved("", reply)
        if reply.ok:
            del self._methods[1:]
        return reply

    def _current(self, item: Field) -> Any:
        shown = self._places.value(item, self._subject.read.document)
        if shown is MISSING:  # an omitted value may be the empty one, and sending that would show nothing
            return next((value for value in item.values if not value), self._result.omitted.get(item.name))
        return shown

    def _try_field(self, item: Field) -> None:
        proved = [other for other in self._kept() if other.name in self._result.accepted]
        for _ in range(len(item.values) or 1):
            self._try_edit(item)
            if item.values and proved:
                self._try_beside(item, proved[0])

    def _try_beside(self, item: Field, other: Field) -> None:
        """An update may reset a field that it omits, which shows only while that does not have its default."""
        subject, held, value = self._subject, self._current(item), other.after(self._current(other))
        if (reply := self._update(other, value)).ok:
            subject.edits.current[other] = value
        read = self._objects.read(subject.path, lambda read: self._places.value(other, read.document) == value)
        if read.status != 200:
            raise Unproved("an object cannot be read after its update", read)
        subject.saw(read)
        if self._current(item) != held:
            self._note_reset(item, held, other)
            raise _Dropped(f"a {reply.method} of {other.name} changed it", reply)

    def _try_edit(self, item: Field, if_match: str = "", repeats: int = _REPEATS) -> None:
        """Send the field's next value. Raises _Dropped."""
        result, subject, name = self._result, self._subject, item.name
        before, value = subject.read, item.after(self._current(item))
        reply = self._update(item, value, if_match)
        result.update_statuses[name] = reply.status
        if 400 <= reply.status < 500:
            raise _Dropped(str(Unproved("", reply)), reply)
        read = self._objects.read(subject.path, lambda read: self._shows(item, read, value))
        if read.status != 200:
            self._objects.follow_move(subject, reply, value, read)
            subject.edits.current[item] = value
            result.moving.append(name)
            raise _Dropped(f"changing it moves the object: {read}", reply)
        subject.saw(read)
        if not reply.ok:
            raise _Dropped(str(reply), reply)
        if name not in result.accepted:
            result.accepted.append(name)
        if not self._shows(item, read, value):
            if repeats:
                self._try_edit(item, if_match and read.etag, repeats - 1)
                result.unreliable.append(name)
                return
            result.ignored_by_update.append(name)
            raise _Dropped(self._explain_missing(item, value, before, reply), reply)
        subject.edits.current[item] = value
        self._check_others(item, before, reply)

    def _explain_missing(self, item: Field, value: Any, before: Exchange, reply: Exchange) -> str:
        """Return why an edit is not proved, and note a field that has kept its value."""
        result, places, document = self._result, self._places, self._subject.read.document
        why, shown = (
            f"{reply.method} returned {reply.status}, but the value did not read back",
            places.value(item, document),
        )
        is_unchanged = MISSING is not shown == places.value(item, before.document)
        if self._objects.is_pending(reply):
            return f"{why}; {NEEDS_DEADLINE}"
        if found := (places_of if is_unchanged else wrappers_of)(value, document):
            return why + redact(
                f'; if {found[0]} is no echo or history, declare Field("{item.name}", read="{found[0]}")'
            )
        if is_unchanged:
            result.unchanged.append(item.name)
            place = result.places[item.name] = places.expected(item, document)
            if shown != value_at(document, place):
                places.wrapped.add(item.name)
        return why

    def _shows(self, item: Field, read: Exchange, value: Any) -> bool:
        places = self._places
        if read.status != 200:
            return False
        if not value and item.name in places.learned and places.value(item, read.document) is MISSING:
            self._result.omitted[item.name] = value  # as Go's omitempty does with false and 0
            return True
        return places.learn(item, read.document, value)

    def _check_others(self, item: Field, before: Exchange, reply: Exchange) -> None:
        """An update must change no other field, and nothing else that the create has sent."""
        result, places, after = self._result, self._places, self._subject.read.document
        sent = (path for path, _ in leaves(self._subject.edits.created) if all(path.split(".")))
        unchecked = [Field(path) for path in sent if all(path != other.name for other in self._fields)]
        own = f"{places.learned[item.name]}."
        others = [other for other in unchecked if not own.startswith(f"{places.expected(other, after)}.")]
        others += [other for other in self._fields if other != item]
        changed = [
            other
            for other in others
            if (now := places.value(other, after)) != places.value(other, before.document)
            and (now is MISSING or now != value_at(reply.sent, other.in_update))
        ]
        for other in filter(self._fields.__contains__, changed):
            self._note_reset(other, places.value(other, before.document), item)
            result.dropped.setdefault(other.name, f"a {reply.method} of {item.name} changed it")
            if (
                places.learned.get(other.name) == places.learned[item.name]
            ):  # that place only repeats the latest request
                result.ignored_by_update += [other.name, item.name]
        if changed:
            raise _Dropped(f"its {reply.method} also changed {', '.join(other.name for other in changed)}", reply)

    def _note_reset(self, item: Field, held: Any, edited: Field) -> None:
        """States and flags may depend on each other, and a slug may be derived from the edited text."""
        edits = self._subject.edits
        sent = edits.current.get(item, MISSING), value_at(edits.created, item.name)
        is_derived = str(edits.current.get(edited)) in str(self._current(item)).lower()
        if held is not MISSING and held in sent and not (edited.values or is_derived):
            self._result.reset.append(item.name)

    def _try_again(self, item: Field, old_etag: str) -> None:
        """Edit the first field again, now that the others have values to lose, and with ETags."""
        result, etag = self._result, self._subject.read.etag
        if old_etag and etag not in ("", old_etag):
            result.etag = ENFORCED if self._update(item, self._current(item), old_etag).status == 412 else IGNORED
        if result.etag == ENFORCED:
            with contextlib.suppress(_Dropped):
                self._try_edit(item, etag)
                return
            result.etag = NO_ETAG  # it refuses a current one too, as it must if that is weak
        if len(self._kept()) > 1 or self._places.learned[item.name] != item.name:
            self._try_edit(item)


class _DeleteProver:
    def __init__(self, objects: Objects, result: ResourceProof) -> None:
        self._objects, self._result = objects, result

    def prove(self, subject: Object, control: Object) -> None:
        result, objects = self._result, self._objects
        if not objects.routes.can_delete:
            result.unproved[DELETE] = "delete=False"
            return
        reply = self.delete(subject)
        result.delete_status = reply.status
        if not reply.ok:
            result.unproved[DELETE], result.exchanges[DELETE] = str(reply), reply.transcript()
            return
        read = objects.read(subject.path, lambda one: one.document != subject.read.document)
        is_reused = read.status == 200 and self._is_another(subject, read)  # under load, the id is given away at once
        if read.status == 200 and not is_reused:
            self._learn_tombstone(subject, read, control)
        if not (is_reused or read.status in ABSENT or result.shows_absence(read)):
            why = f"{NOT_ABSENT}; {NEEDS_DEADLINE}" if objects.is_pending(reply) else NOT_ABSENT
            result.unproved[DELETE], result.exchanges[DELETE] = f"{why}: {read}", read.transcript()
            if read.document == subject.read.document or texts_in(read.document) & texts_in(subject.read.document):
                objects.deletes_in_vain = True
                objects.alive.append(subject.path)
            return
        result.absent_status = 404 if is_reused else read.status
        if not result.shows_object(other := objects.get(control.path)):
            raise Unproved("after one object was deleted, another cannot be read", other)
        result.operations.append(DELETE)
        if objects.routes.assigned:
            result.reuses_ids = objects.create().path == subject.path or is_reused
        self._try_second_delete(control)

    def _learn_tombstone(self, subject: Object, read: Exchange, control: Object) -> None:
        """A changed state counts only if a further deletion confirms it, and the control object does not show it."""
        result, objects = self._result, self._objects
        change = Change.between(subject.read.document, read.document)
        result.absent_is_empty = read.document is not None and is_empty(read.document)
        result.deleted_marker = change.flags
        if result.absent_is_empty or not change.states or not self.delete(spare := objects.create()).ok:
            return
        after = objects.read(spare.path, lambda later: later.document != spare.read.document)
        edited = [result.places[name] for name in result.fields]
        again = Change.between(spare.read.document, after.document)
        marks = common_marks(change, again, edited, objects.get(control.path).document)
        result.deleted_marker, result.deleted_states = dict(marks.flags), dict(marks.states)
        if result.shows_object(after):
            objects.alive.append(spare.path)

    def delete(self, subject: Object) -> Exchange:
        """The load may hold a lock. A failed DELETE is repeated if a read shows that the path still has our object."""
        reply = self._objects.delete(subject.path)
        for pause_s in RETRY_PAUSES_S:
            if reply.status != 500:
                break
            time.sleep(pause_s)
            if self._objects.get(subject.path).document == subject.read.document:
                reply = self._objects.delete(subject.path)
        return reply

    def _try_second_delete(self, control: Object) -> None:
        """Delete an absent object. A small number could be given to another meanwhile, so a far one replaces it."""
        result, objects = self._result, self._objects
        if not objects.delete(control.path).ok:
            return
        routes = objects.routes
        ids = {name: str(control.values[name]) for name in routes.ids if name not in routes.assigned[:-1]}
        far = {name: _FAR_ID for name, one in ids.items() if one.isdecimal() and int(one) < _FAR_ID // 2}
        values = {**control.values, **({} if result.deleted_marker or result.deleted_states else far)}
        if result.shows_absence(objects.read(routes.item_path(values), result.shows_absence)):
            result.delete_needs_object = objects.send(routes.delete.request(values)).status in ABSENT

    def _is_another(self, subject: Object, read: Exchange) -> bool:
        inherited = texts_in([subject.values[name] for name in self._objects.routes.scope])
        marks = [(path, text) for path, value in members(subject.read.document) if is_token(text := unwrapped(value))]
        marks = [(path, text) for path, text in marks if text not in inherited]
        shown = [(unwrapped(value_at(read.document, path)), text) for path, text in marks]
        is_other = all(isinstance(now, str) and now != before for now, before in shown)
        # A soft delete may erase texts.
        is_new = is_token if Change.between(subject.read.document, read.document).flags else bool
        return bool(marks and self._objects.routes.assigned) and is_other and any(is_new(now) for now, _ in shown)
