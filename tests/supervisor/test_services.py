"""Real processes, started and stopped as a graph."""

import os
import signal
from pathlib import Path
from typing import Any

import pytest

from swarmproof.records.run_directory import RunDirectory
from swarmproof.supervisor.testbed import Testbed
from swarmproof.systems.command.config import CommandTable
from swarmproof.targets.runtime.errors import TargetNotStarted
from swarmproof.targets.runtime.process import State

pytestmark = pytest.mark.further

SERVE = "echo up; while :; do sleep 0.05; done"


def supervise(folder: Path, **services: tuple[str, list[str]]) -> Testbed:
    common: dict[str, Any] = {"kind": "command", "ready": "log:^up", "ready_within": 600, "cwd": str(folder)}
    tables = [
        CommandTable(name=name, command=["sh", "-c", script], depends_on=needs, **common)
        for name, (script, needs) in services.items()
    ]
    return Testbed(RunDirectory.create(folder / "with space", "run"), tables, seed=1, say=print)


def states(supervisor: Testbed) -> list[State]:
    return [target.members[0].process.state for target in supervisor.targets]


def test_independent_services_overlap_and_dependent_ones_do_not(tmp_path: Path) -> None:
    def peer(own: str, other: str) -> tuple[str, list[str]]:
        meet = f"meet() {{ touch {own}$1; until [ -e {other}$1 ]; do sleep 0.02; done; echo $1 >> order; }}"
        return f"{meet}; trap 'trap \"\" TERM; meet stop; exit' TERM; meet start; {SERVE}", []

    app = f"trap 'trap \"\" TERM; sleep 0.2; echo app >> order; exit' TERM; echo app >> order; {SERVE}"
    with supervise(tmp_path, app=(app, ["a", "b"]), a=peer("a", "b"), b=peer("b", "a")) as supervisor:
        supervisor.start()
    assert (tmp_path / "order").read_text().split() == ["start", "start", "app", "app", "stop", "stop"]


@pytest.mark.parametrize(
    ("ending", "error"), [("exit 7", TargetNotStarted), ("kill -INT PID; sleep 600", KeyboardInterrupt)]
)
def test_a_failure_or_ctrl_c_cancels_the_start(tmp_path: Path, ending: str, error: type[BaseException]) -> None:
    bad = "until [ -e slow ]; do sleep 0.02; done; " + ending.replace("PID", str(os.getpid()))
    services = {"good": (SERVE, []), "slow": ("touch slow; sleep 600", []), "bad": (bad, ["good"])}
    handler = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        with supervise(tmp_path, **services, never=(SERVE, ["slow"])) as supervisor:
            with pytest.raises(error, match=r"^(bad |$)"):
                supervisor.start()
            assert states(supervisor) == [State.EXITED] * 3 + [State.NOT_STARTED]
    finally:
        signal.signal(signal.SIGINT, handler)


def test_the_data_folder_is_fresh_in_each_run_and_survives_a_restart(tmp_path: Path) -> None:
    for _ in range(2):
        with supervise(tmp_path, a=(f"echo x >> '{{data}}/starts'; {SERVE}", [])) as supervisor:
            supervisor.start()
            (member,) = supervisor.targets[0].members
            member.process.kill()
            member.start()
            assert member.data is not None
            assert (member.data / "starts").read_text() == "x\nx\n"
