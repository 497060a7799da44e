"""The booking service of tests/npm/seats.js, and a user for each of its libraries."""

import contextlib
from collections import Counter

import gevent

from swarmproof import GraphQLWebSocketUser, JsonRpcUser, MsgpackRpcUser, SocketIOUser
from tests.support.components import NPM_DIRECTORY, require_npm_peers
from tests.support.processes import Process

TOKEN = "open-sesame"
_DOCUMENTS = {
    "login": "mutation($a: String!) { login(token: $a) }",
    "add": "query($a: Int!, $b: Int!) { add(a: $a, b: $b) }",
    "seats.book": "mutation($a: String!) { book(ref: $a) }",
    "seats.list": "{ list }",
}


class Guest:
    def on_connect(self):
        self.call(self.client, "login", TOKEN)

    @staticmethod
    def call(client, method, *params):
        return client.call(method, params)

    @classmethod
    def watch(cls, client, position):
        cls.call(client, "seats.watch", position)
        return (ref for (ref,) in client.pushes("booked"))


class JsonGuest(Guest, JsonRpcUser):
    abstract = True
    scheme = "ws"


class MsgpackGuest(Guest, MsgpackRpcUser):
    abstract = True
    scheme = "tcp"


class SocketIOGuest(Guest, SocketIOUser):
    abstract = True
    scheme = "http"
    namespaces = ("/admin",)

    def auth(self):
        return {"token": TOKEN}

    @staticmethod
    def call(client, method, *params):
        return client.call(method, *params)


class GraphQLGuest(Guest, GraphQLWebSocketUser):
    abstract = True
    scheme = "ws"

    def connection_params(self):
        return {"token": TOKEN}

    @staticmethod
    def call(client, method, *params):
        data = client.call(_DOCUMENTS[method], dict(zip("ab", params, strict=False)), name=method)
        return data and data[method.removeprefix("seats.")]

    @classmethod
    def watch(cls, client, position):
        results = client.subscribe("subscription($a: Int!) { booked(from: $a) }", {"a": position})
        return (data["booked"] for data in results)


GUESTS = {
    "rpc-websockets": JsonGuest,
    "msgpack-rpc-lite": MsgpackGuest,
    "socket.io": SocketIOGuest,
    "graphql-ws": GraphQLGuest,
}


class Service:
    def __init__(self, library, directory, bug="none"):
        self.library, self.directory, self.bug = library, directory, bug
        self.port = 0

    def command(self, port):
        script = NPM_DIRECTORY / "seats.js"
        return list(map(str, [require_npm_peers(), script, self.library, port, self.directory, self.bug]))

    @contextlib.contextmanager
    def running(self):
        """Start it, on its previous port if it had one, and kill it afterwards."""
        with contextlib.closing(Process(self.command(self.port))) as process:
            self.port = int(process.read_line().split()[1])
            self.url = f"{GUESTS[self.library].scheme}://127.0.0.1:{self.port}"
            yield self

    def calls(self):
        return Counter((self.directory / "calls").read_text().splitlines())

    def booked(self):
        return (self.directory / "seats").read_text().splitlines()


def receive_until(condition):
    """Run the event loop until the condition holds."""
    with gevent.Timeout(20, AssertionError("the condition never held")):
        while not condition():
            gevent.sleep(0.01)


def time_out(client, caller):
    """Let the waiting requests time out now, and return the result of the greenlet `caller`.

    On a stalled machine, a short timeout would also hit the requests that the server answers.
    """
    connection = client.connection
    timeout_ns, connection.timeout_ns = connection.timeout_ns, 0
    try:
        connection._start_timer(0)
        return caller.get(timeout=20)
    finally:
        connection.timeout_ns = timeout_ns
