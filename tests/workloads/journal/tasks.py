from typing import ClassVar

from swarmproof.users.kv.backlog import split_value
from swarmproof.users.store.workloads.base import Workload
from swarmproof.users.store.workloads.final_reads import read_at_all_nodes


class Journal(Workload):
    needs = ("post", "entries")
    tasks: ClassVar = {"post": 1}
    split = staticmethod(split_value)

    def post(self, client):
        name, entry = f"{self.user.keys.prefix}/journal", self.new_number()
        client.ask("journal", "post", name, entry, lambda store: store.post(name, entry))

    def finish(self, client, names):
        read_at_all_nodes(client, names, read)


def read(client, name, **where):
    return client.ask("journal", "list", name, None, lambda store: store.entries(name), reads=True, **where)
