"""Places the boxes and arrows of a directed graph in layers, so that no box or label covers another.

Each arrow has a point of its own in every layer that it crosses, and its label at the first of them. An arrow that
closes a cycle runs against the layers.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from statistics import fmean
from typing import Final, NamedTuple

from swarmproof.records.hops import Hop

#: Pixels between the layers, within one, and around the drawing.
_LAYER_GAP, _GAP, _MARGIN = 24, 14, 6
#: A wider drawing is turned to run from left to right, if that is narrower.
_WIDE: Final = 760
_SWEEPS: Final = 4


class MapSize(NamedTuple):
    width: float
    height: float


class MapPoint(NamedTuple):
    x: float
    y: float


@dataclass(frozen=True)
class MapPlacement:
    size: MapSize
    #: The centres of the boxes and of the labels.
    boxes: Mapping[str, MapPoint]
    labels: Mapping[Hop, MapPoint]
    #: From the caller to the callee: a start, and then two control points and an end for each cubic curve.
    arrows: Mapping[Hop, Sequence[MapPoint]]


@dataclass(eq=False)
class _LayerItem:
    """A box, a label, or the point at which an arrow crosses a layer. `breadth` is its size within the layer."""

    layer: int
    breadth: float = 0.0
    depth: float = 0.0
    across: float = 0.0
    along: float = 0.0
    above: list[_LayerItem] = field(default_factory=list)
    below: list[_LayerItem] = field(default_factory=list)


def place(boxes: Mapping[str, MapSize], labels: Mapping[Hop, MapSize]) -> MapPlacement:
    """The first box is at the top or the left. `labels` has every arrow, and none may lead from a box to itself."""
    layers = _layers(list(boxes), list(labels))
    downward = _placed(boxes, labels, layers, is_turned=False)
    if downward.size.width <= _WIDE:
        return downward
    return min(downward, _placed(boxes, labels, layers, is_turned=True), key=lambda one: one.size.width)


def _layers(names: Sequence[str], hops: Sequence[Hop]) -> dict[str, int]:
    """Number the boxes so that both ends of an arrow differ, and only those that close a cycle lead upward."""
    finished: list[str] = []
    seen: set[str] = set()

    def visit(name: str) -> None:
        seen.add(name)
        for hop in hops:
            if hop.caller == name and hop.callee not in seen:
                visit(hop.callee)
        finished.append(name)

    called = {hop.callee for hop in hops}
    for name in sorted(names, key=called.__contains__):
        if name not in seen:
            visit(name)
    order = finished[::-1]
    edges = [sorted(hop, key=order.index) for hop in hops]
    layers: dict[str, int] = {}
    for name in order:
        layers[name] = max((layers[upper] + 1 for upper, lower in edges if lower == name), default=0)
    last = max(layers.values(), default=0)
    for name in names[1:]:
        if name not in called:  # such as a worker, which belongs just above what it calls
            layers[name] = min((layers[lower] - 1 for upper, lower in edges if upper == name), default=last + 1)
    return layers


def _placed(
    boxes: Mapping[str, MapSize], labels: Mapping[Hop, MapSize], numbers: Mapping[str, int], *, is_turned: bool
) -> MapPlacement:
    def item(layer: int, size: MapSize) -> _LayerItem:
        return _LayerItem(layer, *(size[::-1] if is_turned else size))

    def point(across: float, along: float) -> MapPoint:
        return MapPoint(along, across) if is_turned else MapPoint(across, along)

    items = {name: item(2 * numbers[name], size) for name, size in boxes.items()}
    chains: dict[Hop, list[_LayerItem]] = {}
    for hop, size in labels.items():
        upper, lower = sorted((items[name] for name in hop), key=lambda one: one.layer)
        chains[hop] = [upper, item(upper.layer + 1, size), *map(_LayerItem, range(upper.layer + 2, lower.layer)), lower]
        for first, second in pairwise(chains[hop]):
            first.below.append(second)
            second.above.append(first)
    by_layer: dict[int, list[_LayerItem]] = defaultdict(list)
    everything = [*items.values(), *(one for chain in chains.values() for one in chain[1:-1])]
    for one in sorted(everything, key=lambda one: one.layer):
        by_layer[one.layer].append(one)
    breadth, depth = _arrange(list(by_layer.values()))
    arrows = {}
    for hop, chain in chains.items():
        points = [point(*one) for one in _curves(chain)]
        arrows[hop] = points if chain[0] is items[hop.caller] else points[::-1]
    return MapPlacement(
        MapSize(*point(breadth, depth)),
        {name: point(one.across, one.along) for name, one in items.items()},
        {hop: point(chain[1].across, chain[1].along) for hop, chain in chains.items()},
        arrows,
    )


def _arrange(layers: Sequence[list[_LayerItem]]) -> tuple[float, float]:
    """Move each item towards its neighbours in turn, which also undoes crossings. Return the breadth and depth."""
    for layer in layers:
        _spread(layer, dict.fromkeys(layer, 0.0))
    for is_downward in [True, False] * _SWEEPS + [True]:
        for layer in layers if is_downward else reversed(layers):
            near = {one: (one.above or one.below) if is_downward else (one.below or one.above) for one in layer}
            _spread(layer, {one: fmean(other.across for other in near[one] or [one]) for one in layer})
    everything = [one for layer in layers for one in layer]
    shift = _MARGIN - min(one.across - one.breadth / 2 for one in everything)
    along = float(_MARGIN)
    for layer in layers:
        # An arrow that goes far sideways needs room to bend.
        sideways = max((abs(one.across + shift - other.across) for one in layer for other in one.above), default=0.0)
        along += min(sideways / 6, 2 * _LAYER_GAP)
        depth = max(one.depth for one in layer)
        for one in layer:
            one.across, one.along = one.across + shift, along + depth / 2
            one.depth = one.depth or depth
        along += depth + _LAYER_GAP
    return max(one.across + one.breadth / 2 for one in everything) + _MARGIN, along - _LAYER_GAP + _MARGIN


def _spread(layer: list[_LayerItem], wanted: Mapping[_LayerItem, float]) -> None:
    """Sort a layer by the wanted places, and put its items as near to them as they fit."""
    layer.sort(key=wanted.__getitem__)
    offsets = [0.0]
    for first, second in pairwise(layer):
        offsets.append(offsets[-1] + (first.breadth + second.breadth) / 2 + _GAP)
    groups: list[list[float]] = []  # neighbours that touch move together
    for one, offset in zip(layer, offsets, strict=True):
        groups.append([wanted[one] - offset])
        while groups[1:] and fmean(groups[-2]) > fmean(groups[-1]):
            groups[-2:] = [groups[-2] + groups[-1]]
    shifts = [shift for group in groups for shift in [fmean(group)] * len(group)]
    for one, offset, shift in zip(layer, offsets, shifts, strict=True):
        one.across = offset + shift


def _curves(chain: Sequence[_LayerItem]) -> list[tuple[float, float]]:
    upper, *between, lower = chain
    stops = [(_port(upper, between[0], upper.below), upper.along + upper.depth / 2)]
    stops += [(one.across, one.along + side * one.depth / 2) for one in between for side in (-1, 1)]
    stops.append((_port(lower, between[-1], lower.above), lower.along - lower.depth / 2))
    points = stops[:1]
    for (from_across, from_along), (across, along) in pairwise(stops):
        middle = (from_along + along) / 2
        points += [(from_across, middle), (across, middle), (across, along)]
    return points


def _port(box: _LayerItem, neighbour: _LayerItem, neighbours: Sequence[_LayerItem]) -> float:
    """The arrows on one side of a box divide that side among them."""
    number = sorted(neighbours, key=lambda one: one.across).index(neighbour) + 1
    return box.across + box.breadth * (number / (len(neighbours) + 1) - 0.5)
