"""The order in which a user tries the nodes of a cluster."""

from swarmproof.client.connections.node_choice import NodeChoice


def test_users_begin_at_successive_nodes() -> None:
    assert [NodeChoice("abc", first).choose() for first in range(4)] == list("abca")


def test_each_node_is_tried_once_before_a_pause() -> None:
    choice = NodeChoice("abc")
    for _ in range(2):
        attempts = [(node := choice.choose(), choice.note_failure(node)) for _ in range(3)]
        assert sorted(node for node, _ in attempts) == list("abc")
        assert [at_once for _, at_once in attempts] == [True, True, False]


def test_a_failed_node_is_avoided_until_the_round_ends() -> None:
    choice = NodeChoice("abc")
    choice.note_failure("a")
    choice.prefer("a")
    assert {choice.choose() for _ in range(4)} == set("bc")
    choice.note_success()
    assert choice.choose() == "a"
