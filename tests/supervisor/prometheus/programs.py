"""A real Prometheus and promtool."""

import json
import subprocess
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.servers.clients import http_json
from tests.support.components import require
from tests.support.processes import Process, wait_until


@contextmanager
def prometheus(directory: Path, targets: dict[str, tuple[str, int]]) -> Iterator[tuple[str, int]]:
    """A Prometheus that scrapes each target (job: address) twice a second; its own address."""
    program = require("prometheus")
    jobs = [
        {"job_name": job, "static_configs": [{"targets": [f"{host}:{port}"]}]} for job, (host, port) in targets.items()
    ]
    config = directory / "prometheus.yml"  # JSON is YAML
    config.write_text(json.dumps({"global": {"scrape_interval": "500ms"}, "scrape_configs": jobs}))
    for _ in range(3):  # another program may take the port between the look and the bind
        port = unused_port()
        process = Process(
            [
                program,
                f"--config.file={config}",
                f"--storage.tsdb.path={directory / 'data'}",
                f"--web.listen-address=127.0.0.1:{port}",
                "--log.level=warn",
            ]
        )
        try:
            wait_until(lambda: is_ready(port) or not process.running, "Prometheus to be ready", 60)  # noqa: B023
            if process.running:
                yield ("127.0.0.1", port)
                process.stop()
                return
        finally:
            process.close()
    pytest.fail("Prometheus found no port")


def unused_port() -> int:
    return free_ports(1)[0]


def is_ready(port: int) -> bool:
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/-/ready", timeout=5) as reply:
            return bool(reply.status == 200)
    except urllib.error.HTTPError as error:
        error.close()
    except OSError:
        pass
    return False


def query(address: tuple[str, int], expression: str) -> float | None:
    """The value of an expression that gives one number; None when there is none yet."""
    path = "/api/v1/query?" + urllib.parse.urlencode({"query": expression})
    result = http_json(address, "GET", path)["data"]["result"]
    return float(result[0]["value"][1]) if result else None


def check_metrics(text: str) -> None:
    done = subprocess.run(
        [require("promtool"), "check", "metrics"], input=text, capture_output=True, text=True, timeout=60, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert done.stdout + done.stderr == ""
