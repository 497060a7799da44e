"""Lost and repeated messages cause neither a duplicate nor a gap."""

import random
from types import SimpleNamespace
from typing import Any

import gevent
import pytest
from gevent.event import AsyncResult

from swarmproof.load.api.numbering import sources


class Node:
    """A runner whose messages are lost or doubled at random. They keep their order, as in ZeroMQ."""

    state, last_heartbeat_timestamp, handle_message = "running", None, None

    def __init__(self, name: str, nodes: dict[str, Node], chance: random.Random) -> None:
        self._name, self._nodes, self._chance = name, nodes, chance
        nodes[name] = self

    def register_message(self, _: str, listener: Any) -> None:
        self.listener = listener

    def send_message(self, _: str, data: Any, client_id: str = "master") -> None:
        for _copy in range(self._chance.choice([0, 1, 1, 2])):
            gevent.spawn(self._nodes[client_id].listener, msg=SimpleNamespace(data=data, node_id=self._name))


@pytest.mark.parametrize("seed", range(5))
def test_each_number_is_given_once(seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sources, "ASK_AGAIN_S", 0.002)
    chance, nodes = random.Random(seed), dict[str, Any]()
    sources.Counters().serve(Node("master", nodes, chance))
    workers = [sources.RemoteCounters(Node(name, nodes, chance)) for name in "abc"]
    given: dict[str, list[int]] = {"user": [], "iteration": []}

    def ask(worker: sources.RemoteCounters) -> None:
        for counter in [*given] * 5:
            worker.assign(counter, number := AsyncResult())
            worker.wait_for(number)
            given[counter].append(number.value)

    gevent.joinall([gevent.spawn(ask, worker) for worker in workers * 4], timeout=60, raise_error=True)
    assert sorted(given["user"]) == sorted(given["iteration"]) == list(range(60))
