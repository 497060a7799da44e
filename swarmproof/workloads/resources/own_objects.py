"""The objects that swarmproof creates for proofs, controls and races. It does not import Locust."""

import json
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any, Final

from swarmproof.core.redaction import redact
from swarmproof.workloads.ledger.acknowledgement import is_acknowledgement
from swarmproof.workloads.ledger.tokens import is_token, token
from swarmproof.workloads.resources.api import Api, Exchange, Unproved
from swarmproof.workloads.resources.documents import MISSING, is_object, members, texts_shown, unwrapped, value_at
from swarmproof.workloads.resources.edits import Edits
from swarmproof.workloads.resources.endpoint import Request
from swarmproof.workloads.resources.ids import Origin
from swarmproof.workloads.resources.listing import new_ids
from swarmproof.workloads.resources.routes import Routes
from swarmproof.workloads.resources.templates import fill, parts_of

#: With `within_s`, a read is repeated so often until it shows the latest request.
_POLLS: Final = 10
#: A request that meets a passing failure is sent again after each of these pauses.
RETRY_PAUSES_S: Final = (0.1, 0.4)
#: The server has not acted; and it may have, so that a second create or DELETE could concern another object.
_BUSY: Final = (429, 503)
_FAILING: Final = (500, 502, 504)
_NEEDS_ETAG: Final = (412, 428)
NEEDS_DEADLINE: Final = 'the work is asynchronous, which needs a deadline such as within="30s"'


@dataclass
class Object:
    """An object of swarmproof's own. `values` has its placeholders, and `read` is its latest read."""

    values: dict[str, Any]
    path: str
    edits: Edits
    read: Exchange

    def saw(self, read: Exchange) -> None:
        self.read, self.edits.shown = read, read.document


