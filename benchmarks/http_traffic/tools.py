"""How each tool is started. All stop at a signal, and leave their counts in summary.json in Locust's format."""

import os
import signal
import sys
from pathlib import Path
from typing import Final, NamedTuple

from benchmarks.http_traffic.nginx import Nginx
from benchmarks.http_traffic.traffic import Traffic

HERE: Final = Path(__file__).resolve().parent
TITLES: Final = {
    "swarmproof": "swarmproof",
    "k6": "k6",
    "fasthttp": "Locust FastHttpUser",
    "httpuser": "Locust HttpUser",
    "wrk": "wrk",
}
_CLIENTS: Final = {
    "swarmproof": "swarmproof.FastHttpUser",
    "fasthttp": "locust.FastHttpUser",
    "httpuser": "locust.HttpUser",
}
#: No tool runs longer than this, even if nobody stops it.
LIMIT_S: Final = 600


class Tool(NamedTuple):
    """A load generator. `program` is k6, wrk, or a Python interpreter."""

    name: str
    program: str = sys.executable
    profile: bool = False
    #: Whether it is confined to the first core.
    pinned: bool = True

    def can_send(self, traffic: Traffic) -> bool:
        if traffic.listener == "http2":
            return self.name in ("swarmproof", "k6")
        return self.name != "wrk" or not (traffic.intended_rate or traffic.hops > 1)

    @property
    def stop_signal(self) -> int:
        """SIGINT would raise KeyboardInterrupt in the middle of a Locust task."""
        return signal.SIGINT if self.name == "wrk" else signal.SIGTERM

    @property
    def exit_code(self) -> int:
        """After the signal, when nothing failed."""
        return 105 if self.name == "k6" else 0

    def command(self, traffic: Traffic, server: Nginx) -> list[str]:
        url, users = server.url(traffic.listener), str(traffic.users)
        if self.name == "k6":
            return [self.program, "run", "--no-usage-report", "--quiet", "--address=", str(HERE / "k6.js")]
        if self.name == "wrk":
            return [self.program, "-t1", f"-c{users}", f"-d{LIMIT_S}", "--timeout=60", f"-s{HERE / 'wrk.lua'}", url]
        files = f"{HERE / 'locustfile.py'}" + (f",{HERE / 'sampler.py'}" if self.profile else "")
        command = [self.program, "-m", "locust", "-f", files, "--headless", "--only-summary", "--json-file", "summary"]
        command += ["--host", url, "-u", users, "-r", users, "-t", str(LIMIT_S)]
        if traffic.rate and self.name == "swarmproof":
            command += ["--rate", str(traffic.rate)]
        if traffic.timed:
            command += ["--run-dir", "run"]
        return command

    def environment(self, traffic: Traffic, server: Nginx) -> dict[str, str]:
        """Almost nothing is inherited: proxies and LOCUST_ or K6_ settings would change what is measured."""
        return {
            **{name: os.environ[name] for name in ("PATH", "LD_LIBRARY_PATH", "OPENSSL_CONF") if name in os.environ},
            "HOME": str(server.folder),
            "PYTHONWARNINGS": "ignore",
            # HttpUser would load the system's CA certificates for each connection, though it verifies nothing.
            "SSL_CERT_FILE": str(server.folder / "cert.pem"),
            "TRAFFIC_CLIENT": _CLIENTS.get(self.name, ""),
            "TRAFFIC_HOST": server.url(traffic.listener),
            "TRAFFIC_LIMIT_S": str(LIMIT_S),
            **{f"TRAFFIC_{name.upper()}": str(value) for name, value in traffic._asdict().items()},
        }
