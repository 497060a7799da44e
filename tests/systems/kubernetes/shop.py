"""Runs the shop's rollout pair beside a client and a table reader that share no code with swarmproof.

`python -m tests.systems.kubernetes.shop RUNS` repeats it. The first plan must drop requests in 9 of 10 runs, the second
never.
"""

import json
import os
import re
import shutil
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from swarmproof import RunResult, run_plan
from tests.examples.shop_runs import SHOP
from tests.support.image_files import ACCOUNTS, postgres_files
from tests.systems.compose.stand_ins import POSTGRES_ENTRYPOINT
from tests.systems.kubernetes import images
from tests.systems.kubernetes.cluster import CONTEXT

PLANS = ("rollout", "rollout-fixed")
WITNESS = """
[[target]]
kind = "command"
name = "{name}"
command = {command}
ready = "log:waiting"
"""
PACKAGES = ("flask*", "werkzeug*", "jinja2*", "markupsafe*", "itsdangerous*", "click*", "blinker*", "packaging*")
PACKAGES += ("gunicorn*", "psycopg*", "typing_extensions*")


class Rollout(NamedTuple):
    """`result` is what swarmproof reported."""

    plan: str
    result: RunResult
    stored: int
    confirmed: int
    #: Whether each request of the independent client succeeded.
    polls: list[bool]

    def __repr__(self) -> str:
        total = self.result.total
        return (
            f"{self.plan}: exit {self.result.exit_code}, {total.failed} of {total.count} requests failed; "
            f"{self.polls.count(False)} of {len(self.polls)} polls failed, {self.stored} orders stored"
        )


def make_images() -> None:
    """Substitutes under the names in the manifests."""
    code = images.copy_layer({f"/shop/{file.name}": file for file in sorted([*SHOP.glob("*.py"), SHOP / "schema.sql"])})
    layers = [images.python_layer(), images.packages_layer(*PACKAGES), code]
    images.make_image("swarmproof-shop:1", layers, [images.PYTHONPATH], WorkingDir="/shop", User="65534")
    passwords = ACCOUNTS["/etc/passwd"] + "postgres:x:999:999::/:/bin/sh\n"
    # The image has no /var/run/postgresql that its user could write to.
    entrypoint = POSTGRES_ENTRYPOINT.replace('"$@"', '"$@" -k /tmp').replace("\n", "\nexport PGHOST=/tmp\n", 1)
    root = images.root_layer(*postgres_files(), {"/entrypoint": entrypoint, "/etc/passwd": passwords})
    images.make_image("postgres:15", [root], ["LC_ALL=C"], User="999", Entrypoint=["/entrypoint"], StopSignal="SIGINT")


def run_rollout(plan: str, folder: Path, run_time: str | None = None) -> Rollout:
    copy = shutil.copytree(SHOP, folder / "shop", ignore=shutil.ignore_patterns("runs", ".*"))
    path, tables = copy / f"plans/kubernetes/{plan}.toml", folder / "tables.json"
    database = "postgresql://postgres:example-only@{db:5432}/postgres"
    witnesses = {
        "dump": [sys.executable, str(SHOP.parents[1] / "tests/examples/dump_tables.py"), database, str(tables)],
        "poll": [sys.executable, str(Path(__file__).with_name("poll.py")), "http://{app:8000}/health"],
    }
    more = [WITNESS.format(name=name, command=json.dumps(command)) for name, command in witnesses.items()]
    path.write_text("".join([path.read_text(), *more]))
    result = run_plan(
        path, run_time=run_time, out=folder / "runs", env={"CONTEXT": CONTEXT, "PATH": os.environ["PATH"]}, timeout=280
    )
    (folder / "console.txt").write_text(result.output)
    access = "".join(log.read_text() for log in result.directory.glob("nodes/app*/log"))
    polls = re.findall(r"^poll (\w+)", (result.directory / "nodes/poll/log").read_text(), re.MULTILINE)
    return Rollout(
        plan,
        result,
        len(json.loads(tables.read_text())["orders"]),
        access.count('"POST /orders HTTP/1.1" 201'),
        [poll == "ok" for poll in polls],
    )


def check_counts(run: Rollout) -> None:
    orders = run.result.ledgers["orders"]
    assert (orders.found, orders.lost, orders.duplicated) == (run.stored, 0, 0), run
    assert run.confirmed == run.stored > 0, "the logs of replaced pods are complete"
    assert 0 <= run.confirmed - orders.acknowledged <= orders.indeterminate, run


def is_as_expected(run: Rollout) -> bool:
    if run.plan.endswith("-fixed"):
        return run.result.ok and not run.result.total.failed and all(run.polls) and len(run.polls) > 100
    return run.result.checks["thresholds"].verdict == "missed" and run.result.total.failed > 0 and not all(run.polls)


def _trial(plan: str) -> bool:
    folder = Path(tempfile.mkdtemp(prefix=f"shop-{plan}-"))
    run = run_rollout(plan, folder)
    print(run if is_as_expected(run) else f"{run}; NOT AS EXPECTED, kept in {folder}", flush=True)
    check_counts(run)
    if is_as_expected(run):
        shutil.rmtree(folder)
    return is_as_expected(run)


def main(runs: int) -> bool:
    make_images()
    with ThreadPoolExecutor(len(PLANS)) as pool:
        dropping, clean = pool.map(lambda plan: sum(_trial(plan) for _ in range(runs)), PLANS)
    print(f"rollout dropped requests in {dropping} of {runs} runs; rollout-fixed passed {clean} of {runs}")
    return runs - dropping <= runs // 10 and clean == runs


if __name__ == "__main__":
    sys.exit(0 if main(int(sys.argv[1])) else 1)
