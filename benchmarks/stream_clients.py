"""The clients of `benchmarks.streams`: run by itself it opens bare sockets, and as a locustfile it has our user."""

import json
import os
import time
from pathlib import Path
from typing import Any

import gevent
import gevent.socket
import psutil

STREAMS = int(os.environ.get("STREAMS", "0"))
opened = events = 0


def measure() -> None:
    """Wait until all streams are open, write their cost and exit."""
    process = psutil.Process()
    before_bytes = process.memory_info().rss
    while opened < STREAMS:
        gevent.sleep(0.1)
    gevent.sleep(1.5)
    counted, cpu_s, began_s = events, time.process_time(), time.monotonic()
    gevent.sleep(float(os.environ["SECONDS"]))
    counted, cpu_s, took_s = events - counted, time.process_time() - cpu_s, time.monotonic() - began_s
    cost = cpu_s * 1e6 / counted, (process.memory_info().rss - before_bytes) / 1024 / STREAMS, counted / took_s
    Path(os.environ["RESULT"]).write_text(json.dumps(cost))
    os._exit(0)


def read_bare() -> None:
    global opened, events
    sock = gevent.socket.create_connection(("127.0.0.1", int(os.environ["PORT"])))
    sock.sendall(b"GET /events HTTP/1.1\r\nHost: localhost\r\n\r\n")
    opened += 1
    while data := sock.recv(65_536):
        events += data.count(b"\n\n")


if __name__ == "__main__":
    measuring = gevent.spawn(measure)
    for _ in range(STREAMS):
        gevent.sleep(0)
        gevent.spawn(read_bare)
    measuring.get()
elif STREAMS:
    import locust

    from swarmproof import FastHttpUser
    from swarmproof.fleet import extension  # noqa: F401  (the run is recorded)

    class Listener(FastHttpUser):
        @locust.task
        def listen(self) -> None:
            global opened, events
            response = self.client.get("/events", stream=True)
            opened += 1
            try:
                for _ in response.iter_events():
                    events += 1
            finally:
                os._exit(1)  # no stream ends while the server lives

    def _on_test_start(**_: Any) -> None:
        gevent.spawn(measure)

    locust.events.test_start.add_listener(_on_test_start)
