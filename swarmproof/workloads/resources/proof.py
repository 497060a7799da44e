"""Proves on the live application what the checks of a resource rely on. It does not import Locust.

Two objects are created. One is edited field by field and then deleted; the other is the control, which shows that the
login can still read when the first is absent. A third shows whether ids are reused. The control is deleted twice, to
learn whether a DELETE notices that its object is missing. The caller cleans up what remains.
"""

import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from swarmproof.core.advice import Advised
from swarmproof.workloads.resources.api import ABSENT, Api, Exchange
from swarmproof.workloads.resources.documents import (
    MISSING,
    is_token,
    leaves,
    other_value,
    token,
    value_at,
    with_value,
)
from swarmproof.workloads.resources.routes import Routes

CREATE: Final = "create"
READ: Final = "read"
UPDATE: Final = "update"
DELETE: Final = "delete"

#: What `If-Match` does: there is no ETag, an outdated one is accepted, or it gets 412.
NO_ETAG: Final = "none"
IGNORED: Final = "ignored"
ENFORCED: Final = "enforced"

NOT_ABSENT: Final = "a deleted object does not look absent"

#: It fits a signed 32-bit column.
_FAR_ID: Final = 2_147_480_021
_NO_SUCH_METHOD: Final = (404, 405, 415, 501)
#: With `within_s`, a read is repeated so often until it shows the latest request.
_POLLS: Final = 10
#: A request that meets a passing failure is sent again after each of these pauses.
RETRY_PAUSES_S: Final = (0.1, 0.4)
#: The server has not acted; and it may have, so that a second create or DELETE could concern another object.
_BUSY: Final = (429, 503)
_FAILING: Final = (500, 502, 504)


@dataclass
class ResourceProof:
    """What was proved. If `failure` is not empty, nothing else can be relied on. All texts are redacted."""

    #: Why the resource cannot be checked, with the server's reply; and the status of that reply, 0 if there was none.
    failure: str = ""
    failure_status: int = 0
    #: Of CREATE, READ, UPDATE and DELETE; and for the others, why not.
    operations: list[str] = field(default_factory=list)
    unproved: dict[str, str] = field(default_factory=dict)
    #: "PATCH" or "PUT", if UPDATE is proved.
    update: str | None = None
    #: The fields that read back, and the reason for each other one.
    fields: list[str] = field(default_factory=list)
    dropped: dict[str, str] = field(default_factory=dict)
    #: The fields of which an update succeeded without moving the object, whether or not they were dropped.
    accepted: list[str] = field(default_factory=list)
    #: The dropped fields whose update succeeded without effect, and those whose update moved the object.
    ignored_by_update: list[str] = field(default_factory=list)
    moving: list[str] = field(default_factory=list)
    #: The kept fields that a create was given and did not store as given.
    ignored_by_create: list[str] = field(default_factory=list)
    #: The status of reading a deleted object. With 200, `deleted_marker` has the flags and times that a deletion
    #: sets, with their values in an object that is not deleted.
    absent_status: int | None = None
    deleted_marker: dict[str, Any] = field(default_factory=dict)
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

    def shows_absence(self, read: Exchange) -> bool:
        """Return whether a read says that there is no such object. Believe it only if a control object is readable."""
        if self.deleted_marker and read.status == 200:
            shown = dict(leaves(read.document))
            return all(shown.get(path) != alive for path, alive in self.deleted_marker.items())
        return read.status in (404, 410) or 200 != read.status == self.absent_status

    def shows_object(self, read: Exchange) -> bool:
        return read.status == 200 and isinstance(read.document, dict) and not self.shows_absence(read)


def prove_resource(objects: "Objects", fields: Sequence[str], update: str | None = None) -> ResourceProof:
    """Prove one resource with about 13 requests, and two for each field. Raises only what its `example` raises."""
    prover = _Prover(objects, update)
    try:
        prover.prove(fields)
    except Unproved as error:
        prover.result.failure, prover.result.failure_status = error.args[0], error.reply.status
    prover.result.requests = objects.api.requests
    return prover.result


