"""Too little memory is a sentence and exit code 3: never a run that waits for ever, never 1, which means invalid."""

import os
import resource
import threading
from collections.abc import Callable
from pathlib import Path

import pytest

from swarmproof.commands import cli
from swarmproof.systems.command.target import CommandTarget
from swarmproof.targets.runtime.errors import TargetNotStarted
from swarmproof.targets.runtime.memory import OUT_OF_MEMORY, is_out_of_memory, join, start_or_run
from swarmproof.targets.runtime.process import State
from tests.faults.conftest import Harness, guard, harness, run, sleeper  # noqa: F401  (fixtures)
from tests.support.processes import ROOT, wait_until
from tests.support.programs import SWARMPROOF_CLI

ENOUGH_FOR_PYTHON = 150 * 1024 * 1024


@pytest.fixture
def no_thread(monkeypatch: pytest.MonkeyPatch) -> Callable[[str], None]:
    """From now on threads with these names cannot start."""

    def refuse(names: str) -> None:
        start = threading.Thread.start

        def start_unless_refused(thread: threading.Thread) -> None:
            if thread.name.startswith(names):
                raise RuntimeError("can't start new thread")
            start(thread)

        monkeypatch.setattr(threading.Thread, "start", start_unless_refused)

    return refuse


def test_a_command_without_memory_ends_with_one_sentence(tmp_path: Path) -> None:
    done = SWARMPROOF_CLI.run(
        "run",
        "envelope",
        "-t",
        "1s",
        cwd=tmp_path,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_AS, (ENOUGH_FOR_PYTHON, ENOUGH_FOR_PYTHON)),
        timeout=60,
    )
    assert (done.returncode, done.stdout, done.stderr) == (3, "", f"error: {OUT_OF_MEMORY}\n")


def test_a_fault_of_our_own_does_not_look_like_an_invalid_server(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def broken(_: object) -> None:
        raise KeyError("a bug")

    monkeypatch.setattr(cli, "execute", broken)
    monkeypatch.setattr("swarmproof.targets.runtime.program.install_signal_handlers", lambda: None)
    with pytest.raises(SystemExit) as ended:
        cli.main()
    assert ended.value.code == 3
    said = capsys.readouterr().err
    assert "KeyError: 'a bug'" in said
    assert said.splitlines()[-1].startswith("error: ")


def test_a_process_that_nobody_could_watch_is_not_left_running(
    sleeper: CommandTarget,  # noqa: F811
    no_thread: Callable[[str], None],
) -> None:
    process = sleeper.members[0].process
    process.kill()
    no_thread("wait-")
    with pytest.raises(TargetNotStarted, match="cannot start sleeper: there is no memory for another thread"):
        process.start()
    assert process.state is State.EXITED


def test_a_fault_without_a_thread_is_recorded_and_keeps_nobody_waiting(
    sleeper: CommandTarget,  # noqa: F811
    harness: Callable[..., Harness],  # noqa: F811
    no_thread: Callable[[str], None],
) -> None:
    seen = harness(sleeper)
    no_thread("fault-")
    record = seen.engine.inject("kill", "sleeper")
    assert (record.took_effect, record.error) == (False, OUT_OF_MEMORY)
    wait_until(lambda: not seen.engine.active(), "the fault to be over")
    seen.engine.end_load()


def test_work_for_which_there_is_no_thread_is_done_here(no_thread: Callable[[str], None]) -> None:
    no_thread("second")
    done: list[int] = []
    threads = [threading.Thread(target=done.append, args=(n,), name=name) for n, name in enumerate(("first", "second"))]
    for thread in threads:
        start_or_run(thread)
    for thread in threads:
        join(thread)
    assert sorted(done) == [0, 1]
    assert is_out_of_memory(MemoryError())
    assert not is_out_of_memory(ValueError("something else"))
