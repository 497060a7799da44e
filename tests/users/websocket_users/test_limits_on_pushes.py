"""A limit on the waits for pushes must not pass while the last wait, which has no sample, could miss it."""

import itertools
import json
import threading
import time
from collections import Counter
from contextlib import suppress

import pytest
from websockets.exceptions import ConnectionClosed
from websockets.sync.server import serve

from tests.support.real_runs import RealRun

SCRIPT = """
import itertools, time
from locust import task
from swarmproof import GraphQLWebSocketUser, WebSocketClientUser, WebSocketMessagesUser

class Listener(WebSocketMessagesUser):
    fixed_count = 3
    subscriptions = ["listener"]

    def reply_to(self, received):
        return None

    def name_of(self, received):
        return received.split()[0]

    def sent_at(self, received):
        return float(received.split()[1]) if received.startswith("dated") else None

    def on_start(self):
        with self.client.pushes("page") as pages:
            list(itertools.islice(pages, 3))

    @task
    def listen(self):
        self.client.listen(1)

class Library(WebSocketClientUser):
    fixed_count = 1

    @task
    def listen(self):
        connection = self.client.connect()
        connection.send("library")
        while True:
            connection.recv()

class Subscriber(GraphQLWebSocketUser):
    fixed_count = 1

    def on_connect(self):
        self.client.subscribe("subscription { finite }")

    @task
    def listen(self):
        self.client.listen(1)
"""
USERS, LAST_TICK, TICK_S = 5, 20, 0.1
#: These cease in the failing run: for all, before they are regular, for one listener, with `sent_at`, in the library.
CEASING = ["max{tick}", "p90{tick}", "max{early}", "max{single}", "max{dated}", "max{message}"]
#: These cease in both runs: a greeting, pushes that the script has left or the server has ended, and tolerated ones.
ENDING = ["max{hello}", "max{page}", "max{push finite}", "max{batch}"]


class Feed:
    def __init__(self, ceases):
        self.ceases, self.ticks, self._listeners = ceases, Counter(), itertools.count()

    def serve(self, connection):
        with suppress(ConnectionClosed):
            first = connection.recv()
            if "connection_init" in first:
                connection.send(json.dumps({"type": "connection_ack"}))
                stream = json.loads(connection.recv())["id"]
            is_first_listener = first == "listener" and not next(self._listeners)
            for tick in range(3_000):
                if first == "listener":
                    messages = self._for_listener(tick, is_first_listener)
                elif first == "library":
                    messages = ["tick"] * (tick < LAST_TICK or not self.ceases)
                else:
                    event = {"type": "next", "payload": {"data": {}}} if tick < LAST_TICK else {"type": "complete"}
                    messages = [json.dumps(event | {"id": stream})] * (tick <= LAST_TICK)
                for message in messages:
                    connection.send(message)
                self.ticks[connection.id] = tick
                with suppress(TimeoutError):
                    connection.recv(TICK_S)

    def _for_listener(self, tick, is_first):
        counts = {"hello": 1, "page": 3, "batch": 3}
        if self.ceases:
            counts |= {"tick": LAST_TICK, "dated": LAST_TICK, "early": 2} | ({"single": 1} if is_first else {})
        names = ("hello", "page", "batch", "tick", "dated", "early", "single")
        return [f"{name} {time.time()}" for name in names if tick < counts.get(name, tick + 1)]


@pytest.mark.further
@pytest.mark.extended(keep=["healthy", "ceased"])
@pytest.mark.parametrize(
    ("ceases", "how"),
    [
        pytest.param(False, {}, id="healthy"),
        pytest.param(True, {}, id="ceased"),
        pytest.param(False, {"workers": 2}, id="healthy-workers"),
        pytest.param(True, {"workers": 2}, id="ceased-workers"),
        pytest.param(True, {"command": "locust"}, id="ceased-locust"),
    ],
)
def test_a_wait_that_is_open_at_the_end_leaves_a_limit_unknown(tmp_path, ceases, how):
    (tmp_path / "script.py").write_text(SCRIPT)
    feed, limits = Feed(ceases), [f"{left} < 4s" for left in CEASING + ENDING]
    limits[0] += " abort"
    options = [f"--threshold={limit}" for limit in limits] + ["--tolerate=unrecovered{websocket batch}"]
    with (
        serve(feed.serve, "127.0.0.1", 0, select_subprotocol=lambda _, offered: next(iter(offered), None)) as server,
        RealRun(tmp_path) as run,
    ):
        threading.Thread(target=server.serve_forever, daemon=True).start()
        host = f"--host=ws://127.0.0.1:{server.socket.getsockname()[1]}"
        run.start("script.py", host, *options, users=USERS, rate=None, until_stopped=True, **how)
        run.wait_for(lambda: sum(tick > LAST_TICK for tick in list(feed.ticks.values())) >= USERS)
        run.hold(7)
        result = run.stop()
    holds = {row["limit"]: row["holds"] for row in result.check("thresholds")["evidence"]["results"]}
    assert holds == dict(zip(limits, [None if ceases else True] * len(CEASING) + [True] * len(ENDING), strict=True))
    assert result.returncode == (2 if ceases else 0)
