"""The requests to one resource of a mixed load."""

import itertools
import time
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any, Final

from gevent.lock import RLock
from locust.clients import HttpSession
from locust.exception import RescheduleTask

from swarmproof.core.redaction import redact
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.histories import resource_notes as notes
from swarmproof.records.plain_text import printable
from swarmproof.workloads.ledger.tokens import token
from swarmproof.workloads.mixed_load.dependencies import Holdings
from swarmproof.workloads.resources.api import ABSENT, Exchange
from swarmproof.workloads.resources.declaration import RESOURCES
from swarmproof.workloads.resources.documents import MISSING, members, texts_in, value_at
from swarmproof.workloads.resources.edits import Edits
from swarmproof.workloads.resources.endpoint import Endpoint, Request
from swarmproof.workloads.resources.fields import Field
from swarmproof.workloads.resources.listing import new_ids
from swarmproof.workloads.resources.logins import mail
from swarmproof.workloads.resources.routes import Routes
from swarmproof.workloads.resources.templates import Placeholder, fill, parts_of

_TIMEOUT_S: Final = 30
#: A process keeps so many outdated objects of a resource. Without a limit, stale reads would end all deletions.
_MAX_OUTDATED: Final = 3


class _NoParent(RescheduleTask):
    """The create of a shared object failed. `status` is 0 if it got no response."""

    def __init__(self, request: str, status: int) -> None:
        super().__init__(f"{request} failed")
        self.request, self.status = request, status


@dataclass
class Interruptions:
    """When the latest request of this process failed. An object that was not read since may have been lost then."""

    latest_s: float = 0.0
    is_over: bool = True

    def note(self, reply: Exchange) -> None:
        self.is_over = reply.ok
        if not reply.ok:
            self.latest_s = time.monotonic()

    def may_have_lost(self, created: Created) -> bool:
        """While requests still fail, a 404 may come from a proxy without a backend."""
        return self.is_over and created.seen_s < self.latest_s


@dataclass(eq=False)
class Created:
    """One object: its path, the values of its placeholders, its updates, and the response of its create."""

    path: str
    values: dict[str, Any]
    edits: Edits
    reply: Any
    #: The unique texts that were sent to it. After a loss, another user's object may get its id.
    texts: set[str]
    #: When a response last showed that it exists.
    seen_s: float


@dataclass(frozen=True)
class Reference(Placeholder):
    """In a request, a member of the shared object of another resource."""

    target: Objects
    member: str | None

    def value(self, client: Any) -> Any:
        shared = self.target.shared(client)
        if self.member is None:
            return str(shared.values[self.target.routes.names[-1]])
        if (value := value_at(shared.reply, self.member)) is MISSING:
            raise ValueError(f"the response that created {shared.path} has no {self.member}")
        return value


