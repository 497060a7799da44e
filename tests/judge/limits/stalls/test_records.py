"""The stalls of several processes reach the judge with their exact times."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmproof.judge.observations.tolerances import parse_tolerance
from swarmproof.records.measurements.generator_stalls import Stall, Stalls
from swarmproof.records.measurements.latency import LatencyRecorder, LatencyStore
from swarmproof.records.measurements.latency_recorder import Extent
from swarmproof.records.merging.digest import DigestBuilder
from swarmproof.records.merging.sums import merge_digests

PERIODS = st.tuples(st.integers(0, 60), st.integers(1, 10)).map(lambda pair: range(pair[0], sum(pair)))


@given(st.lists(PERIODS, max_size=12), PERIODS)
def test_overlapping_stalls_count_once(periods, asked):
    stalls = Stalls()
    for period in periods:
        stalls.record(Stall(period.start, period.stop, len(period)))
    assert stalls.total_s(asked.start, asked.stop) == len(set().union(*periods) & set(asked))


@pytest.mark.parametrize("is_merged", [False, True])
def test_a_stall_is_moved_to_the_clock_of_the_master(is_merged):
    delta = LatencyRecorder().take() | {"clock": [0, 7_400_000_000], "evidence": {"stalls": [[10, 11, 1, False]]}}
    store = LatencyStore([0, 0])
    for part in merge_digests([DigestBuilder(delta, Extent()).pack()], [0, 0]) if is_merged else [delta]:
        store.add(part)
    assert [stall[:3] for stall in store.evidence.stalls] == [pytest.approx((17.4, 18.4, 1))]


@pytest.mark.parametrize("row", [[2, 1, 1, 0], [1, float("inf"), 1, 0], [1, 2], ["a", "b", 1, 0], [1, 2, -1, 0]])
def test_a_damaged_stall_is_refused(row):
    with pytest.raises((ValueError, TypeError)):
        Stalls().add([row])


def test_the_tolerance_takes_no_subject():
    assert parse_tolerance("lag").subject is None
    with pytest.raises(ValueError, match="subject"):
        parse_tolerance("lag{GET /}")
