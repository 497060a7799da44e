"""Opens a ledger's blocks around the script's requests to one resource, and notes what it cannot map.

The block opens before the request is sent, so a request that is in flight at a stop is recorded.
"""

import functools
import itertools
import json
import re
import secrets
import time
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final
from urllib.parse import urlsplit
from weakref import WeakKeyDictionary

from swarmproof.core.redaction import redact
from swarmproof.records.histories import resource_notes as notes
from swarmproof.records.histories.entry_values import values_of
from swarmproof.records.histories.operations import INFO, OK
from swarmproof.records.recorder import recorder
from swarmproof.workloads.ledger.recording.edits import Edit
from swarmproof.workloads.ledger.recording.write import MAX_KEY_LENGTH, WATCHED_BLOCKS, Write
from swarmproof.workloads.resources import default_removals
from swarmproof.workloads.resources.api import Api
from swarmproof.workloads.resources.clients import Call
from swarmproof.workloads.resources.declaration import Declaration
from swarmproof.workloads.resources.documents import MISSING, leaves, trait_of, value_at
from swarmproof.workloads.resources.logins import Login, mail
from swarmproof.workloads.resources.relations import RELATIONS, WRITING, outcome_of
from swarmproof.workloads.resources.routes import Matcher, key_of, matches, shape_of

#: Text that is stored as it is sent; and text that may not be, even if the response repeats it.
_PLAIN: Final = re.compile(r"[a-z0-9](?:[a-z0-9_-]| (?! )){0,39}(?<! )")
_REFORMATTED: Final = re.compile(r"\d+[-:./]\d|\s|.*\s$", re.DOTALL)
#: A process remembers so many objects and logins. Reads of older objects are not recorded.
_MAX_OBJECTS: Final = 200_000
_MAX_LOGINS: Final = 20_000
#: Under so many parents, a process reads its first object to see that the id leads to it.
_VERIFIED_PARENTS: Final = 3
#: The value of a request without a declared field. The judge keeps only proved fields.
_NO_FIELD: Final = {"": None}


class _Create(Write):
    """Its ref begins with the name of its login."""

    def _key(self, given: object) -> str:
        return str(given)


