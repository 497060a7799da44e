"""The command's only way to the network: one host, no redirects to others, and no change to another's object.

An object is ours once a read of it shows a random token of the write just before. Only then may it be updated or
deleted, whatever the description or a response claims. A list proves nothing: only the path of one object does.
"""

import base64
import contextlib
import json as jsonlib
import os
import re
import signal
import threading
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any, Final, NamedTuple
from urllib.parse import urljoin, urlsplit

import requests
import urllib3

from swarmproof.commands.new.api.documents.parsing import MAX_DESCRIPTION_BYTES
from swarmproof.commands.new.api.inventory import Inventory, Leftovers, Needs, OwnObject, State, kind_of
from swarmproof.commands.new.protocol import NewFilesError
from swarmproof.core.json_members import leaves
from swarmproof.core.redaction import HIDDEN, redact, remember_secret
from swarmproof.core.units import NS_PER_S
from swarmproof.records.plain_text import printable
from swarmproof.targets.runtime.ending import terminating_signals
from swarmproof.workloads.ledger.tokens import is_token
from swarmproof.workloads.resources.api import ABSENT, TIMEOUT_S, Api, Exchange
from swarmproof.workloads.resources.documents import members, name_of, texts_in, texts_shown
from swarmproof.workloads.resources.endpoint import Request
from swarmproof.workloads.resources.own_objects import delete_current
from swarmproof.workloads.resources.routes import Matcher, Routes
from swarmproof.workloads.resources.tombstones import Change, Tombstone, has_lasting_state

_MAX_RESPONSE_BYTES: Final = 8 << 20
_CHUNK_BYTES: Final = 1 << 20
#: For a whole response, so that one which trickles ends too. A server may need long to generate its description.
_RESPONSE_WITHIN_S: Final = 60.0
_MAX_REDIRECTS: Final = 5
#: After so many requests in a row without a response, the application is taken to be gone.
_MAX_UNANSWERED: Final = 3
#: A shorter part of a header's value occurs in any text.
_MIN_SECRET_CHARS: Final = 4

_MAY_HAVE_CREATED: Final = (0, 302, 303, 500, 502, 504)
_GONE: Final = (404, 410)
_NO_NEEDS: Final = Needs()
EARLIER_REMAINS: Final = "an earlier test object may remain"
_HEADER: Final = re.compile(r"([A-Za-z][A-Za-z0-9_-]{0,63}):[ \t]*([!-~][ -~]*)")
_SCHEMES: Final = frozenset({"basic", "bearer", "token", "apikey"})


class Login:
    """The headers of `--header`. Errors: NewFilesError."""

    def __init__(self, given: Sequence[str]) -> None:
        self.headers: dict[str, str] = {}
        secrets = set()
        for line in given:
            if not (match := _HEADER.fullmatch(line.strip())):
                raise NewFilesError('--header takes a name and a value in ASCII, such as "Authorization: Bearer VALUE"')
            name, value = match.groups()
            if name.lower() in ("host", "content-length", "transfer-encoding"):
                raise NewFilesError(f"--header cannot set {name}")
            if self.variable(name) in map(self.variable, self.headers):
                raise NewFilesError(f"--header sets {name} twice; give it once")
            self.headers[name] = value
            secrets |= {value, value.split()[-1], *re.findall(r"=([^;= ]+)", value), *_basic_password(value)}
        found = (one for one in secrets if len(one) >= _MIN_SECRET_CHARS and one.lower() not in _SCHEMES)
        self.secrets = sorted(found, key=len, reverse=True)
        for secret in self.secrets:
            remember_secret(secret)

    @staticmethod
    def variable(header: str) -> str:
        """Return the environment variable from which the locustfile takes that header."""
        return "API_" + header.upper().replace("-", "_").removeprefix("X_").removeprefix("API_")

    def hide(self, text: str) -> str:
        for secret in self.secrets:
            quoted = jsonlib.dumps(secret)[1:-1]
            for form in (secret, quoted, quoted.replace("/", "\\/")):
                text = text.replace(form, HIDDEN)
        return text

    def shown(self, text: str) -> str:
        """Return the text as it may be printed: without secrets and control characters."""
        return printable(redact(self.hide(text)))


def _basic_password(value: str) -> list[str]:
    scheme, _, encoded = value.partition(" ")
    try:
        return [base64.b64decode(encoded).decode().partition(":")[2]] if scheme.lower() == "basic" else []
    except ValueError:
        return []


class Reply(NamedTuple):
    status_code: int
    content: bytes
    headers: Mapping[str, str]


class ResponseTooLarge(OSError):
    """Or too slow."""


