"""Tries each candidate on the live application: its parents, a body that it accepts, its id, and then the proof."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from functools import cache
from itertools import islice, product
from typing import Any, Final, NamedTuple

from swarmproof.commands.new.api.bodies import BodyBuilder, Reference, with_references
from swarmproof.commands.new.api.candidates import Candidate
from swarmproof.commands.new.api.description import Description, Unusable
from swarmproof.commands.new.api.fields import editable_fields
from swarmproof.commands.new.api.fixed_values import check_fixed_values
from swarmproof.commands.new.api.refusals import is_name, noun, words
from swarmproof.commands.new.api.session import OwnSession
from swarmproof.workloads.resources.api import Api, Exchange
from swarmproof.workloads.resources.documents import MISSING, is_token, leaves, token, value_at
from swarmproof.workloads.resources.proof import NOT_ABSENT, Objects, ResourceProof, prove_resource
from swarmproof.workloads.resources.routes import Routes
from swarmproof.workloads.resources.templates import fill, parts_of

# With the proof's 11 requests and two for each field, these keep a usual candidate within 25 requests.
_MAX_BODIES: Final = 4
_MAX_ID_GUESSES: Final = 4
_MAX_CLEAN_UP_GUESSES: Final = 3
_MAX_FIELDS: Final = 3
#: Parents of parents, and references of references.
_MAX_ANCESTORS: Final = 8

_ID_NAMES: Final = ("id", "number", "iid", "uid", "uuid", "pk", "name", "key", "slug", "login", "username", "index")
_ID_VALUE: Final = re.compile(r"[A-Za-z0-9_][A-Za-z0-9_.:~-]{0,199}")
_REPAIRABLE: Final = (400, 409, 422, 500)


class Made(NamedTuple):
    """One of our objects: the values of its placeholders, and the response to its create."""

    values: dict[str, Any]
    reply: Any


@dataclass
class Found:
    """How to create and find the objects of one resource. `shared` is the parent of all children and references."""

    candidate: Candidate
    template: dict[str, Any]
    ids: list[str]
    shared: Made
    proof: ResourceProof = field(default_factory=ResourceProof)

    @property
    def failing_fields(self) -> list[str]:
        """Those whose update got a server error. That may be the very defect, so the load sends them all the same."""
        failed = {name for name, status in self.proof.update_statuses.items() if status >= 500 or status == 429}
        return [name for name in self.proof.dropped if name in failed and name not in self.proof.moving]

    @property
    def doubtful_fields(self) -> list[str]:
        """Those whose accepted update did not read back, changed another field or was undone by one. Likewise sent."""
        return [name for name in self.proof.accepted if name in self.proof.dropped]

    @property
    def fields(self) -> list[str]:
        return list(dict.fromkeys([*self.proof.fields, *self.failing_fields, *self.doubtful_fields]))

    @property
    def references(self) -> list[Reference]:
        return list(dict.fromkeys(one for one in parts_of(self.template) if isinstance(one, Reference)))

    @property
    def reference_path(self) -> str | None:
        """Where the response to a create has what other bodies refer to; None if the client chooses it."""
        if not self.ids:
            return None
        return "id" if type(value_at(self.shared.reply, "id")) in (int, str) else self.ids[-1]


class Discovery:
    """`proved` is in an order in which each resource follows those that it needs."""

    def __init__(self, description: Description, candidates: Sequence[Candidate], session: OwnSession, prefix: str):
        self.proved: dict[Candidate, Found] = {}
        self.unproved: dict[Candidate, Unusable] = {}
        self._description, self._session = description, session
        self._api = Api(session, session.origin + prefix)
        self._prefix = prefix
        self._begun: list[Candidate] = []
        self._by_noun: dict[str, list[Candidate]] = {}
        for one in candidates:
            self._by_noun.setdefault(noun(one.collection), []).append(one)

    def examine(self, one: Candidate) -> None:
        """Put it into `proved` or `unproved`, and likewise what it needs."""
        if one in self.proved or one in self.unproved:
            return
        self._begun.append(one)
        try:
            self.proved[one] = self._prove(one)
        except Unusable as error:
            self.unproved[one] = error
        finally:
            self._begun.pop()

    def _need(self, one: Candidate, role: str) -> Found:
        if one in self._begun or len(self._begun) > _MAX_ANCESTORS:
            raise Unusable(f"{role} {one.item}, whose references are cyclic or too deep")
        if not one.skipped:
            self.examine(one)
        if one not in self.proved:
            raise Unusable(f"{role} {one.item}, which is {'skipped' if one.skipped else 'not proved'}")
        return self.proved[one]

    def _prove(self, one: Candidate) -> Found:
        for other in self.proved:
            if (other.method, other.described_create) == (one.method, one.described_create):
                raise Unusable(f"its objects are those of {other.item}")
        scope = self._scope(one, self._need(one.parent, "its parent is").shared) if one.parent else {}
        template, values, reply = self._find_body(one, scope)
        ids, made, read = self._find_id(one, values, reply)
        if one.parent and len(one.assigned) < len(one.names) and _has_twin(ids, reply):
            # Under the first parent of an empty application, a global id and a number within the parent are both 1.
            second = self._scope(one, self._make(self.proved[one.parent]))
            ids, _, _ = self._find_id(one, *self._create(one, template, second))
        found = Found(one, template, ids, made)
        references = self._references(template)
        routes = Routes(one.item, f"{one.method} {one.create}", ids or "id")
        objects = Objects(
            Api(self._session, self._api.base_url),
            routes,
            lambda: fill(with_references(template, references), {}),
            scope,
            None,
        )
        try:
            found.proof = proof = prove_resource(objects, self._fields(one, made, read), one.update)
        finally:
            left_behind = objects.clean_up()
        if not proof.ok:
            raise Unusable(proof.failure, proof.failure_status)
        if proof.unproved.get("delete", "").startswith(NOT_ABSENT) and one.parent is None:
            raise Unusable(f"its test objects may remain, because {proof.unproved['delete']}")
        if left_behind and one.parent is None:
            raise Unusable(f"its objects cannot be removed: {proof.unproved.get('delete', 'DELETE failed')}")
        return found

    def _scope(self, one: Candidate, parent: Made) -> dict[str, Any]:
        assert one.parent is not None
        return {name: parent.values[theirs] for name, theirs in zip(one.scope, one.parent.names, strict=True)}

    def _referred(self, one: Candidate, name: str) -> Candidate | None:
        """Return the resource that a member such as `folder_id` names; the nearest one if there are several."""
        own = noun(one.collection)
        nouns = (noun(name), own + noun(name))
        named = [other for key in nouns for other in self._by_noun.get(key, []) if key != own]
        return min(named, key=lambda other: (other.parent is not one.parent, len(other.scope)), default=None)

    def _references(self, template: Any) -> dict[Reference, Any]:
        result = {}
        for one in parts_of(template):
            if isinstance(one, Reference):
                found = self._need(one.target, f"its {one.name} refers to")
                path, (values, reply) = found.reference_path, found.shared
                result[one] = value_at(reply, path) if path else values[one.target.names[-1]]
        return result

    def new_request(self, found: Found) -> tuple[dict[str, Any], Any]:
        """Return the placeholders and the body for another object of a proved resource."""
        one = found.candidate
        scope = self._scope(one, self.proved[one.parent].shared) if one.parent else {}
        return self._request(one, found.template, scope)

    def _request(self, one: Candidate, template: Any, scope: dict[str, Any]) -> tuple[dict[str, Any], Any]:
        return scope if one.assigned else {**scope, one.names[-1]: token()}, fill(
            with_references(template, self._references(template)), {}
        )

    def _create(self, one: Candidate, template: Any, scope: dict[str, Any]) -> tuple[dict[str, Any], Exchange]:
        values, body = self._request(one, template, scope)
        return values, self._api.send(one.method, _routes(one, one.assigned).create_path(values), body)

    def _read_list(self, one: Candidate) -> tuple[Exchange, bool]:
        listing = self._api.send("GET", one.create)
        return listing, "Link" in self._session.headers or bool(one.listing and one.listing.has_query)

    def _find_body(self, one: Candidate, scope: dict[str, Any]) -> tuple[dict[str, Any], dict[str, Any], Exchange]:
        body = one.creates[0].schema
        builder = BodyBuilder(self._description, body, lambda name: self._referred(one, name), one.assigned)
        read_list = cache(lambda: self._read_list(one))
        for _ in range(_MAX_BODIES):
            template = builder.template()
            check_fixed_values(one, builder.fixed, read_list)
            values, reply = self._create(one, template, scope)
            if reply.status not in _REPAIRABLE or not builder.repair(reply.document or reply.text):
                break
        return template, values, reply

    def _find_id(self, one: Candidate, values: dict[str, Any], reply: Exchange) -> tuple[list[str], Made, Exchange]:
        """Only reads are sent to a guessed path, until one shows what the create has sent."""
        if not reply.ok:
            if reply.status in (302, 303):
                self._find_for_clean_up(one, values, reply)
            raise Unusable(str(reply), reply.status)
        read = None
        for ids in islice(_id_guesses(one, reply), _MAX_ID_GUESSES):
            found = values | {
                name: value_at(reply.document, path) for name, path in zip(one.assigned, ids, strict=True)
            }
            path = _routes(one, ids).item_path(found)
            read = self._api.send("GET", path)
            if self._session.is_latest(self._prefix + path):
                return list(ids), Made(found, reply.document), read
        self._find_for_clean_up(one, values, reply)
        if reply.status == 202:
            raise Unusable(f"the work is asynchronous: {reply}")
        raise Unusable(f"no read shows the new object: {read}" if read else f"the response has no id: {reply}")

    def _find_for_clean_up(self, one: Candidate, values: dict[str, Any], reply: Exchange) -> None:
        """The checks need the id in the response's body. To delete the object, `Location` or a sent name will do."""
        if len(one.assigned) != 1:
            return
        last = self._session.location.partition("?")[0].rstrip("/").rpartition("/")[2].removesuffix(".json")
        guesses = [*filter(_ID_VALUE.fullmatch, [last]), *filter(is_token, parts_of(reply.sent))]
        for guess in guesses[:_MAX_CLEAN_UP_GUESSES]:
            path = _routes(one, one.assigned).item_path(values | {one.assigned[0]: guess})
            self._api.send("GET", path)
            if self._session.is_latest(self._prefix + path):
                return

    def _make(self, found: Found) -> Made:
        """Create another object of a proved resource."""
        one = found.candidate
        scope = self._scope(one, self.proved[one.parent].shared) if one.parent else {}
        return self._find_id(one, *self._create(one, found.template, scope))[1]

    def _fields(self, one: Candidate, made: Made, read: Exchange) -> list[str]:
        declared = editable_fields(self._description, one, one.updates[0]) if one.updates else []
        fields = [member.path for member in declared if member.field and not member.field.values]
        in_path = {value.lower() for value in made.values.values() if isinstance(value, str)}
        fields = [name for name in fields if str(value_at(read.document, name)).lower() not in in_path]  # would move it
        shown = [name for name in fields if value_at(read.document, name.partition(".")[0]) is not MISSING]
        return (shown or fields)[:_MAX_FIELDS]


