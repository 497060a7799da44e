"""Users of a store of one's own: a class with the store's client library, and nothing else.

    class Orders(StoreUser):
        refusals = (redis.ReadOnlyError,)

        def connect(self, node):
            return redis.Redis(node.host, node.port)

        def get(self, key):
            return self.connection.get(key)

        def put(self, key, value):
            self.connection.set(key, value)

These methods run on a copy of the user for each connection, whose `connection` is what `connect` returned. Tasks use
`self.client`, which writes down what it does: `self.client.put(key, value)`. Without tasks of its own a class does what
`--mix` says, of the operations that it has.
"""

import copy
from collections.abc import Collection
from typing import Any, cast

from swarmproof.client.base import BaseClient
from swarmproof.core.network.addresses import Host
from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.targets.stores.store import Store
from swarmproof.users.store.asyncio_loop import on_asyncio_thread
from swarmproof.users.store.base import StoreBaseUser
from swarmproof.users.store.client import StoreClient
from swarmproof.users.store.workloads import workload_methods


class StoreUser(Store, StoreBaseUser):
    """An abstract user for your own store. It records every operation in a history, which the verdict checks.

    Define `connect(node)`, `get(key)`, and those of `put`, `append`, `cas` and `delete` that the store has. These
    methods use `self.connection`, the result of `connect`. List the exceptions that mean "certainly not applied" in
    `refusals`; after any other, the outcome of a write is unknown. `host` lists all nodes.

    Without tasks, the class runs `--mix` or `--workload`. Tasks of your own must go through `self.client`, as in
    `self.client.put(key, value)`, to be recorded.
    """

    abstract = True
    client: StoreClient

    @classmethod
    def operations_at(cls, target: Host) -> Collection[str]:
        if cls.connect is Store.connect:
            raise LocalProtocolError(f"{cls.__name__} has no connect(node), which returns a connection to one node")
        offered = cls.offered()
        if "get" not in offered and (offered or not cls.methods_at(target)):
            raise LocalProtocolError(f"{cls.__name__} has no get(key): nothing that is written could be checked")
        return offered

    @classmethod
    def methods_at(cls, target: Host) -> Collection[str]:
        return workload_methods(cls)

    def _make_client(self, target: Host) -> BaseClient:
        return StoreClient(self, target, self.access(target, _copy_of))


def _copy_of(user: StoreUser) -> Store:
    """The user as its own methods see it on one connection."""
    store = copy.copy(user)
    store.client = cast(StoreClient, _NotHere(type(user).__name__))
    return on_asyncio_thread(store)


class _NotHere:
    """In the place of `self.client`, which would call itself for ever."""

    def __init__(self, name: str) -> None:
        self._name = name

    def __getattr__(self, name: str) -> Any:
        raise TypeError(f"the store methods of {self._name} must use self.connection, not self.client")
