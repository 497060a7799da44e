"""Tries each candidate on the live application: its parents, a create, its id, its DELETE, an update and its list."""

import contextlib
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import cache, partial
from http import HTTPStatus
from typing import Any, Final, NamedTuple

from swarmproof.commands.new.api.bodies import BodyBuilder, Reference, path_members, with_references
from swarmproof.commands.new.api.candidates import Candidate
from swarmproof.commands.new.api.description import Description, Unusable
from swarmproof.commands.new.api.fixed_values import check_fixed_values, listed_rows
from swarmproof.commands.new.api.identifiers import Made, described_ids, edit_paths, has_twin, id_guesses
from swarmproof.commands.new.api.inventory import Needs, OwnObject, State
from swarmproof.commands.new.api.operations import Declared
from swarmproof.commands.new.api.originals import Originals, Replacing
from swarmproof.commands.new.api.recipe import Found, Recipe, Refused, with_member
from swarmproof.commands.new.api.refusals import noun
from swarmproof.commands.new.api.session import EARLIER_REMAINS, OwnApi, OwnSession, may_have_created
from swarmproof.commands.new.api.updates import Trial, Updates
from swarmproof.commands.new.api.values import may_identify
from swarmproof.workloads.ledger.tokens import token
from swarmproof.workloads.resources.api import Exchange, Unproved
from swarmproof.workloads.resources.documents import texts_in, value_at
from swarmproof.workloads.resources.edits import Edits
from swarmproof.workloads.resources.fields import Field
from swarmproof.workloads.resources.ids import Origin, is_id
from swarmproof.workloads.resources.listing import find_row, prove_list, row_id, rows_of
from swarmproof.workloads.resources.own_objects import NEEDS_DEADLINE, Object, Objects
from swarmproof.workloads.resources.places import Places
from swarmproof.workloads.resources.proof import DELETE, prove_resource
from swarmproof.workloads.resources.routes import Matcher, Routes
from swarmproof.workloads.resources.templates import fill

LIST: Final = "list"
#: For each alternative of a create.
_MAX_BODIES: Final = 4
#: Parents of parents, and references of references.
_MAX_ANCESTORS: Final = 8
_REPAIRABLE: Final = (400, 409, 422, 500)


class _Attempt(NamedTuple):
    """A create: the placeholders of its path, its exchange, and the read of its collection just before."""

    recipe: Recipe
    values: dict[str, Any]
    reply: Exchange
    list_before: Exchange | None


class _OnlyObject(Objects):
    """For a resource that cannot be deleted: wherever a proof would create an object, it gets the same one."""

    def __init__(self, api: OwnApi, routes: Routes, scope: Mapping[str, Any], only: Object) -> None:
        super().__init__(api, routes, dict, scope, None)
        self._only, self.alive, self._values = only, [only.path], {only.path: only.values}

    def create(self) -> Object:
        if (read := self.get(self._only.path)).status != HTTPStatus.OK:
            raise Unproved("the object can no longer be read", read)
        self._only.saw(read)
        return self._only