def _routes(one: Candidate, ids: Sequence[str]) -> Routes:
    return Routes(one.item, f"{one.method} {one.create}", ids or "id")


def _id_members(reply: Exchange) -> dict[str, Any]:
    """Return the members of a response that may be ids: by their name, or because they repeat a text of the body."""
    sent = {one for one in parts_of(reply.sent) if isinstance(one, str)}
    return {
        path: value
        for path, value in leaves(reply.document)
        if type(value) in (int, str)
        and _ID_VALUE.fullmatch(str(value))
        and path.count(".") < 2
        and all(map(is_name, path.split(".")))
        and (value in sent or set(words(path)[-1:]) & {*_ID_NAMES, "sid", "gid"})
    }


def _id_guesses(one: Candidate, reply: Exchange) -> Iterator[tuple[str, ...]]:
    """Yield a dotted path for each assigned placeholder, the likeliest first, and each set of values once."""
    members = _id_members(reply)

    def ranked(name: str) -> list[str]:
        wanted, is_last = words(name), name == one.names[-1]

        def rank(path: str) -> tuple[bool, bool, int, bool, int]:
            outer, _, last = path.rpartition(".")
            is_named = words(last) in (wanted, wanted[-1:])
            # `owner.id` is rarely what stands for {owner}; its name is.
            is_number_for_name = "id" not in wanted and not is_last and isinstance(members[path], int)
            order = _ID_NAMES.index(last) if last in _ID_NAMES else len(_ID_NAMES)
            return not is_last and words(outer) != wanted, is_number_for_name, bool(outer), not is_named, order

        by_value = {members[path]: path for path in sorted(members, key=rank, reverse=True)}
        return sorted(by_value.values(), key=rank)[:_MAX_ID_GUESSES]

    return product(*map(ranked, one.assigned))


def _has_twin(ids: Sequence[str], reply: Exchange) -> bool:
    members = _id_members(reply)
    numbers = [members[path] for path in ids if str(members[path]).isdecimal()]
    depth = max((path.count(".") for path in ids), default=0)
    return any(value in numbers and path not in ids and path.count(".") <= depth for path, value in members.items())
