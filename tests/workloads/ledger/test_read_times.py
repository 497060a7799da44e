"""A read that is dated too late could look stale."""

import time

import gevent
from locust.event import Events

from swarmproof.workloads.ledger import read_times


def test_a_delay_between_the_two_clocks_does_not_make_a_read_later(monkeypatch):
    class SlowTime(float):
        def __rsub__(self, now_s):
            time.sleep(0.05)
            return now_s - float(self)

    def read():
        start_s, started_ns = SlowTime(time.time()), time.monotonic_ns()
        events.request.fire(request_type="GET", name="/a", response_time=1, response_length=0, start_time=start_s)
        began_ns, name = read_times.read_began("orders", "1")
        assert name == "GET /a"
        assert 0 < began_ns <= started_ns

    monkeypatch.setattr(read_times, "events", events := Events())
    read_times.follow_requests.__wrapped__()
    gevent.spawn(read).get()
