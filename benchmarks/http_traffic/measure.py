"""One run of one tool. CPU time comes from the kernel and the number of requests from nginx, for all tools alike."""

import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final, NamedTuple

import psutil

from benchmarks.cores import FIRST
from benchmarks.http_traffic.nginx import Counters, Nginx, child, serving
from benchmarks.http_traffic.tools import Tool
from benchmarks.http_traffic.traffic import VISIT, InvalidRun, Traffic

WARM_UP_S: Final = 0.4
_TIMEOUT_S: Final = 180


class Cost(NamedTuple):
    """The steady part of a run."""

    cpu_us: float
    per_second: float


class Run(NamedTuple):
    """A tool that is sending requests."""

    process: subprocess.Popen[bytes]
    server: Nginx

    def wait_until(self, reached: Callable[[Counters], bool]) -> None:
        deadline = time.monotonic() + _TIMEOUT_S
        while not reached(counters := self.server.counters()):
            if self.process.poll() is not None or time.monotonic() > deadline:
                raise InvalidRun(f"the load stopped at {counters}")
            time.sleep(0.02)

    def warm_up(self, traffic: Traffic) -> None:
        """Waits until all users have connected, and are past their first pause of up to two think times."""
        connections = 1 if traffic.rate else traffic.users  # an open loop may not need all its users
        self.wait_until(lambda seen: seen.connections >= connections and seen.requests >= traffic.users)
        time.sleep(WARM_UP_S + 2 * traffic.think_s)

    def peak_kib(self) -> int:
        """The largest resident size so far."""
        status = Path(f"/proc/{self.process.pid}/status").read_text(encoding="utf-8")
        return int(status.partition("VmHWM:")[2].split()[0])

    def cpu_s(self) -> dict[int, float]:
        """Return the CPU time of each of the tool's processes, by pid."""
        times = {}
        for pid in (self.process.pid, *(other.pid for other in _descendants(self.process))):
            with suppress(OSError):  # the process has ended
                times[pid] = time.clock_gettime(~pid << 3 | 2)  # Linux's clock_getcpuclockid: user and system time
        return times

    def cpu_s_since(self, before: dict[int, float]) -> float:
        return sum(cpu_s - before.get(pid, 0) for pid, cpu_s in self.cpu_s().items())

    def is_idle(self) -> bool:
        """Whether none of the tool's processes is running or waiting for a core."""
        with suppress(psutil.NoSuchProcess):
            processes = [psutil.Process(self.process.pid), *_descendants(self.process)]
            return all(process.status() != psutil.STATUS_RUNNING for process in processes)
        return False

    def window(self, seconds: float) -> Cost:
        """The cost of the requests of the next seconds."""
        cpu_s, before, start = self.cpu_s(), self.server.counters().requests, time.monotonic()
        time.sleep(seconds)
        self.wait_until(lambda seen: seen.requests > before)
        spent_s, requests = self.cpu_s_since(cpu_s), self.server.counters().requests - before
        return Cost(spent_s / requests * 1e6, requests / (time.monotonic() - start))

    @contextmanager
    def profiled(self) -> Iterator[None]:
        """Run sampler.py during the block, if the tool has loaded it."""
        pid_file = self.server.folder / "sampler.pid"
        if pid := int(pid_file.read_bytes()) if pid_file.exists() else None:
            os.kill(pid, signal.SIGUSR1)
        yield
        if pid:
            os.kill(pid, signal.SIGUSR2)


def _descendants(process: subprocess.Popen[bytes]) -> list[psutil.Process]:
    return list(psutil.Process(process.pid).children(recursive=True)) if process.poll() is None else []


@contextmanager
def running(tool: Tool, traffic: Traffic, server: Nginx) -> Iterator[Run]:
    """Runs the tool during the block. Raises InvalidRun unless it did all its work correctly."""
    log, summary = server.folder / "tool.log", server.folder / "summary.json"
    command, environment = tool.command(traffic, server), tool.environment(traffic, server)
    cores = FIRST if tool.pinned else slice(None)
    with (
        log.open("wb") as output,
        child(command, cores, cwd=server.folder, env=environment, stdout=output, stderr=output) as process,
    ):
        try:
            yield Run(process, server)
            process.send_signal(tool.stop_signal)
            exit_code = process.wait(_TIMEOUT_S)
            if not summary.exists():
                raise InvalidRun(f"no summary, exit code {exit_code}")
            entries = json.loads(summary.read_bytes())
            requests, failures = (sum(entry[key] for entry in entries) for key in ("num_requests", "num_failures"))
            check_counts(traffic, requests, failures, server.counters())
            if exit_code not in tool.exit_codes:
                raise InvalidRun(f"exit code {exit_code}")
        except (InvalidRun, subprocess.TimeoutExpired) as problem:
            last_lines = log.read_text(encoding="utf-8", errors="replace")[-3_000:]
            raise InvalidRun(f"{tool.name}, {traffic.title}: {problem}\n{last_lines}") from None
        finally:
            for descendant in _descendants(process):  # they would write into the folder while it is removed
                with suppress(psutil.NoSuchProcess):
                    descendant.kill()
    if tool.profile:
        print((server.folder / "profile.txt").read_text(encoding="utf-8"), file=sys.stderr)


def check_counts(traffic: Traffic, requests: int, failures: int, seen: Counters) -> None:
    """Compares the tool's summary with nginx's counters. Each user may have had one request in flight at the end."""
    if failures:
        raise InvalidRun(f"{failures} failures")
    if not 0 <= seen.requests - requests * traffic.hops <= traffic.users * traffic.hops:
        raise InvalidRun(f"the tool counted {requests} requests, nginx {seen.requests}")
    most = traffic.users + 1 + traffic.reconnects * seen.requests  # wrk opens one connection to test the address
    if traffic.visit_requests:
        surplus = seen.connections - seen.requests / traffic.visit_requests
        is_expected = 0 <= surplus <= traffic.users + traffic.reconnects * seen.requests
    else:
        is_expected = seen.connections <= most
    if not is_expected:
        raise InvalidRun(f"{seen.connections} connections for {traffic.users} users and {requests} requests")


class Visit(NamedTuple):
    """When nginx accepted its connection and answered its last request, in seconds since the epoch."""

    start_s: float
    end_s: float


def complete_visits(lines: Iterable[str]) -> list[Visit]:
    """Read the log of `VISIT`. A visit that resumed a TLS session does not count."""
    return [
        Visit(float(at) - float(age_s), float(at))
        for at, age_s, number, reused in map(str.split, lines)
        if int(number) == VISIT.visit_requests and reused == "."
    ]


def cost(tool: Tool, traffic: Traffic, seconds: float) -> Cost:
    """Measures after all users have connected and warmed up."""
    with serving(traffic) as server, running(tool, traffic, server) as run:
        run.warm_up(traffic)
        with run.profiled():
            return run.window(seconds)
