"""A plan for orders_server.py, and the truth about its runs."""

import json
import sys
from pathlib import Path

from tests.support.real_runs import real_run

SECRET = "s3cret-of-the-plan"
LOCUSTFILE = f"""
import os
from locust import HttpUser, between, task
from swarmproof import Ledger

assert os.environ["API_TOKEN"] == {SECRET[::-1]!r}[::-1]
orders = Ledger("orders", read=lambda client: client.get("/orders").json())

class Customer(HttpUser):
    wait_time = between(0.05, 0.1)

    @task
    def buy(self):
        with orders.write() as ref:
            self.client.post("/orders", data=ref)
"""


def write_plan(folder: Path, mode: str, more: str = "") -> str:
    """In a subfolder, so that its relative paths differ from the working directory's."""
    (folder / "app").mkdir()
    (folder / "app/locustfile.py").write_text(LOCUSTFILE)
    command = [sys.executable, str(Path(__file__).with_name("orders_server.py")), "{port}", "{data}", "truth", mode]
    (folder / "app/plan.toml").write_text(
        f'[[target]]\nkind = "command"\nname = "shop"\ncommand = {json.dumps(command)}\n'
        f'[load]\nlocustfile = "locustfile.py"\nusers = 4\nenv = {{ API_TOKEN = "{SECRET}" }}\n{more}'
    )
    return "app/plan.toml"


def command(folder: Path, name: str, *words: str, timeout_s: float = 280) -> dict:
    done = real_run(folder, *words, "--json", command=name, rate=None, cap_s=timeout_s)
    result = json.loads(done.stdout)
    assert result["exit_code"] == done.returncode
    assert SECRET not in done.stdout + done.stderr
    return result


def truly_lost(folder: Path, run: dict) -> int:
    """By the server's log. The last order before a kill may be logged without having been acknowledged."""
    lines = [json.loads(line) for line in (folder / "app/truth").read_text().splitlines()]
    own = [line for line in lines if line["data"].startswith(run["directory"])]
    found = [line["read"] for line in own if "read" in line][-1]
    return len({line["acknowledged"] for line in own if "acknowledged" in line} - set(found))


def code_of(run: dict) -> int:
    return run["exit_code"]


def files_with_the_secret(folder: Path) -> list[Path]:
    return [path for path in (folder / "runs").rglob("*") if path.is_file() and SECRET.encode() in path.read_bytes()]
