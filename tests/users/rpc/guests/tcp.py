"""A user of JSON-RPC over TCP, and its violations."""

from swarmproof import JsonRpcUser
from swarmproof.load.tracking.recorder import recorder


class Guest(JsonRpcUser):
    abstract = True
    password = "right"

    def on_connect(self):
        self.session = self.client.call("login", [self.password])


def violations():
    return [example.kind for example in recorder.violations.examples]
