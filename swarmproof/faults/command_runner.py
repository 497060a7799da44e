"""Runs the shell commands that a plan gives to its faults, under the run's guard and with a time limit."""

import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final

from swarmproof.core.redaction.logs import quote_output
from swarmproof.core.stack_traces import SEARCHED_LINES, ending
from swarmproof.records.periods import show_s
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.runtime.process import TAIL_LINES, ChildProcess

#: Over ssh, and with a service that takes its time to stop.
ENDS_WITHIN_S: Final = 60.0
LOOK_AGAIN_S: Final = 0.01
# The shell stays after the command has ended, and with it what that has left in the background.
_AND_STAY: Final = 'sh -c "$1"; echo "$?" > "$2"; exec sleep 2000000000'


class CommandFailed(TargetError):
    """It did not end with exit code 0; the text says how, and what it wrote."""


class Commands:
    """Runs commands in `folder`; what they write is in `directory/NAME/log`."""

    def __init__(self, guard: Guard, directory: Path, folder: Path | None = None) -> None:
        self.guard = guard
        self.folder = folder
        self.directory = directory

    def run(self, name: str, text: str, give_up: Callable[[], bool], *, leaves: bool = False, script: str = "") -> None:
        """To its end. Errors: CommandFailed. `leaves`: what it has started in the background stays.

        `script` is the text with its references replaced. It may hold secrets, so messages quote `text`.
        """
        process = self._started(name, ["sh", "-c", script or text], leaves=leaves)
        _wait(process, text, lambda: process.wait_for_exit(LOOK_AGAIN_S), give_up)
        _check(text, process, process.exit_code)

    def begin(self, name: str, text: str, give_up: Callable[[], bool], *, script: str = "") -> ChildProcess:
        """To its end, and give the shell that keeps what it left in the background. Errors: CommandFailed."""
        status = self.directory / name / "status"
        status.parent.mkdir(parents=True, exist_ok=True)
        status.unlink(missing_ok=True)
        process = self._started(name, ["sh", "-c", _AND_STAY, "sh", script or text, str(status.absolute())])
        try:
            _wait(process, text, lambda: _has_ended(status) or process.wait_for_exit(0), give_up)
            if not _has_ended(status):
                raise CommandFailed(f"`{text}` was killed together with its shell{_said(process)}")
            _check(text, process, int(status.read_text()))
        except BaseException:
            process.kill()
            raise
        return process

    def _started(self, name: str, command: Sequence[str], *, leaves: bool = False) -> ChildProcess:
        process = ChildProcess(
            name,
            command,
            directory=self.directory / name,
            guard=self.guard,
            cwd=self.folder,
            leaves=leaves,
            within=self.guard.without_redirects,  # it may need sudo, and what `heal` starts outlives its keeper
        )
        process.start()
        return process


def _wait(process: ChildProcess, text: str, is_over: Callable[[], bool], give_up: Callable[[], bool]) -> None:
    deadline = time.monotonic() + ENDS_WITHIN_S
    while not is_over():
        if time.monotonic() > deadline or give_up():
            process.kill()
            why = f"did not finish within {show_s(ENDS_WITHIN_S)}" if not give_up() else "was stopped with the run"
            raise CommandFailed(f"`{text}` {why}{_said(process)}")
        time.sleep(LOOK_AGAIN_S)


def _has_ended(status: Path) -> bool:
    return status.exists() and status.read_text().endswith("\n")


def _check(text: str, process: ChildProcess, code: int | None) -> None:
    if code:
        raise CommandFailed(f"`{text}` exited with code {code}{_said(process)}")


def _said(process: ChildProcess) -> str:
    lines = ending(process.last_lines(SEARCHED_LINES), TAIL_LINES)
    return f"; its output: {quote_output(' | '.join(lines))}" if lines else "; no output"
