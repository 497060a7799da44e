"""Measures the CPU time and the peak memory of a command, and compares those of two sizes."""

import contextlib
import os
import re
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Final, NamedTuple

import psutil

FACTOR: Final = 10
#: Sorting, caches and a busy machine add to a linear growth. A quadratic one is 100.
MAX_GROWTH: Final = 1.5 * FACTOR
_SAMPLE_EVERY_S: Final = 0.05
#: The usual input counts as adding at least this share of the floor. Less would be noise.
_LEAST_CPU, _LEAST_MEMORY = 0.5, 0.1
#: The same in seconds, for a route, whose floor is next to nothing.
_LEAST_CPU_S: Final = 0.05


class WrongResult(Exception):
    """A command has not done the work that its row stands for."""


class Cost(NamedTuple):
    cpu_s: float
    peak_mb: float


class Command(NamedTuple):
    """The arguments of Python, a pattern that its output must contain, and the exit code."""

    arguments: Sequence[object]
    prints: str
    exit_code: int = 0
    variables: Mapping[str, str] = {}


class Result(NamedTuple):
    """The costs of the smallest input, the usual one, and one of `FACTOR` times that size."""

    name: str
    size: int
    floor: Cost
    usual: Cost
    large: Cost

    @property
    def growth(self) -> tuple[float, float]:
        """That of the CPU time, and that of the memory."""
        least = max(_LEAST_CPU * self.floor.cpu_s, _LEAST_CPU_S), _LEAST_MEMORY * self.floor.peak_mb
        cpu, memory = (
            max(large - floor, 0) / max(usual - floor, noise)
            for floor, usual, large, noise in zip(self.floor, self.usual, self.large, least, strict=True)
        )
        return cpu, memory


@contextlib.contextmanager
def memory_samples(pid: int) -> Iterator[list[float]]:
    """Yield a list that gets the resident megabytes of a process and its descendants, until the block ends."""
    process, done, samples = psutil.Process(pid), threading.Event(), [0.0]

    def sample() -> None:
        while True:
            with contextlib.suppress(psutil.Error):  # one has just ended
                family = process, *process.children(recursive=True)
                samples.append(sum(member.memory_info().rss for member in family) / 1e6)
            if done.wait(_SAMPLE_EVERY_S):
                return

    sampler = threading.Thread(target=sample)
    sampler.start()
    try:
        yield samples
    finally:
        done.set()
        sampler.join()


def cost_of(command: Command, folder: Path) -> Cost:
    """Run a command in a folder. Errors: WrongResult."""
    words, variables = [sys.executable, *map(str, command.arguments)], {**os.environ, **command.variables}
    with tempfile.TemporaryFile("w+", encoding="utf-8") as log:
        with (
            subprocess.Popen(
                words, cwd=folder, env=variables, stdin=subprocess.DEVNULL, stdout=log, stderr=log
            ) as child,
            memory_samples(child.pid) as samples,
        ):
            _, status, usage = os.wait4(child.pid, 0)
        log.seek(0)
        output, exit_code = log.read(), os.waitstatus_to_exitcode(status)
    if exit_code != command.exit_code or not re.search(command.prints, output):
        raise WrongResult(
            f"{' '.join(words)[:500]} should print {command.prints!r} and exit with {command.exit_code}. "
            f"It exited with {exit_code}:\n{output[-3000:]}"
        )
    return Cost(usage.ru_utime + usage.ru_stime, max(usage.ru_maxrss * 1024 / 1e6, *samples))
