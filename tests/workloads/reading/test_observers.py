"""Listeners and readers are no part of the load, and what keeps them out does not accuse the application."""

import sys
from pathlib import Path

import pytest

from swarmproof import RunResult, run_plan
from swarmproof.records.run.faults import HTTP_ANSWERED, read_faults
from swarmproof.records.run_directory import RunDirectory

TARGET = f"""
[[target]]
kind = "command"
name = "NAME"
command = "{sys.executable} {Path(__file__).with_name("notifier.py")} {{port}}"
ready = "http://127.0.0.1:{{port}}/"
"""
SCRIPT = """
import contextlib, os, time
import locust
from locust import constant, task
from swarmproof import FastHttpUser, Ledger

orders = Ledger("orders", read=lambda client: client.get("/orders").json())

def events(delay_s):
    return lambda client: filter(None, client.get(f"/events/{delay_s}", stream=True).iter_lines(chunk_size=None))
"""
USER = """
class Customer(FastHttpUser):
    wait_time = constant(0.1)

    @task
    def order(self):
        with orders.write() as ref:
            self.client.post(f"/orders/{ref}", name="order")
"""


def run(folder: Path, script: str, run_time: int, *faults: str, rest: str = "") -> RunResult:
    (folder / "users.py").write_text(SCRIPT + script)
    load = '[load]\nlocustfile = "users.py"\nhost = "{app.url}"\nusers = 1\n'
    (folder / "plan.toml").write_text(TARGET.replace("NAME", "app") + load + rest)
    return run_plan(folder / "plan.toml", run_time=run_time, faults=list(faults), out=folder / "runs")


@pytest.mark.extended
def test_faults_spare_a_listener_and_its_requests_are_not_their_effect(tmp_path):
    script = """
def polls(client):
    seen = set()
    while True:
        client.get("/polled")
        time.sleep(0.05)
        refs = client.get("/").json()
        yield from set(refs) - seen
        seen.update(refs)

Ledger("mails", follows=orders, within="1s", listen=events(0))
Ledger("polls", follows=orders, within="1s", listen=polls)
"""
    faults = (
        "link app status=503 path=/events @1s for 2s",
        "disconnect app @2s",
        "link app status=503 path=/polled @1s for 2s",
    )
    result = run(tmp_path, script + USER, 4, *faults)
    assert (result.ledgers["mails"].verdict, result.ledgers["mails"].lost) == ("valid", 0)
    links = [one for one in read_faults(RunDirectory.open(result.directory)) if one.kind == "link"]
    assert [(one.took_effect, one.figures.get(HTTP_ANSWERED) or 0) for one in links] == [(False, 0)] * 2
    assert result.verdict == "unknown"


@pytest.mark.extended
def test_a_listener_that_a_fault_cannot_spare_accuses_nobody(tmp_path):
    script = """
import http.client, socket
from urllib.parse import urlsplit

def bound(client):
    connection = http.client.HTTPConnection(urlsplit(client.base_url).netloc, source_address=("127.0.0.1", 0))
    connection.request("GET", "/events/0.5")
    yield from filter(None, map(bytes.strip, connection.getresponse()))
    raise EOFError

Ledger("mails", follows=orders, within="1s", listen=bound)
"""
    assert run(tmp_path, script + USER, 5, "disconnect app @2s").ledgers["mails"].verdict == "unknown"


@pytest.mark.extended
def test_a_service_that_only_a_reader_uses_was_not_reached(tmp_path):
    script = """
def copies(client):
    seen = set()
    while True:
        client.get(os.environ["OTHER"])
        refs = client.get("/").json()
        yield from set(refs) - seen
        seen.update(refs)
        time.sleep(0.05)

Ledger("copies", follows=orders, within="1s", listen=copies)
"""
    rest = 'env = {OTHER = "{other.url}"}\n' + TARGET.replace("NAME", "other")
    result = run(tmp_path, script + USER, 4, "link other latency=10ms @2s for 1s", rest=rest)
    assert result.ledgers["copies"].verdict == "valid"
    assert result.checks["faults"].verdict == "unknown"
    assert "other" not in result.checks["targets"].reason.partition("the load reached")[2].partition(";")[0]


