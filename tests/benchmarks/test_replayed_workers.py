"""The replay must not damage what it repeats."""

from contextlib import closing

import msgpack
import zmq

from benchmarks import replayed_workers
from benchmarks.replayed_workers import HOST_NAME, Replay
from tests.support.processes import wait_until


def replayed(monkeypatch, reports):
    """Return the reports that the master gets from each of three copies."""
    monkeypatch.setitem(replayed_workers.SPREAD_S, "stats", 0.4)
    with zmq.Context() as context, context.socket(zmq.ROUTER) as master, context.socket(zmq.DEALER) as worker:
        received = {}

        def has_all():
            replay.step()
            while master.poll(0):
                copy, message = master.recv_multipart()
                received.setdefault(copy, []).append(msgpack.loads(message)[1])
            return sum(map(len, received.values())) == 3 * len(reports)

        with closing(Replay(master.bind_to_random_port("tcp://127.0.0.1"), 3)) as replay:
            worker.identity, worker.linger = HOST_NAME, 0
            worker.connect(f"tcp://127.0.0.1:{replay.port}")
            for report in reports:
                worker.send(msgpack.dumps(("stats", report, HOST_NAME.decode())))
            wait_until(has_all, "all reports of each copy")
    return received


def test_the_last_report_does_not_overtake_a_delayed_one(monkeypatch):
    reports = [{"user_count": 4}, {"user_count": 0}]
    assert list(replayed(monkeypatch, reports).values()) == [reports] * 3


def test_a_latency_file_keeps_its_content_under_another_name(monkeypatch):
    def report_of(host):
        files = [[f"latency/{host.decode()}", 0, b"<%s>" % HOST_NAME], [f"operations/{host.decode()}", 0, host]]
        return {"user_count": 0, "swarmproof": {"files": files}}

    received = replayed(monkeypatch, [report_of(HOST_NAME)])
    assert received == {host: [report_of(host)] for host in received}
