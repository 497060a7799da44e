"""The layout of the map, for any graph."""

from itertools import combinations

from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.records.hops import Hop
from swarmproof.report.hops.placing import MapSize, place

SIZES = st.builds(MapSize, st.integers(60, 210), st.integers(29, 70))


def overlap(first, second):
    """Return by how much two boxes, each a centre and a size, overlap on the axis on which it is less."""
    return min((first[1][axis] + second[1][axis]) / 2 - abs(first[0][axis] - second[0][axis]) for axis in (0, 1))


@settings(max_examples=60, deadline=None, derandomize=True)
@given(st.lists(SIZES, min_size=2, max_size=16), st.data())
def test_nothing_overlaps_and_each_arrow_joins_its_boxes(sizes, data):
    boxes = {f"s{number}": size for number, size in enumerate(sizes)}
    hops = st.permutations(list(boxes)).map(lambda names: Hop(*names[:2]))
    labels = data.draw(st.dictionaries(hops, SIZES, min_size=1, max_size=25))
    found = place(boxes, labels)
    placed = [(found.boxes[name], size) for name, size in boxes.items()]
    placed += [(found.labels[hop], size) for hop, size in labels.items()]
    assert all(overlap(*pair) < 0 for pair in combinations(placed, 2))
    for centre, size in placed:
        assert all(size[axis] / 2 <= centre[axis] <= found.size[axis] - size[axis] / 2 for axis in (0, 1))
    for hop, points in found.arrows.items():
        for name, end in zip(hop, (points[0], points[-1]), strict=True):
            assert abs(overlap((found.boxes[name], boxes[name]), (end, (0, 0)))) < 1e-6


def test_a_chain_runs_downward_and_a_wide_fan_to_the_right():
    size = MapSize(120, 30)
    boxes = dict.fromkeys("abcdefghijklmno", size)
    chain = place(dict.fromkeys("abc", size), dict.fromkeys([Hop("a", "b"), Hop("b", "c")], size)).boxes
    assert chain["a"].y < chain["b"].y < chain["c"].y
    fan = place(boxes, {Hop("a", name): size for name in list(boxes)[1:]})
    assert fan.boxes["a"].x < fan.boxes["b"].x == fan.boxes["o"].x
    assert fan.size.width < 700
