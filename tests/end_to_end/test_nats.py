"""NATS as a user runs it: the built-in plans, and what a killed supervisor leaves."""

import signal
from pathlib import Path

import pytest

from tests.end_to_end.shorter import run_unedited
from tests.support.components import require_nats
from tests.support.leftovers import await_nothing_left, processes_with
from tests.support.programs import Command

pytestmark = pytest.mark.stores


@pytest.mark.slow
@pytest.mark.timeout(500)
def test_only_reads_that_the_leader_answers_are_linearizable(tmp_path: Path) -> None:
    require_nats()
    direct, leader = (run_unedited(plan, tmp_path) for plan in ("nats-direct-reads", "nats-leader-reads"))
    assert (direct.returncode, leader.returncode) == (1, 0), direct.stdout + leader.stdout
    assert "`allow_direct: false` is best effort" in direct.stdout
    assert "verdict VALID   the store behaved like a single copy" in leader.stdout


def test_nothing_is_left_of_it_when_the_supervisor_is_killed(tmp_path: Path) -> None:
    require_nats()
    command = Command("up", "nats", directory=tmp_path)
    try:
        assert " leader " in command.read_until("logs in ")
        assert sum("nats-server" in line for line in processes_with(command.mark)) == 3
        command.signal(signal.SIGKILL)
        command.wait()
        await_nothing_left(command.mark)
    finally:
        command.close()