class Objects:
    """Creates, edits and deletes swarmproof's own objects. No other object is ever changed.

    `example()` returns the body of a create or its template, and `scope` fills the placeholders of the create path.
    """

    def __init__(
        self, api: Api, routes: Routes, example: Callable[[], Any], scope: Mapping[str, Any], within_s: float | None
    ) -> None:
        if lacking := [name for name in routes.scope if name not in scope]:
            raise ValueError(f"scope= must give a value for {', '.join(lacking)}")
        self.api, self.routes, self._example, self._scope, self._within_s = api, routes, example, scope, within_s
        #: The paths of those that are known to be ours, and not yet deleted.
        self.alive: list[str] = []
        #: Descriptions of those whose create succeeded, but which were not found, and so cannot be deleted.
        self.unlocated: list[str] = []
        #: Some new object was found.
        self.has_located = False
        #: The response to a create gave no way to find its object, so another create would leave one too.
        self.cannot_locate = False
        #: By path, the placeholders of each object that was created.
        self._values: dict[str, dict[str, Any]] = {}
        #: The unique texts that the creates have sent.
        self.texts: set[str] = set()
        #: An object was still there after its DELETE had succeeded.
        self.deletes_in_vain = False
        #: An object may exist that is not yet in `alive`.
        self.is_creating = False
        #: The latest request that got no response.
        self.unanswered: Exchange | None = None

    def send(self, request: Request) -> Exchange:
        """Send a request, and repeat it after a failure that may pass."""
        passing = _BUSY if request.method in ("POST", "DELETE") else _BUSY + _FAILING
        reply = self.api.exchange(request)
        for pause_s in RETRY_PAUSES_S:
            if reply.status not in passing:
                break
            time.sleep(pause_s)
            reply = self.api.exchange(request)
        if not reply.status:
            self.unanswered = reply
        return reply

    def is_pending(self, reply: Exchange) -> bool:
        """Return whether a reply only promises the work, without a deadline for it."""
        return not is_acknowledgement(reply.status, trusts_202=bool(self._within_s))

    def create(self) -> Object:
        """Create an object and read it. Raises Unproved."""
        self.is_creating = True
        try:
            return self._create()
        finally:
            self.is_creating = False

    def _create(self) -> Object:
        routes = self.routes
        values = {**self._scope, **({routes.chosen: token()} if routes.chosen else {})}
        reply = self.send(routes.create.request(values, fill(self._example(), values)))
        self.texts.update(filter(is_token, parts_of(reply.sent)))
        if not reply.ok:
            raise Unproved("", reply)
        try:
            return self._locate(values, reply)
        except Unproved:
            self.unlocated.append(self._describe(reply))
            raise

    def _describe(self, create: Exchange) -> str:
        """Return what a person needs to find the object of a create."""
        texts = (part for part in parts_of(create.sent) if is_token(part) and part not in self._scope.values())
        clue = create.location.partition("?")[0] or next(texts, "")
        return redact(f"whatever {create.method} {create.path} created" + (f" ({clue})" if clue else ""))

    def _locate(self, values: dict[str, Any], reply: Exchange) -> Object:
        """Read the object of a successful create. Raises Unproved."""
        routes = self.routes
        if self.is_pending(reply):
            self.cannot_locate = True
            raise Unproved(NEEDS_DEADLINE, reply)
        if (ids := self.identify(values, reply)) is None:
            self.cannot_locate = not routes.needs_list  # a fault may have disturbed the list
            what = "the list does not show the new object with its" if routes.needs_list else "the response has no"
            names = " and ".join(source.name for source in routes.ids.values())
            raise Unproved(f"{what} {names}", reply, f"set id={_likely_id(reply)}")
        values |= ids
        if (path := routes.item_path(values)) in self.alive:
            self.alive.remove(path)  # it may have existed before
            raise Unproved("two creates returned one object", reply, "example= must return new names")
        self._values[path] = values
        read = self.read(path, lambda one: one.status == 200)
        if read.status != 200 or not is_object(read.document):
            raise Unproved("a new object cannot be read as JSON", read, _advice_for_read(read.status))
        if routes.shows_other(read.document, values) or not self._is_same(reply, read.document):
            raise Unproved("the id leads to another object", read, "check id=")
        self.alive.append(path)
        self.has_located = True
        return Object(values, path, Edits(values, reply.sent, read.document), read)

    def identify(self, values: Mapping[str, Any], reply: Exchange) -> dict[str, Any] | None:
        return new_ids(self.send, self.routes, values, reply)

    def _is_same(self, reply: Exchange, document: Any) -> bool:
        texts = [part for part in parts_of(reply.sent) if isinstance(part, str)]
        if any(source.origin in (Origin.HEADER, Origin.LIST) for source in self.routes.ids.values()):
            unique = [text for text in texts if is_token(text) and text not in self._scope.values()]
            shown = *parts_of(document), *texts_shown(reply.sent, members(document))
            return any(part in (unique or texts) for part in shown)
        echoed = [(path, text) for path, text in members(reply.document) if text in texts or unwrapped(text) in texts]
        return all(
            unwrapped(value_at(document, path)) in (unwrapped(text), MISSING)
            for path, text in echoed
            if texts_shown(reply.sent, [(path, text)]) or value_at(reply.sent, path) == text
        )

    def follow_move(self, subject: Object, update: Exchange, value: Any, read: Exchange) -> None:
        """Find an object that `read` has missed after an update sent that value. Raises Unproved."""
        routes = self.routes
        values = subject.values | {routes.names[-1]: value} | routes.shown_ids(update.document)
        moved = self.get(routes.item_path(values))
        if moved.status != 200 or value not in map(unwrapped, parts_of(moved.document)):
            raise Unproved("an object cannot be read after its update", read)
        self.alive[self.alive.index(subject.path)] = moved.path
        subject.values.update(values)
        subject.path, self._values[moved.path] = moved.path, subject.values
        subject.saw(moved)

    def get(self, path: str) -> Exchange:
        return self.send(self.routes.get(path))

    def read(self, path: str, is_current: Callable[[Exchange], bool]) -> Exchange:
        reply = self.get(path)
        for _ in range(_POLLS):
            if not self._within_s or is_current(reply):
                break
            time.sleep(self._within_s / _POLLS)
            reply = self.get(path)
        return reply

    def delete(self, path: str, *, is_clean_up: bool = False) -> Exchange:
        request = self.routes.delete.request(self._values[path])
        if not self.routes.can_delete:
            return Exchange(request, 0, "not sent, because of delete=False")
        reply = delete_current(self.send, request, self.routes.get(path)) if is_clean_up else self.send(request)
        if path in self.alive and ((reply.ok and not self.deletes_in_vain) or reply.status in (404, 410)):
            self.alive.remove(path)
        return reply

    def clean_up(self) -> list[str]:
        """Return the paths of the objects that remain."""
        for path in list(self.alive):
            if not self.delete(path, is_clean_up=True).status:
                break
        return list(self.alive)


def delete_current(send: Callable[[Request], Exchange], delete: Request, read: Request) -> Exchange:
    """Send a DELETE, and repeat it with the object's current ETag if the server requires that."""
    reply = send(delete)
    if reply.status in _NEEDS_ETAG and (etag := send(read).etag):
        return send(delete.if_match(etag))
    return reply


def _advice_for_read(status: int) -> str:
    if not status or status >= 500 or status in _BUSY:
        return "see in the application's log why the read failed"
    if status in (401, 403):
        return "check that the login may read this path"
    late = ", and that all replicas share their data; if new objects appear late, pass within="
    return "check id= and the path" + (late if status == 404 else "")


def _likely_id(reply: Exchange) -> str:
    """Return the value of `id=` to suggest, or ""."""
    paths = [path for path, _ in members(reply.document) if path.endswith((".id", "_id", "Id", "ID"))]
    return '"header:Location"' if reply.location else redact(json.dumps(min(paths, key=len))) if paths else ""
