"""A failover by hand during a run."""

import time
import urllib.request
from contextlib import contextmanager

from swarmproof.targets.runtime.sockets.loopback import accepts
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.end_to_end.game_day import server
from tests.support import programs
from tests.support.processes import wait_until
from tests.support.real_runs import LOOPBACK, RealRun

SCRIPT = """
from locust import HttpUser, constant, task
from swarmproof import Ledger

orders = Ledger("orders", read=lambda client: client.get("/orders").json())


class Customer(HttpUser):
    wait_time = constant(0.4)

    @task
    def buy(self):
        self.client.get("/")
        with orders.write() as ref:
            self.client.post("/orders", json={"ref": ref})
"""
AT_S = 6
RUN_TIME = "30s"
#: The exit code, and the answers about the data and the recovery.
EXPECTED = {"healthy": (0, "yes", "yes"), "slow": (1, "yes", "no"), "lossy": (1, "no", "yes")}


@contextmanager
def game_day(folder, mode):
    (folder / "shop.py").write_text(SCRIPT)
    [port] = free_ports(1)
    with RealRun(folder) as run:
        run.python(server.__file__, str(port), mode)
        wait_until(lambda: accepts(LOOPBACK, port), "the server")
        yield run, f"http://{LOOPBACK}:{port}"


def start(run, url, *options, **more):
    limit = ("--threshold", "recovery<15s")
    run.start("shop.py", "-H", url, "-t", RUN_TIME, *limit, *options, users=8, rate=None, **more)


def fail_over(run, url):
    """Return the seconds from the start of the load to the moment before the failover."""

    def elapsed_s():  # the recorded start moves once, to when the first users started
        start_ns = run.read_json("run.json").get("load", {}).get("start_ns")
        return (time.monotonic_ns() - start_ns) / 1e9 if start_ns else 0

    run.wait_for(lambda: elapsed_s() > AT_S, "a baseline")
    failover_s = elapsed_s()
    urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"{url}/failover", b"", 10).close()
    return failover_s


def swarmproof(run, *words):
    done = programs.swarmproof(*map(str, words), directory=run.folder)
    print(*words, "\n", done.stdout[:3000], done.stderr)
    return done


def code_of_export(run, path):
    assert swarmproof(run, "export", path, "-o", "history.jsonl").returncode == 0
    return swarmproof(run, "check", "history.jsonl").returncode
