"""Other load tools, and what one run of each costs: for `benchmarks.peers`."""

import json
import os
import re
import resource
import shutil
import socket
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from string import Template
from typing import Any, Final, NamedTuple

ROOT: Final = Path(__file__).resolve().parent.parent
PLANS: Final = Path(__file__).with_name("peer_plans")
USERS: Final = 20
PAYLOAD_BYTES: Final = 64
RUN_WITHIN_S: Final = 600
ARTILLERY: Final = "artillery@2.0.21"


class Ran(NamedTuple):
    """`cpu_s`: of all processes of the tool."""

    cpu_s: float
    round_trips: int
    failures: int


class Place(NamedTuple):
    """Where a tool works: a folder of its own, and the target's port."""

    folder: Path
    port: int
    users: int = USERS


#: Runs a tool for so many round trips of each user (stock Locust: so many seconds).
Run = Callable[[Place, int], Ran]


@dataclass(frozen=True)
class Peer:
    """`few`: round trips of each user in the short run; `per_s`: about how many more fit into a second."""

    name: str
    target: str
    checks: str
    run: Run
    few: int
    per_s: float
    is_checked: bool = True
    missing: Callable[[], str] = lambda: ""


def _timed(command: Sequence[str], folder: Path, **environment: str) -> tuple[float, str]:
    """Processor time and output of a command and all its children. Errors: RuntimeError."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    done = subprocess.run(
        command,
        cwd=folder,
        env={**os.environ, "HOME": str(folder), **environment},
        capture_output=True,
        text=True,
        timeout=RUN_WITHIN_S,
        check=False,
    )
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    if done.returncode:
        raise RuntimeError(
            f"{Path(command[0]).name} ended with {done.returncode}: {(done.stderr or done.stdout)[-300:]}"
        )
    cpu_s = after.ru_utime - before.ru_utime + after.ru_stime - before.ru_stime
    return cpu_s, done.stdout + done.stderr


def _plan(place: Place, name: str, rounds: int) -> Path:
    text = (PLANS / name).read_text(encoding="utf-8")
    filled = Template(text).substitute(port=place.port, users=place.users, rounds=rounds, payload="a" * PAYLOAD_BYTES)
    path = place.folder / name
    path.write_text(filled, encoding="utf-8")
    return path


def _last_number(pattern: str, text: str) -> int:
    found = re.findall(pattern, text)
    return int(found[-1]) if found else 0


def jmeter(place: Place, rounds: int) -> Ran:
    jars = [_JMETER / "bin" / "ApacheJMeter.jar", *sorted((_JMETER / "lib" / "ext").glob("*.jar")), _BEANSHELL]
    settings = {
        "jmeter.home": _JMETER,
        "users": place.users,
        "rounds": rounds,
        "port": place.port,
        "payload": "ab" * PAYLOAD_BYTES,
    }
    command = ["java", "-cp", ":".join(map(str, jars)), *(f"-D{name}={value}" for name, value in settings.items())]
    cpu_s, text = _timed([*command, "bsh.Interpreter", str(PLANS / "jmeter.bsh")], place.folder)
    failures = _last_number(r"summary =.*Err:\s*(\d+)", text)
    return Ran(cpu_s, _last_number(r"summary =\s*(\d+) in", text) - failures, failures)


_JMETER = Path("/usr/share/jmeter")
_BEANSHELL = Path("/usr/share/java/bsh.jar")


def tsung(plan: str) -> Run:
    def run(place: Place, rounds: int) -> Ran:
        log = place.folder / f"log-{rounds}"
        command = ["tsung", "-f", str(_plan(place, plan, rounds)), "-l", str(log), "-I", "127.0.0.1", "start"]
        epmd_port = str(_free_port())  # Erlang leaves this daemon behind: ours has a port of its own, and is ended
        try:
            cpu_s, _ = _timed(command, place.folder, ERL_EPMD_PORT=epmd_port)
        finally:
            subprocess.run(["epmd", "-port", epmd_port, "-kill"], capture_output=True, check=False)
        (path,) = log.glob("*/tsung.log")
        text = path.read_text(encoding="utf-8")
        matched = _last_number(r"stats: match \d+ (\d+)", text)
        failures = _last_number(r"stats: nomatch \d+ (\d+)", text) + _last_number(r"stats: error\S+ \d+ (\d+)", text)
        return Ran(cpu_s, matched, failures)

    return run


def artillery(folder: Path) -> Run:
    def run(place: Place, rounds: int) -> Ran:
        rounds = max(1, rounds * USERS // place.users)  # more users make them in the same time
        program = str(folder / "node_modules" / ".bin" / "artillery")
        report = place.folder / "report.json"
        command = [program, "run", "--quiet", "--output", str(report), str(_plan(place, "artillery.yml", rounds))]
        cpu_s, _ = _timed(command, place.folder, ARTILLERY_DISABLE_TELEMETRY="true")
        counters = json.loads(report.read_text(encoding="utf-8"))["aggregate"]["counters"]
        failures = sum(number for name, number in counters.items() if name == "vusers.failed" or "error" in name)
        return Ran(cpu_s, counters.get("websocket.messages_received", 0), failures)

    return run


def stock(row: str) -> Run:
    """Stock Locust measures itself, in the same way as our own rows do; `rounds` is seconds."""

    def run(place: Place, rounds: int) -> Ran:
        figures = locust(row, place.port, rounds, "--users", str(place.users))
        count = round(figures["rate"] * rounds)
        return Ran(figures["cpu_us"] * count / 1e6, count, figures["failures"])

    return run


def locust(row: str, port: int, seconds: float, *options: str) -> dict[str, Any]:
    """A row of `benchmarks.client`."""
    command = [sys.executable, "-m", "benchmarks.client", row, str(port), "--seconds", str(seconds), *options]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=RUN_WITHIN_S, check=False)
    if done.returncode:
        raise RuntimeError(f"{row} ended with {done.returncode}: {done.stderr.strip().rpartition(chr(10))[2][-300:]}")
    figures: dict[str, Any] = json.loads(done.stdout.splitlines()[-1])
    return figures


def _lacks(package: str, *needed: str | Path) -> Callable[[], str]:
    def missing() -> str:
        absent = [str(name) for name in needed if not (Path(name).exists() if "/" in str(name) else shutil.which(name))]
        return f"no {', '.join(absent)}; apt-get install --no-install-recommends {package}" if absent else ""

    return missing


@contextmanager
def artillery_folder(given: str) -> Iterator[tuple[Path, str]]:
    """A folder with Artillery in it, and "" or why there is none."""
    if given:
        found = (Path(given) / "node_modules" / ".bin" / "artillery").exists()
        yield Path(given).resolve(), "" if found else f"no Artillery in {given}; npm install {ARTILLERY} there"
        return
    with tempfile.TemporaryDirectory(prefix="artillery-") as folder:
        if shutil.which("npm") is None:
            yield Path(folder), "no npm; apt-get install npm"
            return
        # Without scripts: those of one of its packages download browsers.
        command = ["npm", "install", "--ignore-scripts", "--no-audit", "--no-fund", "--prefix", folder, ARTILLERY]
        done = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=RUN_WITHIN_S, check=False)
        yield Path(folder), f"npm install {ARTILLERY} failed: {done.stderr.strip()[-200:]}" if done.returncode else ""


def peers(artillery_in: Path, artillery_lacks: str = "") -> list[Peer]:
    return [
        Peer("stock Locust, raw socket", "echo", "id, payload", stock("stock_tcp"), 0, 1.0),
        Peer("stock Locust, websocket-client", "websocket_echo", "payload", stock("stock_websocket"), 0, 1.0),
        Peer(
            "JMeter, framed TCP",
            "echo",
            "id, payload",
            jmeter,
            3_000,
            2_000.0,
            missing=_lacks("jmeter jmeter-tcp", "java", _JMETER / "lib" / "ext" / "ApacheJMeter_tcp.jar", _BEANSHELL),
        ),
        Peer(
            "Tsung, TCP",
            "echo",
            "id, payload",
            tsung("tsung_tcp.xml"),
            500,
            500.0,
            missing=_lacks("tsung", "tsung", "epmd"),
        ),
        Peer(
            "Tsung, WebSocket",
            "websocket_echo",
            "id, payload",
            tsung("tsung_websocket.xml"),
            500,
            500.0,
            missing=_lacks("tsung", "tsung", "epmd"),
        ),
        Peer(
            "Artillery, WebSocket",
            "websocket_echo",
            "id, payload",
            artillery(artillery_in),
            100,
            600.0,
            missing=lambda: artillery_lacks,
        ),
    ]


def _free_port() -> int:
    with socket.socket() as sock:
        sock.bind(("127.0.0.1", 0))
        return int(sock.getsockname()[1])
