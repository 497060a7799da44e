"""Runs a locustfile whose users each leave a file `done-NAME`: in one process, with workers, or from the web UI."""

import signal
import sys
import urllib.request
from contextlib import closing

from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.processes import Process, wait_until

DEADLINE_S = 200


def post(url, body=b""):
    try:
        return urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, body, 30).read()
    except OSError:
        return None


def load(locustfile, folder, way, host, *, users, env=None, stop=signal.SIGTERM):
    """`way` is "one", "workers" or "web". The run must end as INVALID."""
    port, web_port = map(str, free_ports(2))
    options = {
        "one": ["--headless", f"-u{users}", f"-r{users}"],
        "workers": ["--headless", f"-u{users}", f"-r{users}", "--processes=2", "--master-bind-host=127.0.0.1"],
        "web": ["--web-host=127.0.0.1", f"--web-port={web_port}"],
    }[way] + [f"--master-bind-port={port}", f"--master-port={port}"] * (way == "workers")
    command = [sys.executable, "-m", "locust", "-f", str(locustfile), "-H", host, "--only-summary", *options]
    command = ["sh", "-c", 'exec "$@" >&2', "sh", *command]  # its output would fill a pipe
    with closing(Process(["env", "-C", str(folder), *command], env={"no_proxy": "127.0.0.1", **(env or {})})) as locust:
        if way == "web":
            form = f"user_count={users}&spawn_rate={users}".encode()
            wait_until(lambda: post(f"http://127.0.0.1:{web_port}/swarm", form), "the web UI", DEADLINE_S)
        wait_until(lambda: len(list(folder.glob("done-*"))) == users, "the last round", DEADLINE_S)
        if way == "web":
            post(f"http://127.0.0.1:{web_port}/stop")
            wait_until((folder / "runs/latest/report.html").exists, "the report", DEADLINE_S)
        locust.signal(stop)
        assert locust.wait(DEADLINE_S) == 1, locust.log_tail()
