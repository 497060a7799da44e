"""How a limit on the classes without faults is written. tests/load/process/preparation/ has its real runs."""

import pytest

from swarmproof.judge.limit_language.limits import ThresholdError, split_limit, stored_limits


@pytest.mark.parametrize("text", ["fail_ratio without faults<=0", "unknown_ratio  without faults over 5s < 1%"])
def test_it_is_no_phase(text):
    (limit,) = stored_limits(dict([split_limit(text)]))
    assert (limit.is_without_faults, limit.phase, limit.needs_a_fault) == (True, None, False)


@pytest.mark.parametrize(
    "text",
    [
        "p99 without faults < 1s",
        "recovery without faults < 1s",
        "fail_ratio{GET /} without faults <= 0",
        "fail_ratio without faults <= 0 abort",
        "fail_ratio without faults before faults <= 0",
    ],
)
def test_other_forms_are_refused(text):
    with pytest.raises(ThresholdError):
        split_limit(text)
