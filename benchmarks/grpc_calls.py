"""Client CPU time per checked unary gRPC call to etcd: swarmproof, k6, and grpcio in Locust. Linux only.

    python -m benchmarks.grpc_calls
    python -m benchmarks.grpc_calls --tools swarmproof --rounds 1 --profile

CPU time comes from the kernel and the number of calls from etcd's metrics, for all tools alike. A failed check, or a
count that differs from etcd's, ends the benchmark with exit code 2.
"""

import argparse
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from http.client import HTTPConnection
from pathlib import Path
from statistics import median
from typing import Final

from benchmarks.cores import FIRST, LAST
from benchmarks.http_traffic.measure import Cost
from benchmarks.http_traffic.nginx import _free_ports, child
from benchmarks.http_traffic.traffic import InvalidRun

PEERS: Final = Path(__file__).resolve().with_name("grpc_peers")
TITLES: Final = {"swarmproof": "swarmproof", "k6": "k6", "grpcio": "grpcio in Locust"}
USERS: Final = 20
WARM_UP_CALLS: Final = 2_000
_TIMEOUT_S: Final = 60
_HANDLED: Final = re.compile(r'^grpc_server_handled_total\{grpc_code="OK",grpc_method="(?:Put|Range)".* (\S+)$', re.M)


def handled(port: int) -> int:
    """Return the number of calls that etcd has answered with OK. Raises OSError."""
    with closing(HTTPConnection("127.0.0.1", port, timeout=_TIMEOUT_S)) as connection:
        connection.request("GET", "/metrics")
        return sum(int(float(count)) for count in _HANDLED.findall(connection.getresponse().read().decode()))


def _wait_for_calls(port: int, calls: int, process: "subprocess.Popen[bytes]") -> None:
    deadline = time.monotonic() + _TIMEOUT_S
    while process.poll() is None and time.monotonic() < deadline:
        with suppress(OSError):
            if handled(port) >= calls:
                return
        time.sleep(0.1)
    raise InvalidRun(f"etcd did not reach {calls} calls")


