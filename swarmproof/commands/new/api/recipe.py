"""What is known about one resource: the arguments of its declaration, and what the application has shown."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from swarmproof.commands.new.api.bodies import Reference
from swarmproof.commands.new.api.candidates import Candidate
from swarmproof.commands.new.api.description import Unusable
from swarmproof.workloads.resources.api import Exchange, Transcript
from swarmproof.workloads.resources.endpoint import Endpoint
from swarmproof.workloads.resources.fields import Field
from swarmproof.workloads.resources.proof import ResourceProof
from swarmproof.workloads.resources.routes import Routes
from swarmproof.workloads.resources.templates import parts_of


def with_member(template: Mapping[str, Any], path: str, value: Any) -> dict[str, Any]:
    """Unlike `with_value`, it does not copy the resources that the template refers to."""
    name, _, rest = path.partition(".")
    inner = template[name] if isinstance(template.get(name), dict) else {}
    return {**template, name: with_member(inner, rest, value) if rest else value}


class Refused(Unusable):
    """An exchange with the application shows why a resource is not proved."""

    def __init__(self, reason: str, evidence: Exchange | Transcript) -> None:
        super().__init__(reason, evidence.status)
        self.exchange = evidence.transcript() if isinstance(evidence, Exchange) else evidence


@dataclass(frozen=True)
class Recipe:
    """The arguments of `MixedLoad.resource`. `ids` has the source of each placeholder, as `id=` spells it."""

    candidate: Candidate
    create: Endpoint
    body: Mapping[str, Any]
    ids: Mapping[str, str]
    delete: Endpoint | None = None
    listing: Endpoint | None = None
    update: Endpoint | None = None
    fields: tuple[Field, ...] = ()
    #: The declared fields whose edits succeed without effect, and the reason for each other that is not in `fields`.
    ignored: tuple[str, ...] = ()
    unchecked: Mapping[str, str] = field(default_factory=dict)
    #: The reason for each declared method of an update that the load does not send.
    unsent: Mapping[str, str] = field(default_factory=dict)

    @classmethod
    def described(cls, candidate: Candidate, ids: Mapping[str, str]) -> Recipe:
        """Return what the description suggests, before anything is learned."""
        delete, listing = (given.endpoint if given else None for given in (candidate.delete, candidate.listing))
        return cls(candidate, candidate.creates[0].endpoint, {}, ids, delete, listing)

    @property
    def routes(self) -> Routes:
        return Routes(
            self.candidate.item,
            self.create,
            self.ids,
            read=self.candidate.read.endpoint,
            update=self.update,
            delete=self.delete or False,
            listing=self.listing,
        )

    @property
    def references(self) -> list[Reference]:
        bodies = [self.body, self.update.body if self.update else None]
        return list(dict.fromkeys(part for part in parts_of(bodies) if isinstance(part, Reference)))


@dataclass
class Found:
    """The result for one resource. With a `failure`, the recipe is the latest attempt, for the user to correct."""

    recipe: Recipe
    failure: Unusable | None = None
    proof: ResourceProof = field(default_factory=ResourceProof)
    #: The fields that failed their proof in a way that may be the very defect, so the load sends them all the same.
    doubts: dict[str, str] = field(default_factory=dict)
    #: By operation, why a declared one is not used.
    unused: dict[str, Unusable] = field(default_factory=dict)
    #: Where the response to a create has what other bodies refer to; None for the id of the object's path.
    reference_path: str | None = None