class _Http(requests.Session):
    def __init__(self, headers: Mapping[str, str]) -> None:
        super().__init__()
        self.trust_env = False  # neither proxies nor the logins of ~/.netrc
        self.verify = os.environ.get("REQUESTS_CA_BUNDLE") or True
        self.headers.update({"Accept": "application/json, */*;q=0.5", "Connection": "close", **headers})

    def get_redirect_target(self, resp: Any) -> None:
        return None

    def exchange(self, method: str, url: str, limit_bytes: int, **more: Any) -> Reply:
        """Errors: OSError."""
        deadline_s, content = time.monotonic() + _RESPONSE_WITHIN_S, bytearray()
        more["allow_redirects"] = False
        try:
            with self.request(method, url, stream=True, **more) as response:
                while chunk := response.raw.read1(_CHUNK_BYTES, decode_content=True):
                    content += chunk
                    if len(content) > limit_bytes or time.monotonic() > deadline_s:
                        raise ResponseTooLarge
                return Reply(response.status_code, bytes(content), response.headers)
        except (urllib3.exceptions.HTTPError, ValueError) as error:
            raise ConnectionError from error
        finally:
            self.close()  # a reused connection may be one that the server is just closing


def origin_of(url: str) -> str:
    parts = urlsplit(url)
    return f"{parts.scheme}://{parts.netloc}".lower()


def download(url: str, name: str, headers: Mapping[str, str]) -> bytes:
    """Return a description. Redirects are followed within its host. Errors: NewFilesError."""
    with _Http(headers) as http:
        for _ in range(_MAX_REDIRECTS):
            try:
                reply = http.exchange("GET", url, MAX_DESCRIPTION_BYTES, timeout=(TIMEOUT_S[0], _RESPONSE_WITHIN_S))
            except ResponseTooLarge:
                limits = f"{MAX_DESCRIPTION_BYTES >> 20} MB or {_RESPONSE_WITHIN_S:.0f} s"
                raise NewFilesError(f"{name} takes more than {limits}, the limits for a description") from None
            except requests.exceptions.SSLError:
                raise NewFilesError(f"TLS with {name} failed; for a private CA, set REQUESTS_CA_BUNDLE") from None
            except OSError:
                raise NewFilesError(f"cannot reach {name}; check the URL, and that the application runs") from None
            if reply.status_code == 200:
                return reply.content
            if reply.status_code in (401, 403):
                raise needs_login(f"{name} returned {reply.status_code}", has_login=bool(headers))
            if not 300 <= reply.status_code < 400:
                raise NewFilesError(f"{name} returned {reply.status_code}; give the URL of an OpenAPI description")
            try:
                target = urljoin(url, reply.headers.get("Location", ""))
                is_same_host = origin_of(target) == origin_of(url)
            except ValueError:
                is_same_host = False
            if not is_same_host:
                raise NewFilesError(f"{name} redirects to another host, which is not followed; give the final URL")
            url = target
    raise NewFilesError(f"{name} redirects more than {_MAX_REDIRECTS - 1} times; give the final URL")


def needs_login(evidence: str, *, has_login: bool) -> NewFilesError:
    if has_login:
        return NewFilesError(f"the login was not accepted; check --header ({evidence})")
    return NewFilesError(f"a login is needed; give its header, such as Authorization, with --header ({evidence})")


class OwnApi(Api):
    """The requests to one resource. `exchanges` keeps them as evidence."""

    def __init__(self, session: OwnSession, routes: Routes, needs: Needs) -> None:
        super().__init__(session, session.origin + session.prefix)
        self._guard, self._routes, self._needs = session, routes, needs
        self.exchanges: list[Exchange] = []

    def exchange(self, request: Request) -> Exchange:
        self.requests += 1
        reply = self._guard.exchange(self._routes, request, self._needs)
        self.exchanges.append(reply)
        return reply