class Unproved(Exception):
    """The application did not do what a check would rely on."""

    def __init__(self, what: str, reply: Exchange, next_step: str = "") -> None:
        super().__init__(Advised(f"{what}: {reply}" if what else str(reply), next_step))
        self.reply = reply


@dataclass
class Object:
    """An object of swarmproof's own. `body` is the whole of what was sent, and `read` its latest read."""

    values: dict[str, Any]
    path: str
    body: Any
    read: Exchange


class Objects:
    """Creates, edits and deletes swarmproof's own objects. No other object is ever changed.

    `example()` returns a new JSON body for a create, and `scope` fills the placeholders of the create path.
    """

    def __init__(
        self, api: Api, routes: Routes, example: Callable[[], Any], scope: Mapping[str, Any], within_s: float | None
    ) -> None:
        if lacking := [name for name in routes.scope if name not in scope]:
            raise ValueError(f"scope= must give a value for {', '.join(lacking)}")
        self.api, self.routes, self._example, self._scope, self._within_s = api, routes, example, scope, within_s
        #: The paths of those that are known to be ours, and not yet deleted.
        self.alive: list[str] = []
        #: An object was still there after its DELETE had succeeded.
        self.deletes_in_vain = False
        #: An object may exist that is not yet in `alive`.
        self.is_creating = False

    def send(self, method: str, path: str, body: Any = None, *, if_match: str = "") -> Exchange:
        """Send a request, and repeat it after a failure that may pass."""
        passing = _BUSY if method in ("POST", "DELETE") else _BUSY + _FAILING
        reply = self.api.send(method, path, body, if_match=if_match)
        for pause_s in RETRY_PAUSES_S:
            if reply.status not in passing:
                break
            time.sleep(pause_s)
            reply = self.api.send(method, path, body, if_match=if_match)
        return reply

    def create(self) -> Object:
        """Create an object and read it. Raises Unproved."""
        self.is_creating = True
        try:
            return self._create()
        finally:
            self.is_creating = False

    def _create(self) -> Object:
        routes, body = self.routes, self._example()
        values = {**self._scope, **({routes.chosen: token()} if routes.chosen else {})}
        reply = self.send(routes.create_method, routes.create_path(values), body)
        if not reply.ok:
            raise Unproved("", reply)
        if reply.status == 202 and not self._within_s:
            raise Unproved('the work is asynchronous, which needs a deadline such as within="30s"', reply)
        if (assigned := routes.assigned_in(reply.document)) is None:
            raise Unproved(f"the response has no {' and '.join(routes.ids)}", reply, "set id=")
        values |= assigned
        if (path := routes.item_path(values)) in self.alive:
            self.alive.remove(path)  # it may have existed before
            raise Unproved("two creates returned one object", reply, "example= must return new names")
        read = self.read(path, lambda one: one.status == 200)
        if read.status != 200 or not isinstance(read.document, dict):
            raise Unproved("a new object cannot be read as JSON", read, "check id= and the path")
        if not self._is_same(reply, read.document):
            raise Unproved("the id leads to another object", read, "check id=")
        self.alive.append(path)
        return Object(values, path, body, read)

    def _is_same(self, reply: Exchange, document: Any) -> bool:
        shown = self.routes.assigned_in(document)
        if shown is not None and shown != self.routes.assigned_in(reply.document):
            return False
        texts = [(path, one) for path, one in leaves(reply.sent) if isinstance(one, str)]
        echoed = [(path, one) for path, one in texts if value_at(reply.document, path) == one]
        return all(value_at(document, path) in (one, MISSING) for path, one in echoed)

    def read(self, path: str, is_current: Callable[[Exchange], bool]) -> Exchange:
        reply = self.send("GET", path)
        for _ in range(_POLLS):
            if not self._within_s or is_current(reply):
                break
            time.sleep(self._within_s / _POLLS)
            reply = self.send("GET", path)
        return reply

    def delete(self, path: str) -> Exchange:
        reply = self.send("DELETE", path)
        if path in self.alive and ((reply.ok and not self.deletes_in_vain) or reply.status in (404, 410)):
            self.alive.remove(path)
        return reply

    def clean_up(self) -> list[str]:
        """Return the paths of the objects that remain."""
        for path in list(self.alive):
            if not self.delete(path).status:
                break
        return list(self.alive)


