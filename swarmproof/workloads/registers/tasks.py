"""Transactions that read and write registers, as `rw-register`: each write has a number that no other has.

A transaction reads every register that it writes. That tells what each write replaced, so a lost write shows even after
the register has been overwritten. Unlike lists, registers need no store that appends.
"""

import random
from collections.abc import Sequence
from typing import ClassVar, Final

from swarmproof.users.kv.backlog import split_transaction
from swarmproof.users.store.client import StoreClient
from swarmproof.users.store.steps import READ, WRITE
from swarmproof.users.store.workloads.base import Workload
from swarmproof.users.store.workloads.final_reads import read_at_all_nodes

MOST_STEPS: Final = 3


class Registers(Workload):
    """Of `--keys` half are registers, which all users share."""

    needs: ClassVar = ("transaction",)
    tasks: ClassVar = {"read_and_write": 3, "read": 1}
    split = staticmethod(split_transaction)

    def read_and_write(self, client: StoreClient) -> None:
        """Read some, then write some of them, in one order, so that no two wait for each other."""
        written = self._some()
        read = sorted({*written, *self._some()})
        steps = [[READ, key, None] for key in read] + [[WRITE, key, self.new_number()] for key in written]
        client.transaction(steps, lists=False)

    def read(self, client: StoreClient) -> None:
        """Several, at any node unless `--reads leader`."""
        client.transaction([[READ, key, None] for key in self._some()], lists=False, anywhere=self.anywhere)

    def _some(self) -> list[str]:
        return sorted({self.user.keys.register_key() for _ in range(random.randint(1, MOST_STEPS))})

    def finish(self, client: StoreClient, names: Sequence[str]) -> None:
        """Read every register at every node."""
        read_at_all_nodes(
            client, names, lambda one, key, **where: one.transaction([[READ, key, None]], lists=False, **where)
        )
