"""The final read of a workload at one node."""

from collections.abc import Callable, Sequence

from swarmproof.users.kv.cluster import Node
from swarmproof.users.kv.final_reads import Reader
from swarmproof.users.store.asking import StoreAnswer
from swarmproof.users.store.client import StoreClient


class NodeReader(Reader):
    """Reads at one node, on a connection of its own."""

    def __init__(
        self,
        client: StoreClient,
        node: Node,
        number: int,
        names: Sequence[str],
        read: Callable[..., StoreAnswer | None],
    ) -> None:
        super().__init__(node, number, names, client)
        self._read_one = read

    def ask(self, key: str) -> StoreAnswer | None:
        answer = self._read_one(self._client, key, node=self._node, traceless=True)
        self.refuses = self._client.was_refused
        return answer if answer is not None and answer.done else None

    def read(self, key: str) -> bool:
        answer = self._read_one(self._client, key, node=self._node, final=True, is_down=not self.is_up)
        return answer is not None and answer.done
