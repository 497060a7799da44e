"""Measures the CPU time that load tools need for a call to a server that counts its calls. Linux only.

In each round, every tool has a core to itself, as it would in a user's test. Its ratio is to k6 in that round.

With `--shared`, a tool runs at the same time as k6 on one core. That evens out changes of the machine's speed, but it
favors a tool that gains from finding many replies waiting.
"""

import argparse
import json
import os
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from statistics import median
from typing import Any, Final

from benchmarks.cores import FIRST
from benchmarks.http_traffic.measure import Cost
from benchmarks.http_traffic.nginx import child
from benchmarks.http_traffic.tables import median_and_range
from benchmarks.http_traffic.traffic import InvalidRun
from swarmproof.core.redaction.sent.folder import FOLDER_VARIABLE

USERS: Final = 20
WARM_UP_CALLS: Final = 2_000
_TIMEOUT_S: Final = 60
_SAMPLER: Final = Path(__file__).resolve().with_name("http_traffic") / "sampler.py"


def wait_for(condition: Callable[[], bool], process: subprocess.Popen[bytes], timeout_s: float = _TIMEOUT_S) -> None:
    """Wait while the process runs. Raises InvalidRun."""
    deadline = time.monotonic() + timeout_s
    while process.poll() is None and time.monotonic() < deadline:
        with suppress(OSError):
            if condition():
                return
        time.sleep(0.1)
    raise InvalidRun("the server did not start, or did not get the expected calls")


def copy_peers(peers: Path, folder: Path) -> None:
    """Put the tools' scripts into the folder that they run in."""
    for file in peers.iterdir():
        shutil.copy(file, folder / file.name.removesuffix(".template"))


@contextmanager
def load(tool: str, folder: Path, port: int, users: int, *, profile: bool = False) -> Iterator[subprocess.Popen[bytes]]:
    """Run a tool on the first core. An InvalidRun in the block gets the end of the tool's log."""
    if tool == "k6":
        command = ["k6", "run", "--no-usage-report", "--quiet", "--address=", "k6.js"]
    else:
        files = f"locustfile.py,{_SAMPLER}" if profile else "locustfile.py"
        command = [
            sys.executable,
            "-m",
            "locust",
            "-f",
            files,
            "--headless",
            "--only-summary",
            "--json-file",
            "summary",
        ]
        command += [f"-u{users}", "-r1000", "-t600"]
    # Nothing else is inherited: proxies and LOCUST_ or K6_ settings would change what is measured.
    variables = {"PATH": os.environ["PATH"], "HOME": str(folder), "ADDRESS": f"127.0.0.1:{port}"}
    variables[FOLDER_VARIABLE] = os.environ.get(FOLDER_VARIABLE, "")
    variables |= {"TOOL": tool, "USERS": str(users)}
    (folder / "summary.json").unlink(missing_ok=True)
    log = folder / "tool.log"
    with (
        log.open("wb") as output,
        child(command, FIRST, cwd=folder, env=variables, stdout=output, stderr=output) as process,
    ):
        try:
            yield process
        except (InvalidRun, subprocess.TimeoutExpired) as problem:
            raise InvalidRun(f"{tool}: {problem}\n{log.read_text(errors='replace')[-3_000:]}") from None


def stop(tool: str, process: subprocess.Popen[bytes], folder: Path, *, may_saturate: bool = False) -> int:
    """End a tool and return the requests that it has counted. Raises InvalidRun if one has failed."""
    process.terminate()
    process.wait(_TIMEOUT_S)
    if not (summary := folder / "summary.json").exists():
        raise InvalidRun(f"exit code {process.returncode}")
    entries: list[dict[str, Any]] = json.loads(summary.read_bytes())
    # k6 exits with 105 after a signal, and swarmproof with 2 if it has saturated its core.
    expected = (105,) if tool == "k6" else (0, 2) if may_saturate else (0,)
    if (failures := sum(entry["num_failures"] for entry in entries)) or process.returncode not in expected:
        raise InvalidRun(f"{failures} failures, and exit code {process.returncode}")
    return sum(entry["num_requests"] for entry in entries if entry.get("name") != "connect")


