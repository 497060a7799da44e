"""All toxics by name: Toxiproxy's, and what a byte stream of frames allows beyond them."""

from collections.abc import Iterable
from typing import Final

from swarmproof.targets.network.proxy.toxics.bandwidth import Bandwidth
from swarmproof.targets.network.proxy.toxics.corrupt import Corrupt
from swarmproof.targets.network.proxy.toxics.drop import Drop
from swarmproof.targets.network.proxy.toxics.duplicate import Duplicate
from swarmproof.targets.network.proxy.toxics.jitter import Jitter
from swarmproof.targets.network.proxy.toxics.kind import Kind, Toxic
from swarmproof.targets.network.proxy.toxics.latency import Latency
from swarmproof.targets.network.proxy.toxics.limit_data import LimitData
from swarmproof.targets.network.proxy.toxics.reorder import Reorder
from swarmproof.targets.network.proxy.toxics.reset import Reset
from swarmproof.targets.network.proxy.toxics.slicer import Slicer
from swarmproof.targets.network.proxy.toxics.stall import Stall
from swarmproof.targets.network.proxy.toxics.swap import Swap
from swarmproof.targets.network.proxy.toxics.timeout import Timeout

#: In this order they act on what passes, whatever the order in which they required.
_KINDS: Final[tuple[type[Kind], ...]] = (
    Latency,
    Jitter,
    Bandwidth,
    Drop,
    Stall,
    Timeout,
    Reset,
    Slicer,
    Corrupt,
    LimitData,
    Duplicate,
    Reorder,
    Swap,
)
TOXICS: Final[dict[str, type[Kind]]] = {kind.name: kind for kind in _KINDS}


def needs_frames(toxics: Iterable[Toxic]) -> bool:
    """Whether any of them must see where frames begin and end."""
    return any(TOXICS.get(toxic.kind, Kind).needs_frames(toxic) for toxic in toxics)


def is_silent(toxic: Toxic) -> bool:
    """Whether nothing is carried with it."""
    return TOXICS.get(toxic.kind, Kind).mode(toxic) != "carry"


def hits_of(direction: str, kind: str) -> str:
    """The name of a link's counter: how often a toxic of that kind really did something in that direction."""
    return f"{direction}_{kind}_hits"