class OwnSession:
    """Sends no write until `may_write` is set. Paths are relative to `prefix`."""

    def __init__(self, origin: str, login: Login) -> None:
        self.origin, self.prefix, self.may_write, self.requests = origin, "", False, 0
        #: The updates that have made an object, whose path is unknown.
        self._creating_updates: list[Request] = []
        #: The paths to which a create led although they had an object. That may be somebody's, and is never deleted.
        self.shared: list[str] = []
        #: The paths of objects that were there before the first create. Whatever they show later, they are not ours.
        self.existing: set[str] = set()
        #: The time that each response took, except those of siblings.
        self.times_s: list[float] = []
        #: By the path of a resource whose DELETE is proved.
        self.tombstones: dict[str, Tombstone] = {}
        self._http, self._login = _Http(login.headers), login
        self._inventory = Inventory()
        self._objects = self._inventory.objects
        #: The next create may make a second object before any was deleted.
        self._allows_second = False
        #: By the path of a resource, what is known last about its endpoints.
        self._routes: dict[str, Routes] = {}
        #: The object of the latest create or update, the tokens that no earlier write had, and its body.
        self._latest: OwnObject | None = None
        self._tokens: set[str] = set()
        self._body: Any = None
        self._earlier_tokens: set[str] = set()
        self._signal: int | None = None
        self._handlers: dict[signal.Signals, Any] = {}
        self._unanswered = 0

    @property
    def unlocated(self) -> list[OwnObject]:
        return list(self._inventory.unlocated)

    @property
    def unidentified(self) -> list[Request]:
        """The writes that may have made an object that was not found afterwards."""
        return [*(own.created.request for own in self._inventory.unlocated), *self._creating_updates]

    def api(self, routes: Routes, needs: Needs = _NO_NEEDS) -> OwnApi:
        self._routes[routes.item] = routes
        return OwnApi(self, routes, needs)

    def read(self, request: Request) -> Exchange:
        """Send a GET that concerns no single object."""
        return self._send(request) if request.method == "GET" else _refused(request)

    def exchange(self, routes: Routes, request: Request, needs: Needs = _NO_NEEDS) -> Exchange:
        """A write that is not allowed gets the status 0. Errors: NewFilesError if the application is gone."""
        if request.method == "GET":
            reply = self._send(request)
            if Matcher(routes).item(request.path) == (request.path.rstrip("/"), ""):
                self._after_read(routes, reply)
            return reply
        if not self.may_write:
            return _refused(request)
        if target := self._target(routes, request):
            if request.method == "DELETE":
                return self._delete(target, request)
            target.needs |= needs.by_update
            return self._update(target, request)
        return self._create(routes, request, needs)

    def _send(self, request: Request) -> Exchange:
        if not request.path.startswith("/") or {".", ".."} & set(request.path.split("/")):
            return _refused(request)
        self.requests += 1
        url, call_ns = self.origin + self.prefix + request.url, time.monotonic_ns()
        try:
            reply = self._http.exchange(
                request.method, url, _MAX_RESPONSE_BYTES, **request.arguments(), timeout=TIMEOUT_S
            )
        except OSError as error:
            self._unanswered += 1
            return Exchange(request, 0, type(error).__name__)
        self._unanswered = 0
        exchange = Exchange.of(request, reply, call_ns)
        exchange.remember_secrets()
        self.times_s.append(duration_s(exchange))
        # Before anything shortens the text, and with it a secret that the server repeats.
        return replace(exchange, text=self._login.hide(exchange.text))

    def _target(self, routes: Routes, request: Request) -> OwnObject | None:
        """Return the object of ours that an update or a DELETE would change."""
        edit = routes.delete if request.method == "DELETE" else routes.update
        if edit is None or edit.method != request.method or (edit is routes.delete and not routes.can_delete):
            return None
        for own in self._objects.values():
            is_undo = own.state is State.HIDDEN and own is self._latest and edit is routes.update
            may_change = own.item == routes.item and (own.state is State.OURS or is_undo)
            if may_change and own.path_for(routes, edit) == request.path:
                return own
        return None

    def _begin_write(self, request: Request) -> None:
        if self._unanswered >= _MAX_UNANSWERED:
            raise NewFilesError(f"{self.origin} stopped answering; check the application and try again")
        # An earlier token, such as a parent's name, may also be in other objects.
        self._tokens = texts_in([request.path, request.body]) - self._earlier_tokens
        self._earlier_tokens |= self._tokens
        self._body = request.body

    def _create(self, routes: Routes, request: Request, needs: Needs) -> Exchange:
        values = Matcher(routes).create(request.path) if request.method == routes.create.method else None
        if values is None or not (is_token(values[routes.chosen]) if routes.chosen else request.method == "POST"):
            return _refused(request)
        self.raise_interrupt()
        if not (self._allows_second or self.may_create(routes)):
            return Exchange(request, 0, f"not sent, because {EARLIER_REMAINS}")
        self._begin_write(request)
        self._latest, reply = None, self._send(request)
        named = {*needs.by_create, *filter(None, [needs.parent])}
        self._latest = OwnObject(routes.item, kind_of(routes), reply, set(self._tokens), needs.parent, named)
        if may_have_created(reply):
            self._inventory.unlocated.append(self._latest)
        else:
            self._earlier_tokens -= self._tokens  # the same request may be repeated
        return reply

    def _update(self, target: OwnObject, request: Request) -> Exchange:
        if target.state is State.OURS:
            self.raise_interrupt()
        repeated = self._tokens if target is self._latest else set()
        self._begin_write(request)
        self._latest, self._tokens = target, self._tokens or repeated
        target.tokens |= self._tokens
        reply = self._send(request)
        if reply.status == 201 and request.method == "PUT" and request.path != target.path:
            self._creating_updates.append(request)
        return reply

    def _delete(self, target: OwnObject, request: Request) -> Exchange:
        self._latest, reply, target.should_be_gone = None, self._send(request), True
        if reply.ok or reply.status in _GONE:
            target.state = State.DELETED
        return reply

    def _after_read(self, routes: Routes, read: Exchange) -> None:
        known, latest = self._objects.get(read.path), self._latest
        document = read.document if read.ok and read.path not in self.shared else None
        shown = _own_members(document)
        is_sought = latest is not known and latest is not None and latest.item == routes.item
        if latest and is_sought and texts_shown(self._body, shown) & self._tokens:
            self._place(latest, read)
        elif known is None:
            return
        elif texts_in([value for _, value in shown if isinstance(value, str)]) & known.tokens:
            known.state = self._state_shown(known, document)
            if known.state is State.OURS:
                known.shown = document
            elif known.state is State.DELETED:
                self._strike_off(known)
        elif known.state in (State.DELETED, State.CHANGED):
            if read.ok or read.status in ABSENT:
                self._strike_off(known)
        elif read.status in _GONE:
            known.state = State.HIDDEN if known is latest or known.state is State.HIDDEN else State.DELETED

    def _strike_off(self, own: OwnObject) -> None:
        own.state = State.DELETED
        del self._objects[own.path]
        if own.should_be_gone:
            self._inventory.deletable.add(own.kind)

    def _state_shown(self, own: OwnObject, document: Any) -> State:
        """Return the state of an object whose read still has our text."""
        if own.state not in (State.DELETED, State.CHANGED):
            return State.OURS
        if own.item in self.tombstones:
            return State.DELETED if self.tombstones[own.item].matches(document) else State.OURS
        change = Change.between(own.shown, document)
        return State.DELETED if change.flags else State.CHANGED if change.states else State.OURS

    def _place(self, own: OwnObject, read: Exchange) -> None:
        """A read has found a new object, or one that has moved."""
        self.set_unlocated(own, is_unlocated=False)
        other = self._objects.pop(read.path, None)
        if read.path in self.existing or (other and other.state is State.OURS):
            self.shared.append(read.path)
            return
        self._objects.pop(own.path, None)
        own.path, own.shown, own.state = read.path, read.document, State.OURS
        self._objects[read.path] = own

    def sibling(self) -> OwnSession:
        """Return a session for another thread. Pass it to `adopt` afterwards."""
        other = OwnSession(self.origin, self._login)
        other.prefix, other.may_write, other._earlier_tokens = self.prefix, self.may_write, set(self._earlier_tokens)
        other.existing = self.existing
        return other

    def adopt(self, other: OwnSession) -> None:
        """Take over what a sibling has to delete or to report."""
        self.requests += other.requests
        self.shared += [path for path in other.shared if path in self.existing and path not in self.shared]
        self._inventory.unlocated += other.unlocated
        self._creating_updates += other._creating_updates
        for path, own in other._objects.items():
            if path not in self.shared and not self.is_ours(path):
                self._objects[path] = own

    def is_ours(self, path: str) -> bool:
        return path in self._objects and self._objects[path].state is State.OURS

    @property
    def latest(self) -> OwnObject:
        """The object of the write just before. After a refused create, it most likely does not exist."""
        assert self._latest is not None
        return self._latest

    def is_latest(self, path: str) -> bool:
        """Return whether this is the object of the latest create."""
        return self.is_ours(path) and self._objects[path] is self._latest

    def set_unlocated(self, own: OwnObject, *, is_unlocated: bool) -> None:
        """Correct what the status of its create has suggested."""
        others = [other for other in self._inventory.unlocated if other is not own]
        self._inventory.unlocated = others + [own] * is_unlocated

    def disown(self, own: OwnObject) -> None:
        """Send nothing more to an object that existed before its create."""
        del self._objects[own.path]
        self.shared.append(own.path)

    def restore(self, path: str, request: Request) -> Exchange:
        """Send a write that is to undo what a create has done to the object at `path`. No interrupt prevents it."""
        return self._send(request) if self.may_write and path in self.shared else _refused(request)

    def may_create(self, routes: Routes) -> bool:
        kind = kind_of(routes)
        for own in list(self._objects.values()):
            if own.kind == kind and own.state is State.DELETED:  # a DELETE may succeed without effect
                self._read_again(own)
        return self._inventory.may_create(kind)

    @contextlib.contextmanager
    def allowing_second(self) -> Iterator[None]:
        """For the one create that shows whether the first has made a new object."""
        self._allows_second = True
        try:
            yield
        finally:
            self._allows_second = False

    def shows_deletion(self, own: OwnObject, read: Exchange) -> bool:
        """Return whether the read after a DELETE shows its effect. If the object has only changed, delete it again.

        A state such as "trash" then stays as it is, whereas a version moves on.
        """
        if own.state is State.CHANGED:
            routes = self._routes[own.item]
            self._send(routes.delete.request({}, path=own.path_for(routes, routes.delete) or "/"))
            later = self._read_again(own)
            if later.ok and has_lasting_state(own.shown, read.document, later.document):
                self._inventory.deletable.add(own.kind)
        return own.state is not State.OURS and own.kind in self._inventory.deletable

    def must_stay(self, own: OwnObject) -> bool:
        return any(other.is_stuck for other in self._inventory.with_dependents(own))

    def remove(self, own: OwnObject) -> None:
        """Delete an object, after all that refer to it."""
        self._remove(self._inventory.with_dependents(own))

    def clean_up(self) -> Leftovers:
        """Delete all objects that no leftover needs."""
        self._remove(list(self._objects.values()))
        deletable = {item for item, routes in self._routes.items() if routes.can_delete}
        return self._inventory.leftovers(deletable_items=deletable)

    def _remove(self, objects: Sequence[OwnObject]) -> None:
        self._latest, pending = None, [own for own in reversed(objects) if own.path]
        for own in pending:
            if own.state is not State.OURS:
                self._read_again(own)
        pending = [own for own in pending if self._routes[own.item].can_delete]
        while self._unanswered <= _MAX_UNANSWERED and (free := next(filter(self._is_free, pending), None)):
            pending.remove(free)
            routes, (_, *contents) = self._routes[free.item], self._inventory.contents(free)
            delete = routes.delete.request({}, path=free.path_for(routes, routes.delete) or "/")
            delete_current(partial(self.exchange, routes), delete, routes.get(free.path))
            self._read_again(free)
            for inner in contents if free.state is not State.OURS else ():
                self._check_gone_with_ancestor(inner)

    def _check_gone_with_ancestor(self, own: OwnObject) -> None:
        own.state, own.should_be_gone = State.DELETED, True
        if not own.path:
            self.set_unlocated(own, is_unlocated=False)
        elif not (read := self._read_again(own)).ok and read.status not in ABSENT:
            own.state = State.OURS
        elif own.state is State.DELETED and not self._routes[own.item].can_delete:
            self._inventory.cascading.add(own.kind)

    def _is_free(self, own: OwnObject) -> bool:
        return self._objects.get(own.path) is own and own.state is State.OURS and not self._inventory.is_needed(own)

    def _read_again(self, own: OwnObject) -> Exchange:
        routes = self._routes[own.item]
        if self._unanswered > _MAX_UNANSWERED:
            return Exchange(routes.get(own.path), 0, "not sent, because the application does not answer")
        return self.exchange(routes, routes.get(own.path))

    @contextlib.contextmanager
    def interrupts_between_objects(self) -> Iterator[None]:
        """Delay Ctrl-C until the next create or update, so that the id of every new object is known by then."""
        if threading.current_thread() is not threading.main_thread():
            yield
            return
        numbers = (signal.SIGINT, *terminating_signals())
        self._handlers = {number: signal.signal(number, self._on_signal) for number in numbers}
        try:
            yield
            self.raise_interrupt()
        finally:
            for number, handler in self._handlers.items():
                signal.signal(number, handler)

    def _on_signal(self, number: int, _frame: object) -> None:
        self._signal = number

    def raise_interrupt(self) -> None:
        if (number := self._signal) is not None:
            self._signal = None
            if callable(handler := self._handlers[signal.Signals(number)]):
                handler(number, None)


def duration_s(exchange: Exchange) -> float:
    return (exchange.return_ns - exchange.call_ns) / NS_PER_S


def may_have_created(reply: Exchange) -> bool:
    return reply.ok or reply.status in _MAY_HAVE_CREATED


def _refused(request: Request) -> Exchange:
    return Exchange(request, 0, "not sent, because no read has shown that the object is a test object")


def _own_members(document: Any) -> list[tuple[str, Any]]:
    """A list of one may be the object's envelope. Beside an id, it has related objects instead."""
    has_id = any(name_of(path) == "id" for path, _ in leaves(document))
    return list((leaves if has_id else members)(document))
