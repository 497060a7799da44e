"""The end of most workloads: read everything at every node. Like `base`, it can be imported without Locust."""

from collections.abc import Sequence
from typing import Protocol, Unpack

lazy from swarmproof.users.store.asking import StoreAnswer, Where
lazy from swarmproof.users.store.client import StoreClient


class Read(Protocol):
    """Reads one list, set, ... with this client: `client.members(name, **where)`."""

    def __call__(self, client: StoreClient, name: str, /, **where: Unpack[Where]) -> StoreAnswer | None: ...


def read_at_all_nodes(client: StoreClient, names: Sequence[str], read: Read) -> None:
    """Read each key in `names` at every node, once replicas have caught up, and record the answers as final reads.

    `read(client, name, **where)` must pass `where` on to `client.ask`, and return its result.
    """
    from swarmproof.users.kv.final_reads import read_with
    from swarmproof.users.store.workloads.reader import NodeReader

    if names:
        nodes = enumerate(client.cluster.nodes, 1)
        read_with([NodeReader(client, node, number, names, read) for number, node in nodes], names, client.reading)
