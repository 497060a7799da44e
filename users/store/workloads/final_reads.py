"""The end of most workloads: read everything at every node, once replicas that are late have caught up."""

from collections.abc import Sequence
from typing import Protocol, Unpack

from swarmproof.users.kv.cluster import Node
from swarmproof.users.kv.final_reads import Reader, read_with
from swarmproof.users.store.asking import Answer, Where
from swarmproof.users.store.client import StoreClient


class Read(Protocol):
    """Reads one list, set, ... with this client: `client.members(name, **where)`."""

    def __call__(self, client: StoreClient, name: str, /, **where: Unpack[Where]) -> Answer | None: ...


def read_at_all_nodes(client: StoreClient, names: Sequence[str], read: Read) -> None:
    """What all nodes answer stands in the events, as `final`."""
    if names:
        readers = [_Reader(client, node, number, names, read) for number, node in enumerate(client.cluster.nodes, 1)]
        read_with(readers, names, client.reading)


class _Reader(Reader):
    """Reads at one node, on a connection of its own."""

    def __init__(self, client: StoreClient, node: Node, number: int, names: Sequence[str], read: Read) -> None:
        super().__init__(node, number, names, client)
        self._read_one = read

    def ask(self, key: str) -> Answer | None:
        answer = self._read_one(self._client, key, node=self._node, traceless=True)
        self.refuses = self._client.was_refused
        return answer if answer is not None and answer.done else None

    def read(self, key: str) -> bool:
        answer = self._read_one(self._client, key, node=self._node, final=True, is_down=not self.is_up)
        return answer is not None and answer.done