@contextmanager
def etcd() -> Iterator[int]:
    """Yield the port of a fresh member on the last core. Its data is in memory, so that the disk sets no pace."""
    ports = _free_ports("client", "peer")
    client, peer = (f"http://127.0.0.1:{port}" for port in ports.values())
    with tempfile.TemporaryDirectory(prefix="grpc-etcd-", dir="/dev/shm") as data:
        command = ["etcd", f"--data-dir={data}", "--heartbeat-interval=10", "--election-timeout=100"]
        command += [f"--listen-client-urls={client}", f"--advertise-client-urls={client}", f"--listen-peer-urls={peer}"]
        command += [f"--initial-advertise-peer-urls={peer}", f"--initial-cluster=default={peer}"]
        with child(command, LAST, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
            _wait_for_calls(ports["client"], 0, process)
            yield ports["client"]


def _command(tool: str, *, profile: bool) -> list[str]:
    if tool == "k6":
        return ["k6", "run", "--no-usage-report", "--quiet", "--address=", "k6.js"]
    files = "locustfile.py" + (f",{PEERS.with_name('http_traffic') / 'sampler.py'}" if profile else "")
    command = [sys.executable, "-m", "locust", "-f", files, "--headless", "--only-summary", "--json-file", "summary"]
    return [*command, f"-u{USERS}", f"-r{USERS}", "-t600"]


def cost(tool: str, folder: Path, seconds: float, *, profile: bool = False) -> Cost:
    """Measure one run after its warm-up. Raises InvalidRun."""
    summary, log = folder / "summary.json", folder / "tool.log"
    summary.unlink(missing_ok=True)
    with etcd() as port, log.open("wb") as output:
        # Nothing else is inherited: proxies and LOCUST_ or K6_ settings would change what is measured.
        variables = {"PATH": os.environ["PATH"], "HOME": str(folder), "ADDRESS": f"127.0.0.1:{port}"}
        variables |= {"TOOL": tool, "USERS": str(USERS)}
        command = _command(tool, profile=profile)
        with child(command, FIRST, cwd=folder, env=variables, stdout=output, stderr=output) as process:
            try:
                _wait_for_calls(port, WARM_UP_CALLS, process)
                measured = _window(port, process, seconds, profile=profile)
                process.terminate()
                if process.wait(_TIMEOUT_S) != (105 if tool == "k6" else 0) or not summary.exists():
                    raise InvalidRun(f"exit code {process.returncode}")
                entries = json.loads(summary.read_bytes())
                calls, failures = (sum(entry[key] for entry in entries) for key in ("num_requests", "num_failures"))
                # Each user may have had one call in flight at the end. Locust with grpcio counts it as a success.
                if failures or abs(handled(port) - calls) > USERS:
                    raise InvalidRun(f"it counted {calls} calls and {failures} failures, etcd {handled(port)} calls")
            except (InvalidRun, subprocess.TimeoutExpired) as problem:
                raise InvalidRun(f"{tool}: {problem}\n{log.read_text(errors='replace')[-3_000:]}") from None
    if profile:
        print((folder / "profile.txt").read_text(encoding="utf-8"), file=sys.stderr)
    return measured


def _window(port: int, process: "subprocess.Popen[bytes]", seconds: float, *, profile: bool) -> Cost:
    clock = ~process.pid << 3 | 2  # Linux's clock_getcpuclockid
    if profile:
        process.send_signal(signal.SIGUSR1)
    before, cpu_s, start = handled(port), time.clock_gettime(clock), time.monotonic()
    time.sleep(seconds)
    calls = handled(port) - before
    if not calls:
        raise InvalidRun("the load has stopped")
    measured = Cost((time.clock_gettime(clock) - cpu_s) / calls * 1e6, calls / (time.monotonic() - start))
    if profile:
        process.send_signal(signal.SIGUSR2)
    return measured


def _prepare(folder: Path) -> None:
    for file in PEERS.iterdir():
        shutil.copy(file, folder / file.name.removesuffix(".template"))
    command = [sys.executable, "-m", "grpc_tools.protoc", "-I.", "--python_out=.", "--grpc_python_out=.", "etcd.proto"]
    subprocess.run(command, cwd=folder, check=True, timeout=_TIMEOUT_S)


def table(results: dict[str, list[Cost]]) -> str:
    """The median of each tool's rounds, their range, and the ratio to k6."""
    medians = {tool: median(one.cpu_us for one in costs) for tool, costs in results.items()}
    lines = ["| tool | µs of CPU per call | range | calls a second | x k6 |", "|---|--:|--:|--:|--:|"]
    for tool, costs in results.items():
        spread = f"{min(costs).cpu_us:.0f} to {max(costs).cpu_us:.0f}"
        ratio = f"{medians[tool] / medians['k6']:.2f}" if "k6" in medians else ""
        rate = median(one.per_second for one in costs)
        lines.append(f"| {TITLES[tool]} | {medians[tool]:.0f} | {spread} | {rate:,.0f} | {ratio} |")
    return "\n".join(lines)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--tools", nargs="+", choices=list(TITLES), default=list(TITLES))
    parser.add_argument("--seconds", type=float, default=2, help="length of the measured window (default: 2)")
    parser.add_argument("--rounds", type=int, default=3, help="runs of each tool (default: 3)")
    parser.add_argument("--profile", action="store_true", help="print where swarmproof spends its CPU time")
    arguments = parser.parse_args()
    if arguments.rounds < 1 or not 0 < arguments.seconds <= 60:
        parser.error("--rounds must be at least 1, and --seconds above 0 and at most 60")
    for program in {"etcd", *({"k6"} & set(arguments.tools))}:
        if not shutil.which(program):
            parser.error(f"{program} was not found on PATH")
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the temporary folders are removed
    results: dict[str, list[Cost]] = {tool: [] for tool in arguments.tools}
    with tempfile.TemporaryDirectory(prefix="grpc-calls-") as name:
        _prepare(Path(name))
        for number in range(1, arguments.rounds + 1):
            for tool in results if number % 2 else reversed(results):
                try:
                    one = cost(tool, Path(name), arguments.seconds, profile=arguments.profile and tool == "swarmproof")
                except InvalidRun as problem:
                    print(problem, file=sys.stderr)
                    sys.exit(2)
                results[tool].append(one)
                print(f"round {number}, {tool}: {one.cpu_us:.1f} µs, {one.per_second:,.0f}/s", file=sys.stderr)
    print(table(results))


if __name__ == "__main__":
    main()