class Observer:
    """The state of one resource in one process with users."""

    def __init__(self, declared: Declaration) -> None:
        self._declared, self._ledger, self._routes = declared, declared.ledger, declared.routes
        self._matcher = Matcher(declared.routes)
        self._prefixes = {urlsplit(declared.ledger.host or "").path.rstrip("/"), ""}
        self._field_prefixes = tuple(f"{name}." for name in declared.fields)
        self._reset()

    def _reset(self) -> None:
        self._events = recorder.events
        self._numbers = itertools.count()
        #: By path, the user that created it here, and the login that it had.
        self._owners: dict[str, tuple[str, Login | None]] = {}
        #: By session, its random name and its latest login.
        self._users: WeakKeyDictionary[Any, tuple[str, Login | None]] = WeakKeyDictionary()
        self._logins_sent = 0
        self._in_flight = Counter[str]()
        self._parents: set[tuple[str, ...]] = set()
        self._noted: set[tuple[Any, ...]] = set()

    def _relative(self, path: str, prefix: str) -> tuple[str, str]:
        """Split a path where the resource's own paths begin."""
        self._prefixes.add(prefix)
        fitting = [one for one in sorted(self._prefixes, key=len, reverse=True) if path.startswith(f"{one}/")]
        for one in fitting:
            rest = path[len(one) :]
            if self._matcher.item(rest) or self._matcher.create(rest) is not None or self._matcher.is_parent(rest):
                return one, rest
        return "", path

    def owns(self, call: Call) -> bool:
        path = self._relative(call.path, call.prefix)[1]
        item = self._matcher.item(path)
        return self._matcher.create(path) is not None or bool(item and not item[1])

    def around(self, call: Call, send: Callable[[], Any], *, is_owned: bool) -> Any:
        if self._events is not recorder.events:
            self._reset()
        prefix, path = self._relative(call.path, call.prefix)
        base_url, item = call.origin + prefix, self._matcher.item(path)
        key = key_of(item[0]) if item and not item[1] and len(path) <= MAX_KEY_LENGTH else ""
        if call.method not in WRITING:
            return self._read(call, send, key, base_url) if key and call.method == "GET" else send()
        scope = self._matcher.create(path) if call.method == self._routes.create_method else None
        if scope is not None and not (self._routes.chosen and key in self._owners):
            return self._create(call, send, scope, base_url)
        if key not in self._owners and matches(self._declared.harmless, f"{call.method} {path}"):
            return send()
        if key and (call.method != "POST" or scope is not None):
            return self._edit(call, send, key, base_url)
        if is_owned and item and item[1]:  # a nested resource
            return send()
        return self._unmapped(call, send, path)

    def on_socket(self, method: str, path: str) -> None:
        if self._events is not recorder.events:
            self._reset()
        path, why = self._relative(path, "")[1], "another HTTP client"
        if method == "POST" and self._matcher.create(path) is not None:
            self._skip("", notes.NOTHING, f"objects that {why} created")
        elif target := self._target(method, path):
            why = f"{why} sent {method} {_shape(path)}"
            self._skip(*target, why, **self._described(method, path, target[1]))

    def _described(self, method: str, path: str, what: str) -> dict[str, Any]:
        """Return the kind of a request that cannot be mapped, and whether it is expected to remove objects."""
        item = self._matcher.item(path)
        shape = f"{self._routes.item.rstrip('/')}/{_shape(item[1])}" if item and item[1] else _shape(path)
        is_declared = matches(self._declared.removed_by, f"{method} {path}")
        if item and item[1] and self._declared.has_default_removals:
            is_declared = default_removals.is_removing_action(item[1])
        return {"request": f"{method} {shape}", "removes": is_declared or (method == "DELETE" and what != notes.BELOW)}

    def _target(self, method: str, path: str) -> tuple[str, str] | None:
        """Return what a request may change that is no create, edit or deletion of one object."""
        if matches(self._declared.harmless, f"{method} {path}"):
            return None
        if item := self._matcher.item(path):
            return key_of(item[0]), notes.BELOW if item[1] else notes.OBJECT
        if self._matcher.is_parent(path) and method == "DELETE":
            return key_of(path), notes.CHILDREN
        is_collection = self._matcher.is_parent(path) and self._matcher.item(f"{path.rstrip('/')}/0")
        return ("", notes.ANY) if is_collection and method != "POST" else None

    def _unmapped(self, call: Call, send: Callable[[], Any], path: str) -> Any:
        if (target := self._target(call.method, path)) is None:
            return send()
        why = f"a request that the resource does not know, {call.method} {_shape(path)}"
        key, what = target
        response = self._send_with_skip(send, path=key, what=what, why=why, **self._described(call.method, path, what))
        if what == notes.OBJECT and key not in self._owners and self._is_search(call, response, key):
            self._skip(key, notes.LISTS, why)
        return response

    def _is_search(self, call: Call, response: Any, key: str) -> bool:
        """Return whether a POST beside the objects has listed some, without being given a list of them."""
        given, shown = (_listed(document) for document in (call.body(), call.document(response)))
        ids = (value for item in given for _, value in leaves({"": item}))
        is_bulk = any(f"{key.rpartition('/')[0]}/{value}" in self._owners for value in ids)
        return outcome_of(response) == OK and any(isinstance(row, dict) for row in shown) and not is_bulk

    def _send_with_skip(self, send: Callable[[], Any], **values: Any) -> Any:
        """The note lasts as long as the request, and has its outcome."""
        if (log := self._events) is None:
            return send()
        self._ledger.writer_for("write", is_edit=True)
        number, status = notes.begin_note(log, self._ledger.name, notes.SKIP, **values), INFO
        try:
            status = outcome_of(response := send())
            return response
        finally:
            if log is recorder.events:
                log.complete(number, status)

    def _skip(self, key: str, what: str, why: str, fields: Sequence[str] = (), **more: Any) -> None:
        mark = (key, what, why, *fields)
        if self._events is None or self._events is not recorder.events or mark in self._noted:
            return
        if len(self._noted) < _MAX_OBJECTS:
            self._noted.add(mark)
        self._ledger.writer_for("write", is_edit=True)
        # Left open, because its end is not known.
        notes.begin_note(
            self._events, self._ledger.name, notes.SKIP, path=key, what=what, why=why, fields=list(fields), **more
        )

    def _values(self, body: Any) -> dict[str, Any]:
        values = {name: value_at(body, name) for name in self._declared.fields}
        return {name: value for name, value in values.items() if value is not MISSING}

    def _block(self, kind: type[Write], call: Call, key: str, values: Mapping[str, Any] | None) -> Write:
        writer = self._ledger.writer_for("write", is_edit=True)
        block = kind(writer, key, (kind, call.method), None if values is None else values_of(values or _NO_FIELD))
        block.usual.blocks = WATCHED_BLOCKS  # its client is known
        return block

    def _user(self, call: Call) -> str:
        if call.session not in self._users:
            self._users[call.session] = f"r{secrets.token_hex(6)}", None
        return self._users[call.session][0]

    def _learn(self, call: Call, response: Any, base_url: str, ref: str = "") -> Login:
        """Tell the reader a user's login whenever it changes. It holds for the creates from `ref` on."""
        login, user = Login.of(call, response, base_url), self._user(call)
        known = self._users[call.session][1]
        if known and not ref:  # an edit may renew the login, but its other headers are its own
            renewed = dict(login.headers)
            login = known._replace(headers=tuple((name, renewed.get(name, old)) for name, old in known.headers))
        if login != known and (ref or known) and self._logins_sent < _MAX_LOGINS:
            self._logins_sent += 1
            self._users[call.session] = user, login
            mail().send(self._ledger.name, ref=ref or f"{user}{next(self._numbers):07x}", login=list(login))
        return login

    def _create(self, call: Call, send: Callable[[], Any], scope: dict[str, str], base_url: str) -> Any:
        routes, body, user = self._routes, call.body(), self._user(call)
        values = self._values(body)
        key = key_of(routes.item_path(scope)) if routes.chosen else ""
        with self._block(_Create, call, f"{user}{next(self._numbers):07x}", values) as ref:
            if key:
                ref.assign(key)
                self._remember(key, user, None)
            response = send()
            document, is_ok = call.document(response), 200 <= (response.status_code or 0) < 300
            if is_ok and not key and (assigned := routes.assigned_in(document)):
                path = routes.item_path(scope | assigned)
                ref.assign(key := key_of(path)[:MAX_KEY_LENGTH])
        if is_ok:
            login = self._learn(call, response, base_url, str(ref))
            self._remember(key, user, login)
            if key:
                RELATIONS.created(self._declared, key, str(ref), [scope[name] for name in routes.scope], body)
            if (parent := tuple(scope[name] for name in routes.scope)) not in self._parents:
                self._first_under(parent, login, ref=str(ref), scope=scope, body=body, document=document)
        if key:
            self._qualify(call, response, key, values, document)
            if not isinstance(body, dict):
                self._skip("", notes.NOTHING, "the contents that creates sent in a body that is no JSON object")
        return response

    def _remember(self, key: str, user: str, login: Login | None) -> None:
        self._owners[key] = user, login
        if len(self._owners) > _MAX_OBJECTS:
            del self._owners[next(iter(self._owners))]

    def _first_under(
        self, parent: tuple[str, ...], login: Login, *, ref: str, scope: dict[str, str], body: Any, document: Any
    ) -> None:
        """Offer the create as an example. Under one parent, a global id can equal a number that counts from 1."""
        if len(self._parents) >= _VERIFIED_PARENTS:
            return
        self._parents.add(parent)
        mail().send(self._ledger.name, ref=ref, scope=scope, body=json.dumps(body))
        routes = self._routes
        if not parent or self._ledger.within_s or not (assigned := routes.assigned_in(document)):
            return
        with login.session() as session:
            read = Api(session, login.base_url).send("GET", routes.item_path(scope | assigned))
        if read.status == 404 or (read.ok and routes.assigned_in(read.document) not in (None, assigned)):
            self._skip("", notes.DOUBT, f"the id of a new object does not lead to it; check id=: {read}")

    def _edit(self, call: Call, send: Callable[[], Any], key: str, base_url: str) -> Any:
        body = None if call.method == "DELETE" else call.body()
        values = self._values(body)
        if self._in_flight[key]:
            self._skip(key, notes.FIELDS, notes.SHARED)
        if call.method != "DELETE":
            self._check_body(call.method, key, body, values)
            if members := dict(self._other_members(call.method, key, body)):
                send = functools.partial(
                    self._send_with_skip, send, path=key, what=notes.MEMBERS, why="", members=members
                )
        elif call.has_query:
            self._skip(key, notes.FIELDS, notes.QUERY)
        response = None
        self._in_flight[key] += 1
        try:
            with self._block(Edit, call, key, None if call.method == "DELETE" else values):
                response = send()
        finally:
            self._in_flight[key] -= 1
            if self._in_flight[key] <= 0:
                del self._in_flight[key]
            is_done = response is not None and 200 <= (response.status_code or 0) < 300
            RELATIONS.edited(self._declared, key, body, is_certain=is_done)
            if response is None:
                self._qualify(call, None, key, values, None)
        status = response.status_code or 0
        if status >= 500 and key not in self._owners:  # it has no recorded end, and may have overlapped another edit
            self._skip(key, notes.FIELDS, notes.SHARED)
        if status != 412 and status not in self._ledger.refused:
            self._qualify(call, response, key, values, call.document(response) if 200 <= status < 300 else None)
        if 200 <= status < 300:
            self._learn(call, response, base_url)
            if call.method == "DELETE" and self._routes.chosen:
                self._owners.pop(key, None)
        return response

    def _other_members(self, method: str, key: str, body: Any) -> Iterator[tuple[str, tuple[str, str]]]:
        """Any unchecked member may hide the object. Yield each, with its form in a declaration and its trait."""
        declared = self._declared
        for name, value in leaves(body):
            forms = {name, with_value := f"{name}={value}"}
            is_open = forms.isdisjoint(declared.harmless) and not f"{name}.".startswith(self._field_prefixes)
            if forms.intersection(declared.removed_by) or (
                is_open and declared.has_default_removals and default_removals.is_hiding_member(name, value)
            ):
                self._skip(key, notes.HIDDEN, f"a {method} sent {redact(name)}, which may hide an object")
            elif is_open:
                cause = with_value if value is None or isinstance(value, bool) else name
                yield name, (cause, trait_of(name, value))

    def _check_body(self, method: str, key: str, body: Any, values: Mapping[str, Any]) -> None:
        """Note what an edit may change besides the fields that it sends."""
        fields, routes = self._declared.fields, self._routes
        if not isinstance(body, dict):
            self._skip(key, notes.OBJECT, f"a {method} had a body that is no JSON object, such as a form or JSON Patch")
            return
        ids = [value_at(body, path) for path in (*routes.ids, routes.names[-1])]
        if any(one is not MISSING and f"/{one}" not in key for one in ids):
            self._skip(key, notes.OBJECT, f"a {method} changed the id", removes=True)
        if method == "PUT" and (omitted := [name for name in fields if name not in values]):
            self._skip(key, notes.FIELDS, "a PUT omitted it, which may reset it", omitted)

    def _qualify(self, call: Call, response: Any, key: str, values: Mapping[str, Any], document: Any) -> None:
        """Note the values that may be stored in another form, and a success that the script rejects."""
        if unsure := [name for name, value in values.items() if not _is_kept(value, value_at(document, name))]:
            self._skip(key, notes.FIELDS, "the application may store the value in another form; use text()", unsure)
        if response is not None and call.arguments.get("catch_response") and 200 <= (response.status_code or 0) < 300:
            failure = response.failure

            def reject(*arguments: Any, **named: Any) -> Any:
                self._skip(
                    key, notes.OBJECT, f"the script failed a successful {call.method}", removes=call.method == "DELETE"
                )
                return failure(*arguments, **named)

            response.failure = reject

    def _read(self, call: Call, send: Callable[[], Any], key: str, base_url: str) -> Any:
        """Another login, or a query, may show an object in another form."""
        began, (user, login) = time.monotonic(), self._owners.get(key, ("", None))
        response = send()
        if login is None or call.has_query or response.status_code not in (200, 404, 410):
            return response
        if getattr(response, "history", None) or self._events is not recorder.events:
            return response
        if user != self._user(call) and Login.of(call, response, base_url).headers != login.headers:
            return response
        if response.status_code != 200:
            self._ledger.saw(key, None, since=began)
        elif values := self._values(call.document(response)):
            self._ledger.saw(key, values, since=began)
        return response


def _is_kept(sent: Any, echoed: Any) -> bool:
    """Return whether a read can be expected to show the value as it was sent."""
    if echoed is not MISSING and echoed != sent:
        return False
    if isinstance(sent, str):
        return not _REFORMATTED.match(sent) and (echoed is not MISSING or bool(_PLAIN.fullmatch(sent)))
    if isinstance(sent, dict) and echoed is not MISSING:
        return all(_is_kept(part, part) for part in sent.values())
    if isinstance(sent, list) and echoed is not MISSING:  # a read may show a longer one in another order
        return len(sent) < 2 and all(_is_kept(part, part) for part in sent)
    return isinstance(sent, int) or (sent is None and echoed is None)


def _listed(document: Any) -> list[Any]:
    return [item for _, value in leaves({"": document}) if isinstance(value, list) for item in value]


def _shape(path: str) -> str:
    return redact(shape_of(path))[:MAX_KEY_LENGTH]
