"""How each tool is started. All stop at a signal, and leave their counts in summary.json in Locust's format."""

import os
import shutil
import signal
import ssl
import sys
from pathlib import Path
from typing import Final, NamedTuple

from benchmarks.http_traffic.nginx import Nginx
from benchmarks.http_traffic.traffic import InvalidRun, Traffic
from swarmproof.core.exit_codes import EXIT_UNKNOWN
from swarmproof.core.redaction.sent.folder import FOLDER_VARIABLE
from swarmproof.load.locust_adapter.runtime.optimizations import SWITCH

HERE: Final = Path(__file__).resolve().parent
TITLES: Final = {
    "swarmproof": "swarmproof",
    "k6": "k6",
    "fasthttp": "Locust FastHttpUser",
    "httpuser": "Locust HttpUser",
    "wrk": "wrk",
    "floor": "Python floor",
}
_CLIENTS: Final = {
    "swarmproof": "swarmproof.FastHttpUser",
    "fasthttp": "locust.FastHttpUser",
    "httpuser": "locust.HttpUser",
}
#: No tool runs longer than this, even if nobody stops it.
LIMIT_S: Final = 600
OPENSSL_CONF: Final = os.environ.get("OPENSSL_CONF", str(HERE / "openssl.cnf"))
OPENSSL: Final = " ".join(ssl.OPENSSL_VERSION.split()[:2])


def find(program: str) -> str:
    """Return the absolute path of a program, or raise InvalidRun."""
    path = shutil.which(program)
    if path is None:
        raise InvalidRun(f"{program} was not found on PATH. Debian has nginx and wrk, and conda-forge has k6")
    return str(Path(path).absolute())


class Tool(NamedTuple):
    """A load generator. `program` is k6, wrk, or a Python interpreter."""

    name: str
    program: str = sys.executable
    profile: bool = False
    #: Whether it is confined to the first core.
    pinned: bool = True
    #: Whether the locustfile runs under `swarmproof run`, instead of `locust`.
    supervised: bool = False
    #: Further arguments of either command.
    options: tuple[str, ...] = ()
    #: By how many percent k6's heap grows between two collections.
    gogc: int = 100
    #: Whether swarmproof applies its optimizations of Locust and the libraries.
    optimized: bool = True
    #: Whether Python's experimental JIT compiler is on.
    jit: bool = False

    def can_send(self, traffic: Traffic) -> bool:
        if traffic.listener == "http2":
            return self.name in ("swarmproof", "k6")
        if self.name == "floor":
            return traffic.task == "get"
        return self.name != "wrk" or not (traffic.intended_rate or traffic.hops > 1)

    @property
    def stop_signal(self) -> int:
        """SIGINT would raise KeyboardInterrupt in the middle of a Locust task. A supervisor stops cleanly on it."""
        return signal.SIGINT if self.name == "wrk" or self.supervised else signal.SIGTERM

    @property
    def exit_codes(self) -> tuple[int, ...]:
        """After the signal, when nothing failed. The verdict is UNKNOWN under overload or with a ledger."""
        return (105,) if self.name == "k6" else (0, EXIT_UNKNOWN) if self.supervised else (0,)

    def command(self, traffic: Traffic, server: Nginx) -> list[str]:
        url, users = server.url(traffic.listener), str(1 if traffic.stepped else traffic.users)
        if self.name == "k6":
            return [find(self.program), "run", "--no-usage-report", "--quiet", "--address=", str(HERE / "k6.js")]
        if self.name == "wrk":
            return [self.program, "-t1", f"-c{users}", f"-d{LIMIT_S}", "--timeout=60", f"-s{HERE / 'wrk.lua'}", url]
        if self.name == "floor":
            return [self.program, str(HERE / "bare_gets.py")]
        if self.name in ("bare", "minimal"):
            return [self.program, str(HERE / "bare_visits.py"), self.name]
        files = f"{HERE / 'locustfile.py'}" + (f",{HERE / 'sampler.py'}" if self.profile else "")
        command = [self.program, "-m", *(("swarmproof", "run") if self.supervised else ("locust", "--headless"))]
        command += ["-f", files, "--only-summary", "--json-file", str(server.folder / "summary"), *self.options]
        command += ["--host", url, "-u", users, "-r", users, "-t", f"{LIMIT_S}s"]
        if traffic.rate and self.name == "swarmproof":
            command += ["--rate", str(traffic.rate)]
        if traffic.verified and self.name == "swarmproof":
            command += ["--tls-ca", str(server.folder / "bundle.pem")]
        if traffic.timed:
            command += ["--run-dir", "run"]
        return command

    def environment(self, traffic: Traffic, server: Nginx) -> dict[str, str]:
        """Almost nothing is inherited: proxies and LOCUST_ or K6_ settings would change what is measured."""
        return {
            **{name: os.environ[name] for name in ("PATH", "LD_LIBRARY_PATH", FOLDER_VARIABLE) if name in os.environ},
            **({"SSL_CERT_FILE": str(server.folder / "bundle.pem")} if self.name == "k6" else {}),
            "HOME": str(server.folder),
            "PYTHONWARNINGS": "ignore",
            "PYTHON_JIT": str(int(self.jit)),
            "OPENSSL_CONF": OPENSSL_CONF,
            SWITCH: "" if self.optimized else "1",
            "GOGC": str(self.gogc),
            "TRAFFIC_FOLDER": str(server.folder),
            "TRAFFIC_CLIENT": _CLIENTS.get(self.name, ""),
            "TRAFFIC_HOST": server.url(traffic.listener),
            "TRAFFIC_LIMIT_S": str(LIMIT_S),
            **{f"TRAFFIC_{name.upper()}": str(value) for name, value in traffic._asdict().items()},
        }
