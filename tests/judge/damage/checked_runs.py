"""Healthy real runs that together pass every check of a run, and a limit on every statistic and source."""

import sys
from collections.abc import Callable
from pathlib import Path

from swarmproof.commands.new.protocol import write_cluster
from swarmproof.targets.runtime.sockets.loopback import accepts
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.judge.damage.runs import RESOURCE, Real, run_real
from tests.support.processes import wait_until
from tests.support.real_runs import RealRun, real_run
from tests.support.truth import cases
from tests.workloads.reading import mailer

_BROWSING = """
from locust import HttpUser, task
from swarmproof import Ledger, Metric, group, invariant

class Browser(HttpUser):
    @task
    def browse(self):
        with group("visit"):
            page = self.client.post("/orders/none", name="browse")
        Metric("size").add(len(page.content) + 1)

@invariant
def has_orders(client):
    assert client.get("/orders").json()
"""
_BUYING = """
def reader(path):
    return lambda client: [ref for ref in client.get(path).json() if ref != "none"]

orders = Ledger("orders", read=reader("/orders"))
Ledger("mails", follows=orders, within="5s", read=reader("/mails"))

class Buyer(HttpUser):
    @task
    def order(self):
        with orders.write() as ref:
            self.client.post(f"/orders/{ref}", name="order")
"""
#: All statistics, and all that a limit can name. Each bound is far from what a healthy run measures.
LIMITS = (
    *("p99 < 5s", "mean < 5s", "max < 9s", "min < 5s", "rate > 0.1", "count > 1", "count < 100000"),
    *("fail_ratio < 90%", "unknown_ratio < 90%", "p50 over 3s < 5s", "p99{browse} < 5s", "p99{*} < 5s"),
    *(
        "p99{class:Browser} < 5s",
        "p99{task:Browser.browse} < 5s",
        "max{size} < 9",
        "sum{size} < 100000",
        "resend_ratio < 90%",
        "p99{visit} < 5s",
    ),
)
LIMITS_OF_PLAN = ("recovery < 8s", "memory{shop} < 1GB")
LIMITS_OF_PLAN += tuple(f"p99 {phase} faults < 9s" for phase in ("before", "during", "after"))


def _options(*limits: str) -> list[str]:
    return ["--tolerate=lag", *(f"--threshold={limit}" for limit in limits)]


def _with_plan(folder: Path, script: str, fault: dict, *limits: str, workers: int = 0) -> Path:
    (folder / "shop.py").write_text(script)
    program = f"{sys.executable} {mailer.__file__} {folder}"
    plan = {
        "target": [
            {"kind": "command", "name": "shop", "command": f"{program} shop {{port}}"},
            {"kind": "command", "name": "worker", "command": f"{program} worker 100 0", "ready": "running"},
        ],
        "load": {"locustfile": "shop.py", "host": "{shop.url}", "run_time": "24s"},
        "fault": [{"target": "shop", "at": "5s", **fault}],
    }
    return real_run(folder, plan, *_options(*limits), users=6, rate=20, workers=workers).directory.path


def _killed_shop(folder: Path) -> Path:
    kill = {"kind": "kill", "for": "1s"}
    return _with_plan(folder, _BROWSING + _BUYING, kill, *LIMITS, *LIMITS_OF_PLAN, workers=2)


def _deployed_shop(folder: Path) -> Path:
    return _with_plan(folder, _BROWSING, {"kind": "restart", "env": {"VERSION": "2"}})


def _under_locust(folder: Path) -> Path:
    (folder / "shop.py").write_text(_BROWSING)
    (port,) = free_ports(1)
    with RealRun(folder) as run:
        run.python(mailer.__file__, str(folder), "shop", str(port))
        wait_until(lambda: accepts("127.0.0.1", port), "the shop")
        run.start("shop.py", "-t15", f"-Hhttp://127.0.0.1:{port}", *_options(*LIMITS), command="locust", users=4)
        return run.finish().directory.path


def _election(folder: Path) -> Path:
    write_cluster("mine", folder)
    with RealRun(folder) as run:
        run.start("plan.toml", command="election-test")
        return run.finish().directory.path


#: Each returns its run directory.
RUNS: dict[str, Callable[[Path], Path]] = {
    "kill": _killed_shop,
    "deploy": _deployed_shop,
    "locust": _under_locust,
    "election": _election,
    "resource": lambda folder: run_real(Real(RESOURCE, cases.WORKERS, 6), folder)[1],
}
