"""Counters are incremented and read: the sum must be that of all increments."""

from collections.abc import Sequence
from typing import ClassVar

from swarmproof.users.store.client import StoreClient
from swarmproof.users.store.workloads.base import Workload
from swarmproof.users.store.workloads.final_reads import read_at_all_nodes


class Counter(Workload):
    """Of `--keys` half are counters, which all users share."""

    needs: ClassVar = ("increment", "count")
    tasks: ClassVar = {"increment": 3, "read": 1}

    def increment(self, client: StoreClient) -> None:
        """By one."""
        client.increment(self.user.keys.register_key())

    def read(self, client: StoreClient) -> None:
        """At any node unless `--reads leader`."""
        client.count(self.user.keys.register_key(), anywhere=self.anywhere)

    def finish(self, client: StoreClient, names: Sequence[str]) -> None:
        """Read every counter at every node."""
        read_at_all_nodes(client, names, StoreClient.count)
