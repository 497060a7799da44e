"""Times of another machine are as good as its clock: what lies within the error is no violation."""

from pathlib import Path

import pytest

from swarmproof.judge import INVALID, VALID, judge
from swarmproof.records.clocks import ClockOffset, write_clocks
from tests.judge.damage.clocks import MS, two_machines


@pytest.mark.parametrize(
    ("error_ns", "answer"),
    [(None, INVALID), (0, INVALID), (MS - 1, INVALID), (MS, VALID), (50 * MS, VALID)],
)
def test_a_contradiction_within_the_clocks_error_is_none(tmp_path: Path, error_ns: int | None, answer: str) -> None:
    check = judge(two_machines(tmp_path, error_ns)).check("linearizability")
    assert check.verdict == answer
    assert check.evidence.get("widened_by_s", 0) == pytest.approx((error_ns or 0) / 1e9, abs=1e-6)


def test_only_the_machine_with_the_other_clock_is_given_that_room(tmp_path: Path) -> None:
    run = two_machines(tmp_path, None)
    write_clocks(run, {"worker-elsewhere-7": ClockOffset(0, 50 * MS)})
    assert judge(run).check("linearizability").verdict == INVALID
