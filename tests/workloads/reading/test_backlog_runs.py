"""A mail worker is paused. Its log of when each job was done is the truth."""

import sys
from statistics import median

import pytest

from swarmproof.records.run.run_info import read_run_info
from tests.support.real_runs import real_run
from tests.workloads.reading import mailer

SCRIPT = """
from locust import HttpUser, between, task
from swarmproof import Ledger

orders = Ledger("orders", read=lambda client: client.get("/orders").json())
Ledger("mails", follows=orders, within="{within}s", {reader})

class Buyer(HttpUser):
    wait_time = between(0.3, 0.7)

    @task
    def order(self):
        with orders.write() as ref:
            self.client.post(f"/orders/{{ref}}", name="/orders")
"""
READERS = {
    "read": 'read=lambda client: client.get("/mails").json()',
    "lookup": 'lookup=lambda client, key: client.get(f"/mails/{key}").json()',
    "listen": 'listen=lambda client: client.get("/events", stream=True).iter_lines(chunk_size=1)',
}


def run_shop(folder, *arguments, reader="read", within=3, speed=1, drop_every=0, rate=10, workers=0):
    (folder / "shop.py").write_text(SCRIPT.format(within=within, reader=READERS[reader]))
    program = f"{sys.executable} {mailer.__file__} {folder}"
    worker = {"command": f"{program} worker {speed} {drop_every}", "ready": "running"}
    plan = {
        "target": [
            {"kind": "command", "name": "shop", "command": f"{program} shop {{port}}"},
            {"kind": "command", "name": "worker", **worker},
        ],
        "load": {"locustfile": "shop.py", "host": "{shop.url}"},
        "fault": [{"kind": "pause", "target": "worker", "at": "4s", "for": "10s"}],
    }
    result = real_run(folder, plan, "--tolerate=lag", *arguments, users=5, rate=rate, workers=workers)
    orders, mails = (mailer.logged(folder / name) for name in ("orders.log", "mails.log"))
    evidence, load = result.check("ledger mails")["evidence"], read_run_info(result.directory).load
    assert (evidence["lost"], evidence["lost_at_least"]) == (len(orders) - len(mails), False)

    def true_delay_s(at):
        return max([0, *(at - orders[ref] for ref, done in mails.items() if done > at)])

    assert median(abs(true_delay_s(load.start_ns / 1e9 + at_s) - delay_s) for at_s, delay_s in evidence["delays"]) < 1
    reads = [line.split() for line in (folder / "reads.log").read_text().splitlines()]
    during_load = sum(name == "mails" and float(at) < load.end_ns / 1e9 for name, at in reads)
    assert during_load < (10 if reader == "lookup" else 1) * (load.end_ns - load.start_ns) / 1e9 + 30
    return result


def outcome(result):
    return result.returncode, *(result.verdict["answers"][question]["value"] for question in ("data", "recovery"))


@pytest.mark.further
@pytest.mark.extended(keep=["read"])
@pytest.mark.parametrize(
    "options",
    [{}, {"reader": "lookup", "within": 15, "rate": None}, {"reader": "listen", "workers": 2}],
    ids=["read", "lookup", "listen"],
)
def test_a_backlog_that_stays_is_no_recovery_and_no_loss(tmp_path, options):
    result = run_shop(tmp_path, "-t", "32s", "--threshold=recovery < 15s", **options)
    assert outcome(result) == (1, "yes", "no")
    assert result.check("backlog mails")["evidence"]["backlog"]["after_s"] == pytest.approx(10, abs=3)
    assert result.check("thresholds")["evidence"]["results"][0]["holds"] is False
    assert result.fields.ledgers["mails"].lost == 0


@pytest.mark.further
@pytest.mark.extended(keep=["read"])
@pytest.mark.parametrize(
    "options",
    [{"speed": 4}, {"speed": 2, "reader": "lookup", "workers": 2}, {"speed": 1.25, "reader": "listen", "within": 15}],
    ids=["read", "lookup", "slowly"],
)
def test_a_worker_with_headroom_catches_up(tmp_path, options):
    result = run_shop(tmp_path, **options)
    assert outcome(result) == (0, "yes", "yes")
    assert result.check("backlog mails")["evidence"]["backlog"]["caught_up_s"] > 10


@pytest.mark.extended
def test_a_loss_beside_a_backlog_is_counted(tmp_path):
    assert outcome(run_shop(tmp_path, drop_every=20, rate=None)) == (1, "no", "no")


@pytest.mark.extended
@pytest.mark.parametrize(("speed", "workers", "expected"), [(1, 0, "unknown"), (1, 2, "unknown"), (10, 0, "yes")])
def test_a_backlog_that_hides_its_own_delay_is_undecided(tmp_path, speed, workers, expected):
    (tmp_path / "sheds").touch()
    result = run_shop(tmp_path, "-t", "32s", "--threshold=recovery < 25s", within=20, speed=speed, workers=workers)
    assert outcome(result)[1:] == ("yes", expected)
    assert result.check("thresholds")["evidence"]["results"][0]["holds"] is (True if expected == "yes" else None)
