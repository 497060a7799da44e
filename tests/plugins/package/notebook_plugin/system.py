import sys
from xmlrpc.client import ServerProxy

from swarmproof.plugins import SimpleCluster, Store


class Notebook(SimpleCluster):
    kind = "notebook"

    def command(self, node):
        return [sys.executable, "-m", "notebook_plugin.server", str(node.port), str(node.data)]


class NotebookStore(Store):
    refusals = (ConnectionRefusedError,)

    def connect(self, node):
        return ServerProxy(f"http://{node.host}:{node.port}")

    def disconnect(self):
        self.connection("close")()

    def get(self, key):
        return self.connection.get(key)

    def put(self, key, value):
        self.connection.put(key, value)

    def post(self, note):
        self.connection.post(str(note))

    def notes(self):
        return [int(note) for note in self.connection.notes()]
