"""Bursts keep the edges of every pause, however the requests are recorded."""

import random

import numpy as np
import pytest

from swarmproof.records.measurements.bursts import Ending
from swarmproof.records.measurements.latency import FAILED, NO_RESPONSE, LatencyRecorder, LatencyStore

MS = 1_000_000


def stored(recorder: LatencyRecorder) -> LatencyStore:
    store = LatencyStore()
    store.add(recorder.take())
    return store


@pytest.mark.parametrize("is_batched", [False, True])
def test_a_pause_and_the_wait_in_it_have_exact_edges(is_batched: bool) -> None:
    times_ms = [(at - 1, at) for at in (*range(5010, 5201), *range(5700, 5901))] + [(5201, 5699)]
    sent, ended = np.array(times_ms).T * MS
    recorder = LatencyRecorder()
    if is_batched:
        recorder.record_runs("a", sent, sent, ended, None)
    else:
        for sent_ns, ended_ns in zip(sent.tolist(), ended.tolist(), strict=True):
            recorder.record("a", sent_ns, sent_ns, ended_ns)
    found = sorted(burst[1:5] for burst in stored(recorder).bursts("a"))
    assert np.allclose(found, [(1, 5.699, 5.699, 5.201), (191, 5.01, 5.2, 5.01), (201, 5.7, 5.9, 5.7)])


def test_a_second_has_few_bursts_in_any_order() -> None:
    recorder, chance = LatencyRecorder(), random.Random(1)
    for number in range(4000):
        at_ns = chance.randrange(5000 * MS, 6000 * MS)
        recorder.record("a", at_ns - MS, at_ns - MS, at_ns, FAILED * (number % 2))
    bursts = list(stored(recorder).bursts("a"))
    assert len(bursts) <= 20
    assert sum(burst.requests for burst in bursts if burst.ending == Ending.FAILED) == 2000


def test_another_machines_times_are_shifted_exactly() -> None:
    recorder, store = LatencyRecorder(), LatencyStore([0, 0])
    recorder.record("a", 5099 * MS, 5099 * MS, 5100 * MS)
    store.add(recorder.take() | {"clock": [0, 70_300 * MS]})
    (burst,) = store.bursts("a")
    assert abs(burst.first_ended_s - 5.1) == pytest.approx(70.3)


def test_a_success_without_a_response_stays_one_in_the_tables() -> None:
    recorder = LatencyRecorder()
    recorder.record("a", MS, MS, 2 * MS, NO_RESPONSE)
    store = stored(recorder)
    assert (store.outcomes(), store.without_response) == ((1, 0, 0, 0), {"a": 1})
    assert [burst.ending for burst in store.bursts("a")] == [Ending.NO_RESPONSE]


@pytest.mark.parametrize("burst", [[9, 1, 0, 0], [0, 1, 0], [0, "1", 0, 0], []])
def test_a_damaged_burst_is_refused(burst: list[object]) -> None:
    recorder = LatencyRecorder()
    recorder.record("a", MS, MS, 2 * MS)
    with pytest.raises(ValueError, match=r"."):
        LatencyStore().add(recorder.take() | {"bursts": {"a": {0: [burst]}}})
