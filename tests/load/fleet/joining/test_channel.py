"""Who can talk to a master with a key. One plain Locust master serves all tests, and never starts its load."""

import io
import signal
import socketserver
import threading
import zipfile
from contextlib import suppress

import msgpack
import pytest
import zmq
from zmq.utils.monitor import recv_monitor_message

from swarmproof.core.fleet_key import KEY_VARIABLE, FleetKeyError
from swarmproof.load.fleet.joining import download
from swarmproof.load.fleet.joining.address import MasterAddress
from swarmproof.load.fleet.joining.curve import find_master, worker_socket
from swarmproof.load.startup.jobs import LOCUST_PROGRAM
from tests.load.fleet.joining.machines import KEY, OTHER_KEY, WITHIN_S, Machines
from tests.support.processes import wait_until

SCRIPT = """
import signal, gevent, locust, helper
from swarmproof.fleet import extension
open("computed" + "-name").close()
PRIVATE = ".env"

class Idle(locust.User):
    tasks = [print]

@locust.events.init.add_listener
def _(environment, **_):
    gevent.signal_handler(signal.SIGUSR1, environment.runner.reset_connection)
    print("listening", flush=True)
"""
SENT = {"locustfile.py": SCRIPT, "helper.py": "", "computed-name": ""}


@pytest.fixture(scope="module")
def fleet(tmp_path_factory):
    with Machines(tmp_path_factory.mktemp("fleet")) as fleet:
        fleet.write("master", SENT | {".env": "A=b", "unused.txt": "", "locust.conf": "master = true"})
        fleet.master = fleet.plain_master("--expect-workers 99", KEY)
        fleet.master.wait_for_log("listening", WITHIN_S)
        fleet.at = MasterAddress.parse(fleet.address)
        yield fleet


def fetch(address, key):
    def attempt():
        with suppress(OSError), download.connection_to(find_master(address, key), key) as connection:
            return (offer := connection.offer("", wants_files=True)), connection.archive(offer)

    return wait_until(attempt, "an offer", WITHIN_S)


def names_in(archive):
    return set(zipfile.ZipFile(io.BytesIO(archive)).namelist())


def test_the_files_arrive_encrypted(fleet):
    port, streams = fleet.relay()
    _, archive = fetch(fleet.at._replace(port=port), KEY)
    assert names_in(archive) == set(SENT)
    assert sum(map(len, streams)) > len(archive)
    assert not any(word in stream for stream in streams for word in (b"helper.py", b"swarmproof", KEY.encode()))


def assert_excluded(fleet, key):
    """With KEY, the peer knows the master's public key, but has a key pair of its own."""
    endings = zmq.EVENT_HANDSHAKE_SUCCEEDED | zmq.EVENT_DISCONNECTED
    with worker_socket(fleet.at, key) as peer, peer.get_monitor_socket(endings) as monitor:
        if key == KEY:
            peer.curve_publickey, peer.curve_secretkey = zmq.curve_keypair()
        peer.identity = b"stranger"
        peer.connect(f"tcp://{fleet.at}")
        with suppress(zmq.Again):
            peer.send(msgpack.dumps(("client_ready", -1, "stranger")), zmq.NOBLOCK)
        event = recv_monitor_message(monitor)["event"]
        peer.disable_monitor()
        fetch(fleet.at, KEY)
        assert (event, peer.poll(0)) == (zmq.EVENT_DISCONNECTED, 0)
    assert "stranger" not in fleet.master.log()


@pytest.mark.parametrize(
    ("key", "logged"), [(OTHER_KEY, "another key"), (None, "without a key")], ids=["other", "none"]
)
def test_a_worker_with_another_key_is_named_on_both_sides(fleet, key, logged):
    worker = fleet.start("worker", f"swarmproof worker {fleet.address} --stay", key)
    assert worker.wait(WITHIN_S) == 3
    assert KEY_VARIABLE in worker.log()
    fleet.master.wait_for_log(logged, WITHIN_S)


@pytest.mark.parametrize("key", [None, OTHER_KEY, KEY], ids=["none", "other", "public"])
def test_a_peer_without_the_key_gets_and_sends_nothing(fleet, key):
    assert_excluded(fleet, key)


