"""Before a load: whether any node lets its users in. A wrong password is told then, and not after the whole run."""

from contextlib import closing
from typing import Any

from swarmproof.client.recording.failures import ConnectFailed
from swarmproof.targets.stores.housekeeping import listens
from swarmproof.users.store.client import StoreClient
from swarmproof.users.store.connections import NoAnswer


def why_turned_away(client: StoreClient) -> str:
    """What the nodes say if all of them answer and none that takes writes lets anybody in.

    "" also when one cannot be reached: it may come.
    """
    said = ""
    with closing(client.unrecorded_connections()) as connections:
        for node in client.cluster.nodes:
            try:
                connections.open(node)
            except NoAnswer:
                return ""
            except ConnectFailed as failure:
                endpoint: Any = node.connection
                if not listens(endpoint.host, endpoint.port):
                    return ""
                said = said or f"{node.address} rejects connections: {connections.words_for(failure)}"
            else:
                if not connections.follows(node):
                    return ""
    return said
