"""The replay must not damage what it repeats."""

from contextlib import closing

import msgpack
import zmq

from benchmarks import replayed_workers
from benchmarks.replayed_workers import HOST_NAME, Replay
from tests.support.processes import wait_until


def test_the_last_report_does_not_overtake_a_delayed_one(monkeypatch):
    monkeypatch.setitem(replayed_workers.SPREAD_S, "stats", 0.4)
    with zmq.Context() as context, context.socket(zmq.ROUTER) as master, context.socket(zmq.DEALER) as worker:
        received = {}

        def has_all():
            replay.step()
            while master.poll(0):
                copy, message = master.recv_multipart()
                received.setdefault(copy, []).append(msgpack.loads(message)[1]["user_count"])
            return sum(map(len, received.values())) == 6

        with closing(Replay(master.bind_to_random_port("tcp://127.0.0.1"), 3)) as replay:
            worker.identity, worker.linger = HOST_NAME, 0
            worker.connect(f"tcp://127.0.0.1:{replay.port}")
            for users in (4, 0):
                worker.send(msgpack.dumps(("stats", {"user_count": users}, HOST_NAME.decode())))
            wait_until(has_all, "both reports of each copy")
    assert list(received.values()) == [[4, 0]] * 3