class Discovery:
    """`results` is in an order in which each resource follows those that it needs."""

    def __init__(
        self, description: Description, candidates: Sequence[Candidate], session: OwnSession, originals: Originals
    ) -> None:
        self.results: dict[Candidate, Found] = {}
        self._description, self._session, self._originals = description, session, originals
        #: The resources that are being examined, each with what is known so far.
        self._drafts: dict[Candidate, Recipe] = {}
        #: Of each resource, the parent of all its children and references.
        self._shared: dict[Candidate, Made] = {}
        #: Of each resource that cannot be deleted, the one object of all its trials.
        self._only: dict[Candidate, Object] = {}
        self._by_noun: dict[str, list[Candidate]] = {}
        for candidate in candidates:
            self._by_noun.setdefault(noun(candidate.collection), []).append(candidate)

    @property
    def proved(self) -> list[Found]:
        return [found for candidate, found in self.results.items() if not (found.failure or candidate.only_parent)]

    def examine(self, candidate: Candidate) -> Found:
        """Add it to `results`, after what it needs."""
        if candidate not in self.results:
            self._drafts[candidate] = Recipe.described(candidate, described_ids(self._description, candidate))
            try:
                self.results[candidate] = self._prove(candidate)
            except Unusable as error:
                self.results[candidate] = Found(self._updates(self._drafts[candidate]).described(), error)
            finally:
                del self._drafts[candidate]
                self._originals.restore()
            if self._originals.is_replacing(candidate):  # whatever else was proved, a load would do that again
                self.results[candidate] = Found(self.results[candidate].recipe, Replacing())
        return self.results[candidate]

    def same_objects(self, candidate: Candidate) -> Candidate | None:
        """Return the proved resource that has the same create under another path."""
        others = (found.recipe.candidate for found in self.proved if found.recipe.candidate is not candidate)
        create = candidate.method, candidate.described_create
        return next((other for other in others if (other.method, other.described_create) == create), None)

    def objects(self, recipe: Recipe, session: OwnSession | None = None, parent: Made | None = None) -> Objects:
        """Raises Unusable if a resource that it needs is not proved. `parent` replaces the shared one."""
        candidate = recipe.candidate
        # First, because examining a resource may delete the shared object of another.
        if candidate.parent:
            self._require(candidate.parent, "its parent is")
        for reference in recipe.references:
            self._require(reference.target, f"its {reference.name} refers to")
        parent = parent or (self._shared_object(candidate.parent) if candidate.parent else None)
        references = {reference: self._value_of(reference) for reference in recipe.references}
        update = recipe.update and replace(recipe.update, body=with_references(recipe.update.body, references))
        routes, body = replace(recipe, update=update).routes, with_references(recipe.body, references)
        needs = Needs(parent.own if parent else None, self._named(replace(recipe, update=None)), self._named(recipe))
        api, scope = (session or self._session).api(routes, needs), _scope(candidate, parent)
        if only := self._only.get(candidate):
            return _OnlyObject(api, routes, scope, only)
        return Objects(api, routes, lambda: body, scope, None)

    def dismiss_failed_creates(self) -> None:
        """A proved list shows whether a create that has failed, as under concurrent writes, has stored anything."""
        listed = {found.recipe.candidate.item: found.recipe.routes for found in self.proved if found.recipe.listing}
        for own in self._session.unlocated:
            if (routes := listed.get(own.item)) and not own.created.ok:
                rows = rows_of(self._session.read, routes, Matcher(routes).create(own.created.path) or {})
                with contextlib.suppress(Unproved):
                    shown = texts_in(list(rows))
                    self._session.set_unlocated(own, is_unlocated=bool(shown & own.tokens))

    def _prove(self, candidate: Candidate) -> Found:
        attempt = self._find_create(candidate)
        recipe, made = self._find_id(attempt)
        self._drafts[candidate] = recipe
        self._check_is_new(recipe, made)
        if not self._is_removable(candidate):
            self._shared[candidate] = made
            if candidate.only_parent:
                return Found(recipe, reference_path=_reference_path(recipe, made))
            edits = Edits(made.values, made.create.sent, made.read.document)
            self._only[candidate] = Object(made.values, made.read.path, edits, made.read)
        else:
            self._drafts[candidate] = self._delete_first(recipe, made)
            if parent := self._second_parent(recipe, made):
                self._find_id(self._create(recipe))  # an application may reuse the id of the deleted one
                recipe, made = self._find_id(self._create(recipe, parent))
                self._drafts[candidate] = self._delete_first(recipe, made)
            recipe = self._drafts[candidate]
        try:
            return self._prove_operations(recipe, made)
        finally:
            # Later, a leftover of another kind could keep that ancestor, and with it all objects of these trials.
            if not candidate.can_delete and (holder := self._holder(candidate)):
                self._remove_shared(holder)

    def _prove_operations(self, recipe: Recipe, made: Made) -> Found:
        found = self._updates(recipe).learn(made, can_vet=recipe.candidate not in self._only)
        proof, found.reference_path = found.proof, _reference_path(recipe, made)
        if proof.failure and proof.failure_exchange:
            raise Refused(proof.failure.text, proof.failure_exchange)
        if recipe.delete and DELETE not in proof.operations:
            raise Refused("its test objects may remain", proof.exchanges[DELETE])
        self._prove_list(found)
        return found

    def _check_is_new(self, recipe: Recipe, made: Made) -> None:
        """Raise Unusable if the first create has replaced somebody's object, which must not be deleted as well."""
        own_id = made.values[recipe.candidate.names[-1]]
        if recipe.candidate.parent or texts_in(own_id):
            return
        saved = self._originals.saved[recipe.candidate]
        rows = {row_id(recipe.routes, row): row for row in saved.rows or ()}
        if same := [row for theirs, row in rows.items() if str(theirs) == str(own_id)]:
            saved.rows_by_path[made.read.path] = same[0]
            self._session.disown(made.own)
            raise Replacing
        is_new = made.create.status == HTTPStatus.CREATED or (saved.is_whole and None not in rows)
        if not is_new and recipe.delete:  # only a second object can show it
            with self._session.allowing_second():
                self._shared[recipe.candidate] = self._make(recipe)

    def _second_parent(self, recipe: Recipe, made: Made) -> Made | None:
        """Under the first parent of an empty application, a global id and a number within the parent are both 1."""
        candidate = recipe.candidate
        if candidate.parent and has_twin(recipe, made.read.document) and len(candidate.assigned) < len(candidate.names):
            self._shared_object(candidate.parent)
            if self._session.may_create((theirs := self.results[candidate.parent].recipe).routes):
                return self._make(theirs)
        return None

    def _is_removable(self, candidate: Candidate) -> bool:
        return candidate.can_delete or self._holder(candidate) is not None

    def _holder(self, candidate: Candidate) -> Candidate | None:
        """Return the nearest ancestor with a DELETE, with which objects that have none may go."""
        parent = candidate.parent
        return parent if parent is None or parent.can_delete else self._holder(parent)

    def _remove_shared(self, candidate: Candidate) -> None:
        if (shared := self._shared.get(candidate)) and shared.own.state is State.OURS:
            self._session.remove(shared.own)

    def _updates(self, recipe: Recipe) -> Updates:
        return Updates(self._description, recipe, partial(self._referred, recipe.candidate), self._trial, self._stores)

    def _trial(self, recipe: Recipe, vet_values: bool) -> Trial:
        objects = self.objects(recipe)
        assert isinstance(objects.api, OwnApi)
        try:
            proof = prove_resource(objects, recipe.fields, vet_values=vet_values)
            if DELETE in proof.operations:
                self._session.tombstones[objects.routes.item] = proof.tombstone
            return Trial(recipe, proof, objects.api.exchanges)
        finally:
            objects.clean_up()

    def _stores(self, recipe: Recipe, field: Field, value: Any) -> bool:
        """Return whether a read shows a value that the create has sent."""
        if (candidate := recipe.candidate) in self._only:
            return False
        objects = self.objects(replace(recipe, body=with_member(recipe.body, field.name, value)))
        try:
            if may_identify(field.name, value):
                check_fixed_values(candidate, {field.name: value}, partial(self._read_list, candidate))
            subject = objects.create()
            sent, shown = subject.edits.created, subject.read.document
            return Places(sent, shown, objects.routes.id_paths).learn(field, shown, value_at(sent, field.name))
        except Unproved, Unusable:
            return False
        finally:
            objects.clean_up()

    def _require(self, candidate: Candidate, role: str) -> None:
        """Raise Unusable unless that other resource is proved."""
        if candidate in self._drafts or len(self._drafts) > _MAX_ANCESTORS:
            raise Unusable(f"{role} {candidate.item}, whose references are cyclic or too deep")
        if candidate.skipped or self.examine(candidate).failure:
            raise Unusable(f"{role} {candidate.item}, which is {'skipped' if candidate.skipped else 'not proved'}")

    def _shared_object(self, candidate: Candidate) -> Made:
        if candidate not in self._shared or self._shared[candidate].own.state is not State.OURS:
            self._shared[candidate] = self._make(self.results[candidate].recipe)
        return self._shared[candidate]

    def _named(self, recipe: Recipe) -> frozenset[OwnObject]:
        return frozenset(self._shared_object(reference.target).own for reference in recipe.references)

    def _referred(self, candidate: Candidate, name: str) -> Candidate | None:
        """Return the resource that a member such as `folder_id` names; the nearest one if there are several."""
        own = noun(candidate.collection)
        nouns = (noun(name), own + noun(name))
        named = [other for key in nouns for other in self._by_noun.get(key, []) if key != own]
        return min(named, key=lambda other: (other.parent is not candidate.parent, len(other.scope)), default=None)

    def _value_of(self, reference: Reference) -> Any:
        made = self._shared_object(reference.target)
        path = reference.member or self.results[reference.target].reference_path
        if path and not is_id(value_at(made.create.document, path)):
            raise Refused(f"its {reference.name} needs the {path} of {reference.target.item}", made.create)
        return value_at(made.create.document, path) if path else str(made.values[reference.target.names[-1]])

    def _create(self, recipe: Recipe, parent: Made | None = None, *, is_first: bool = False) -> _Attempt:
        """For one of the first creates of a resource, the collection is read before."""
        candidate, objects = recipe.candidate, self.objects(recipe, parent=parent)
        values = _scope(candidate, parent or (self._shared[candidate.parent] if candidate.parent else None))
        before = self._read_list(candidate, values)[0] if is_first else None
        if objects.routes.chosen:
            values[objects.routes.chosen] = token()
        if before is not None:
            self._originals.save(recipe, values, before)
        body = with_references(recipe.body, {reference: self._value_of(reference) for reference in recipe.references})
        return _Attempt(recipe, values, objects.send(recipe.create.request(values, fill(body, values))), before)

    def _make(self, recipe: Recipe) -> Made:
        """Create another object, now that the source of its id is known."""
        _, values, create, _ = self._create(recipe)
        objects = self.objects(recipe)
        if create.ok and (ids := objects.identify(values, create)) is not None:
            read = objects.get(objects.routes.item_path(values | ids))
            if self._session.is_latest(read.path):
                return Made(values | ids, create, read, self._session.latest)
        raise Refused("a further create did not make a new object", create)

    def _read_list(self, candidate: Candidate, scope: Mapping[str, Any] | None = None) -> tuple[Exchange, bool]:
        declared, collection = candidate.listing, candidate.create if candidate.assigned else candidate.item
        if not candidate.assigned:
            collection = collection.rstrip("/").rpartition("/")[0] or "/"
        endpoint = declared.endpoint if declared else candidate.read.endpoint.at(collection)
        listing = self._session.read(endpoint.request(scope or {}))
        return listing, "link" in listing.headers or bool(declared and declared.has_query)

    def _find_create(self, candidate: Candidate) -> _Attempt:
        """Return the first alternative that the application accepts. Otherwise, the likeliest explains the failure."""
        failures = []
        for declared in candidate.creates:
            try:
                return self._find_body(candidate, declared)
            except Unusable as error:
                failures.append((error, self._drafts[candidate]))
        failure, self._drafts[candidate] = min(failures, key=lambda pair: pair[0].status in (0, 415))
        raise failure

    def _find_body(self, candidate: Candidate, declared: Declared) -> _Attempt:
        refer, known = partial(self._referred, candidate), path_members(candidate, declared)
        builder = BodyBuilder(self._description, declared.schema, refer, candidate.assigned, known)
        read_list = cache(partial(self._read_list, candidate))
        for _ in range(_MAX_BODIES):
            recipe = replace(self._drafts[candidate], create=declared.endpoint, body=builder.template())
            self._drafts[candidate] = recipe
            check_fixed_values(candidate, builder.fixed, read_list)
            self._check_may_create(recipe)
            reply = (attempt := self._create(recipe, is_first=True)).reply
            self._originals.compare(recipe, reply, partial(self._read_list, candidate))
            if reply.ok:
                return attempt
            if reply.status:
                self._undo_refused(attempt)
            if reply.status not in _REPAIRABLE or not self._session.may_create(recipe.routes):
                break
            if not builder.repair(reply.document or reply.text):
                break
        raise Refused(f"its create got {reply.status or 'no response'}", reply)

    def _check_may_create(self, recipe: Recipe) -> None:
        candidate = recipe.candidate
        if not self._session.may_create(recipe.routes):
            raise Unusable(f"no object is created, because {EARLIER_REMAINS}")
        holder = None if candidate.can_delete else self._holder(candidate)
        if holder and holder in self._shared and self._session.must_stay(self._shared[holder].own):
            raise Unusable(f"it has no DELETE, and its parent {holder.item} must stay for a leftover")

    def _undo_refused(self, attempt: _Attempt) -> None:
        """An application may fail, or refuse a body, after it has stored the object. Look for that, and delete it."""
        recipe, values, reply, before = attempt
        own, routes, session = self._session.latest, recipe.routes, self._session
        after = self._read_list(recipe.candidate, values)[0]
        is_listed = bool(after.ok and texts_in(after.document) & own.tokens) or bool(
            recipe.listing and after.ok and find_row(session.read, routes, values, reply.sent)
        )
        is_unchanged = before is not None and listed_rows(after) is not None and before.document == after.document
        session.set_unlocated(own, is_unlocated=is_listed or (may_have_created(reply) and not is_unchanged))
        if not (is_listed or may_have_created(reply) or routes.chosen):
            return
        try:
            recipe, made = self._find_id(attempt)
        except Refused:
            if routes.chosen and session.read(routes.get(routes.item_path(values))).status == HTTPStatus.NOT_FOUND:
                session.set_unlocated(own, is_unlocated=is_listed)
            return
        if self._is_removable(recipe.candidate):
            with contextlib.suppress(Refused):  # the session then allows no further create
                self._delete_first(recipe, made)

    def _find_id(self, attempt: _Attempt) -> tuple[Recipe, Made]:
        """Only reads are sent to a guessed path, until one shows what the create has sent."""
        recipe, values, create, _ = attempt
        objects, found = self.objects(recipe), None
        row = cache(lambda: find_row(objects.send, objects.routes, values, create.sent) if recipe.listing else None)
        reads: dict[str, Exchange] = {}
        for sources in id_guesses(recipe.candidate, create, row):
            routes = (guess := replace(recipe, ids=sources)).routes
            ids = routes.identify(create.sent, create.document, create.headers, row() if routes.needs_list else None)
            if ids is not None and (path := routes.item_path(values | ids)) not in reads:
                reads[path] = objects.get(path)
                if self._session.is_latest(path):
                    found = guess, Made(values | ids, create, reads[path], self._session.latest)
                    break
        if objects.is_pending(create):
            raise Refused(NEEDS_DEADLINE, create)
        if found is None:
            first = f" ({next(iter(reads.values()))})" if reads else ""
            raise Refused(f"no read shows the create's text under its name, so id= is not known{first}", create)
        return found

    def _delete_first(self, recipe: Recipe, made: Made) -> Recipe:
        """Return the recipe with the DELETE that has removed this object. Until then, the session creates no other."""
        candidate, create = recipe.candidate, made.create
        if candidate.delete is None:
            holder = self._holder(candidate)
            assert holder is not None
            self._session.remove(next(own for own in made.own.lineage() if own.item == holder.item))
            if made.own.state is not State.DELETED:
                raise Refused(f"it has no DELETE, and a test object could not be removed with {holder.item}", made.read)
            return recipe
        attempts = []
        for known, endpoint in edit_paths(recipe, candidate.delete, made):
            objects = self.objects(guess := replace(known, delete=endpoint))
            ids = objects.routes.identify(create.sent, create.document, create.headers) or {}
            reply = objects.send(endpoint.request(ids | made.values))
            read = objects.get(made.read.path)
            if reply.ok and self._session.shows_deletion(made.own, read):
                return guess
            attempts.append((guess, read if reply.ok and not objects.is_pending(reply) else reply))
        likeliest, evidence = attempts[0]
        self._session.api(likeliest.routes)  # for the clean-up
        why = NEEDS_DEADLINE if objects.is_pending(evidence) else "a DELETE did not remove one"
        raise Refused(f"its test objects may remain, because {why}", evidence)

    def _prove_list(self, found: Found) -> None:
        recipe = found.recipe
        if recipe.listing is None:
            return
        try:
            found.recipe = replace(recipe, listing=prove_list(self.objects(recipe)))
        except Unproved as error:
            found.unused[LIST] = Refused("it does not show a new object, so duplicates are not checked", error.reply)
            if recipe.routes.needs_list:
                raise Refused("the list does not show a new object", error.reply) from None
            found.recipe = replace(recipe, listing=None)


def _scope(candidate: Candidate, parent: Made | None) -> dict[str, Any]:
    if not (candidate.parent and parent):
        return {}
    return {name: parent.values[theirs] for name, theirs in zip(candidate.scope, candidate.parent.names, strict=True)}


def _reference_path(recipe: Recipe, made: Made) -> str | None:
    if (source := recipe.routes.ids.get(recipe.candidate.names[-1])) is None:
        return None
    paths = ["id", source.name] if source.origin is Origin.REPLY else ["id"]
    return next((path for path in paths if is_id(value_at(made.create.document, path))), None)
