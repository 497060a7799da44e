"""Tries each candidate on the live application: its parents, a create, its id, its DELETE, an update and its list."""

import contextlib
from collections.abc import Sequence
from dataclasses import replace
from functools import cache, partial
from typing import Any, Final

from swarmproof.commands.new.api.bodies import BodyBuilder, Reference, path_members, with_references
from swarmproof.commands.new.api.candidates import Candidate
from swarmproof.commands.new.api.description import Description, Unusable
from swarmproof.commands.new.api.fixed_values import check_fixed_values
from swarmproof.commands.new.api.identifiers import Made, described_ids, edit_paths, has_twin, id_guesses
from swarmproof.commands.new.api.operations import Declared
from swarmproof.commands.new.api.recipe import Found, Recipe, Refused, with_member
from swarmproof.commands.new.api.refusals import noun
from swarmproof.commands.new.api.session import OwnApi, OwnSession, may_have_created
from swarmproof.commands.new.api.updates import Trial, Updates
from swarmproof.commands.new.api.values import may_identify
from swarmproof.workloads.resources.api import Exchange, Unproved
from swarmproof.workloads.resources.documents import token, value_at
from swarmproof.workloads.resources.fields import Field
from swarmproof.workloads.resources.ids import Origin, is_id
from swarmproof.workloads.resources.listing import find_row, prove_list
from swarmproof.workloads.resources.own_objects import NEEDS_DEADLINE, Objects
from swarmproof.workloads.resources.places import Places
from swarmproof.workloads.resources.proof import DELETE, prove_resource
from swarmproof.workloads.resources.templates import fill

LIST: Final = "list"
#: For each alternative of a create.
_MAX_BODIES: Final = 4
#: Parents of parents, and references of references.
_MAX_ANCESTORS: Final = 8
_REPAIRABLE: Final = (400, 409, 422, 500)


