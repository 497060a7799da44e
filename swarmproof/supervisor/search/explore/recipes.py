"""The faults that `explore` tries, the most revealing first: the recipes of all kinds, and pairs of faults."""

from dataclasses import replace
from typing import Final

from swarmproof.faults import recipes
from swarmproof.faults.catalogue import CATALOGUE
from swarmproof.faults.fault import MEMBER_TARGETS, Fault
from swarmproof.faults.recipes import Hold

_LAST_RANK: Final = 1000

#: Two faults on one cluster. The second is injected as soon as the first is healed, so only one node is ever down.
SEQUENCES: Final = (
    ("partition follower", "kill leader"),
    ("kill leader", "kill leader"),
    ("kill follower", "kill leader"),
    ("pause leader", "pause leader"),
    ("partition leader", "kill leader"),
)
#: The second is injected while the first, which only slows the cluster, is active.
OVERLAPS: Final = (
    ("link leader latency=200ms", "kill leader"),
    ("slow-fsync leader delay=200ms", "pause leader"),
)


def ranked_recipes() -> list[tuple[str, recipes.Recipe]]:
    """The recipes of all installed kinds of fault, each with its kind, in the order in which they are tried."""
    found = [
        (kind, replace(recipe, hold=Hold.NONE) if fault.is_instant and CATALOGUE.plugin(kind) else recipe)
        for kind, fault in CATALOGUE.usable().items()
        for recipe in (_default_recipes(kind, fault) if fault.recipes is None else fault.recipes)
    ]
    return sorted(found, key=lambda pair: pair[1].rank)


def _default_recipes(kind: str, fault: Fault) -> list[recipes.Recipe]:
    """For a plugin that declares none. Nothing is known about what its fault does, so the recipe is optional."""
    if not (CATALOGUE.plugin(kind) and fault.hits_members and set(fault.selectors) & set(MEMBER_TARGETS)):
        return []
    options = "".join(f" {option.name}={option.example}" for option in fault.accepts if option.required)
    arguments = "{main}" + options.replace("{", "{{").replace("}", "}}")
    return [recipes.Recipe(arguments, optional="it comes from a plugin", rank=_LAST_RANK)]
