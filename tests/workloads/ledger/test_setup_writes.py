"""Blocks in setups and listeners, compared with the server's log."""

import signal

import pytest

from swarmproof.load.tracking.recorder import Recorder
from swarmproof.records.histories import events
from swarmproof.records.histories.ledgers import UNCHECKED_BLOCKS, LedgerLog
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.storage import streams
from swarmproof.records.storage.appending import stopped_in
from swarmproof.targets.runtime.sockets.loopback import accepts
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.processes import wait_until
from tests.support.real_runs import RealRun
from tests.workloads.ledger.bookings import GUEST, SERVER, logged, plan, script
from tests.workloads.shop_history import Shop

SEEDS = """
@setup
def seeds(client):
    for _ in range(5):
        book(client, early=True)
    send(client, "other")
"""
EDITS = """
@setup
def edits(client):
    paid, deleted = book(client), book(client)
    with bookings.change(paid, "paid"):
        send(client, "change", ref=paid, state="paid", early=True)
    bookings.saw(paid, dict(send(client, "list"))[paid])
    with bookings.delete(deleted):
        send(client, "delete", ref=deleted, early=True)
"""
LISTENERS = """
from locust.clients import HttpSession

def client_of(environment):
    return HttpSession(environment.host or Guest.host, environment.events.request, None)

@events.test_start.add_listener
def at_start(environment, **_):
    book(client_of(environment), early=True)
"""
OUTSIDE_THE_TEST = """

unchecked = Ledger("others", read=lambda client: [ref for ref, _ in send(client, "list")])

@setup
def cleaned(client):
    with unchecked.write() as other:
        send(client, "book", ref=other, state="other")
    ref = book(client)
    yield
    with bookings.delete(ref):
        send(client, "delete", ref=ref)

@events.init.add_listener
def at_init(**_):
    with unchecked.write():
        pass
"""
FAILS_ONCE = """
from pathlib import Path

@setup
def once(client):
    if not Path("failed").exists():
        Path("failed").touch()
        send(client, "delete", ref=book(client))
        raise ValueError
"""


@pytest.fixture
def run(tmp_path):
    with RealRun(tmp_path, cap_s=120) as real:
        yield real


def start_server(run, port, *habits):
    server = run.python(str(SERVER), str(port), "http", *habits)
    wait_until(lambda: accepts("127.0.0.1", port), "the server", 60)
    return server


def counts(result, *names, ledger="bookings"):
    evidence = result.check(f"ledger {ledger}")["evidence"]
    return tuple(evidence[name] for name in names)


def assert_counts_all(result, books):
    """A write that the kill or the end of the load cut off may be in the log."""
    acknowledged, found = counts(result, "acknowledged", "indeterminate_found")
    assert acknowledged + found == len(books)


@pytest.mark.further
@pytest.mark.extended(keep=["http-0-healthy", "rpc-2-forgetful"])
@pytest.mark.parametrize("habit", ["healthy", "forgetful"])
@pytest.mark.parametrize(("protocol", "workers"), [("http", 0), ("rpc", 2)])
def test_writes_and_edits_of_setups_are_checked(run, protocol, workers, habit):
    text = script(SEEDS, EDITS, GUEST, protocol=protocol)
    kill = {"kind": "kill", "target": "app", "at": "1s", "restart_after": "100ms"}
    tables = plan(run.folder, text, habit, protocol=protocol, faults=[kill])
    run.start(tables, "--tolerate", "lag", users=2, rate=10, workers=workers)
    result = run.finish()
    is_lossy = habit == "forgetful"
    assert result.returncode == is_lossy
    assert counts(result, "lost", "lost_edits", "came_back") == ((5, 1, 1) if is_lossy else (0, 0, 0))
    assert counts(result, "changes", "deletions", "reads_of_users") == (1, 1, 1)
    early = [entry["ref"] for entry in logged(run.folder) if entry.get("early")]
    assert counts(result, "lost_refs") == (early * is_lossy,)
    assert_counts_all(result, logged(run.folder))


@pytest.mark.extended
@pytest.mark.parametrize(("workers", "habit"), [(0, "forgetful"), (2, "forgetful"), (2, "healthy")])
def test_plain_locust_checks_setups_and_the_listeners_of_each_process(run, workers, habit):
    (port,) = free_ports(1)
    server = start_server(run, port)
    (run.folder / "script.py").write_text(
        script(SEEDS, GUEST, LISTENERS).replace("entries=", "complete=True, entries=")
    )
    run.start("script.py", f"--host=http://127.0.0.1:{port}", command="locust", users=2, rate=20, workers=workers)
    run.after(40, lambda: len(logged(run.folder)))
    server.signal(signal.SIGKILL)
    server.wait(60)
    start_server(run, port, habit)
    run.after(40, lambda: len(logged(run.folder)))
    result = run.stop()
    early = {entry["ref"] for entry in logged(run.folder) if entry.get("early")}
    assert len(early) == 5 + 1 + workers
    assert set(*counts(result, "lost_refs")) == (early if habit == "forgetful" else set())
    assert result.check("ledger bookings")["verdict"] == ("invalid" if habit == "forgetful" else "valid")
    assert_counts_all(result, logged(run.folder))


