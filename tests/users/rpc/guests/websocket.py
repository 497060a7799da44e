"""A user of calls over WebSocket, and servers for it."""

import contextlib
import json

import gevent
from websockets.exceptions import ConnectionClosed

from swarmproof import WebSocketRpcUser
from swarmproof.load.tracking.recorder import recorder
from tests.users.websocket_users.peers import serving


def violations():
    return sorted(kind for kind, _ in recorder.violations.counts.elements())


def run_until(user, condition):
    life = gevent.spawn(user.run)
    try:
        with gevent.Timeout(30):
            while not condition():
                gevent.sleep(0.005)
    finally:
        life.kill()


def answering(replies):
    def handle(connection):
        with contextlib.suppress(ConnectionClosed):
            for text in connection:
                for reply in replies(json.loads(text)):
                    connection.send(json.dumps(reply))

    return serving(handle)


class Guest(WebSocketRpcUser):
    abstract = True

    def on_connect(self):
        self.client.call("login", ["right"])

    def on_push(self, name, payload):
        return name
