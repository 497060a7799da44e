"""Transactions that append numbers to lists and read them: what was read tells the order of all writes.

The store appends by itself (`transaction` in swarmproof/targets/stores/store.py). Who reads a list and writes it back
loses updates at read committed, and rightly.
"""

import random
from collections.abc import Sequence
from typing import Any, ClassVar, Final

from swarmproof.users.kv.backlog import split_transaction
from swarmproof.users.store.client import StoreClient
from swarmproof.users.store.steps import APPEND, READ
from swarmproof.users.store.workloads.base import Workload
from swarmproof.users.store.workloads.final_reads import read_at_all_nodes

MOST_STEPS: Final = 4
#: A list that has grown so long is left for the next: reads of it cost more and tell no more.
LONG: Final = 100


class ListAppend(Workload):
    """Of `--keys` half are lists, which all users share."""

    needs: ClassVar = ("transaction",)
    tasks: ClassVar = {"append_and_read": 3, "read": 1}
    split = staticmethod(split_transaction)

    def append_and_read(self, client: StoreClient) -> None:
        """Appends go to the lists in one order, so that no two transactions wait for each other."""
        keys = [self.user.keys.append_key() for _ in range(random.randint(1, MOST_STEPS))]
        appends = sorted(random.sample(range(len(keys)), random.randint(1, len(keys))))
        written = iter(sorted(keys[place] for place in appends))
        steps = [
            [APPEND, next(written), self.new_number()] if place in appends else [READ, key, None]
            for place, key in enumerate(keys)
        ]
        self._do(client, steps)

    def read(self, client: StoreClient) -> None:
        """Several lists, at any node unless `--reads leader`."""
        keys = {self.user.keys.append_key() for _ in range(random.randint(2, MOST_STEPS))}
        self._do(client, [[READ, key, None] for key in keys], anywhere=self.anywhere)

    def _do(self, client: StoreClient, steps: list[list[Any]], *, anywhere: bool = False) -> None:
        answer = client.transaction(steps, anywhere=anywhere)
        for what, key, value in answer.value if answer is not None and answer.done else ():
            if what == READ and len(value) >= LONG:
                self.user.keys.retire(key)

    def finish(self, client: StoreClient, names: Sequence[str]) -> None:
        """Read every list at every node."""
        read_at_all_nodes(client, names, lambda one, key, **where: one.transaction([[READ, key, None]], **where))
