"""Opens a ledger's blocks around the script's requests to one resource, and notes what it cannot map.

The block opens before the request is sent, so a request that is in flight at a stop is recorded.
"""

import contextlib
import functools
import hashlib
import itertools
import json
import re
import secrets
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, Final
from urllib.parse import urlsplit
from weakref import WeakKeyDictionary

import gevent

from swarmproof.core.json_members import leaves
from swarmproof.core.redaction import redact
from swarmproof.core.redaction.names import may_be_secret
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.histories import resource_notes as notes
from swarmproof.records.histories.entry_values import values_of
from swarmproof.records.histories.events import EventLog
from swarmproof.records.histories.operations import FAIL, INFO, OK
from swarmproof.workloads.ledger.recording.edits import Edit
from swarmproof.workloads.ledger.recording.write import MAX_KEY_LENGTH, WATCHED_BLOCKS, Write
from swarmproof.workloads.ledger.request_paths import matches, shape_of
from swarmproof.workloads.ledger.tokens import is_token
from swarmproof.workloads.resources.api import ABSENT, Exchange, Unproved, headers_of
from swarmproof.workloads.resources.clients import WRITING, Call, sent_media_type
from swarmproof.workloads.resources.declaration import Declaration
from swarmproof.workloads.resources.documents import MISSING, trait_of, value_at
from swarmproof.workloads.resources.endpoint import Request, filled_path
from swarmproof.workloads.resources.listing import listed_ids, rows_in
from swarmproof.workloads.resources.logins import Login, mail
from swarmproof.workloads.resources.observing.relations import Relations
from swarmproof.workloads.resources.observing.unlisted import UnlistedCreate, UnlistedCreates
from swarmproof.workloads.resources.observing.values import changed_fields, sent_values, shown_values, unsure_fields
from swarmproof.workloads.resources.routes import Matcher, key_of
from swarmproof.workloads.resources.templates import Placeholder
from swarmproof.workloads.resources.tombstones import Change, state_digest

#: The values of so many members of creates are noted. One with more values than this is no state.
_MAX_MEMBERS: Final = 200
_MAX_STATES: Final = 20
#: A number, a duration or a date.
_TIME: Final = re.compile(r"\d[\d:.T+ -]*[a-zZ]?")
#: A process remembers so many objects and logins. Reads of older objects are not recorded.
_MAX_OBJECTS: Final = 200_000
_MAX_LOGINS: Final = 20_000
#: So many creates wait for their ids, each with its response. Older ones are left to the reader.
_MAX_UNLISTED: Final = 2000
#: Under so many parents, a process reads its first object to see that the id leads to it.
_VERIFIED_PARENTS: Final = 3
#: An object is read before and after the first requests of so many links. The reads hold up the user for so long.
_WATCHED_REQUESTS: Final = 3
_WATCHED_LINKS: Final = 100
_MAX_READING_S: Final = 1.0
#: After these, a request is not expected to have removed anything. A 404 may answer a proxy's second attempt.
_REFUSALS: Final = frozenset({400, 401, 403, 405, 409, 412, 422, 423, 429})
#: The value of a request without a declared field. The judge keeps only proved fields.
_NO_FIELD: Final = {"": None}


def outcome_of(response: Any) -> str:
    status = response.status_code or 0
    return FAIL if status in _REFUSALS else OK if 200 <= status < 400 else INFO


class _Create(Write):
    """Its ref begins with the name of its login."""

    def _key(self, given: object) -> str:
        return str(given)


class _Edit(Edit):
    """The judge, which has the proof, decides whether its 202 remains an acknowledgement."""

    trusts_202 = True


