"""Whom a fault means where there are several clusters: never silently the first."""

from types import SimpleNamespace

import pytest

from swarmproof.faults.schedule import FaultMistake, parse_fault
from swarmproof.faults.selection import candidates, hit_by, split_target
from swarmproof.systems.raft.target import RaftTarget
from swarmproof.targets.cluster import node_names
from swarmproof.targets.runtime.errors import NoSuchTarget


class _Named(RaftTarget):
    """A cluster that is never started."""

    def __init__(self, name: str) -> None:
        self.name = name
        self._members = []


def _with_nodes(name: str, count: int) -> RaftTarget:
    cluster = _Named(name)
    cluster._members = [SimpleNamespace(name=node) for node in node_names(name, count)]  # type: ignore[misc]
    return cluster


BOTH = [_Named("red"), _Named("blue")]


@pytest.mark.parametrize("word", ["leader", "follower", "majority", "halves", "bridge", "all"])
def test_among_several_clusters_one_must_be_named(word: str) -> None:
    with pytest.raises(NoSuchTarget) as refused:
        hit_by(word, BOTH)
    assert f"{word} of red, {word} of blue" in str(refused.value)
    hit_by(f"{word} of blue", BOTH)
    hit_by(word, BOTH[:1])


def test_a_cluster_that_is_not_there_is_told_with_those_that_are() -> None:
    with pytest.raises(NoSuchTarget, match=r"'green'.*leader of red, leader of blue"):
        hit_by("leader of green", BOTH)
    with pytest.raises(NoSuchTarget, match="requires a cluster"):
        hit_by("leader of green", [])


def test_node_two_is_that_of_the_cluster_that_has_one() -> None:
    red, blue = _with_nodes("red", 3), _with_nodes("blue", 5)
    assert candidates([red], "node 2") == [red.members[1]]
    assert candidates([red, blue], "n4") == [blue.members[3]]
    assert candidates([red, blue], "node 2 of red") == [red.members[1]]
    assert candidates([red, blue], "blue-n1") == [blue.members[0]]
    with pytest.raises(NoSuchTarget, match="n2 of red, n2 of blue"):
        candidates([red, blue], "node 2")
    with pytest.raises(NoSuchTarget, match="red has no n4; its nodes are: red-n1, red-n2, red-n3"):
        candidates([red, blue], "node 4 of red")


def test_a_name_is_split_from_its_selector_and_other_names_are_left_alone() -> None:
    assert split_target("leader  of red") == ("leader", "red")
    assert split_target("node 2") == ("n2", None)
    assert split_target("leader-of-red") == ("leader-of-red", None)


def test_a_fault_on_the_command_line_names_a_cluster() -> None:
    spec = parse_fault("kill leader of red @10s restart 5s")
    assert (spec.target, spec.at_s, spec.heal_after_s) == ("leader of red", 10.0, 5.0)
    with pytest.raises(FaultMistake, match="'halves of red'"):
        parse_fault("kill halves of red @10s")
