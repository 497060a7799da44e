"""How `explore` tries a kind of fault. Each kind lists its recipes in its attribute `recipes`."""

from dataclasses import KW_ONLY, dataclass
from enum import Enum
from string import Formatter
from typing import Final

PLACEHOLDERS: Final = (
    *("main", "name", "several", "leader", "follower", "majority"),
    *("bridge", "halves", "parent", "companion", "caller", "http_caller"),
)

# Reasons why a correct system need not survive a fault.
ALL_DOWN: Final = "it takes down all nodes or instances"
MAJORITY_DOWN: Final = "it takes down a majority"
BROKEN_DISK: Final = "it breaks the disk"


class Hold(Enum):
    """How long `explore` keeps a fault active before healing it."""

    #: Until another node has taken over, and clients have timed out: 5 s at first, then by the measured failover.
    FAILOVER = "failover"
    #: 0.2 s, so that the process is back before another node has replaced it.
    BRIEF = "brief"
    #: The fault ends by itself.
    NONE = "none"


@dataclass(frozen=True)
class Recipe:
    """One way in which `explore` injects a fault into each service of a plan: `Recipe("{main} files=3")`."""

    #: The words that follow the kind in `--fault`, without times: a placeholder for the target, then options.
    #: `{main}` is a cluster's leader, or else the first node or instance; `{name}` is the service's name; `{several}`
    #: is all its nodes if it has more than one. `{leader}`, `{follower}`, `{majority}`, `{bridge}` and `{halves}` are
    #: those selectors. `{parent}` is a process with children, `{companion}` a helper such as a Sentinel, and `{caller}`
    #: each service that has its address; `{http_caller}` only if they speak HTTP. A service for which a placeholder
    #: has no value is skipped.
    arguments: str = "{main}"
    #: How long the fault lasts. An instant fault has no duration, whatever this says.
    hold: Hold = Hold.FAILOVER
    _: KW_ONLY
    #: Why a correct system need not survive it. With a reason, only `explore --all-faults` tries it.
    optional: str = ""
    #: Lower ranks are tried first. Built-in recipes have 10 to 250, and optional ones 510 to 590.
    rank: int = 400

    def __post_init__(self) -> None:
        if not (isinstance(self.hold, Hold) and isinstance(self.rank, int) and isinstance(self.optional, str)):
            raise TypeError("a recipe's hold must be a Hold, its rank an integer, and optional a text")
        names = {name for _, name, _, _ in Formatter().parse(self.arguments) if name is not None}
        if not names or not names.issubset(PLACEHOLDERS):
            known = ", ".join(f"{{{name}}}" for name in PLACEHOLDERS)
            raise ValueError(f"the recipe {self.arguments!r} must name its target with a placeholder: {known}")
