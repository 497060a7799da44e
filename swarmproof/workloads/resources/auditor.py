"""One resource in the process that reads: its proof, and the final reads of its objects with their creators' logins."""

import contextlib
import copy
import json
from bisect import bisect_right, insort
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from dataclasses import asdict, replace
from functools import partial
from typing import Any, Final
from urllib.parse import quote

import gevent
import requests
from gevent.lock import RLock

from swarmproof.client.connections.trust import Trust
from swarmproof.core.json_members import leaves
from swarmproof.core.message import Message
from swarmproof.core.redaction import redact
from swarmproof.load.final_reading.phase import FinalReadPhase
from swarmproof.load.rehearsal.hooks import Rehearsal, note_response
from swarmproof.records.histories import ledgers
from swarmproof.records.histories import resource_notes as notes
from swarmproof.records.histories.events import EventLog
from swarmproof.records.histories.ledgers import LedgerLog
from swarmproof.records.histories.operations import OK
from swarmproof.workloads.ledger.readers.read_client import (
    BrokenReader,
    ReadClient,
    ReadError,
    login_advice,
    problem_of,
    run_login,
)
from swarmproof.workloads.ledger.readers.read_writes import Write
from swarmproof.workloads.ledger.readers.reader import Reader
from swarmproof.workloads.ledger.tokens import token
from swarmproof.workloads.resources import media
from swarmproof.workloads.resources.api import Api, Exchange, Transcript, Unproved
from swarmproof.workloads.resources.clients import covered
from swarmproof.workloads.resources.declaration import Declaration
from swarmproof.workloads.resources.documents import new_id, value_at, with_new_tokens, with_value
from swarmproof.workloads.resources.listing import SEARCHES, rows_of
from swarmproof.workloads.resources.logins import Login, mail
from swarmproof.workloads.resources.observing.unlisted import UnlistedCreate, UnlistedCreates
from swarmproof.workloads.resources.own_objects import Objects
from swarmproof.workloads.resources.proof import DELETE, ResourceProof, prove_resource
from swarmproof.workloads.resources.routes import Matcher, Routes, key_of
from swarmproof.workloads.resources.templates import Placeholder
from swarmproof.workloads.resources.turns import TURNS

#: During the load, which may disturb a proof. One more is made after it.
_MAX_PROOFS: Final = 3
#: So many of a user's objects are tried as the control, before one is created.
_CONTROLS: Final = 5
#: A ref begins with the random name of its user.
_USER_LENGTH: Final = 13
#: So many logins keep their connections during a read.
_MAX_SESSIONS: Final = 32
#: They get new values in our own objects, because finding unique members by trial could overwrite one of the script.
#: With other unique members, the proof fails and asks for `example=`.
_NAMES: Final = ("name", "slug")
#: So many creates whose objects the list did not show during the load are looked up again.
_MAX_UNLISTED: Final = 20_000
_REFUSALS: Final = (400, 409, 422, 500)


class _Client(ReadClient):
    """`scope` and `login` may write with it, beside the load."""

    def send(self, request: Any, **options: Any) -> Any:
        with TURNS.take(request.method, is_own=True):
            return super().send(request, **options)


