"""Toxics as people write them: `latency=50ms±10ms`, `up:bandwidth=100KB/s`, `reset=mid`.

Without `up:` or `down:` one works on replies, as Toxiproxy's do, and one that silences or ends connections on both
directions.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from swarmproof.targets.network.proxy.toxics.http import REPLACE, STATUS
from swarmproof.targets.network.proxy.toxics.kind import Direction, Kind, Toxic, ToxicMistake
from swarmproof.targets.network.proxy.toxics.table import TOXICS

DIRECTIONS: Final[Sequence[Direction]] = ("up", "down")


def parse_toxics(texts: Iterable[str], default: Direction = "down") -> tuple[Toxic, ...]:
    """Toxics of a link; a kind stands at most once in each direction. Errors: ToxicMistake."""
    found: dict[tuple[str, Direction], Toxic] = {}
    for text in texts:
        for toxic in parse_toxic(text, default):
            place = (toxic.kind, toxic.direction)
            if place in found:
                raise ToxicMistake(f"{toxic.kind} appears twice for the direction {toxic.direction}; give it once")
            found[place] = toxic
    return tuple(found.values())


def merge_toxics(texts: Iterable[str]) -> tuple[Toxic, ...]:
    """Toxics that several faults have put on one link: of a kind, the last one counts. Errors: ToxicMistake."""
    found = {(toxic.kind, toxic.direction): toxic for text in texts for toxic in parse_toxic(text)}
    return tuple(found.values())


def parse_toxic(text: str, default: Direction = "down", kinds: Mapping[str, type[Kind]] = TOXICS) -> list[Toxic]:
    """`latency=50ms±10ms` as one Toxic, or two when it works in both directions. Errors: ToxicMistake."""
    words = text.strip()
    directions: Sequence[Direction] | None = None
    prefix, colon, rest = words.partition(":")
    if colon and prefix.lower() in ("up", "down", "both"):
        directions = DIRECTIONS if prefix.lower() == "both" else (("up",) if prefix.lower() == "up" else ("down",))
        words = rest
    name, equals, value = words.partition("=")
    kind = name.strip().lower().replace("-", "_")
    if kind not in kinds:
        raise ToxicMistake(f"there is no toxic {name.strip()!r}; there are: {', '.join((*kinds, STATUS, REPLACE))}")
    found = kinds[kind]
    value = value.strip()
    if not value and (found.needs_value or equals):
        raise ToxicMistake(f"{kind} needs a value; write it like {found.example}")
    try:
        toxic = found.read(value) if value else Toxic(kind, "down")
    except ValueError as error:
        raise ToxicMistake(f"{text.strip()!r} is invalid: {error}; write it like {found.example}") from error
    if directions is None:
        # A drop of a share of the frames is about replies; a drop of everything about the connection.
        whole = found.mode(toxic) != "carry" or found.ends_after(toxic) is not None
        directions = DIRECTIONS if whole else (default,)
    return [toxic._replace(direction=direction) for direction in directions]