@dataclass
class Benchmark:
    """`serve` starts the `program` and yields its port, and `handled(port)` returns its count of calls."""

    titles: dict[str, str]
    program: str
    serve: Callable[[], AbstractContextManager[int]]
    handled: Callable[[int], int]
    prepare: Callable[[Path], None]
    #: The calls that k6 may leave uncounted. It drops the samples of those that a script makes while k6 stops.
    k6_uncounted: int = USERS

    @contextmanager
    def _running(self, tool: str, *, profile: bool) -> Iterator[Callable[[float], Cost]]:
        """Warm a tool up, and yield the function that measures it for some seconds. Raises InvalidRun."""
        with tempfile.TemporaryDirectory(prefix="calls-") as name:
            self.prepare(folder := Path(name))
            with self.serve() as port, load(tool, folder, port, USERS, profile=profile) as process:
                wait_for(lambda: self.handled(port) >= WARM_UP_CALLS, process)
                yield partial(self._window, port, process, profile=profile)
                # Each user may have had one call in flight at the end. Stock Locust counts it as a success.
                calls = stop(tool, process, folder)
                if abs(calls - self.handled(port)) > (self.k6_uncounted if tool == "k6" else USERS):
                    raise InvalidRun(f"it counted {calls} calls, and the server {self.handled(port)}")
            if profile:
                print((folder / "profile.txt").read_text(encoding="utf-8"), file=sys.stderr)

    def _in_turns(self, tools: Sequence[str], arguments: argparse.Namespace) -> list[dict[str, Cost]]:
        """Return the costs of each round, by tool. Raises InvalidRun."""
        rounds = []
        for _ in range(arguments.rounds):
            alone = (self._together([tool], arguments, count=1) for tool in random.sample(tools, len(tools)))
            rounds.append({tool: cost for (costs,) in alone for tool, cost in costs.items()})
        return rounds

    def _together(self, tools: Sequence[str], arguments: argparse.Namespace, count: int) -> list[dict[str, Cost]]:
        """As `_in_turns`, for so many rounds in which the tools share a core."""
        rounds = []
        with ExitStack() as stack, ThreadPoolExecutor(len(tools)) as pool:
            runs = (self._running(tool, profile=arguments.profile and tool != "k6") for tool in tools)
            windows = [stack.enter_context(run) for run in runs]
            for _ in range(count):
                costs = pool.map(lambda window: window(arguments.seconds), windows)
                rounds.append(dict(zip(tools, costs, strict=True)))
                for tool, cost in rounds[-1].items():
                    print(f"{tool}: {cost.cpu_us:.1f} µs, {cost.per_second:,.0f}/s", file=sys.stderr)
        return rounds

    def _window(self, port: int, process: subprocess.Popen[bytes], seconds: float, *, profile: bool) -> Cost:
        clock = ~process.pid << 3 | 2  # Linux's clock_getcpuclockid
        if profile:
            process.send_signal(signal.SIGUSR1)
        before, cpu_s, start = self.handled(port), time.clock_gettime(clock), time.monotonic()
        time.sleep(seconds)
        calls = self.handled(port) - before
        if not calls:
            raise InvalidRun("the load has stopped")
        measured = Cost((time.clock_gettime(clock) - cpu_s) / calls * 1e6, calls / (time.monotonic() - start))
        if profile:
            process.send_signal(signal.SIGUSR2)
        return measured

    def table(self, results: dict[str, list[dict[str, Cost]]]) -> str:
        """The medians of each tool's rounds, and the range of its ratios to k6."""
        lines = ["| tool | µs of CPU per call | k6, µs | x k6 |", "|---|--:|--:|--:|"]
        for tool, rounds in results.items():
            peer = ratio = ""
            if tool != "k6" and "k6" in rounds[0]:
                peer = f"{median(costs['k6'].cpu_us for costs in rounds):.0f}"
                ratio = median_and_range([costs[tool].cpu_us / costs["k6"].cpu_us for costs in rounds])
            cpu_us = median(costs[tool].cpu_us for costs in rounds)
            lines.append(f"| {self.titles[tool]} | {cpu_us:.0f} | {peer} | {ratio} |")
        return "\n".join(lines)

    def parser(self, description: str) -> argparse.ArgumentParser:
        parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
        parser.add_argument("--tools", nargs="+", choices=list(self.titles), default=list(self.titles))
        parser.add_argument("--seconds", type=float, default=2, help="length of the measured window (default: 2)")
        parser.add_argument("--rounds", type=int, default=3, help="windows of each tool (default: 3)")
        parser.add_argument("--shared", action="store_true", help="run each tool at the same time as k6, on one core")
        parser.add_argument("--profile", action="store_true", help="print where each tool but k6 spends its CPU time")
        return parser

    def run(self, parser: argparse.ArgumentParser) -> None:
        """Measure each tool, and print the table."""
        arguments = parser.parse_args()
        if arguments.rounds < 1 or not 0 < arguments.seconds <= 60:
            parser.error("--rounds must be at least 1, and --seconds above 0 and at most 60")
        if arguments.profile and arguments.rounds > 1:
            parser.error("--profile needs --rounds 1")
        for program in {self.program, *({"k6"} & set(arguments.tools))}:
            if not shutil.which(program):
                parser.error(f"{program} was not found on PATH")
        signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the temporary folders are removed
        tools = [tool for tool in arguments.tools if tool != "k6"]
        peers = ["k6"] if tools and "k6" in arguments.tools else []
        try:
            if arguments.shared:
                results = {
                    tool: self._together([tool, *peers], arguments, arguments.rounds) for tool in tools or ["k6"]
                }
            else:
                results = dict.fromkeys(tools or ["k6"], self._in_turns(arguments.tools, arguments))
        except InvalidRun as problem:
            print(problem, file=sys.stderr)
            sys.exit(2)
        print(self.table(results))
