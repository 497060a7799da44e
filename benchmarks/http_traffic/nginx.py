"""One nginx process on free loopback ports. Its request counter is the truth that the tools are checked against."""

import ctypes
import json
import os
import random
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from http.client import HTTPConnection
from pathlib import Path
from typing import Any, Final, NamedTuple

import certifi

from benchmarks.cores import LAST, on_cores
from benchmarks.http_traffic.traffic import InvalidRun, Traffic

PROGRAM: Final = shutil.which("nginx") or "/usr/sbin/nginx"
_WORDS: Final = ("steel", "oak", "lamp", "table", "adjustable", "blue", "compact", "café", "outdoor", "set", "of")
# While the file "measuring" exists, responses and log lines are marked as part of the measured window.
_TIMING: Final = """
    access_log requests.log times;
    if (-f $document_root/measuring) { set $measuring yes; }
    add_header X-Measuring $measuring;
"""
_FLUSH_MS: Final = 100
_LOGGING: Final = f"access_log requests.log chosen buffer=64k flush={_FLUSH_MS}ms;"
_PR_SET_PDEATHSIG: Final = 1


class Counters(NamedTuple):
    """What nginx has seen, without our own status requests."""

    connections: int
    requests: int


class Nginx:
    """A running server."""

    def __init__(self, folder: Path, ports: dict[str, int]) -> None:
        self.folder = folder
        self._ports = ports
        self._status = HTTPConnection("127.0.0.1", ports["plain"], timeout=60)
        self._own_requests = 0

    def url(self, listener: str) -> str:
        return f"{'http' if listener == 'plain' else 'https'}://127.0.0.1:{self._ports[listener]}"

    def counters(self) -> Counters:
        self._status.request("GET", "/status")
        _, accepted, _, requests, *_ = map(int, re.findall(rb"\d+", self._status.getresponse().read()))
        self._own_requests += 1
        return Counters(accepted - 1, requests - self._own_requests)

    def log(self) -> list[str]:
        """Return the complete lines of `Traffic.logged`, once nginx has had time to flush them."""
        time.sleep(2 * _FLUSH_MS / 1000)
        return (self.folder / "requests.log").read_text(encoding="ascii").split("\n")[:-1]

    def disconnect(self) -> None:
        self._status.close()


@contextmanager
def child(command: Sequence[str], cores: slice, **options: Any) -> Iterator[subprocess.Popen[bytes]]:
    """A process that ends with the block, or with this process if that is killed."""
    prctl = ctypes.CDLL(None).prctl

    def prepare() -> None:
        prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)
        signal.signal(signal.SIGINT, signal.SIG_DFL)  # a shell's background job ignores it

    with on_cores(cores):
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, preexec_fn=prepare, **options)  # noqa: PLW1509
    try:
        yield process
    finally:
        process.kill()
        process.wait()


@contextmanager
def serving(traffic: Traffic) -> Iterator[Nginx]:
    """A fresh nginx on the last core, in a temporary folder that the tool may use too."""
    with tempfile.TemporaryDirectory(prefix="http-traffic-") as name:
        folder, ports = Path(name), free_ports("plain", "tls", "http2")
        # nginx closes idle connections when fewer than a sixteenth of its slots are free.
        slots = traffic.users * 9 // 8 + 256
        timing = _TIMING if traffic.timed else _LOGGING if traffic.logged else ""
        _write_files(
            folder, {**ports, "connections": slots, "details": details(), "timing": timing, "logged": traffic.logged}
        )
        with child([PROGRAM, "-p", name, "-c", "nginx.conf", "-e", "stderr"], LAST) as process:
            deadline = time.monotonic() + 30
            while not (folder / "nginx.pid").exists():  # written once it listens
                if process.poll() is not None or time.monotonic() > deadline:
                    raise InvalidRun("nginx did not start")
                time.sleep(0.005)
            server = Nginx(folder, ports)
            try:
                yield server
            finally:
                server.disconnect()


def free_ports(*names: str) -> dict[str, int]:
    with ExitStack() as stack:
        return {name: stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for name in names}


def _write_files(folder: Path, settings: dict[str, object]) -> None:
    template = Path(__file__).with_name("nginx.conf").read_text(encoding="utf-8")
    configuration = re.sub(r"@(\w+)@", lambda word: str(settings[word[1]]), template)
    (folder / "nginx.conf").write_text(configuration, encoding="utf-8")
    (folder / "export").write_text(os.urandom(50_000).hex(), encoding="utf-8")
    for digit in range(10):
        (folder / f"file{digit}").write_bytes(os.urandom(995_000 + digit * 1_000) + b"%d" % digit)
    command = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes"]
    command += ["-subj", "/CN=benchmark", "-addext", "subjectAltName=IP:127.0.0.1"]
    command += ["-keyout", "key.pem", "-out", "cert.pem"]
    subprocess.run(command, cwd=folder, check=True, capture_output=True, timeout=60)
    (folder / "bundle.pem").write_bytes(Path(certifi.where()).read_bytes() + (folder / "cert.pem").read_bytes())


def details() -> str:
    """The entries of `split_clients`: 200 sets of JSON members, which make bodies of about 800 bytes on average."""
    chance = random.Random(0)

    def words(fewest: int, most: int) -> str:
        return " ".join(chance.choices(_WORDS, k=chance.randint(fewest, most)))

    def members() -> str:
        offers = [
            {"sku": chance.randrange(10**7), "name": words(2, 4), "price": chance.randrange(10**5) / 100, "new": True}
            for _ in range(chance.randint(4, 8))
        ]
        document = {"title": words(3, 6), "text": words(20, 47), "tags": words(2, 6).split(), "offers": offers}
        return json.dumps(document, separators=(",", ":"), ensure_ascii=False)[1:-1]

    return "\n".join(f"{share} '{members()}';" for share in [*["0.5%"] * 199, "*"])
