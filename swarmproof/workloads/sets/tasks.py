"""Elements are added to sets, and sets are read: whatever was in one must stay there."""

from collections.abc import Sequence
from typing import ClassVar, Final, Unpack

from swarmproof.users.kv.backlog import split_value
from swarmproof.users.store.asking import StoreAnswer, Where
from swarmproof.users.store.client import StoreClient
from swarmproof.users.store.workloads.base import Workload
from swarmproof.users.store.workloads.final_reads import read_at_all_nodes

#: A set that has grown so large is left for the next: reads of it cost more and tell no more.
LARGE: Final = 200


class Sets(Workload):
    """Of `--keys` half are sets, which all users share."""

    needs: ClassVar = ("add", "members")
    tasks: ClassVar = {"add": 3, "read": 1}
    split = staticmethod(split_value)

    def add(self, client: StoreClient) -> None:
        """Each element is added once."""
        client.add(self.user.keys.append_key(), self.new_number())

    def read(self, client: StoreClient) -> None:
        """At any node unless `--reads leader`."""
        name = self.user.keys.append_key()
        answer = client.members(name, anywhere=self.anywhere)
        if answer is not None and answer.done and len(answer.value) >= LARGE:
            self.user.keys.retire(name)

    def finish(self, client: StoreClient, names: Sequence[str]) -> None:
        """Read every set at every node."""
        read_at_all_nodes(client, names, _sorted_members)


def _sorted_members(client: StoreClient, name: str, /, **where: Unpack[Where]) -> StoreAnswer | None:
    """Nodes may list the same set in different orders."""
    answer = client.members(name, **where)
    return StoreAnswer(sorted(answer.value, key=repr)) if answer is not None and answer.done else answer
