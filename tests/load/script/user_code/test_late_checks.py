"""Asserts in threads and greenlets that outlive the load."""

from collections import Counter
from pathlib import Path

import pytest

from tests.load.script.user_code.script_runs import Runs, exit_code, extended, observed, run  # noqa: F401

SCENARIO = str(Path(__file__).with_name("late_scenario.py"))
WORKER = ("--processes", "1")
FAILED, UNFINISHED = ("failed assert", "invalid"), ("unfinished check", "unknown")


@pytest.mark.extended
@pytest.mark.parametrize(
    ("case", "options", "expected", "code"),
    [
        ("failing", (), {FAILED: 2}, 1),
        ("healthy", (), {}, 0),
        ("unfinished", (), {UNFINISHED: 3}, 2),
        pytest.param("reading", (), {}, 1, marks=extended),  # it counts against the invariant that is running
        pytest.param("quitting", (), {}, 0, marks=extended),
        pytest.param("failing", WORKER, {FAILED: 2}, 1, marks=extended),
        pytest.param("healthy", WORKER, {}, 0, marks=extended),
        pytest.param("unfinished", WORKER, {UNFINISHED: 3}, 2, marks=extended),
        pytest.param("unfinished", ("--tolerate", "unfinished"), {(UNFINISHED[0], "explained"): 3}, 0, marks=extended),
    ],
)
def test_an_assert_that_outlives_the_load_is_accounted_for(
    run: Runs,  # noqa: F811
    case: str,
    options: tuple[str, ...],
    expected: dict[tuple[str, str], int],
    code: int,
) -> None:
    result = run(case, *options, seconds=2 if options == WORKER else 1, scenario=SCENARIO)
    found: Counter[tuple[str, str]] = Counter()
    for (kind, _, effect), count in observed(result).items():
        found[kind, effect] += count
    assert (found, exit_code(result), result.exit_code) == (expected, code, code), result.log