class Discovery:
    """`results` is in an order in which each resource follows those that it needs."""

    def __init__(self, description: Description, candidates: Sequence[Candidate], session: OwnSession) -> None:
        self.results: dict[Candidate, Found] = {}
        self._description, self._session = description, session
        #: The resources that are being examined, each with what is known so far.
        self._drafts: dict[Candidate, Recipe] = {}
        #: Of each resource, the parent of all its children and references.
        self._shared: dict[Candidate, Made] = {}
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
        return self.results[candidate]

    def same_objects(self, candidate: Candidate) -> Candidate | None:
        """Return the proved resource that has the same create under another path."""
        others = (found.recipe.candidate for found in self.proved if found.recipe.candidate is not candidate)
        create = candidate.method, candidate.described_create
        return next((other for other in others if (other.method, other.described_create) == create), None)

    def objects(self, recipe: Recipe, session: OwnSession | None = None) -> Objects:
        """Raises Unusable if a resource that it needs is not proved."""
        scope = self._scope(recipe.candidate)
        references = {reference: self._value_of(reference) for reference in recipe.references}
        update = recipe.update and replace(recipe.update, body=with_references(recipe.update.body, references))
        routes, body = replace(recipe, update=update).routes, with_references(recipe.body, references)
        return Objects((session or self._session).api(routes), routes, lambda: body, scope, None)

    def _prove(self, candidate: Candidate) -> Found:
        recipe, made = self._find_id(*self._find_create(candidate))
        if candidate.parent and has_twin(recipe, made.read.document) and len(candidate.assigned) < len(candidate.names):
            # Under the first parent of an empty application, a global id and a number within the parent are both 1.
            scope = self._scope(candidate, self._make(self.results[candidate.parent].recipe))
            recipe, made = self._find_id(recipe, *self._create(recipe, scope))
        self._drafts[candidate] = recipe
        if candidate.only_parent:
            self._shared[candidate] = made
            return Found(recipe, reference_path=_reference_path(recipe, made))
        # Nothing is deleted until a second create has made another object. The first may have replaced somebody's.
        self._shared[candidate] = self._make(recipe)
        self._drafts[candidate] = recipe = self._find_delete(recipe, made)
        found = self._updates(recipe).learn(made)
        proof, found.reference_path = found.proof, _reference_path(recipe, made)
        if proof.failure and proof.failure_exchange:
            raise Refused(proof.failure.text, proof.failure_exchange)
        self._prove_list(found)
        if recipe.delete and DELETE not in proof.operations:
            found.unused[DELETE] = Refused("its test objects may remain", proof.exchanges[DELETE])
            if not candidate.may_go_with_parent:
                raise found.unused[DELETE]
            found.recipe = found.recipe.without_delete()
        return found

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
        candidate, objects = (
            recipe.candidate,
            self.objects(replace(recipe, body=with_member(recipe.body, field.name, value))),
        )
        try:
            if may_identify(field.name, value):
                check_fixed_values(candidate, {field.name: value}, partial(self._read_list, candidate))
            subject = objects.create()
            sent, shown = subject.edits.created, subject.read.document
            return Places(sent, shown, objects.routes.id_paths).learn(field, shown, value_at(sent, field.name))
        except (Unproved, Unusable):
            return False
        finally:
            objects.clean_up()

    def _need(self, candidate: Candidate, role: str) -> Made:
        """Return the shared object of another resource."""
        if candidate in self._drafts or len(self._drafts) > _MAX_ANCESTORS:
            raise Unusable(f"{role} {candidate.item}, whose references are cyclic or too deep")
        if candidate.skipped or self.examine(candidate).failure:
            raise Unusable(f"{role} {candidate.item}, which is {'skipped' if candidate.skipped else 'not proved'}")
        return self._shared[candidate]

    def _scope(self, candidate: Candidate, parent: Made | None = None) -> dict[str, Any]:
        if candidate.parent is None:
            return {}
        values = (parent or self._need(candidate.parent, "its parent is")).values
        return {name: values[theirs] for name, theirs in zip(candidate.scope, candidate.parent.names, strict=True)}

    def _referred(self, candidate: Candidate, name: str) -> Candidate | None:
        """Return the resource that a member such as `folder_id` names; the nearest one if there are several."""
        own = noun(candidate.collection)
        nouns = (noun(name), own + noun(name))
        named = [other for key in nouns for other in self._by_noun.get(key, []) if key != own]
        return min(named, key=lambda other: (other.parent is not candidate.parent, len(other.scope)), default=None)

    def _value_of(self, reference: Reference) -> Any:
        made = self._need(reference.target, f"its {reference.name} refers to")
        path = reference.member or self.results[reference.target].reference_path
        if path and not is_id(value_at(made.create.document, path)):
            raise Refused(f"its {reference.name} needs the {path} of {reference.target.item}", made.create)
        return value_at(made.create.document, path) if path else str(made.values[reference.target.names[-1]])

    def _create(self, recipe: Recipe, scope: dict[str, Any] | None = None) -> tuple[dict[str, Any], Exchange]:
        objects, values = self.objects(recipe), dict(scope or self._scope(recipe.candidate))
        if objects.routes.chosen:
            values[objects.routes.chosen] = token()
        body = with_references(recipe.body, {reference: self._value_of(reference) for reference in recipe.references})
        return values, objects.send(recipe.create.request(values, fill(body, values)))

    def _make(self, recipe: Recipe) -> Made:
        """Create another object, now that the source of its id is known."""
        values, create = self._create(recipe)
        objects = self.objects(recipe)
        if create.ok and (ids := objects.identify(values, create)) is not None:
            read = objects.get(objects.routes.item_path(values | ids))
            if self._session.is_latest(read.path):
                return Made(values | ids, create, read)
        raise Refused("a further create did not make a new object", create)

    def _read_list(self, candidate: Candidate) -> tuple[Exchange, bool]:
        declared = candidate.listing
        endpoint = declared.endpoint if declared else candidate.read.endpoint.at(candidate.create)
        listing = self._session.read(endpoint.request({}))
        return listing, "link" in listing.headers or bool(declared and declared.has_query)

    def _find_create(self, candidate: Candidate) -> tuple[Recipe, dict[str, Any], Exchange]:
        """Return the first alternative that the application accepts. Otherwise, the likeliest explains the failure."""
        failures = []
        for declared in candidate.creates:
            try:
                return self._find_body(candidate, declared)
            except Unusable as error:
                failures.append((error, self._drafts[candidate]))
        failure, self._drafts[candidate] = min(failures, key=lambda pair: pair[0].status in (0, 415))
        raise failure

    def _find_body(self, candidate: Candidate, declared: Declared) -> tuple[Recipe, dict[str, Any], Exchange]:
        refer, known = partial(self._referred, candidate), path_members(candidate, declared)
        builder = BodyBuilder(self._description, declared.schema, refer, candidate.assigned, known)
        read_list = cache(partial(self._read_list, candidate))
        for _ in range(_MAX_BODIES):
            recipe = replace(self._drafts[candidate], create=declared.endpoint, body=builder.template())
            self._drafts[candidate] = recipe
            check_fixed_values(candidate, builder.fixed, read_list)
            values, reply = self._create(recipe)
            if reply.ok:
                return recipe, values, reply
            if reply.status and may_have_created(reply):
                with contextlib.suppress(Unusable):  # for the clean-up
                    self._find_id(recipe, values, reply)
            if reply.status not in _REPAIRABLE or not builder.repair(reply.document or reply.text):
                break
        raise Refused(f"its create got {reply.status or 'no response'}", reply)

    def _find_id(self, recipe: Recipe, values: dict[str, Any], create: Exchange) -> tuple[Recipe, Made]:
        """Only reads are sent to a guessed path, until one shows what the create has sent."""
        objects, found = self.objects(recipe), None
        row = cache(lambda: find_row(objects.send, objects.routes, values, create.sent) if recipe.listing else None)
        reads: dict[str, Exchange] = {}
        for sources in id_guesses(recipe.candidate, create, row):
            routes = (guess := replace(recipe, ids=sources)).routes
            ids = routes.identify(create.sent, create.document, create.headers, row() if routes.needs_list else None)
            if ids is not None and (path := routes.item_path(values | ids)) not in reads:
                reads[path] = objects.get(path)
                if self._session.is_latest(path):
                    found = guess, Made(values | ids, create, reads[path])
                    break
        if objects.is_pending(create):
            raise Refused(NEEDS_DEADLINE, create)
        if found is None:
            first = f" ({next(iter(reads.values()))})" if reads else ""
            raise Refused(f"no read shows the create's text under its name, so id= is not known{first}", create)
        return found

    def _find_delete(self, recipe: Recipe, made: Made) -> Recipe:
        """This precedes the proof, so that an application which cannot delete gets no further objects."""
        candidate, create = recipe.candidate, made.create
        if candidate.delete is None:
            return recipe
        attempts = []
        for known, endpoint in edit_paths(recipe, candidate.delete, made):
            objects = self.objects(guess := replace(known, delete=endpoint))
            ids = objects.routes.identify(create.sent, create.document, create.headers) or {}
            reply = objects.send(endpoint.request(ids | made.values))
            read = objects.get(made.read.path)
            if reply.ok and not self._session.is_ours(read.path):
                return guess
            attempts.append((guess, read if reply.ok and not objects.is_pending(reply) else reply))
        likeliest, evidence = attempts[0]
        self._session.api(likeliest.routes)  # for the clean-up
        if not candidate.may_go_with_parent:
            why = NEEDS_DEADLINE if objects.is_pending(evidence) else "a DELETE did not remove one"
            raise Refused(f"its test objects may remain, because {why}", evidence)
        return likeliest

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


def _reference_path(recipe: Recipe, made: Made) -> str | None:
    if (source := recipe.routes.ids.get(recipe.candidate.names[-1])) is None:
        return None
    paths = ["id", source.name] if source.origin is Origin.REPLY else ["id"]
    return next((path for path in paths if is_id(value_at(made.create.document, path))), None)
