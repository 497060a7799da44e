"""Whole runs against the real server libraries. The truth is what each server has logged."""

import pytest

from tests.locustfiles.runs import run_locust
from tests.support.processes import ROOT
from tests.support.real_runs import RealRun, count_in
from tests.users.rpc.seats import GUESTS, TOKEN, Service

USERS = 4
#: The bookings that each bug of seats.js affects.
AFFECTED = 3
#: Those of about three seconds.
BOOKINGS = 180

SHORTEST = f"""
from locust import task
from swarmproof import JsonRpcUser, Ledger

TOKEN = {TOKEN!r}

seats = Ledger("seats", read=lambda client: client.call("seats.list"), refused=[409])

class Guest(JsonRpcUser):
    def on_connect(self):                     # on every connection, before any other request
        self.client.call("login", [TOKEN])

    @task
    def book(self):
        with seats.write() as ref:
            self.client.call("seats.book", [ref])
"""

WITH_LISTENERS = """
import sys
sys.path.append({root!r})

from locust import constant, task
from swarmproof import Ledger
from tests.users.rpc.seats import GUESTS

Base = GUESTS[{library!r}]
heard = []

def announcements(client):
    for ref in Base.watch(client, len(heard)):
        heard.append(ref)
        yield ref

seats = Ledger("seats", read=lambda client: Base.call(client, "seats.list"), refused=[409])
if {listens}:
    Ledger("news", follows=seats, listen=announcements, within="6s")

class Guest(Base):
    wait_time = constant(0.05)

    @task
    def book(self):
        with seats.write() as ref:
            self.call(self.client, "seats.book", ref)

class Watcher(Base):
    fixed_count = 1

    def on_connect(self):
        super().on_connect()
        self.watch(self.client, -1)

    @task
    def listen(self):
        self.client.listen(1)
"""


def write_script(service, text=None):
    path = service.directory / "guests.py"
    # A position in a list that has lost entries means nothing.
    listens = service.bug != "loses"
    path.write_text(text or WITH_LISTENERS.format(root=str(ROOT), library=service.library, listens=listens))
    return str(path)


def run_with_kill(service, text=None, rate=None, **load):
    host = GUESTS[service.library].scheme + "://127.0.0.1:{app.port}"
    plan = {
        "target": [{"kind": "command", "name": "app", "command": service.command("{port}")}],
        "load": {"locustfile": write_script(service, text), "host": host, "users": USERS, "spawn_rate": 100} | load,
        "fault": [{"kind": "kill", "target": "app", "after_operations": BOOKINGS, "restart_after": "0.3s"}],
        "tolerate": ["failures"],  # a fifth of the seats are taken
    }
    with RealRun(service.directory) as run:
        run.start(plan, rate=rate, until_stopped=True)
        run.wait_for_heals()
        run.after(max(BOOKINGS, 4 * (rate or 0)), count_in(service.directory / "calls", "seats.book"))
        return run.stop().fields


def assert_counts(result, service):
    """Only the calls in flight at the kill or at the stop may be in the server's log alone."""
    calls, seats = service.calls(), result.ledgers["seats"]
    (row,) = [row for name, row in result.requests.items() if name.endswith("seats.book")]
    assert row.count - row.failed - row.unknown == seats.acknowledged > 0
    assert 0 <= calls["seats.book ok"] - seats.acknowledged <= seats.indeterminate <= 4 * USERS
    assert seats.refused >= calls["seats.book 409"] - seats.indeterminate
    assert seats.found == len(service.booked()) - (AFFECTED if service.bug == "loses" else 0)
    assert not calls["seats.book 401"]


def test_a_login_and_a_ledger_are_a_complete_test_under_a_kill(tmp_path):
    service = Service("rpc-websockets", tmp_path)
    result = run_with_kill(service, SHORTEST, rate=100)
    assert result.exit_code == 0, result.output
    assert_counts(result, service)
    assert service.calls()["login ok"] > result.requests["jsonrpc login"].count == 2 * USERS


@pytest.mark.further
@pytest.mark.extended(keep=["graphql-ws-options3", "msgpack-rpc-lite-options1", "socket.io-options2"])
@pytest.mark.parametrize(
    ("library", "options"),
    [
        ("rpc-websockets", ["--rate", "50", "--depth", "2"]),
        ("msgpack-rpc-lite", ["--processes", "2"]),
        ("socket.io", ["--depth", "3"]),
        ("graphql-ws", ["--rate", "50"]),
    ],
)
def test_plain_locust_counts_what_a_healthy_server_counts(library, options, tmp_path):
    with Service(library, tmp_path).running() as service:
        options = ["--host", service.url, "--stop-timeout", "5", *options]
        booked = count_in(tmp_path / "calls", "seats.book")
        run = run_locust(write_script(service), tmp_path, *options, users=USERS, condition=lambda: booked() >= BOOKINGS)
    calls = service.calls()
    verdict = run.run.read_json("verdict.json")
    assert verdict["verdict"] == "valid", run.log
    assert run.requests("seats.book") == calls["seats.book ok"] + calls["seats.book 409"]
    assert list(run.errors.values()) == [calls["seats.book 409"]]
    assert run.requests("login") == USERS
    assert 0 < run.requests("push booked") <= calls["seats.book ok"]


@pytest.mark.further
@pytest.mark.extended(
    keep=[
        "graphql-ws-repeats-overrides7",
        "msgpack-rpc-lite-loses-overrides5",
        "rpc-websockets-repeats-overrides4",
        "socket.io-misses-overrides6",
    ]
)
@pytest.mark.parametrize(
    ("library", "bug", "overrides"),
    [
        ("rpc-websockets", "none", {"workers": 2}),
        ("msgpack-rpc-lite", "none", {"rate": 50}),
        ("socket.io", "none", {"workers": 2, "rate": 50}),
        ("graphql-ws", "none", {"options": {"depth": 2}}),
        ("rpc-websockets", "repeats", {}),
        ("msgpack-rpc-lite", "loses", {}),
        ("socket.io", "misses", {}),
        ("graphql-ws", "repeats", {}),
    ],
)
def test_ledgers_find_exactly_what_a_restart_does(library, bug, overrides, tmp_path):
    service = Service(library, tmp_path, bug)
    result = run_with_kill(service, **overrides)
    assert result.verdict == ("valid" if bug == "none" else "invalid"), result.output
    assert_counts(result, service)
    seats = result.ledgers["seats"]
    if bug == "loses":
        assert AFFECTED - seats.indeterminate <= seats.lost <= AFFECTED
        assert seats.verdict == "invalid"
    else:
        news = result.ledgers["news"]
        assert (seats.verdict, seats.lost) == ("valid", 0)
        assert (news.lost, news.duplicated) == (AFFECTED * (bug == "misses"), AFFECTED * (bug == "repeats"))