def test_only_a_peer_with_the_key_takes_over_an_open_connection(fleet):
    def is_answered(peer):
        peer.send(msgpack.dumps(("heartbeat", {"state": "running"}, "stranger")))
        return peer.poll(WITHIN_S * 1000) and peer.recv()

    with worker_socket(fleet.at, KEY) as old, worker_socket(fleet.at, KEY) as new:
        old.identity = new.identity = b"stranger"
        old.reconnect_ivl = -1
        old.connect(f"tcp://{fleet.at}")
        assert is_answered(old)
        for key in (None, OTHER_KEY, KEY):
            assert_excluded(fleet, key)
            assert is_answered(old)
        new.connect(f"tcp://{fleet.at}")
        assert is_answered(new)


def test_another_version_is_named_on_both_sides(fleet, monkeypatch):
    monkeypatch.setattr(download, "version_of", lambda _: "0.0.7")
    offer, archive = fetch(fleet.at, KEY)
    assert ("0.0.7" in offer["refusal"], archive) == (True, b"")
    fleet.master.wait_for_log("0.0.7", WITHIN_S)


def test_a_worker_of_an_earlier_master_is_told_to_quit(fleet):
    with worker_socket(fleet.at, KEY) as peer:
        peer.identity = b"earlier"
        peer.connect(f"tcp://{fleet.at}")
        peer.send(msgpack.dumps(("heartbeat", {"state": "running"}, "earlier")))
        assert msgpack.loads(peer.recv())[0] == "quit"


@pytest.mark.extended
@pytest.mark.parametrize("program", ["locust", f"{LOCUST_PROGRAM} -f -"])
@pytest.mark.parametrize("key", [None, OTHER_KEY, "", KEY], ids=["none", "other", "empty", "same"])
def test_the_key_applies_to_locust_with_the_extension(fleet, program, key):
    fleet.write("worker", SENT)
    worker = fleet.start("worker", f"{program} --worker --master-port {fleet.port}", key)
    if key == KEY:
        worker.wait_for_log("listening", WITHIN_S)
        assert "WARNING" not in worker.log()
    else:
        assert_refused(worker)


def assert_refused(worker):
    code, log = worker.wait(WITHIN_S), worker.log()
    assert (code, KEY_VARIABLE in log, "Traceback" in log) == (3, True, False), log


class Greeter(socketserver.StreamRequestHandler):
    """Offers CURVE and stays connected. A real master usually disconnects before the worker has read its greeting."""

    def handle(self):
        with suppress(OSError):
            self.wfile.write((b"\xff" + bytes(8) + b"\x7f\x03\x01CURVE").ljust(64, b"\0"))
            self.rfile.read()


@pytest.mark.extended
@pytest.mark.parametrize("program", ["locust", f"{LOCUST_PROGRAM} -f -"])
def test_a_worker_whose_sends_fail_for_lack_of_a_key_prints_no_traceback(tmp_path, program):
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Greeter) as master, Machines(tmp_path) as machines:
        threading.Thread(target=master.serve_forever, daemon=True).start()
        try:
            machines.write("worker", SENT)
            port = master.server_address[1]
            assert_refused(machines.start("worker", f"{program} --worker --master-port {port}", None))
        finally:
            master.shutdown()


@pytest.mark.extended
def test_a_reset_connection_keeps_the_key(fleet):
    fleet.master.signal(signal.SIGUSR1)
    fleet.master.wait_for_log("Resetting RPC server", WITHIN_S)
    fetch(fleet.at, KEY)
    assert_excluded(fleet, KEY)


@pytest.mark.extended
def test_a_master_without_a_key_sends_only_the_script_and_is_not_trusted(machines):
    machines.write("master", SENT)
    master, (port, streams) = machines.plain_master(""), machines.relay()
    offer, archive = fetch(MasterAddress("127.0.0.1", port), None)
    assert (names_in(archive), offer["env"]) == ({"locustfile.py"}, {})
    assert any(b"swarmproof" in stream for stream in streams)
    with pytest.raises(FleetKeyError):
        fetch(address := MasterAddress.parse(machines.address), KEY)
    master.wait_for_log(KEY_VARIABLE, WITHIN_S)
    with pytest.raises(TimeoutError), download.connection_to(address, KEY) as connection:
        connection.offer("", wants_files=True)
    assert machines.start("worker", f"swarmproof worker {machines.address}").wait(WITHIN_S) == 3  # it lacks the module
    master.wait_for_log("has failed", WITHIN_S)
