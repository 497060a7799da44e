"""Starts `locust` and `swarmproof` with exactly the arguments that a test gives.

    done = swarmproof("run", "plan.toml", directory=tmp_path)
    done = LOCUST.run("--headless", "-t", "2s", cwd=tmp_path, timeout=60)
    worker = LOCUST.under("env", "-C", str(folder)).start("--worker")

This is for tests of a command line, a terminal, a limit of the process and the like. For others, use real_runs.py,
which paces the load and ends it on a condition.
"""

import os
import secrets
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import IO, Any, Self

from tests.support.leftovers import MARK, await_nothing_left
from tests.support.processes import ROOT, Process, bound_to_test

type Word = str | Path


@dataclass(frozen=True)
class Program:
    """The beginning of a command line. The methods that start it take the remaining arguments."""

    words: tuple[Word, ...]

    def with_arguments(self, *arguments: Word) -> Self:
        return replace(self, words=(*self.words, *arguments))

    def under(self, *prefix: Word) -> Self:
        """Return this program as run by another, such as `unshare` or `env`."""
        return replace(self, words=(*prefix, *self.words))

    def run(self, *arguments: Word, **options: Any) -> subprocess.CompletedProcess[Any]:
        """Run to the end, with the options of `subprocess.run`. By default the output is captured as text."""
        defaults = {"capture_output": "stdout" not in options, "text": True, "check": False}
        return subprocess.run(self._line(arguments), **defaults | options)  # noqa: PLW1510 (in the defaults)

    def start(
        self, *arguments: Word, env: dict[str, str] | None = None, cwd: Path = ROOT, stdout: IO[bytes] | None = None
    ) -> Process:
        """Start in the background, in a session of its own. `env` is added to the test's environment."""
        return Process(self._line(arguments), env=env, cwd=cwd, stdout=stdout)

    def popen(self, *arguments: Word, **options: Any) -> subprocess.Popen[Any]:
        """Start with the options of `subprocess.Popen`, for a test that chooses the streams or the session."""
        return subprocess.Popen(self._line(arguments), **options)

    @contextmanager
    def running(self, *arguments: Word, **options: Any) -> Iterator[subprocess.Popen[Any]]:
        """Like `popen`, but without input, and killed when the block is left or the test's process dies."""
        with self.under(*bound_to_test()).popen(*arguments, stdin=subprocess.DEVNULL, **options) as process:
            try:
                yield process
            finally:
                process.kill()

    def _line(self, arguments: tuple[Word, ...]) -> list[str]:
        return [os.fspath(word) for word in (*self.words, *arguments)]


def module(name: str, *python_options: str) -> Program:
    return Program((sys.executable, *python_options, "-m", name))


def installed(name: str, folder: Path = Path(sys.executable).parent) -> Program:
    """Return a console script. Unlike `python -m`, it does not put the current folder on the path."""
    return Program((folder / name,))


def python_code(code: str) -> Program:
    """Return a program that changes something in its process before it calls an entry point."""
    return Program((sys.executable, "-c", code))


LOCUST = module("locust")
SWARMPROOF = module("swarmproof")
#: The same without swarmproof/__main__.py.
SWARMPROOF_CLI = module("swarmproof.commands.cli")


class Command(Process):
    """`swarmproof ARGUMENTS` with a mark of its own; `directory` is where it runs and where runs/ appears."""

    def __init__(self, *arguments: str, directory: Path) -> None:
        self.mark = secrets.token_hex(8)
        script = f"import os; os.chdir({str(directory)!r}); from swarmproof.commands.cli import main; main()"
        super().__init__([sys.executable, "-c", script, *arguments], env={MARK: self.mark})

    def read_until(self, text: str, deadline_s: float = 90.0) -> str:
        """Lines of stdout up to the one that holds `text`; AssertionError with all of them when it does not come."""
        lines: list[str] = []
        end = time.monotonic() + deadline_s
        while not lines or text not in lines[-1]:
            assert time.monotonic() < end, f"{text!r} did not come in {deadline_s:g} s, but:\n" + "\n".join(lines)
            lines.append(self.read_line(deadline_s))
        return "\n".join(lines)


def swarmproof(*arguments: str, directory: Path, timeout_s: float = 90.0) -> subprocess.CompletedProcess[str]:
    """Run a command to its end; asserts that it left no process behind."""
    mark = secrets.token_hex(8)
    env = {**os.environ, "PYTHONPATH": str(ROOT), MARK: mark}
    done = SWARMPROOF_CLI.run(*arguments, cwd=directory, env=env, timeout=timeout_s)
    await_nothing_left(mark)
    assert "Traceback" not in done.stderr, done.stderr
    return done