class Observer:
    """The state of one resource in one process with users, during one test."""

    def __init__(self, declared: Declaration, log: EventLog, relations: Relations) -> None:
        self._declared, self._ledger, self._routes = declared, declared.ledger, declared.routes
        self._matcher = Matcher(declared.routes)
        self._prefixes = {urlsplit(declared.ledger.host or "").path.rstrip("/"), ""}
        update = declared.routes.update
        #: The members that every update has, which the proof has sent too.
        self._envelope = dict(leaves(update and update.body))
        #: By the method and path of an edit that has another path than the read, the object's key.
        self._aliases: dict[tuple[str, str], str] = {}
        self._events, self._relations = log, relations
        self._watched = Counter[notes.Link]()
        self._numbers = itertools.count()
        #: By path, the user that created it here, and the login that it had.
        self._owners: dict[str, tuple[str, Login | None]] = {}
        #: By session, its random name and its latest login.
        self._users: WeakKeyDictionary[Any, tuple[str, Login | None]] = WeakKeyDictionary()
        self._logins_sent = 0
        self._unlisted = UnlistedCreates(declared.routes, _MAX_UNLISTED)
        self._in_flight = Counter[str]()
        self._initial: dict[str, set[str | int]] = defaultdict(set)
        self._parents: set[tuple[str, ...]] = set()
        self._noted: set[tuple[Any, ...]] = set()

    def _relative(self, path: str, prefix: str) -> tuple[str, str]:
        """Split a path where the resource's own paths begin."""
        self._prefixes.add(prefix)
        fitting = [one for one in sorted(self._prefixes, key=len, reverse=True) if path.startswith(f"{one}/")]
        for one in fitting:
            rest = path[len(one) :]
            is_known = self._matcher.item(rest) or self._matcher.alias_methods(rest) or self._matcher.is_parent(rest)
            if is_known or self._matcher.create(rest) is not None or self._matcher.is_list(rest):
                return one, rest
        return "", path

    def owns(self, call: Call) -> bool:
        """Return whether the path is that of its creates, or of one of its objects."""
        path = self._relative(call.path, call.prefix)[1]
        item = self._matcher.item(path)
        is_alias = (call.method, key_of(path)) in self._aliases
        return is_alias or self._matcher.create(path) is not None or bool(item and not item[1])

    def send(self, call: Call, send: Callable[[], Any], *, is_owned: bool) -> Any:
        """Send the request, and return its response. `is_owned`: some resource owns it."""
        prefix, path = self._relative(call.path, call.prefix)
        base_url, item = call.origin + prefix, self._matcher.item(path)
        key = key_of(item[0]) if item and not item[1] and len(path) <= MAX_KEY_LENGTH else ""
        if call.method == "GET" and self._matcher.is_list(path):
            return self._read_list(call, send, path)
        if call.method not in WRITING:
            return self._read(call, send, key, base_url) if key and call.method == "GET" else send()
        if aliased := self._aliases.get((call.method, key_of(path))):
            return self._send_edit(call, send, aliased, base_url)
        scope = self._matcher.create(path) if call.method == self._routes.create.method else None
        if scope is not None and not (self._routes.chosen and key in self._owners):
            return self._create(call, send, scope, base_url)
        if key not in self._owners and matches(self._declared.harmless, f"{call.method} {path}"):
            return send()
        if self._unlisted.by_ref and item and key_of(item[0]) not in self._owners:
            self._identify(call, item[0])
        is_alias, update = call.method in self._matcher.alias_methods(path), self._routes.update
        is_edit = call.method != "POST" or scope is not None or (update and update.route == f"POST {self._routes.item}")
        if key and is_edit and (key in self._owners or not is_alias):
            return self._send_edit(call, send, key, base_url)
        if item and item[1] and not is_alias:  # unless it is for a nested resource
            return send() if is_owned else self.send_linked(send, [self._action(call.method, path, *item)])
        if not (skip := self._unmapped(call.method, path, "the script")):
            return send()
        response = self._send_noted(send, notes.SKIP, **skip)
        if key and key not in self._owners and self._is_search(call, response, key):
            self._skip(key, notes.LISTS, "")
        return response

    def _send_edit(self, call: Call, send: Callable[[], Any], key: str, base_url: str) -> Any:
        body = None if call.method == "DELETE" else call.members(self._routes.update)
        edit = functools.partial(self._edit, call, send, key, base_url, body)
        if omitted := self._omitted_fields(call.method, body):
            note = {"path": key, "method": call.method, "fields": omitted, "form": _form(call, body)}
            edit = functools.partial(self._send_noted, edit, notes.PARTIAL, **note)
        return self.send_linked(edit, list(self._members(key, body)))

    def _omitted_fields(self, method: str, body: Any) -> list[str]:
        """Return the fields that an edit does not send, if it may replace the whole object."""
        update = self._routes.update
        is_whole = update.is_whole if update and update.method == method else method == "PUT"
        fields = self._declared.fields if is_whole and isinstance(body, dict) else ()
        return [field.name for field in fields if value_at(body, field.in_update) is MISSING]

    def on_other_client(self, method: str, path: str) -> None:
        """Another client is sending a writing request."""
        path = self._relative(path, "")[1]
        if method == "POST" and self._matcher.create(path) is not None:
            self._skip("", notes.NOTHING, "objects that another HTTP client created")
        elif matches(self._declared.harmless, f"{method} {path}"):
            return
        elif (item := self._matcher.item(path)) and item[1]:
            self.note(notes.LINKS, mentions=[self._action(method, path, *item)])
        elif skip := self._unmapped(method, path, "another HTTP client"):
            self._skip(**skip)

    def _action(self, method: str, path: str, item: str, action: str) -> notes.Mention:
        declared = notes.EXACT if matches(self._declared.removed_by, f"{method} {path}") else ""
        link = notes.Link(notes.ACTION, f"{method} {self._routes.item.rstrip('/')}/{_shape(action)}", declared)
        return notes.Mention(link, key_of(item), group=key_of(item))

    def _members(self, key: str, body: Any) -> Iterator[notes.Mention]:
        """Any unchecked member of an edit may hide the object."""
        for name, value in leaves(body):
            forms = {name, with_value := f"{name}={value}"}
            declared = notes.EXACT if forms.intersection(self._declared.removed_by) else ""
            part = self._envelope.get(name, MISSING)
            is_proved = self._declared.checks(name) or part == value or callable(part) or isinstance(part, Placeholder)
            if declared or not (is_proved or forms.intersection(self._declared.harmless)):
                cause = with_value if value is None or isinstance(value, bool) else name
                link = notes.Link(notes.EDIT, cause, declared, name, may_expire=bool(_TIME.fullmatch(str(value))))
                yield notes.Mention(link, key, traits=(trait_of(name, value),))

    def _unmapped(self, method: str, path: str, sender: str) -> dict[str, Any]:
        """Return the skip for a request to an object, a parent or the collection, if it may change any object."""
        if matches(self._declared.harmless, f"{method} {path}"):
            return {}
        if method in self._matcher.alias_methods(path):  # only the process that created an object knows its other ids
            key = self._aliases.get((method, key_of(path)), "")
            what = notes.OBJECT if key else notes.ANY
        elif self._matcher.item(path):
            key, what = key_of(path), notes.OBJECT
        elif method == "DELETE" and self._matcher.is_parent(path):
            key, what = key_of(path), notes.CHILDREN
        elif method != "POST" and self._matcher.item(f"{path.rstrip('/')}/0"):
            key, what = "", notes.ANY
        else:
            return {}
        request = f"{method} {_shape(path)}"
        removes = method == "DELETE" or matches(self._declared.removed_by, f"{method} {path}")
        return {"path": key, "what": what, "why": f"{sender} sent {request}", "request": request, "removes": removes}

    def _is_search(self, call: Call, response: Any, key: str) -> bool:
        """Return whether a POST beside the objects has listed some, without being given a list of them."""
        given, shown = (_listed(document) for document in (call.body(), call.document(response)))
        ids = (value for item in given for _, value in leaves({"": item}))
        is_bulk = any(f"{key.rpartition('/')[0]}/{value}" in self._owners for value in ids)
        return outcome_of(response) == OK and any(isinstance(row, dict) for row in shown) and not is_bulk

    def send_linked(self, send: Callable[[], Any], mentions: Sequence[notes.Mention]) -> Any:
        """Note the objects that a request concerns, and see what the first requests of each link do to one of them."""
        if not mentions:
            return send()
        links = {mention.link: mention.path for mention in mentions if mention.path in self._owners}
        links = {link: key for link, key in links.items() if self._watches(link)}
        before = {key: read for key, read in self._look_at(links.values()).items() if read.status == 200}
        response = self._send_noted(send, notes.LINKS, mentions=mentions)
        after = self._look_at(before if outcome_of(response) == OK else ())
        for link, key in links.items():
            if key in after and after[key].status in (200, *ABSENT):
                old, new = before[key].document, after[key].document
                change = Change.between(old, new)
                changed = [*changed_fields(self._declared.fields, old, new), *change.flags]
                states = {path: state_digest(value) for path, (_, value) in change.states.items()}
                effect = {"is_absent": after[key].status != 200, "changed": changed, "states": states}
                self.note(notes.SEEN, kind=link.kind, cause=link.cause, path=key, **effect)
        return response

    def _watches(self, link: notes.Link) -> bool:
        if not link.declared and (link in self._watched or len(self._watched) < _WATCHED_LINKS):
            self._watched[link] += 1
        return 0 < self._watched[link] <= _WATCHED_REQUESTS

    def _look_at(self, keys: Collection[str]) -> dict[str, Exchange]:
        reads = {}
        with gevent.Timeout(_MAX_READING_S if keys else None, exception=False):
            for key in dict.fromkeys(keys):
                if login := self._owners.get(key, ("", None))[1]:
                    reads[key] = login.send(self._routes.get(self._routes.path_of(key)))
        return reads

    def note(self, note: str, **values: Any) -> int | None:
        """Begin a note, unless the test is over. It is left open if the end of its request is not known."""
        if self._events is not recorder.events:
            return None
        self._ledger.writer_for("write", is_edit=True)
        return notes.begin_note(self._events, self._ledger.name, note, **values)

    def _send_noted(self, send: Callable[[], Any], note: str, **values: Any) -> Any:
        """The note lasts as long as the request, and has its outcome."""
        number, status = self.note(note, **values), INFO
        try:
            status = outcome_of(response := send())
            return response
        finally:
            if number is not None and self._events is recorder.events:
                self._events.complete(number, status)

    def _skip(self, path: str, what: str, why: str, fields: Sequence[str] = (), **more: Any) -> None:
        if (mark := (path, what, why, *fields)) not in self._noted:
            if len(self._noted) < _MAX_OBJECTS:
                self._noted.add(mark)
            self.note(notes.SKIP, path=path, what=what, why=why, fields=list(fields), **more)

    def _block(self, kind: type[Write], call: Call, key: str, values: Mapping[str, Any] | None) -> Write:
        writer = self._ledger.writer_for("write", is_edit=True)
        place: tuple[type, str] = kind, call.method
        block = kind(writer, key, place, None if values is None else values_of(values or _NO_FIELD))
        block.usual.blocks = WATCHED_BLOCKS  # its client is known
        return block

    def _user(self, call: Call) -> str:
        if call.session not in self._users:
            self._users[call.session] = f"r{secrets.token_hex(6)}", None
        return self._users[call.session][0]

    def _learn(self, call: Call, response: Any, base_url: str, ref: str = "") -> Login:
        """Tell the reader a user's login whenever it changes. It holds for the creates from `ref` on."""
        declared = [self._routes.create] if ref else [self._routes.update, self._routes.delete]
        login, user = Login.of(call, response, base_url).without(*declared), self._user(call)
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
        routes, body, user = self._routes, call.members(self._routes.create), self._user(call)
        values, key = sent_values(self._declared.fields, body, is_update=False), self._key_in(scope, body)
        with self._block(_Create, call, f"{user}{next(self._numbers):07x}", values) as ref:
            if key:
                ref.assign(key)
                self._remember(key, user, None)
            response = send()
            document, is_ok = call.document(response), 200 <= (response.status_code or 0) < 300
            ids = routes.identify(body, document, headers_of(response)) if is_ok else None
            if ids:
                ref.assign(key := self._key_of(scope | ids))

        def qualify(key: str) -> None:
            self._qualify(call, response, key, unsure_fields(self._declared.fields, values, document, routes.create))
            if not isinstance(body, dict):
                self._skip("", notes.NOTHING, "the contents that creates sent in a body that is no JSON object")

        def adopt(ids: dict[str, Any]) -> None:
            self._remember(key := self._key_of(scope | ids), user, login)
            self._add_aliases(key, scope | ids)
            self._relations.created(self._declared, key, str(ref), [scope[name] for name in routes.scope], body)

        def on_listed(ids: dict[str, Any]) -> None:
            ref.assign(key := self._key_of(scope | ids))
            adopt(ids)
            qualify(key)

        if is_ok:
            login = self._learn(call, response, base_url, str(ref))
            self._remember(key, user, login)
            self._note_initial_values(body)
            if routes.needs_list:
                ids = self._look_up(login, UnlistedCreate(str(ref), scope, body, on_listed))
            elif ids is not None:
                adopt(ids)
            if (parent := tuple(scope[name] for name in routes.scope)) not in self._parents:
                self._first_under(parent, login, response, ref=str(ref), scope=scope, body=body, ids=ids)
        if key:
            qualify(key)
        return response

    def _note_initial_values(self, body: Any) -> None:
        """The proof may find only later that one of them marks an object as deleted."""
        for member, value in leaves(body):
            if member not in self._initial and len(self._initial) >= _MAX_MEMBERS:
                continue
            known = self._initial[member]
            if len(known) < _MAX_STATES and isinstance(value, str | int) and value not in known:
                known.add(value)
                if not (is_token(value) or may_be_secret(member)):
                    self.note(notes.INITIAL, member=redact(member), digest=state_digest(value))

    def _key_of(self, placeholders: Mapping[str, Any]) -> str:
        return key_of(self._routes.item_path(placeholders))[:MAX_KEY_LENGTH]

    def _key_in(self, scope: dict[str, str], body: Any) -> str:
        """Return the key of a new object if its create already says it, so that it is read even without a response."""
        if (ids := self._routes.own_ids(body)) is None:
            return ""
        key = self._key_of(scope | ids)
        return "" if ids and key in self._owners else key

    def _look_up(self, login: Login, create: UnlistedCreate) -> dict[str, Any] | None:
        """Find a new object in the list. If that fails, the script's requests may show it, or else the reader's."""
        is_found, is_reported = False, False

        def on_found(ids: dict[str, Any]) -> None:
            nonlocal is_found
            is_found = True
            create.on_found(ids)
            if is_reported:
                mail().send(self._ledger.name, ref=create.ref, found=True)

        # Another user may list the object and change it during this search.
        self._unlisted.add(waiting := replace(create, on_found=on_found))
        try:
            with (api := login.api()).session:
                if ids := listed_ids(api.exchange, self._routes, create.scope, create.body):
                    self._unlisted.resolve(waiting, ids)
            return ids
        finally:
            if is_reported := not is_found:
                mail().send(self._ledger.name, ref=create.ref, scope=create.scope, unlisted=json.dumps(create.body))

    def _read_list(self, call: Call, send: Callable[[], Any], path: str) -> Any:
        """Learn missing ids when the script does. Its next request may remove the texts that identify the object."""
        response = send()
        if self._unlisted.by_ref and (listing := self._routes.listing):
            page = Exchange(Request("GET", path), response.status_code or 0, "", call.document(response))
            with contextlib.suppress(Unproved):
                for row in rows_in(page, self._routes, listing.rows):
                    # Another query may select only a member that several objects share.
                    self._unlisted.match_row(key_of(path), row, needs_all_texts=not listing.declares(call.query))
        return response

    def _identify(self, call: Call, path: str) -> None:
        """Read an unknown object before it is changed: the script may have found an unlisted one in another way."""
        user, login = self._users.get(call.session, ("", None))
        if login and any(ref.startswith(user) for ref in self._unlisted.by_ref):
            read = login.send(self._routes.get(self._routes.path_of(key_of(path))))
            if read.status == 200:
                self._unlisted.match_object(self._matcher.placeholders(path), read.document)

    def _add_aliases(self, key: str, placeholders: Mapping[str, Any]) -> None:
        for edit in self._routes.aliases:
            self._aliases[edit.method, key_of(filled_path(edit.path, placeholders))] = key
            if len(self._aliases) > _MAX_OBJECTS:
                del self._aliases[next(iter(self._aliases))]

    def _remember(self, key: str, user: str, login: Login | None) -> None:
        self._owners[key] = user, login
        if len(self._owners) > _MAX_OBJECTS:
            del self._owners[next(iter(self._owners))]

    def _first_under(
        self,
        parent: tuple[str, ...],
        login: Login,
        response: Any,
        *,
        ref: str,
        scope: dict[str, str],
        body: Any,
        ids: Any,
    ) -> None:
        """Offer the create as an example. Under one parent, a global id can equal a number that counts from 1."""
        if len(self._parents) >= _VERIFIED_PARENTS:
            return
        self._parents.add(parent)
        mail().send(
            self._ledger.name, ref=ref, scope=scope, body=json.dumps(body), media_type=sent_media_type(response)
        )
        routes = self._routes
        if not parent or self._ledger.within_s or not ids:
            return
        read = login.send(routes.read.request(scope | ids))
        if read.status == 404 or (read.ok and routes.shows_other(read.document, ids)):
            self._skip("", notes.DOUBT, f"the id of a new object does not lead to it; check id=: {read}")

    def _edit(self, call: Call, send: Callable[[], Any], key: str, base_url: str, body: Any) -> Any:
        fields, update = self._declared.fields, self._routes.update
        values = sent_values(fields, body, is_update=True)
        if self._in_flight[key]:
            self._skip(key, notes.FIELDS, notes.SHARED)
        if call.method != "DELETE":
            self._check_body(call.method, key, body)
        elif not self._routes.delete.declares(call.query):
            self._skip(key, notes.FIELDS, notes.QUERY)
        response = None
        self._in_flight[key] += 1
        try:
            with self._block(_Edit, call, key, None if call.method == "DELETE" else values):
                response = send()
        finally:
            self._in_flight[key] -= 1
            if self._in_flight[key] <= 0:
                del self._in_flight[key]
            is_done = response is not None and 200 <= (response.status_code or 0) < 300
            self._relations.update(self._relations.item(key, self._declared), body, replaces=is_done)
            if response is None:
                self._qualify(call, None, key, unsure_fields(fields, values, None, update))
        status = response.status_code or 0
        if status >= 500 and key not in self._owners:  # it has no recorded end, and may have overlapped another edit
            self._skip(key, notes.FIELDS, notes.SHARED)
        if status != 412 and status not in self._ledger.refused:
            reply = call.document(response) if 200 <= status < 300 else None
            self._qualify(call, response, key, unsure_fields(fields, values, reply, update))
        if 200 <= status < 300:
            self._learn(call, response, base_url)
            if call.method == "DELETE" and self._routes.chosen:
                self._owners.pop(key, None)
        return response

    def _check_body(self, method: str, key: str, body: Any) -> None:
        """Note what an edit may change besides the fields that it sends."""
        routes = self._routes
        if not isinstance(body, dict):
            why = f"a {method} had a body that is no JSON object, such as a form or JSON Patch"
            step = f"if the API takes JSON, send the {method} with json={{...}}; otherwise use a Ledger"
            self._skip(key, notes.OBJECT, why, remedy=step)
            return
        ids = [
            value_at(body, path)
            for path in (*routes.id_paths, routes.names[-1])
            if not isinstance(self._envelope.get(path), Placeholder)
        ]
        if any(one is not MISSING and f"/{one}" not in key for one in ids):
            self._skip(key, notes.OBJECT, f"a {method} changed the id", removes=True)

    def _qualify(self, call: Call, response: Any, key: str, unsure: Sequence[str]) -> None:
        """Note the fields whose values may be stored in another form, and a success that the script rejects."""
        if unsure:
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
        if login is None or not self._routes.read.declares(call.query) or response.status_code not in (200, 404, 410):
            return response
        if getattr(response, "history", None) or self._events is not recorder.events:
            return response
        if user != self._user(call):
            declared = self._routes.create, self._routes.read
            if Login.of(call, response, base_url).without(*declared).headers != login.without(*declared).headers:
                return response
        if response.status_code != 200 or mail().is_tombstone(self._ledger.name, document := call.document(response)):
            self._ledger.saw(key, None, since=began)
        elif values := shown_values(self._declared.fields, document):
            self._ledger.saw(key, values, since=began)
        return response


def _listed(document: Any) -> list[Any]:
    return [item for _, value in leaves({"": document}) if isinstance(value, list) for item in value]


def _form(call: Call, body: Any) -> str:
    """A digest, because a query may hold a secret."""
    parts = call.method, call.query, sorted(name for name, _ in leaves(body))
    return hashlib.blake2s(ascii(parts).encode(), digest_size=8).hexdigest()


def _shape(path: str) -> str:
    return redact(shape_of(path))[:MAX_KEY_LENGTH]
