"""Plays a round: two new servers, and the real commands that compare them."""

import json
import os
import random
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any, Final, NamedTuple, Self

from benchmarks.paired import application
from benchmarks.parts import Server
from swarmproof.core.exit_codes import EXIT_THRESHOLD, EXIT_UNKNOWN, EXIT_VALID
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run_directory import RunDirectory

LIMIT: Final = "p50{*} > +10%"
#: One more than the cores for which the benchmark is meant, so that these are sometimes free and sometimes overfull.
NEIGHBOURS: Final = 3
#: A command that lasts so much longer than its load hangs.
_GRACE_S: Final = 180
_OUTCOMES: Final = {EXIT_VALID: "passed", EXIT_UNKNOWN: "inconclusive", EXIT_THRESHOLD: "failed"}
_USER: Final = """from locust import FastHttpUser, between, task


class Visitor(FastHttpUser):
    wait_time = between(0.2, 0.8)
"""
_TASK: Final = """
    @task({weight})
    def {function}(self):
        self.client.get("{path}")
"""


class Case(NamedTuple):
    """What tells a round from the others in its folder."""

    is_slower: bool
    number: int

    def __str__(self) -> str:
        return f"{'slower' if self.is_slower else 'unchanged'}-{self.number}"


@dataclass(frozen=True)
class Answer:
    """What one `swarmproof compare` said."""

    exit_code: int
    reason: str
    #: The directories of the base's run and the new build's. Empty, like `comparison`, if the command printed no JSON.
    runs: list[str]
    #: How long each of these had its load.
    load_s: list[float]
    began_s: float
    elapsed_s: float
    stderr: str
    comparison: dict[str, Any]

    @property
    def outcome(self) -> str:
        """A mistake in the command line also gives exit code 2, but no JSON."""
        return _OUTCOMES.get(self.exit_code, "error") if self.comparison else "error"

    @property
    def accused(self) -> set[str]:
        """The paths of the names that failed the limit."""
        names = (name for limit in self.comparison.get("fail_if", ()) for name in limit.get("names", ()))
        return {name["name"].removeprefix("GET ") for name in names if name["outcome"] == "FAILED"}


@dataclass(frozen=True)
class Round:
    """A line of rounds.jsonl."""

    case: str
    #: The path that did more work in the new build; "" if none did.
    slower: str
    limit_s: int
    #: At the end. It shows whether more than the neighbours took the cores.
    load_average: float
    paired: Answer
    #: None if this round or the one before it left no run.
    consecutive: Answer | None

    def to_line(self) -> str:
        return json.dumps(asdict(self)) + "\n"

    @classmethod
    def from_line(cls, line: str) -> Self:
        values = json.loads(line)
        return cls(**values | {way: Answer(**values[way]) for way in ("paired", "consecutive") if values[way]})


def write_locustfile(folder: Path) -> None:
    pages = application.PAGES.items()
    tasks = (_TASK.format(weight=page.weight, function=path[1:], path=path) for path, page in pages)
    (folder / "locustfile.py").write_text(_USER + "".join(tasks), encoding="utf-8")


@contextmanager
def neighbours(folder: Path, seed: int) -> Iterator[None]:
    """They take the cores for as long as the block takes."""
    with ExitStack() as stack:
        bursts = stack.enter_context((folder / "bursts.jsonl").open("ab"))
        for number in range(NEIGHBOURS):
            command = [sys.executable, application.__file__, "disturb", f"{seed}-{number}"]
            stack.callback(stack.enter_context(subprocess.Popen(command, stdout=bursts)).terminate)
        yield


def play(case: Case, before: Answer | None, folder: Path, limit_s: int, kind: str) -> Round:
    """`before` is the paired comparison that has just ended."""
    slower = random.Random(str(case)).choice(list(application.PAGES)) if case.is_slower else ""
    paired = load_both(slower, folder, f"runs/{case}", limit_s, kind)
    consecutive = None
    if before and before.runs and paired.runs:
        consecutive = _compare([before.runs[0], paired.runs[1]], folder, 0)
    return Round(str(case), slower, limit_s, os.getloadavg()[0], paired, consecutive)


def load_both(slower: str, folder: Path, out: str, limit_s: int, kind: str) -> Answer:
    serve = application.__file__, "serve", kind
    with Server("the base", command=serve) as base, Server("the new build", command=(*serve, slower)) as new:
        base_url, new_url = (f"http://127.0.0.1:{server.address[1]}" for server in (base, new))
        seed = random.Random(out).randrange(2**31)
        load = f"-u {application.KINDS[kind].users} -t {limit_s}s --seed {seed} --out {out}"
        return _compare(["locustfile.py", "--base", base_url, "--host", new_url, *load.split()], folder, limit_s)


def _compare(arguments: list[str], folder: Path, limit_s: int) -> Answer:
    command = [sys.executable, "-m", "swarmproof", "compare", *arguments, "--fail-if", LIMIT, "--json"]
    began_s, clock_s = time.time(), time.monotonic()
    with subprocess.Popen(command, cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.PIPE, encoding="utf-8") as one:
        try:
            stdout, stderr = one.communicate(timeout=limit_s + _GRACE_S)
        except subprocess.TimeoutExpired:
            one.kill()
            stdout, stderr = "", f"it had not ended after {limit_s + _GRACE_S} s"
    elapsed_s = time.monotonic() - clock_s
    try:
        comparison = json.loads(stdout)
    except ValueError:
        return Answer(one.returncode, stderr.strip().rpartition("\n")[2], [], [], began_s, elapsed_s, stderr, {})
    runs = [comparison[side]["path"] for side in "ab"]
    load_s = [LatencyStore.load(RunDirectory.open(folder / run)).span().length_s for run in runs]
    reason = "; ".join(limit["text"] for limit in comparison["fail_if"])
    return Answer(one.returncode, reason, runs, load_s, began_s, elapsed_s, stderr, comparison)