class Auditor:
    """Serves one test. It drives the ledger's reader. All resources share `proving`, so that proofs take turns."""

    def __init__(self, declared: Declaration, phase: FinalReadPhase, log: EventLog, proving: RLock) -> None:
        self.declared, self.phase, self.log, self.name = declared, phase, log, declared.ledger.name
        self.proof: ResourceProof | None = None
        self.failure = Message(
            "the script created no object", "a create must succeed, and be sent by self.client to the declared path"
        )
        #: By user, the refs from which on each of its logins was used.
        self._logins: dict[str, list[tuple[str, Login]]] = defaultdict(list)
        #: The first successful creates that were reported: the ref, the scope, the body and its media type.
        self._examples: list[tuple[str, dict[str, Any], Any, str]] = []
        self._unlisted = UnlistedCreates(declared.routes, _MAX_UNLISTED)
        self._given_scope: dict[str, Any] | None = None
        self._given_login: Login | None = None
        #: The last response to `login=`, which `swarmproof try` shows if the resource cannot be read.
        self.login_response: requests.Response | None = None
        self._renews_all = False
        self._proofs, self._lock, self._proving = 0, RLock(), proving
        self._attempt: gevent.Greenlet | None = None
        #: For the current read: by path, the ref of its latest create; and by login, its paths and its session.
        self.refs: dict[str, str] = {}
        self._paths: dict[Login | None, list[str]] = {}
        self._apis: dict[Login, Api] = {}
        self._acknowledged: set[str] = set()
        #: Pairs of a login and a creator whose objects it has read.
        self._can_read: set[tuple[Login, Login | None]] = set()
        self._borrowed: set[str] = set()
        #: The keys of the objects that a final read showed, and swarmproof's own objects.
        self.present: dict[str, None] = {}
        self._own: list[Objects] = []
        #: By path, the text of this test that a listed object has, although no create returned its id.
        self.copies: dict[str, str] = {}

    def receive(self, values: dict[str, Any]) -> None:
        """Take a message of an `Observer`."""
        ref = values["ref"]
        if "login" in values:
            base_url, headers, query, verify, cert, is_http2 = values["login"]
            cert = tuple(cert) if isinstance(cert, list) else cert
            verify = Trust(*verify) if isinstance(verify, list | tuple) else verify
            login = Login(base_url, tuple(map(tuple, headers)), tuple(map(tuple, query)), verify, cert, is_http2)
            insort(self._logins[ref[:_USER_LENGTH]], (ref, login), key=lambda pair: pair[0])
        elif "unlisted" in values:
            scope, body = values["scope"], json.loads(values["unlisted"])
            self._unlisted.add(UnlistedCreate(ref, scope, body, partial(self._assign, ref, scope)))
        elif "found" in values:
            self._unlisted.remove(ref)
        else:
            self._announce()  # its worker may have joined after the proof
            if len(self._examples) < _MAX_PROOFS:
                self._examples.append((ref, values["scope"], json.loads(values["body"]), values["media_type"]))

    def _announce(self) -> None:
        if self.proof is not None and any(self.proof.tombstone):
            mail().announce(self.name, self.proof.tombstone)

    def _logins_of(self, ref: str) -> list[Login]:
        """Return the login of that create, and then its user's latest one, in case it was renewed."""
        known = self._logins.get(ref[:_USER_LENGTH], [])
        at = max(0, bisect_right(known, ref, key=lambda pair: pair[0]) - 1)
        host = self.declared.ledger.host
        logins = [known[at][1], known[-1][1]] if known else []
        return list(dict.fromkeys(one._replace(base_url=host or one.base_url) for one in logins))

    def _log_in(self, function: Callable[[Any], Any], learned: Login) -> Login:
        with covered(), self.client(learned._replace(headers=(), query=())) as client:
            self.login_response = run_login(function, client)
            sent = client.prepare_request(requests.Request("GET", client.base_url + self.declared.routes.create.path))
        headers = tuple((name.lower(), str(value)) for name, value in sent.headers.items())
        query = tuple(dict(client.params).items())
        return Login(client.base_url, headers, query, client.verify or False, client.cert, learned.is_http2)

    def client(self, login: Login) -> ReadClient:
        """Return a session for the script's functions."""
        client = _Client(self.phase.environment, self.declared.ledger.host or login.base_url)
        client.has_login = self.declared.login is not None
        login.apply(client)
        return client

    def _example(self) -> tuple[str, dict[str, Any], Any, str]:
        return self._examples[max(0, self._proofs - 1) % len(self._examples)]

    def own_login(self) -> Login:
        """Return the login for swarmproof's own objects."""
        login = self._logins_of(self._example()[0])[-1]
        if self.declared.login is not None:
            login = self._given_login = self._given_login or self._log_in(self.declared.login, login)
        login.hide_secrets()
        return login

    def scope(self) -> dict[str, Any]:
        if self.declared.scope is None:
            return {name: self._example()[1][name] for name in self.declared.routes.scope}
        if self._given_scope is None:
            with covered(), self.client(self.own_login()) as client:
                self._given_scope = dict(self.declared.scope(client))
        return self._given_scope

    def renew_scope(self) -> None:
        """A mixed load replaces a parent that was lost. A script's `scope` is called only once."""
        if self.declared.edits_all:
            self._given_scope = None

    def _body(self, scope: dict[str, Any]) -> Any:
        if self.declared.example is not None:
            return self.declared.example(dict(scope))
        if not isinstance(body := with_new_tokens(self._example()[2]), dict):
            raise BrokenReader("the script's creates have no JSON object as their body", next_step="pass example=")
        routes = self.declared.routes
        # If the server upserts, a repeated id or name would overwrite the script's object.
        for name, value in leaves(body):
            may_be_unique = self._renews_all and (self.declared.checks(name) or name.endswith(_NAMES))
            if routes.chosen and value_at(self._example()[2], name) == self._example()[1][routes.chosen]:
                body = with_value(body, name, Placeholder(routes.chosen))
            elif any(name == source.name for source in routes.ids.values()):
                body = with_value(body, name, new_id(value))
            elif isinstance(value, str) and (may_be_unique or name.rpartition(".")[2] in _NAMES):
                body = with_value(body, name, token())
        return body

    def _own_routes(self) -> Routes:
        """Unless another media type is declared, creates have the type of JSON that the script sent."""
        routes, sent = copy.copy(self.declared.routes), self._example()[3]
        if routes.create.media_type == media.JSON and media.is_supported(sent) and media.essence(sent) != media.FORM:
            routes.create = replace(routes.create, media_type=sent)
        return routes

    @contextlib.contextmanager
    def objects(self, login: Login, scope: dict[str, Any]) -> Iterator[Objects]:
        """For the proof, the controls and the races. What cannot be deleted in the end is recorded."""
        declared = self.declared
        objects = Objects(login.api(), self._own_routes(), lambda: self._body(scope), scope, declared.ledger.within_s)
        self._own.append(objects)
        with objects.api.session:
            try:
                yield objects
            finally:
                if (paths := objects.clean_up()) or objects.unlocated:
                    self.note(notes.LEFT, paths=[redact(key_of(path)) for path in paths], unlocated=objects.unlocated)

    def note(self, note: str, **values: Any) -> None:
        notes.add_note(self.log, self.name, note, **values)

    @property
    def declared_edits(self) -> dict[str, str]:
        """By the kind of a ledger's step, the request that the resource declares for it."""
        routes = self.declared.routes
        edits = {ledgers.CHANGE: routes.update, ledgers.DELETE: routes.delete if routes.can_delete else None}
        return {kind: f"{edit.method} {edit.path}" for kind, edit in edits.items() if edit}

    @property
    def is_creating(self) -> bool:
        return any(objects.is_creating for objects in self._own)

    @property
    def own_requests(self) -> int:
        return sum(objects.api.requests for objects in self._own)

    @property
    def own_texts(self) -> set[str]:
        return {text for objects in self._own for text in objects.texts}

    @property
    def _would_leave_objects(self) -> bool:
        """Whether another proof would only add objects that cannot be deleted. A fault can explain one failure."""
        if any(objects.has_located for objects in self._own):
            return False
        failed = [objects for objects in self._own if objects.unlocated]
        return len(failed) > 1 or any(objects.cannot_locate for objects in failed)

    def may_exist(self, within_s: float) -> list[str]:
        """End the proof within that time, and return the paths of all objects that were last seen to exist."""
        self._proofs = _MAX_PROOFS
        if self._attempt is not None:
            self._attempt.join(within_s)
            self._attempt.kill(block=False)
        own = (path for objects in self._own for path in objects.alive)
        return [*map(self.declared.routes.path_of, self.present), *own, *self.copies]

    def prove(self, reader: Reader) -> bool:
        """Start an attempt, which waits for its turn. Returns whether no further one is needed."""
        if self._attempt is None or self._attempt.ready():
            if self.proof is not None or self._proofs >= _MAX_PROOFS or self._would_leave_objects:
                reader.is_proved = self.proof is not None
                return True
            self._attempt = gevent.spawn(self._prove, is_last=self._proofs + 1 == _MAX_PROOFS)
        return False

    def finish_proof(self) -> None:
        """After the load."""
        if self._attempt is not None:
            self._attempt.join()
        if self.declared.routes.needs_list or not self._would_leave_objects:  # a list may fail only under load
            self._prove(is_last=True)
        if self.proof is not None:
            self._find_unlisted()

    def _find_unlisted(self) -> None:
        """Read each list as each creator, until it has shown the objects that are missing."""
        unlisted = self._unlisted
        searches: dict[tuple[Login, str], list[UnlistedCreate]] = defaultdict(list)
        for create in unlisted.by_ref.values():
            for login in self._logins_of(create.ref)[-1:]:
                searches[login, json.dumps(create.scope)].append(create)
        for (login, _), creates in searches.items():
            for _attempt in range(SEARCHES):
                if any(create.ref in unlisted.by_ref for create in creates):
                    self._search(login, creates[0])
        self.log.flush()

    def _search(self, login: Login, create: UnlistedCreate) -> None:
        path = self._unlisted.list_of(create)
        with contextlib.suppress(Unproved), (api := login.api()).session:
            for row in rows_of(api.exchange, self.declared.routes, create.scope):
                self._unlisted.match_row(path, row)
                if not self._unlisted.by_ref:
                    break

    def _assign(self, ref: str, scope: dict[str, Any], ids: dict[str, Any]) -> None:
        LedgerLog(self.log, self.name).assign(ref, key_of(self.declared.routes.item_path(scope | ids)))

    def _prove(self, *, is_last: bool) -> None:
        declared = self.declared
        with self._proving:
            if self.proof is not None or not self._examples:
                return
            self._proofs += 1
            try:
                with self.objects(self.own_login(), self.scope()) as objects:
                    proof = prove_resource(objects, declared.fields, is_repeatable=True)
            except Exception as error:  # from the script's functions
                proof = ResourceProof(problem_of(error))
        statuses = [proof.update_statuses[name] for name in proof.fields]
        statuses += [proof.delete_status] if proof.delete_status and DELETE in proof.operations else []
        if wrong := [status for status in statuses if status < 300 and status in declared.ledger.refused]:
            proof.failure = Message(f"a request that got {wrong[0]} took effect", "remove that status from refused=")
        if proof.failure is None:
            self._accept(proof)
            return
        self.failure, self._given_login = proof.failure, None
        self.renew_scope()
        if proof.failure_status in _REFUSALS and declared.example is None:  # a name may have to be unique
            self.failure = Message(self.failure.text, "if the script's first body cannot be sent again, pass example=")
            self._renews_all = True
        if proof.failure_exchange and not proof.failure_status and not self._would_leave_objects:
            return  # no response, as during a fault
        step = self.failure.next_step or "check the declaration"
        self.failure = Message(self.failure.sentence, f"{step} ({declared.source})")
        if is_last or self._would_leave_objects:
            self.phase.say(f"resource {self.name}: not proved: {self.failure.text}")
            self._show(proof.failure_exchange)
            if proof.failure_exchange:
                self.note(notes.FAILURE, **asdict(proof.failure_exchange))

    def _show(self, exchange: Transcript | None) -> None:
        if exchange:
            self.phase.say(f"resource {self.name}:   request: {exchange.request}")
            self.phase.say(f"resource {self.name}:   reply:   {exchange.reply}")

    def _accept(self, proof: ResourceProof) -> None:
        self.proof = proof
        self._announce()
        self.note(notes.PROOF, **asdict(proof) | {"failure": ""})  # the stored format has a text there
        LedgerLog(self.log, self.name).proof(self.declared.routes.item)
        fields = f" of {', '.join(proof.fields)}" if proof.fields else ""
        what = [f"{one}{fields}" if one == "update" else one for one in proof.operations]
        self.phase.say_routine(f"resource {self.name}: proved {'; '.join(what)} ({proof.requests} requests)")
        reasons = dict(proof.dropped)
        if self.declared.routes.can_delete and DELETE in proof.unproved:
            reasons[DELETE] = proof.unproved[DELETE]
        if suspects := [name for name in proof.unchanged if name in self.declared.proved]:
            self.phase.say(f"resource {self.name}: edits of {', '.join(suspects)} no longer read back")
            self._show(proof.exchanges.get(suspects[0]))
        for name in (name for name in reasons if name not in suspects):
            self.phase.say(f"resource {self.name}: dropped {name}: {reasons[name]} ({self.declared.source})")
            self._show(proof.exchanges.get(name))

    def prepare(self, reader: Reader, writes: Sequence[Write]) -> None:
        """Begin a read of these writes."""
        if self.proof is None:
            raise BrokenReader(self.failure.sentence, next_step=self.failure.next_step)
        reader.is_proved = True
        self.close()
        created = sorted((one for one in writes if one.server_id), key=lambda one: (one.status == OK, one.at_ns))
        self.refs, self._paths = {one.key: one.ref for one in created}, {}
        self._acknowledged = {one.ref for one in created if one.status == OK}
        for key, ref in self.refs.items():
            self._paths.setdefault(next(iter(self._logins_of(ref)), None), []).append(key)

    def close(self) -> None:
        for api in self._apis.values():
            api.session.close()
        self._apis, self._can_read = {}, set()

    def entry(self, key: str) -> dict[str, Any] | None:
        """Return the fields of an object that this test created, or None if it is absent. Raises ReadError."""
        if key not in self.refs:
            return None
        assert self.proof is not None
        logins = self._logins_of(self.refs[key])
        if not logins and self.refs[key] in self._acknowledged and self.declared.login is None:
            raise ReadError(f"the login that created {key} did not reach the reader", next_step="pass login=")
        creator, errors, is_absent = next(iter(logins), None), [], False
        # A user whose creates all failed has no known login, and none of its objects is required.
        given = [self.own_login()] if self.declared.login is not None or not logins else []
        advice = login_advice(has_login=self.declared.login is not None)
        for login in dict.fromkeys([*given, *logins]):
            read = self._get(login, key)
            if self.proof.shows_object(read):
                self._can_read.add((login, creator))
                self.present[key] = None
                self._note_states(key, read)
                return {field.name: self.proof.value(read, field.name) for field in self.declared.fields}
            login.hide_secrets()
            if not self.proof.shows_absence(read):
                errors.append(Message(str(read), advice if read.status in (401, 403) else ""))
            elif creator and (why := self._why_blind(login, creator, key)):
                errors.append(Message(f"{read}, but the login may have ended, because {why}", advice))
            elif login == creator:
                return None
            else:
                is_absent = True
        if is_absent:
            return None
        self._given_login = None
        raise ReadError(errors[0].sentence, next_step=errors[0].next_step)

    def _note_states(self, key: str, read: Exchange) -> None:
        """Record an object that looks neither new nor deleted. The judge knows which it should be."""
        assert self.proof is not None
        states = self.proof.tombstone.states_in(read.document)
        live, deleted = self.proof.tombstone.count_states(states)
        if live < len(states):
            self.note(notes.STATES, path=key, states=states, live=live, deleted=deleted)

    def _get(self, login: Login, key: str) -> Exchange:
        api = self._apis.pop(login) if login in self._apis else login.api()
        if Rehearsal.journal:
            api.session.hooks["response"] = [note_response]
        self._apis[login] = api  # the latest comes last
        if len(self._apis) > _MAX_SESSIONS:
            self._apis.pop(next(iter(self._apis))).session.close()
        routes = self.declared.routes
        read = api.exchange(routes.get(routes.path_of(key)))
        if read.status == 200:
            with self._lock:  # a control object may have had this id for a moment
                if key in self._borrowed:
                    return api.exchange(routes.get(read.path))
        return read

    def _why_blind(self, login: Login, creator: Login, key: str) -> str:
        """Return "" if the login can now read an object of that creator, so that absence can be believed."""
        assert self.proof is not None
        with self._lock:
            if (login, creator) not in self._can_read:
                paths = self._paths[creator]
                if login == self._given_login and len(paths) == 1:  # it has no other, so that of any user must do
                    paths = list(self.refs)
                others = dict.fromkeys([*paths[: -_CONTROLS - 1 : -1], *paths[:: len(paths) // _CONTROLS + 1]])
                if not any(self.proof.shows_object(self._get(login, one)) for one in others):
                    why = self._create_control(login, key) if login == creator else "it shows no object of that user"
                    if why:
                        return why
            self._can_read.add((login, creator))
            return ""

    def _create_control(self, login: Login, key: str) -> str:
        routes = self.declared.routes
        beside = Matcher(routes).placeholders(quote(key))
        why = ""
        own = self.scope()  # it may also have values that only `example` uses
        for scope in (own | {name: beside.get(name) for name in routes.scope}, own)[: 1 + bool(routes.scope)]:
            try:
                with self.objects(login, scope) as objects:
                    self._borrowed.add(key_of(objects.create().path))
                    return ""
            except Unproved as error:
                why = f"no control object can be read: {error}"
        return why
