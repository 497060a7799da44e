"""Counters are incremented and read: the sum must be that of all increments."""

import math
from collections.abc import Sequence
from typing import Any, ClassVar

from swarmproof.users.kv.backlog import Split, Write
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

    @staticmethod
    def split(writes: Sequence[Write], value: Any) -> Split:
        """Increments cannot be told apart: assume that the latest are the missing ones."""
        if not isinstance(value, int | float):
            return (), ()
        acknowledged = [write for write in writes if write.return_ns < math.inf]
        doubtful = [write.value for write in writes if write.return_ns == math.inf]
        total, applied = sum(write.value for write in acknowledged), len(acknowledged)
        if any(write.value < 0 for write in writes):
            possible = sum(min(by, 0) for by in doubtful) <= value - total <= sum(max(by, 0) for by in doubtful)
            return (), () if possible else acknowledged[-1:]
        while applied and total > value:
            applied -= 1
            total -= acknowledged[applied].value
        return acknowledged[: max(applied - len(doubtful), 0)], acknowledged[applied:]