@dataclass(eq=False)
class Objects:
    """All resources of a `MixedLoad` have the same `holdings` and `interruptions`."""

    routes: Routes
    body: dict[str, Any]
    parent: Objects | None
    fields: Sequence[Field]
    holdings: Holdings
    interruptions: Interruptions
    name: str = ""

    def __post_init__(self) -> None:
        if len(self.routes.scope) != (len(self.parent.routes.names) if self.parent else 0):
            path = self.routes.item
            raise ValueError(f"{path}: parent= must be the resource whose path has the placeholders of create=")
        self._shared: Created | None = None
        self._lock = RLock()
        self._has_had_id = self._has_lacked_id = self._was_blocked = self._was_replaced = False
        self._create_status = self._outdated = 0
        #: In turn, so that a short test edits each one. Edits just before a deletion take turns of their own, or the
        #: final read would never see those of every second field.
        self._edited, self._edited_last = itertools.cycle(self.fields), itertools.cycle(self.fields[::-1])
        in_body = [part for part in parts_of(self.body) if isinstance(part, Placeholder)]
        self._references = [part for part in (*in_body, *self.routes.placeholders) if isinstance(part, Reference)]
        self.routes.check_placeholders([reference.name for reference in self._references], in_body)

    @property
    def referred(self) -> list[Objects]:
        return [reference.target for reference in self._references]

    def ref(self, member: str | None = None) -> Reference:
        """In a body, stands for that member of the response that created the shared object; by default for its id."""
        return Reference(f"{self.name}.ref({member!r})", self, member)

    def shared(self, client: Any) -> Created:
        """Return the object that is the parent of others, or that they refer to. No user changes or deletes it."""
        with self._lock:
            known = self._shared if self.routes.can_delete else None
            if known and self.interruptions.may_have_lost(known) and self.read(client, known) is False:
                self._shared = None  # or every create that needs it would fail from now on
            if self._shared is None and (created := self.create(client)):
                self._shared = created
                self.holdings.shared.append(created.path)
        if self._shared is None:
            raise _NoParent(self.routes.create.route, self._create_status)
        return self._shared

    def _forget_if_lost(self, client: Any) -> None:
        """A shared object that cannot be deleted is replaced only once, since it may merely be out of reach."""
        with self._lock:
            known = None if self.routes.can_delete or self._was_replaced else self._shared
            if known and self.read(client, known) is False:
                self._shared, self._was_replaced = None, True

    def forget_shared(self) -> None:
        """The clean-up of the previous test has deleted it."""
        self._shared, self._was_blocked, self._was_replaced = None, False, False
        self._outdated = 0

    def scope(self, client: Any) -> dict[str, Any]:
        values = {reference.name: reference.value(client) for reference in self._references}
        if self.parent:
            theirs = self.parent.shared(client).values
            values |= zip(self.routes.scope, (theirs[name] for name in self.parent.routes.names), strict=True)
        return values

    def create(self, client: Any) -> Created | None:
        if self._has_lacked_id and not self._has_had_id:  # id= is wrong, so nothing can be deleted
            return None
        try:
            routes, values = self.routes, self.scope(client)
        except _NoParent as error:
            if not self._was_blocked:
                self._was_blocked = True
                self._note(notes.BLOCKED, request=redact(error.request), status=error.status)
            raise
        inherited = texts_in(values)
        if routes.chosen:
            values[routes.chosen] = token()
        body = fill(self.body, values)
        if (own_ids := routes.own_ids(body)) is not None:  # it may come to exist even if the request fails
            self.holdings.existing[routes.item_path(values | own_ids)] = self.name
        reply = self._send(client, routes.create, routes.create.request(values, body))
        self._create_status = reply.status
        if not reply.ok:
            needed = {self.parent, *self.referred} if reply.status else ()
            for other in filter(None, needed):
                other._forget_if_lost(client)
            return None
        ids = new_ids(partial(self._send, client, routes.listing or routes.read), routes, values, reply)
        if ids is None and routes.needs_list:  # the reader looks for it after the load
            return None
        if ids is None:
            if not self._has_lacked_id:
                warning = f"warning: objects of {routes.create.route} are left behind, because the response has no id"
                print(printable(redact(f"{warning}; check id=: {reply}")), flush=True)
                self.holdings.unlocated.append(self.name)
            self._has_lacked_id = True
            return None
        self._has_had_id = True
        values |= ids
        self.holdings.existing[path := routes.item_path(values)] = self.name
        edits = Edits(values, body)
        edits.include(self.fields)
        return Created(path, values, edits, reply.document, texts_in([body, values]) - inherited, time.monotonic())

    def read(self, client: Any, one: Created) -> bool | None:
        """Return whether the path still leads to this object; None if the read failed."""
        read = self._send(client, self.routes.read, self.routes.get(one.path), sought=one)
        if read.ok:
            one.edits.shown, one.seen_s = read.document, time.monotonic()
            shown = texts_in(read.document or read.text)
            is_ours = bool(shown & one.texts if one.texts else shown)
            return is_ours and not mail().is_tombstone(self.name, read.document)
        return False if read.status in ABSENT else None

    def update(self, client: Any, one: Created, *, is_last: bool = False) -> dict[Field, Any]:
        """Change one field, and return the acknowledged changes. A whole update also sets those without a value."""
        update, current = self.routes.update, one.edits.current
        assert update is not None
        fields = {
            next(self._edited_last if is_last else self._edited),
            *(field for field in self.fields if update.is_whole and field not in current),
        }
        changes = {field: field.after(current.get(field)) if field.values else token() for field in fields}
        if one.texts:
            one.texts.update(texts_in(changes))
        if not self._send(client, update, one.edits.request(update, changes)).ok:
            return {}
        current.update(changes)
        return changes

    def keep_if_outdated(self, one: Created, changes: dict[Field, Any]) -> bool:
        """Return whether to leave the object alone from now on, because its latest read lacked these changes.

        Only the final read can tell a lost edit from a stale read, and a further edit or a deletion would prevent that.
        """
        if self._outdated >= _MAX_OUTDATED or not any(_lacks(one.edits.shown, *change) for change in changes.items()):
            return False
        self._outdated += 1
        return True

    def delete(self, client: Any, one: Created) -> None:
        # First, because another user may get the id before the response is here.
        self.holdings.existing.pop(one.path, None)
        is_deleted = False
        try:
            is_deleted = self._send(client, self.routes.delete, self.routes.delete.request(one.values)).ok
        finally:
            if not is_deleted:
                self.holdings.existing[one.path] = self.name

    def _note(self, note: str, **values: Any) -> bool:
        """Return whether a check will see it. A mere parent has none."""
        if recorder.events is None or self.name not in RESOURCES:
            return False
        RESOURCES[self.name].ledger.writer_for("write", is_edit=True)  # declares the ledger in this process
        notes.add_note(recorder.events, self.name, note, **values)
        return True

    def _send(self, client: Any, endpoint: Endpoint, request: Request, sought: Created | None = None) -> Exchange:
        """To say that a lost object is absent is a correct response. The judge sees whether it was lost."""
        send = partial(client.request, request.method, request.url, **request.arguments(), timeout=_TIMEOUT_S)
        if not isinstance(client, HttpSession):
            return Exchange.of(request, send())
        if sought and self.interruptions.may_have_lost(sought):
            with send(name=endpoint.path, catch_response=True) as response:
                status = response.status_code
                if status in ABSENT and self._note(notes.ABSENCE, path=redact(sought.path), status=status):
                    response.success()
                    return Exchange.of(request, response)
        else:
            response = send(name=endpoint.path)
        self.interruptions.note(reply := Exchange.of(request, response))
        return reply


def _lacks(document: Any, field: Field, value: Any) -> bool:
    """Users do not know the place that the proof has learned for a field."""
    shown = [found for path, found in members(document) if field.may_be_at(path)]
    if not field.values:
        return value not in texts_in(shown or document)
    return bool(shown) and value not in shown
