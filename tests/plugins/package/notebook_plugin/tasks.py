from typing import ClassVar

from swarmproof.plugins import Workload, read_at_all_nodes


class Notes(Workload):
    needs = ("post", "notes")
    tasks: ClassVar = {"post": 1}

    def post(self, client):
        note = self.new_number()
        client.ask("notes", "post", f"{self.user.keys.prefix}/book", note, lambda store: store.post(note))

    def finish(self, client, names):
        read_at_all_nodes(client, names, read)


def read(client, name, **where):
    return client.ask("notes", "list", name, None, lambda store: store.notes(), reads=True, **where)
