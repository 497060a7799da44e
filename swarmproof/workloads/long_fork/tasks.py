"""Long fork: each user counts in a register of its own, and whoever reads several of them sees a moment.

Two reads of which each shows something newer than the other saw the writes in different orders.
"""

from collections.abc import Sequence
from typing import TYPE_CHECKING, ClassVar, Final

from swarmproof.users.kv.backlog import split_transaction
from swarmproof.users.store.client import StoreClient
from swarmproof.users.store.steps import READ, WRITE
from swarmproof.users.store.workloads.base import Workload
from swarmproof.users.store.workloads.final_reads import read_at_all_nodes
from swarmproof.workloads.long_fork import NAME

if TYPE_CHECKING:
    from swarmproof.users.store.base import StoreBaseUser

#: So many users count side by side, and read what all of them have.
GROUP: Final = 8


class LongFork(Workload):
    """Groups are of the users of one process."""

    needs: ClassVar = ("transaction",)
    tasks: ClassVar = {"write": 1, "read": 1}
    split = staticmethod(split_transaction)
    #: By run the registers of each group.
    _groups: ClassVar[dict[str, list[list[str]]]] = {}

    def __init__(self, user: StoreBaseUser) -> None:
        super().__init__(user)
        groups = self._groups.setdefault(user.keys.prefix, [])
        if not groups or len(groups[-1]) == GROUP:
            groups.append([])
        self._group = groups[-1]
        self._place = len(self._group)
        self._group.append(self._new_register())
        self._written = 0

    def write(self, client: StoreClient) -> None:
        """Count on. After a write without an answer, which may still come, the user takes another register.

        It reads the count that it replaces: otherwise the next write would hide a lost one.
        """
        self._written += 1
        key = self._group[self._place]
        if client.transaction([[READ, key, None], [WRITE, key, self._written]], lists=False, model=NAME) is None:
            self._group[self._place] = self._new_register()
            self._written = 0

    def read(self, client: StoreClient) -> None:
        """The whole group in one transaction, at any node unless `--reads leader`."""
        steps = [[READ, key, None] for key in self._group]
        client.transaction(steps, lists=False, model=NAME, anywhere=self.anywhere)

    def finish(self, client: StoreClient, names: Sequence[str]) -> None:
        """Read every register at every node."""
        read_at_all_nodes(
            client,
            names,
            lambda one, key, **where: one.transaction([[READ, key, None]], lists=False, model=NAME, **where),
        )

    def _new_register(self) -> str:
        return f"{self.user.keys.prefix}/f{self.new_number()}"
