"""Request ids: unique, spread out, and traceable to the lane they were born in."""

import subprocess
import sys

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmproof.client.connections.request_ids import IdSpace, Origin


@pytest.mark.parametrize("bits", [64, 53])
def test_ids_of_all_lanes_are_distinct_and_tell_their_origin(bits: int) -> None:
    ids = IdSpace(bits)
    seen = set()
    for _ in range(50):
        lane, value = ids.new_lane()
        for number in range(1, 200):
            value = (value + ids.step) & ids.mask
            assert ids.origin(value) == Origin(lane, number)
            seen.add(value)
    assert len(seen) == 50 * 199


def test_ids_fill_the_whole_range() -> None:
    ids = IdSpace()
    _, value = ids.new_lane()
    values = [(value + number * ids.step) & ids.mask for number in range(1, 1000)]
    sixteenths = {value >> 60 for value in values}
    assert len(sixteenths) == 16


@given(st.integers(min_value=-1, max_value=(1 << 65)))
def test_an_id_from_elsewhere_belongs_to_no_lane(value: int) -> None:
    ids = IdSpace()
    ids.new_lane()
    origin = ids.origin(value)
    assert origin is None or origin.lane == 0


@given(st.integers(min_value=0, max_value=63))
def test_a_flipped_bit_makes_an_id_of_nobody(bit: int) -> None:
    ids = IdSpace()
    lane, value = ids.new_lane()
    origin = ids.origin(((value + ids.step) & ids.mask) ^ (1 << bit))
    assert origin is None or origin.number > 1_000_000 or origin.lane != lane


@pytest.mark.parametrize("space", ["request_ids", "json_request_ids"], ids=["all", "for JSON"])
def test_a_forked_worker_has_ids_of_its_own(space: str) -> None:
    # In a new process, since pytest's has threads.
    script = f"""
import os
from swarmproof.client.connections.request_ids import {space} as ids
if os.fork():
    os.wait()
print(ids.new_lane()[1])
"""
    theirs, ours = subprocess.check_output([sys.executable, "-c", script], timeout=60).split()
    assert theirs != ours
