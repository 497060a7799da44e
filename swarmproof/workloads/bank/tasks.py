"""Accounts between which money is moved: together they must always hold the same."""

import random
from collections.abc import Sequence
from typing import TYPE_CHECKING, ClassVar, Final

from swarmproof.users.store.client import StoreClient
from swarmproof.users.store.workloads.base import Workload
from swarmproof.users.store.workloads.final_reads import read_at_all_nodes

if TYPE_CHECKING:
    from swarmproof.users.store.base import StoreBaseUser

MOST_MOVED: Final = 5


class Bank(Workload):
    """The accounts are those that the store has."""

    needs: ClassVar = ("transfer", "balances")
    tasks: ClassVar = {"transfer": 3, "read": 1}

    def __init__(self, user: StoreBaseUser) -> None:
        super().__init__(user)
        self._accounts: list[str] = []

    def transfer(self, client: StoreClient) -> None:
        """Between any two accounts."""
        if len(self._accounts) < 2:
            self.read(client)
            return
        source, target = random.sample(self._accounts, 2)
        client.transfer(source, target, random.randint(1, MOST_MOVED))

    def read(self, client: StoreClient) -> None:
        """All accounts, at any node unless `--reads leader`."""
        answer = client.balances(anywhere=self.anywhere and bool(self._accounts))
        if answer is not None and answer.done:
            self._accounts = list(answer.value)

    def finish(self, client: StoreClient, names: Sequence[str]) -> None:
        """Read the balances at every node."""
        read_at_all_nodes(client, names or ["accounts"], lambda one, _, **where: one.balances(**where))
