"""Strongly connected components against reachability, tried out node by node."""

import numpy as np
import pytest

from swarmproof.judge.transactions import components as module
from swarmproof.judge.transactions.components import ALONE, components


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("few", [0, 3000], ids=["rounds over arrays", "one by one"])
def test_components_are_what_reaches_each_other(few: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(module, "_FEW_EDGES", few)
    sizes = set()
    for seed in range(300):
        rng = np.random.default_rng(seed)
        size, edges = int(rng.integers(1, 14)), int(rng.integers(0, 30))
        source, target = rng.integers(0, size, (2, edges)).astype(np.int32)
        source, target = source[source != target], target[source != target]
        found = components(size, source, target, rng.permutation(size))
        reaches = np.eye(size, dtype=np.bool_)
        reaches[source, target] = True
        for node in range(size):
            reaches |= np.outer(reaches[:, node], reaches[node])
        mutual = reaches & reaches.T
        for node in range(size):
            sizes.add(int(mutual[node].sum()))
            if found[node] == ALONE:
                assert mutual[node].sum() == 1
            else:
                assert (mutual[node] == (found == found[node])).all()
    assert len(sizes) > 5


@pytest.mark.further
def test_a_long_chain_and_a_large_circle_are_told_apart() -> None:
    count = 6000
    nodes = np.arange(count, dtype=np.int32)
    assert (components(count, nodes[:-1], nodes[1:], nodes.astype(np.int64)) == ALONE).all()
    assert (components(count, nodes[1:], nodes[:-1], nodes.astype(np.int64)) == ALONE).all()
    circle = components(count, nodes, np.roll(nodes, -1), nodes.astype(np.int64))
    assert (circle == circle[0]).all()
    assert circle[0] != ALONE
