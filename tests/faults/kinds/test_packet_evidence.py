"""Which packet counts confirm a fault on several nodes."""

from types import SimpleNamespace as Fake

import pytest

from swarmproof.faults.kinds.packets import PacketEffect, routes_between
from swarmproof.targets.network.packets import Impairment, PacketCounts, Route
from swarmproof.targets.runtime.node import State


@pytest.mark.parametrize(
    ("others", "leader", "down", "busy", "unconfirmed"),
    [
        pytest.param("cde", "c", "", "ca", "b", id="one of two followers"),
        pytest.param("cde", "c", "", "ca bc", "", id="both followers"),
        pytest.param("cde", "c", "b", "ca", "", id="a paused follower"),
        pytest.param("cde", "a", "", "ac", "", id="a follower on the leader's side"),
        pytest.param("cde", "a", "", "bc", "a", id="a silent leader"),
        pytest.param("abc", "a", "", "ac", "b", id="an impaired route to the leader"),
        pytest.param("c", None, "", "ca", "b", id="one of two instances"),
    ],
)
def test_each_selected_node_needs_evidence(others, leader, down, busy, unconfirmed):
    members = [Fake(name=name, process=Fake(state=State.PAUSED if name in down else State.RUNNING)) for name in "ab"]
    cluster = leader and Fake(leader=lambda: Fake(node=leader), member_of=lambda node: Fake(name=node))
    injection = Fake(owner=1, members=members, selector="all", choice=Fake(cluster=cluster, why=""))
    network = Fake(counts=lambda _: {Route(*pair): PacketCounts(dropped=9) for pair in busy.split()})
    effect = PacketEffect(injection, network, dict.fromkeys(routes_between(members, others), Impairment(1.0)), "cut")
    assert [member.name for member in effect.unconfirmed()] == list(unconfirmed)
    assert (effect.evidence() is None) == bool(unconfirmed)
