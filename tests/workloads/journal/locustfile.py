"""A store that acknowledges entries 2 and 3 without keeping them."""

from swarmproof import StoreUser
from tests.users.store.small_store import SmallClient


class Forgetful(StoreUser):
    def connect(self, node):
        return SmallClient(node.host, node.port)

    def post(self, name, entry):
        if entry not in (2, 3):
            self.connection.ask("append", name, f"{entry} ")

    def entries(self, name):
        return [int(entry) for entry in (self.connection.ask("get", name) or "").split()]
