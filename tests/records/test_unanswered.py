"""A request whose user was stopped: on its way, or unanswered for longer than replies take."""

import numpy as np
from hypothesis import given
from hypothesis import strategies as st

from swarmproof.records.measurements.histogram import Histogram, bucket_indices, lowest_equivalent_us
from swarmproof.records.measurements.latency import FAILED, SERVICE, LatencyRecorder, LatencyStore

MS = 1_000_000
S = 1_000_000_000
NOW = 1_000 * S


def stored(*recorders: LatencyRecorder) -> LatencyStore:
    store = LatencyStore()
    for recorder in recorders:
        store.add(recorder.take())
    return store


def busy(operation: str = "echo", response_ms: int = 5, count: int = 1_000) -> LatencyRecorder:
    recorder = LatencyRecorder()
    for number in range(count):
        end_ns = NOW - number * MS
        recorder.record(operation, end_ns - response_ms * MS, end_ns - response_ms * MS, end_ns)
    return recorder


def test_those_that_waited_long_are_unknown_and_in_the_percentiles_with_that_time() -> None:
    recorder = busy()
    for _ in range(20):
        recorder.cancelled("echo", NOW - 2_700 * MS, NOW - 2_500 * MS, NOW)
    store = stored(recorder)
    assert store.outcomes("echo") == (1_000, 0, 20, 0)
    assert store.unanswered() == {"echo": (20, 2_700_000)}
    summary = store.summary("echo")
    assert (summary.count, summary.unknown, summary.max_us) == (1_020, 20, 2_700_000)
    assert summary.p99_us >= 2_700_000 * 0.999
    assert store.histogram("echo", SERVICE).max_us == 2_500_000
    (at_s,) = [second for second in store.seconds() if store.outcomes("echo", second, second + 1)[2]]
    assert at_s == NOW // S


def test_replies_that_were_on_their_way_change_no_figure() -> None:
    recorder = busy()
    before = stored(busy()).summary("echo")
    for wait_ms in (0, 1, 4, 99):
        recorder.cancelled("echo", NOW - wait_ms * MS, NOW - wait_ms * MS, NOW)
    store = stored(recorder)
    assert store.unanswered() == {}
    assert store.outcomes("echo") == (1_000, 0, 0, 4)
    assert store.summary("echo").p99_us == before.p99_us
    assert store.histogram("echo").total == 1_000


def test_where_replies_take_seconds_a_wait_of_one_is_ordinary() -> None:
    recorder = busy(response_ms=2_000)
    recorder.cancelled("echo", NOW - 1_000 * MS, NOW - 1_000 * MS, NOW)
    recorder.cancelled("echo", NOW - 3_000 * MS, NOW - 3_000 * MS, NOW)
    assert stored(recorder).unanswered() == {"echo": (1, 3_000_000)}


def test_a_server_that_never_answered_is_seen() -> None:
    recorder = LatencyRecorder()
    recorder.cancelled("echo", NOW - 3 * S, NOW - 3 * S, NOW)
    assert stored(recorder).outcomes() == (0, 0, 1, 0)


def test_waiting_ends_when_users_are_told_to_stop_however_long_that_takes() -> None:
    recorder = busy()
    recorder.stopped_ns = NOW - 900 * MS
    recorder.cancelled("echo", NOW - 905 * MS, NOW - 905 * MS, NOW)
    recorder.cancelled("echo", NOW - 800 * MS, NOW - 800 * MS, NOW)
    assert stored(recorder).unanswered() == {}


def test_what_one_process_saw_unanswered_is_not_what_the_next_is_compared_with() -> None:
    workers = [busy(count=100), busy(count=100)]
    for worker in workers:
        for _ in range(50):
            worker.cancelled("echo", NOW - S, NOW - S, NOW)
    assert stored(*workers).unanswered() == {"echo": (100, 1_000_000)}


def test_one_that_ended_nobody_knows_how_long_after_it_began_is_counted_only() -> None:
    recorder = busy(count=3)
    recorder.record_untimed("echo", NOW, FAILED)
    store = stored(recorder)
    assert store.outcomes("echo") == (3, 1, 0, 0)
    assert store.histogram("echo").total == 3


@given(st.lists(st.integers(0, 10_000_000), max_size=60), st.integers(0, 70), st.integers(0, 10_000_000))
def test_the_upper_part_of_a_histogram_is_that_of_the_upper_values(values: list[int], most: int, limit: int) -> None:
    histogram = Histogram.of(np.array(values, dtype=np.int64))
    highest = sorted(values, reverse=True)[:most]
    assert histogram.highest(most).pack()[:2] == Histogram.of(np.array(highest, dtype=np.int64)).pack()[:2]
    starts = lowest_equivalent_us(bucket_indices(np.array(values, dtype=np.int64))).tolist()
    above = [value for value, start in zip(values, starts, strict=True) if start > limit]
    assert histogram.above(limit).pack()[:2] == Histogram.of(np.array(above, dtype=np.int64)).pack()[:2]
    assert histogram.above(limit).max_us == max(above, default=0)