@pytest.mark.extended
def test_users_wait_for_a_subscription_and_earlier_writes_are_not_judged(tmp_path):
    script = """
Ledger("slow", follows=orders, within="1s", listen=events(2))
Ledger("too-slow", follows=orders, within="1s", listen=events(4))
"""
    ledgers = run(tmp_path, script + USER, 6).ledgers
    assert (ledgers["too-slow"].verdict, ledgers["slow"].verdict) == ("unknown", "valid")


@pytest.mark.extended
def test_users_wait_until_the_listener_has_subscribed(tmp_path):
    script = 'Ledger("slow", follows=orders, within="1s", listen=events(2))\n'
    assert run(tmp_path, script + USER, 5).ledgers["slow"].verdict == "valid"


@pytest.mark.extended
def test_an_exception_of_a_listener_is_printed_although_nothing_is_missing(tmp_path):
    script = """
seen = set()

def stumbles(client):
    while True:
        fresh = set(client.get("/").json()) - seen
        seen.update(fresh)
        yield from fresh
        if fresh and fresh == seen:
            raise KeyError("topic")
        time.sleep(0.05)

Ledger("mails", follows=orders, within="3s", listen=stumbles)
"""
    line = (SCRIPT + script).partition('raise KeyError("topic")')[0].count("\n") + 1
    assert f"ledger mails: listen= raised KeyError: 'topic' (users.py:{line})" in run(tmp_path, script + USER, 2).output


@pytest.mark.extended
def test_late_writes_count_as_lost(tmp_path):
    script = """
first_seen = {}

def delayed(client):
    refs = client.get("/orders").json()
    now = time.monotonic()
    return [ref for ref in refs if ref == refs[0] or now - first_seen.setdefault(ref, now) > 1]

Ledger("late", follows=orders, within="1500ms", read=delayed)

class Customer(FastHttpUser):
    wait_time = constant(0.1)

    def on_start(self):
        for _ in range(5):
            with orders.write() as ref:
                self.client.post(f"/orders/{ref}", name="order")
        locust.events.test_stop.add_listener(lambda **_: first_seen.clear())

    @task
    def browse(self):
        self.client.get("/")
"""
    ledgers = run(tmp_path, script, 3).ledgers
    assert (ledgers["late"].verdict, ledgers["late"].lost, ledgers["late"].late) == ("invalid", 4, 4)
    assert (ledgers["orders"].lost, ledgers["orders"].late) == (0, 0)


@pytest.mark.extended
def test_a_stream_that_breaks_off_acknowledges_nothing(tmp_path):
    script = """
import urllib.request

def write_with(post):
    for kind in ("orders", "cut", "dropped"):
        with orders.write() as ref, contextlib.suppress(Exception):
            post(f"/{kind}/{ref}")

class Customer(FastHttpUser):
    wait_time = constant(0.1)

    def on_start(self):
        stock = locust.contrib.fasthttp.FastHttpSession(self.host, self.environment.events.request, None)
        plain = locust.clients.HttpSession(self.host, self.environment.events.request, None)
        write_with(lambda path: list(self.client.post(path, stream=True).iter_lines()))
        write_with(lambda path: list(plain.post(path, stream=True).iter_lines()))
        write_with(lambda path: stock.post(path, stream=True).stream.read())
        write_with(lambda path: urllib.request.urlopen(self.host + path, b"").read())

    @task
    def browse(self):
        self.client.get("/")
"""
    orders = run(tmp_path, script, 2).ledgers["orders"]
    assert (orders.acknowledged, orders.indeterminate, orders.lost) == (8, 4, 4)
