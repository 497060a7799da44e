"""What can be done to a link, one file for each toxic: how it is written, and what it does to the bytes."""

from swarmproof.targets.network.proxy.toxics.kind import Direction, Toxic, ToxicMistake
from swarmproof.targets.network.proxy.toxics.table import TOXICS, hits_of, is_silent, needs_frames
from swarmproof.targets.network.proxy.toxics.values import parse_bytes
from swarmproof.targets.network.proxy.toxics.written import DIRECTIONS, merge_toxics, parse_toxic, parse_toxics

__all__ = [
    "DIRECTIONS",
    "TOXICS",
    "Direction",
    "Toxic",
    "ToxicMistake",
    "hits_of",
    "is_silent",
    "merge_toxics",
    "needs_frames",
    "parse_bytes",
    "parse_toxic",
    "parse_toxics",
]