@pytest.mark.extended
@pytest.mark.parametrize("workers", [0, 1])
def test_each_test_of_the_web_ui_has_only_its_blocks(run, workers):
    """The first fails in a setup, after it has removed one of its writes."""
    tables = plan(run.folder, script(SEEDS, FAILS_ONCE, GUEST, OUTSIDE_THE_TEST))
    run.start(tables, "--tolerate", "lag", workers=workers, web=True, rate=20)
    run.swarm(2)
    run.wait_for(
        lambda: run.request("swarmproof/live")["problem"] and not run.request("swarmproof/live")["is_starting"]
    )
    judged = set()
    for _ in range(2):
        before = len(logged(run.folder))
        run.swarm(2)
        run.after(40, lambda: len(logged(run.folder)))
        run.press("stop")
        run.wait_for(lambda: run.directory.path not in judged and "exit" in run.read_json("run.json"))
        judged.add(run.directory.path)
        check = {check["name"]: check for check in run.read_json("verdict.json")["checks"]}["ledger bookings"]
        books = [entry for entry in logged(run.folder)[before:] if entry["state"] == "new"]
        assert (check["verdict"], check["evidence"]["found"], check["evidence"]["deletions"]) == (
            "valid",
            len(books),
            0,
        )
    run.finish()


@pytest.mark.extended
@pytest.mark.parametrize(("command", "workers"), [("run", 1), ("locust", 0)])
def test_blocks_outside_a_test_are_reported(run, command, workers):
    (port,) = free_ports(1)
    start_server(run, port)
    (run.folder / "script.py").write_text(script(GUEST, OUTSIDE_THE_TEST))
    options = [f"--host=http://127.0.0.1:{port}", "-t", "2s", "--tolerate", "lag"]
    run.start("script.py", *options, command=command, users=2, rate=10, workers=workers)
    result = run.wait()
    assert result.returncode == 0
    noted = {note["subject"] for note in result.verdict["observations"] if note["kind"] == UNCHECKED_BLOCKS}
    assert noted == {"bookings", "others"}
    assert all(f"ledger {name}: the block at script.py:" in result.console for name in noted)


@pytest.mark.extended
@pytest.mark.parametrize(("seeds", "code"), [(SEEDS, 0), (SEEDS.replace("book(client, early=True)", "drop()"), 1)])
def test_try_reads_the_writes_of_setups(run, seeds, code):
    drop = "\ndef drop():\n    with bookings.write() as ref:\n        ref.acknowledge()\n"
    (port,) = free_ports(1)
    start_server(run, port)
    (run.folder / "script.py").write_text(script(drop, seeds, GUEST))
    run.start("script.py", f"--host=http://127.0.0.1:{port}", command="try")
    result = run.wait()
    assert result.returncode == code
    assert ("did not find 5 of 6" if code else "6 of 6 writes") in result.console


@pytest.mark.extended
def test_a_correct_server_is_not_blamed_for_what_a_setup_does(run):
    """It sends its messages before the listener begins, and deletes an entry outside a block."""
    more = """
Ledger("messages", follows=bookings, within="1s", listen=messages)
others = Ledger("others", read=lambda client: [ref for ref, _ in send(client, "list")])

@setup
def removed(client):
    for _ in range(2):
        with others.write() as ref:
            send(client, "book", ref=ref, state="other")
    send(client, "delete", ref=ref)
"""
    run.start(plan(run.folder, script(SEEDS, more, GUEST)), "-t", "3s", "--tolerate", "lag", users=2, rate=10)
    result = run.wait()
    verdicts = [result.check(f"ledger {name}")["verdict"] for name in ("bookings", "messages", "others")]
    assert verdicts == ["valid", "valid", "unknown"]
    assert counts(result, "found", ledger="messages") == (sum(entry["subscribers"] for entry in logged(run.folder)),)


@pytest.mark.parametrize(("heard", "verdict", "lost"), [("b", "valid", 0), ("ab", "valid", 0), ("a", "invalid", 1)])
def test_a_write_before_the_listener_needs_no_message(tmp_path, heard, verdict, lost):
    shop = Shop(tmp_path)
    shop.write("a")
    LedgerLog(shop.log, "messages").declare(follows="orders")
    shop.write("b")
    shop.read("ab")
    shop.read(heard, "messages", follows="orders", reconnections=0)
    messages = shop.ledgers()["messages"]
    assert (messages.verdict, messages.lost) == (verdict, lost)


def hold(recorder, values):
    recorder.hold_events()
    for value in values:
        recorder.ledger_events.succeed(recorder.ledger_events.invoke(1, "ledger", "write", "orders", value))


@pytest.mark.parametrize("size", [1, 600_000])
def test_only_the_latest_held_events_are_stored(tmp_path, size):
    recorder, values = Recorder(), [letter * size for letter in "abc"]
    hold(recorder, ["of a failed setup"])
    hold(recorder, values)
    assert recorder.events is None
    recorder.start(tmp_path, "worker")
    recorder.events.succeed(recorder.events.invoke(1, "ledger", "write", "orders", "d"))
    recorder.stop()
    stored = [(event.process, event.value, event.status) for event in events.read_events(RunDirectory(tmp_path))]
    assert stored == [("worker", value, "ok") for value in (*values, "d")]
    assert recorder.ledger_events is None


def test_held_events_that_found_no_room_make_the_records_incomplete(tmp_path, monkeypatch):
    monkeypatch.setattr(streams.tempfile, "tempdir", str(tmp_path / "missing"))
    recorder = Recorder()
    hold(recorder, ["a" * 2_000_000])
    recorder.start(tmp_path, "worker")
    recorder.stop()
    assert stopped_in(tmp_path) == {"events/worker.msgpack": "ENOENT"}
