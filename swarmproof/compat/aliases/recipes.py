"""The released table of recipes, each with the whole text of its fault."""

from typing import Final, NamedTuple

from swarmproof.faults.catalogue import CATALOGUE
from swarmproof.faults.recipes import Hold
from swarmproof.running.search.explore.recipes import ranked_recipes


class Recipe(NamedTuple):
    fault: str
    hold: Hold = Hold.FAILOVER
    beyond: str = ""


RECIPES: Final = tuple(
    Recipe(f"{kind} {recipe.arguments}", recipe.hold, recipe.optional)
    for kind, recipe in ranked_recipes()
    if not CATALOGUE.plugin(kind)
)
