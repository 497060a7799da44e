"""When a threshold aborts a load that changes."""

import gevent
import pytest

from swarmproof.load.control.abort_thresholds import AbortWatch
from swarmproof.load.control.ramps import level_at
from swarmproof.load.control.shared_slices import Slices
from swarmproof.load.process.abort_checks import AbortChecks
from swarmproof.records.measurements.latency import LatencyRecorder, LatencyStore
from swarmproof.records.rates import parse_stages, rate_at

S = 10**9


@pytest.mark.parametrize(
    ("rate", "left", "right", "dies_s", "aborted_s"),
    [
        ("0..20 in 20s then 20", "rate", "> 14", 99, None),
        ("0..20 in 20s then 20", "rate", "> 25", 99, 25),
        ("0..20 in 20s then 20", "count over 2s", "> 30", 99, None),
        ("0..20 in 20s then 20", "rate over 2s", "> 14", 30, 31),
        ("0..20 in 20s then 20", "rate over 1s", "< 10", 99, 11),
        ("0..20 in 20s then 20", "p75", "< 1us", 99, 6),
        ("2 for 10s then 4 for 10s then 40", "rate", "> 14", 99, None),
        ("20 for 30s then 40", "rate", "> 14", 10, 14),
        ("20 for 10s then 20..0 in 10s then 0", "rate over 2s", "> 14", 99, None),
    ],
)
def test_a_rate_is_aborted_only_at_a_load_that_should_meet_it(rate, left, right, dies_s, aborted_s):
    stages, watch = parse_stages(rate), AbortWatch({"thresholds": {left: f"{right} abort"}})
    recorder, store, missed = LatencyRecorder(), LatencyStore(), []
    for second in range(40):
        now_ns = (100 + second) * S
        watch.note_level(level_at(stages, second), now_ns)
        if watch.missed(store, now_ns, 100 * S, has_workers=False):
            missed.append(second)
        for _ in range(round(rate_at(stages, second)) if second < dies_s else 0):
            recorder.record("GET /", now_ns, now_ns, now_ns + 10**6)
        store.add(recorder.take())
    assert min(missed, default=None) == aborted_s


@pytest.mark.parametrize(("slow_ms", "is_aborted"), [(1, False), (900, True)])
def test_the_users_run_while_each_name_is_checked(monkeypatch, slow_ms, is_aborted):
    recorder, store, names = LatencyRecorder(), LatencyStore(), 20
    for second in range(101, 110):
        for number in range(names):
            took_ns = (slow_ms if number == names - 1 else 1) * 10**6
            recorder.record(f"GET /{number:02}", second * S, second * S, second * S + took_ns)
    store.add(recorder.take())
    monkeypatch.setattr(Slices, "pause_if_due", lambda _: gevent.sleep(0))  # as if each slice were used up at once
    aborts, turns = [], 0
    checks = AbortChecks(AbortWatch({"thresholds": {"p99{*}": "< 100ms abort"}}), aborts.append)
    checks.start(store, 110 * S, 100 * S, has_workers=False)
    while any(checks._jobs.values()):
        checks.start(store, 110 * S, 100 * S, has_workers=False)  # no second check begins meanwhile
        turns += 1
        gevent.sleep(0)
    assert turns > names
    assert ["GET /19" in missed for missed in aborts] == [True] * is_aborted
