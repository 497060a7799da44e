"""The requests to one resource of a mixed load."""

import random
import re
import uuid
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final, NamedTuple

from gevent.lock import RLock
from locust.clients import HttpSession
from locust.exception import RescheduleTask

from swarmproof.workloads.resources.api import parsed
from swarmproof.workloads.resources.documents import MISSING, token, value_at, with_value
from swarmproof.workloads.resources.routes import Routes

#: In a body, a new value for each request.
TEXT: Final[Callable[[], str]] = token
UUID: Final[Callable[[], str]] = lambda: str(uuid.uuid4())  # noqa: E731

_TIMEOUT_S: Final = 30
#: Ids may be reused, so an object is changed only after a read has shown such a text.
OUR_TEXT: Final = re.compile(r"\bsp[0-9a-f]{10}\b", re.IGNORECASE)
GONE: Final = (404, 410)


class Created(NamedTuple):
    """One object: its path, the values of its placeholders, and the body and the response of its create."""

    path: str
    values: dict[str, Any]
    body: dict[str, Any]
    reply: Any


@dataclass(frozen=True)
class Reference:
    """In a body, a member of the shared object of another resource."""

    target: "Objects"
    member: str | None

    def value(self, client: Any) -> Any:
        shared = self.target.shared(client)
        if self.member is None:
            return shared.values[self.target.routes.names[-1]]
        if (value := value_at(shared.reply, self.member)) is MISSING:
            raise ValueError(f"the response that created {shared.path} has no {self.member}")
        return value


@dataclass(eq=False)
class Objects:
    """`existing` has the paths that may exist, oldest first, with their resources' names. A `MixedLoad` has one."""

    routes: Routes
    body: dict[str, Any]
    parent: "Objects | None"
    update_method: str | None
    fields: Sequence[str]
    can_delete: bool
    existing: dict[str, str]
    name: str = ""

    def __post_init__(self) -> None:
        self._shared: Created | None = None
        self._lock = RLock()
        self._references = {one: f"reference {at}" for at, one in enumerate(_references_in(self.body))}

    def ref(self, member: str | None = None) -> Reference:
        """In a body, stands for that member of the response that created the shared object; by default for its id."""
        return Reference(self, member)

    def shared(self, client: Any) -> Created:
        """Return the object that is the parent of others, or that they refer to. No user changes or deletes it."""
        with self._lock:
            self._shared = self._shared or self.create(client)
        if self._shared is None:
            raise RescheduleTask(f"{self.routes.create_method} {self.routes.create} failed")
        return self._shared

    def forget_shared(self) -> None:
        """The clean-up of the previous test has deleted it."""
        self._shared = None

    def scope(self, client: Any) -> dict[str, Any]:
        values = {key: one.value(client) for one, key in self._references.items()}
        if self.parent:
            theirs = self.parent.shared(client).values
            values |= zip(self.routes.scope, (theirs[name] for name in self.parent.routes.names), strict=True)
        return values

    def example(self, scope: Mapping[str, Any]) -> Any:
        def filled(value: Any) -> Any:
            if isinstance(value, dict):
                return {name: filled(one) for name, one in value.items()}
            if isinstance(value, list):
                return list(map(filled, value))
            if isinstance(value, Reference):
                return scope[self._references[value]]
            return value() if callable(value) else value

        return filled(self.body)

    def create(self, client: Any) -> Created | None:
        routes, values = self.routes, self.scope(client)
        body = self.example(values)
        if routes.chosen:  # it may come to exist even if the request fails
            values[routes.chosen] = token()
            self.existing[routes.item_path(values)] = self.name
        response = _send(client, routes.create_method, routes.create, routes.create_path(values), body)
        if not _is_ok(response):
            return None
        assigned = routes.assigned_in(reply := parsed(response.content))
        if assigned is None or {".", ".."} & set(assigned.values()):
            raise ValueError(f"the response to {routes.create_method} {routes.create} has no usable id")
        self.existing[path := routes.item_path(values | assigned)] = self.name
        return Created(path, values | assigned, body, reply)

    def read(self, client: Any, one: Created) -> bool | None:
        """Return whether the path still leads to an object of the test; None if the read failed."""
        response = _send(client, "GET", self.routes.item, one.path)
        if _is_ok(response):
            return bool(OUR_TEXT.search(response.text))
        return False if response.status_code in GONE else None

    def update(self, client: Any, one: Created) -> None:
        assert self.update_method is not None
        is_whole = self.update_method == "PUT"
        body = with_value(one.body if is_whole else {}, random.choice(self.fields), token())
        if is_whole:
            one.body.update(body)
        _send(client, self.update_method, self.routes.item, one.path, body)

    def delete(self, client: Any, one: Created) -> None:
        self.existing.pop(one.path, None)  # first, because another user may get the id before the response is here
        is_deleted = False
        try:
            is_deleted = _is_ok(_send(client, "DELETE", self.routes.item, one.path))
        finally:
            if not is_deleted:
                self.existing[one.path] = self.name


def _references_in(value: Any) -> Iterator[Reference]:
    if isinstance(value, dict | list):
        for one in value.values() if isinstance(value, dict) else value:
            yield from _references_in(one)
    elif isinstance(value, Reference):
        yield value


def _send(client: Any, method: str, name: str, path: str, body: Any = None) -> Any:
    named = {"name": name} if isinstance(client, HttpSession) else {}
    return client.request(method, path, json=body, allow_redirects=False, timeout=_TIMEOUT_S, **named)


def _is_ok(response: Any) -> bool:
    return bool(200 <= (response.status_code or 0) < 300)
