"""Verdicts under injected HTTP statuses. The truth is the payment service's own log."""

import json
from collections import Counter
from pathlib import Path
from typing import Any

import pytest

from swarmproof.core.exit_codes import EXIT_INVALID, EXIT_UNKNOWN, EXIT_VALID
from tests.faults.sandbox import PROGRAM, Sandbox, sandbox
from tests.support.real_runs import RealRun, Result, count_in

PASSWORD = "s3cret-Key-91"
#: The users send about 35 requests a second.
WHEN, REQUESTS_AFTER_HEAL = "after 50 operations", 120
LOCUSTFILE = """
import os
from locust import HttpUser, constant, task
from swarmproof import Ledger

charges = Ledger("charges", read=lambda client: client.get(os.environ["PAYMENTS"] + "/charges").json(), {options})

class Buyer(HttpUser):
    wait_time = constant(0.05)

    @task
    def buy(self):
        with charges.write() as ref:
            self.client.post("/charges", data=str(ref))
"""


def run_with(folder: Path, service: Sandbox, fault: str) -> Result:
    with RealRun(folder) as live:
        live.start("plan.toml", "--fault", fault, rate=None, until_stopped=True)
        live.wait_for_heals()
        live.after(REQUESTS_AFTER_HEAL, count_in(service.log))
        return live.stop()


def run(
    folder: Path, service: Sandbox, targets: str, fault: str, *, host: str, options: str = ""
) -> tuple[int, dict[str, Any], str]:
    """Return the exit code, the ledger's evidence and everything that was printed or stored."""
    (folder / "buyers.py").write_text(LOCUSTFILE.format(options=options))
    load = f'[load]\nlocustfile = "buyers.py"\nusers = 2\nspawn_rate = 10\nhost = "{host}"\n'
    (folder / "plan.toml").write_text(load + 'env = {PAYMENTS = "{payments.url}"}\n' + targets)
    done = run_with(folder, service, fault)
    stored = [path.read_text(errors="replace") for path in (folder / "runs").rglob("*") if path.is_file()]
    return done.returncode, done.check("ledger charges")["evidence"], "".join([done.stdout, done.stderr, *stored])


def charged_twice(service: Sandbox) -> int:
    return sum(count > 1 for count in Counter(service.logged("charged")).values())


@pytest.mark.further
@pytest.mark.extended(keep=["replace=503-with-key-0", "replace=503-without-key-1"])
@pytest.mark.parametrize(
    ("toxic", "key", "code"),
    [
        ("replace=503", "without-key", EXIT_INVALID),
        ("replace=503", "with-key", EXIT_VALID),
        ("status=503", "without-key", EXIT_VALID),
        ("replace=503 path=/refunds", "without-key", EXIT_UNKNOWN),
    ],
)
def test_a_retry_charges_twice_only_after_a_replaced_reply_and_without_a_key(
    tmp_path: Path, toxic: str, key: str, code: int
) -> None:
    command = json.dumps([*PROGRAM, "shop", "{port}", "{payments.url}", key])
    shop = f'[[target]]\nkind = "command"\nname = "shop"\ncommand = {command}\nready = "http://127.0.0.1:{{port}}/"\n'
    with sandbox(tmp_path, tls=True) as service:
        fault = f"link payments {toxic} from=shop {WHEN} for 2s"
        found, evidence, _ = run(tmp_path, service, service.table + shop, fault, host="{shop.url}")
    assert (found, evidence["duplicated"]) == (code, charged_twice(service))
    assert bool(charged_twice(service)) == (code == EXIT_INVALID)


@pytest.mark.parametrize(
    ("toxic", "options", "code"),
    [
        ("replace=503", "", EXIT_VALID),
        ("status=503", "refused=[503]", EXIT_VALID),
        ("replace=503", "refused=[503]", EXIT_UNKNOWN),
        ("status=422", "acknowledged=[422]", EXIT_UNKNOWN),
    ],
)
@pytest.mark.extended
def test_a_status_injected_into_the_load_never_accuses_a_correct_service(
    tmp_path: Path, toxic: str, options: str, code: int
) -> None:
    with sandbox(tmp_path) as service:
        table, fault = (
            service.table.replace("://", f"://shop:{PASSWORD}@"),
            f"link payments {toxic} method=POST {WHEN} for 1s",
        )
        found, evidence, output = run(tmp_path, service, table, fault, host="{payments.url}", options=options)
    assert (found, evidence["found"]) == (code, len(service.logged("charged")))
    assert not any(evidence[name] for name in ("lost", "duplicated", "refused_present"))
    assert PASSWORD not in output


STORE = """
import requests
from locust import constant
from swarmproof import StoreUser

class Appender(StoreUser):
    wait_time = constant(0.05)
    refusals = {refusals}

    def connect(self, node):
        self.url = f"http://{{node.host}}:{{node.port}}/"
        return requests.Session()

    def get(self, key):
        return self.connection.patch(self.url + key).text or None

    def append(self, key, value):
        self.connection.put(self.url + key, data=value * {copies}).raise_for_status()
"""


@pytest.mark.parametrize(
    ("refusals", "copies", "code"),
    [("(requests.HTTPError,)", 1, EXIT_UNKNOWN), ("()", 1, EXIT_VALID), ("()", 2, EXIT_INVALID)],
    ids=["repeats refusals", "healthy", "appends twice"],
)
@pytest.mark.extended
def test_a_store_is_not_blamed_for_what_its_client_repeats(
    tmp_path: Path, refusals: str, copies: int, code: int
) -> None:
    (tmp_path / "store.py").write_text(STORE.format(refusals=refusals, copies=copies))
    load = '[load]\nlocustfile = "store.py"\nusers = 2\nspawn_rate = 10\nhost = "tcp://127.0.0.1:{payments.port}"\n'
    with sandbox(tmp_path) as service:
        (tmp_path / "plan.toml").write_text(load + service.table)
        assert (
            run_with(tmp_path, service, f"link payments replace=503 method=PUT first=3 {WHEN} for 1.5s").returncode
            == code
        )
