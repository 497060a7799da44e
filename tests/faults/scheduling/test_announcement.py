"""The start form describes the schedule that a test would get."""

import pytest

from swarmproof.faults.schedule import build_schedule, fault_spec, parse_fault
from swarmproof.faults.scheduling.announcement import announce


@pytest.mark.parametrize(
    ("faults", "run_time_s", "lines"),
    [
        ([], None, []),
        (["kill leader @10s restart 2s"], None, ["kill leader at 10 s, restart after 2 s"]),
        (["kill app @9s", "pause db @3s for 1s"], 60, ["pause db at 3 s, for 1 s", "kill app at 9 s"]),
        (["kill app every 10s"], 60, ["kill app 5 times from 10 s to 50 s"]),
        (["kill app every 10s"], 25, ["kill app 2 times from 10 s to 20 s"]),
        (["kill app @30s"], 20, ["kill app is due at 30 s, which this run time does not reach"]),
        (["kill leader after 500 operations"], 20, ["kill leader after 500 operations"]),
    ],
)
def test_each_fault_has_a_line(faults: list[str], run_time_s: float | None, lines: list[str]) -> None:
    assert announce(build_schedule(list(map(parse_fault, faults)), 1, 60), run_time_s) == lines


def test_a_password_in_a_command_is_hidden() -> None:
    options = [("command", "psql postgres://ann:Canary7word@127.0.0.1/shop")]
    spec = fault_spec("command", "db", at_s=1, period=None, count=None, heal_after_s=None, options=options)
    (line,) = announce(build_schedule([spec], 1, None), None)
    assert "psql" in line
    assert "Canary7word" not in line