def update_body(method: str, one: Object, name: str, value: Any) -> dict[str, Any]:
    """A PUT sends the whole object."""
    return with_value(one.body if method == "PUT" else {}, name, value)


class _Prover:
    def __init__(self, objects: Objects, update: str | None) -> None:
        self.result = ResourceProof()
        self._objects = objects
        self._methods = [update] if update else ["PATCH", "PUT"]

    def prove(self, fields: Sequence[str]) -> None:
        result, objects = self.result, self._objects
        control, subject = objects.create(), objects.create()
        result.operations += [CREATE, READ]
        first = subject.read
        for name in fields:
            if name in objects.routes.ids:
                result.moving.append(name)
                result.dropped[name] = "it is the id, so changing it moves the object"
            elif why := self._try_field(subject, name, fields):
                result.dropped[name] = why
        if kept := [name for name in fields if name not in result.dropped]:
            self._try_again(subject, kept, first.etag)
        result.fields = [name for name in fields if name not in result.dropped]
        result.ignored_by_update = [name for name in result.dropped if name in result.ignored_by_update]
        sent = {name: value_at(control.body, name) for name in result.fields}
        result.ignored_by_create = [
            name for name, value in sent.items() if value not in (MISSING, value_at(control.read.document, name))
        ]
        if result.fields:
            result.operations.append(UPDATE)
            result.update = self._methods[0]
        else:
            result.unproved[UPDATE] = "no field reads back" if fields else "no fields are declared"
        self._try_delete(subject, control)

    def _update(self, subject: Object, name: str, value: Any, if_match: str = "") -> Exchange:
        method = self._methods[0]
        reply = self._objects.send(method, subject.path, update_body(method, subject, name, value), if_match=if_match)
        if reply.status in _NO_SUCH_METHOD and len(self._methods) > 1:
            del self._methods[0]
            return self._update(subject, name, value, if_match)
        if reply.status == 428 and not if_match and subject.read.etag:
            return self._update(subject, name, value, subject.read.etag)
        if not reply.status:
            raise Unproved("", reply)
        if reply.ok:
            del self._methods[1:]
        return reply

    def _try_field(self, subject: Object, name: str, fields: Sequence[str], if_match: str = "") -> str:
        """Return why the field cannot be checked, or ""."""
        before = subject.read.document
        value = other_value(value_at(before, name))
        reply = self._update(subject, name, value, if_match)
        self.result.update_statuses[name] = reply.status
        if 400 <= reply.status < 500:
            return str(reply)
        read = self._objects.read(subject.path, lambda one: value_at(one.document, name) == value)
        if read.status != 200:
            self._follow_move(subject, reply, value, read)
            self.result.moving.append(name)
            return f"changing it moves the object: {read}"
        subject.read = read
        if not reply.ok:
            return str(reply)
        if name not in self.result.accepted:
            self.result.accepted.append(name)
        if value_at(read.document, name) != value:
            self.result.ignored_by_update.append(name)
            return f"{reply.method} returned {reply.status}, but the value did not read back"
        subject.body = with_value(subject.body, name, value)
        others = [one for one in dict.fromkeys([*fields, *dict(leaves(subject.body))]) if one != name]
        if reset := [one for one in others if value_at(before, one) != value_at(read.document, one)]:
            self.result.dropped |= {one: f"a {reply.method} of {name} changed it" for one in reset if one in fields}
            return f"its {reply.method} also changed {', '.join(reset)}"
        return ""

    def _follow_move(self, subject: Object, reply: Exchange, value: Any, read: Exchange) -> None:
        objects, routes = self._objects, self._objects.routes
        values = subject.values | (routes.assigned_in(reply.document) or {routes.names[-1]: value})
        moved = self._objects.send("GET", routes.item_path(values))
        if moved.status != 200 or value not in dict(leaves(moved.document)).values():
            raise Unproved("an object cannot be read after its update", read)
        objects.alive[objects.alive.index(subject.path)] = moved.path
        subject.values, subject.path, subject.read = values, moved.path, moved

    def _try_again(self, subject: Object, kept: Sequence[str], old_etag: str) -> None:
        """Edit the first field again, now that the others have values to lose, and with ETags."""
        name, if_match = kept[0], ""
        if old_etag and subject.read.etag not in ("", old_etag):
            reply = self._update(subject, name, value_at(subject.read.document, name), old_etag)
            self.result.etag, if_match = (ENFORCED, subject.read.etag) if reply.status == 412 else (IGNORED, "")
        if if_match and self._try_field(subject, name, kept, if_match):
            self.result.etag, if_match = NO_ETAG, ""  # it refuses a current one too, as it must if that is weak
        if len(kept) > 1 and not if_match and (why := self._try_field(subject, name, kept)):
            self.result.dropped[name] = why

    def _try_delete(self, subject: Object, control: Object) -> None:
        result, objects = self.result, self._objects
        reply = objects.delete(subject.path)
        if not reply.ok:
            result.unproved[DELETE] = str(reply)
            return
        read = objects.read(subject.path, lambda one: one.document != subject.read.document)
        is_reused = read.status == 200 and self._is_another(subject, read)  # under load, the id is given away at once
        if read.status == 200 and not is_reused:
            result.deleted_marker = marker(subject.read.document, read.document)
        if not (is_reused or read.status in ABSENT or result.deleted_marker):
            result.unproved[DELETE] = f"{NOT_ABSENT}: {read}"
            if read.document == subject.read.document:
                objects.deletes_in_vain = True
                objects.alive.append(subject.path)
            return
        result.absent_status = 404 if is_reused else read.status
        if not result.shows_object(other := objects.send("GET", control.path)):
            raise Unproved("after one object was deleted, another cannot be read", other)
        result.operations.append(DELETE)
        if objects.routes.assigned:
            result.reuses_ids = objects.create().path == subject.path or is_reused
        self._try_second_delete(control)

    def _try_second_delete(self, control: Object) -> None:
        """Delete an absent object. A small number could be given to another meanwhile, so a far one replaces it."""
        result, objects = self.result, self._objects
        if not objects.delete(control.path).ok:
            return
        ids = {name: str(control.values[name]) for name in objects.routes.assigned[-1:]}
        far = {name: _FAR_ID for name, one in ids.items() if one.isdecimal() and int(one) < _FAR_ID // 2}
        path = objects.routes.item_path({**control.values, **({} if result.deleted_marker else far)})
        if result.shows_absence(objects.read(path, result.shows_absence)):
            result.delete_needs_object = objects.delete(path).status in ABSENT

    def _is_another(self, subject: Object, read: Exchange) -> bool:
        marks = [(path, value) for path, value in leaves(subject.read.document) if is_token(value)]
        shown = [(value_at(read.document, path), value) for path, value in marks]
        is_other = all(isinstance(now, str) and now != before for now, before in shown)
        is_new = is_token if marker(subject.read.document, read.document) else bool  # a soft delete may erase texts
        return bool(marks and self._objects.routes.assigned) and is_other and any(is_new(now) for now, _ in shown)


def marker(before: Any, after: Any) -> dict[str, Any]:
    """Return the flags that a soft delete has switched and the members that it has set, with their former values."""
    old, new = dict(leaves(before)), dict(leaves(after))
    changed = {path: old.get(path) for path, value in new.items() if old.get(path) != value}
    return {path: value for path, value in changed.items() if value is None or isinstance(value, bool)}
