"""Listeners that take their time over each message. case.json chooses their client, and how long each one takes."""

import json
import time
from contextlib import closing, suppress
from pathlib import Path

import locust

import swarmproof

CASE = json.loads(Path("case.json").read_text())
READERS = enumerate(CASE["pauses_s"])


def pushes(user):
    user.work_on(user.client.pushes())


def library(user):
    with closing(user.client.connect(user.host, timeout=20)) as connection:
        user.work_on(iter(connection.recv, ""))


def events(user):
    with user.client.get(f"/{user.name}", name="/ticks", stream=True, catch_response=True) as response:
        user.work_on(response.iter_events())


def lines(user):
    with user.client.get(f"/{user.name}", name="/ticks", stream=True, catch_response=True) as response:
        if hasattr(response, "iter_lines"):
            user.work_on(filter(None, response.iter_lines()))
        else:
            user.work_on(filter(bytes.strip, iter(lambda: response.stream.readline(b"\n"), b"")))


def messages(user):
    user.work_on(user.channel.unary_stream("/Feed/Ticks")(user.name.encode()))


CLIENTS = {
    "rpc": ("JsonRpcUser", pushes),
    "messages": ("WebSocketMessagesUser", pushes),
    "library": ("WebSocketClientUser", library),
    "grpc": ("GrpcUser", messages),
    "our-events": ("FastHttpUser", events),
    "our-lines": ("FastHttpUser", lines),
    "requests-events": (locust.HttpUser, events),
    "requests-lines": (locust.HttpUser, lines),
    "stock-events": (locust.FastHttpUser, events),
    "stock-lines": (locust.FastHttpUser, lines),
}
base, read = CLIENTS[CASE["client"]]


class Listener(getattr(swarmproof, base) if isinstance(base, str) else base):
    has_ids = False
    fixed_count = len(CASE["pauses_s"])
    wait_time = locust.constant(0.2)

    def __init__(self, environment):
        number, self.pause_s = next(READERS)
        self.name = f"user-{number}"
        if self.host.startswith("ws:"):
            self.host += f"/{self.name}"
        super().__init__(environment)

    def reply_to(self, received):
        return False

    @locust.task
    def listen(self):
        with suppress(Exception):
            read(self)

    def work_on(self, messages):
        for _ in messages:
            time.sleep(self.pause_s)


del base
