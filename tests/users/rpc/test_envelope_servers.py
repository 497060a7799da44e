"""Envelope users against servers that differ from the reference server."""

import contextlib
import socketserver
import ssl
import struct
import threading

import pytest

from swarmproof.commands.acceptance_tests.integration_test import integration_test
from swarmproof.load.tracking.recorder import recorder
from swarmproof.locustfiles.envelope import Echo
from swarmproof.protocols.envelope_layout import Layout, parse_field_bytes
from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.records.measurements.violations import DUPLICATE, PAYLOAD, TIMESTAMP, VERSION
from swarmproof.records.run.load_kinds import ALTERED_ECHO
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.workloads.ledger.readers.read_client import ReadClient
from tests.load.in_process import in_process
from tests.support.certificates import make_certificates
from tests.users.rpc.guests.websocket import run_until, violations

NARROW = Layout("little", "big", frame_len=2, request_id=1, timestamp=4, payload_len=2)
NARROW_FORMATS = ">H", "<BBBIH"


class Narrow(Echo):
    byte_order = "little"
    field_bytes = {"frame_len": 2, "request_id": 1, "timestamp": 4, "payload_len": 2}  # noqa: RUF012


@contextlib.contextmanager
def serving(prefix=">I", header=">BBQQI", changes=lambda _: [{}], tls=None):
    """Answers with one echo for each change that `changes` returns, given all requests so far."""
    requests, size = [], struct.calcsize(header)

    class Handler(socketserver.StreamRequestHandler):
        disable_nagle_algorithm = True

        def handle(self):
            with contextlib.suppress(OSError):
                while length := self.rfile.read(struct.calcsize(prefix)):
                    body = self.rfile.read(*struct.unpack(prefix, length))
                    version, kind, number, stamp, announced = struct.unpack_from(header, body)
                    if announced != len(body) - size:
                        return
                    request = {"version": version, "type": kind, "id": number, "stamp": stamp, "payload": body[size:]}
                    requests.append(request)
                    for change in changes(requests):
                        *fields, payload = (request | change).values()
                        reply = struct.pack(header, *fields, len(payload)) + payload
                        self.wfile.write(struct.pack(prefix, len(reply)) + reply)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler) as server:
        server.daemon_threads = True
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        server.requests, server.port = requests, server.server_address[1]
        server.url = f"{'tls' if tls else 'tcp'}://127.0.0.1:{server.port}"
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()


@pytest.mark.parametrize("engine", [False, True])
@pytest.mark.parametrize("exact", [False, True])
def test_the_timestamp_is_checked_on_request(engine, exact):
    with serving(changes=lambda _: [{"stamp": 1}]) as server:
        with in_process(Echo, server.url, engine=engine, exact_echo=exact) as (user, events):
            run_until(user, lambda: len(server.requests) > 100)
        assert integration_test(server.port, clients=1, frames=2, exact_echo=exact) is not exact
    assert set(violations()) == {text for _, text in events.bad} == ({TIMESTAMP} if exact else set())


@pytest.mark.parametrize("engine", [False, True])
@pytest.mark.parametrize(("change", "field"), [({"stamp": 1}, "timestamp"), ({"type": 1}, "type"), ({}, None)])
def test_altered_fields_are_counted_without_failing(engine, change, field):
    with (
        serving(changes=lambda requests: [change if len(requests) in (50, 70) else {}]) as server,
        in_process(Echo, server.url, engine=engine) as (user, events),
    ):
        run_until(user, lambda: len(server.requests) > 100)
    assert recorder.evidence.seconds_observed(ALTERED_ECHO, field).total() == (2 if change else 0)
    assert not events.bad
    with serving(changes=lambda _: [change]) as server:
        lines = []
        assert integration_test(server.port, clients=1, frames=2, say=lines.append)
    assert ("--exact-echo" in lines[-2]) == bool(change)


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("engine", [False, True])
def test_narrow_ids_wrap_around_a_slow_request_and_wrong_replies_are_found(engine):
    def changes(requests):
        planted = {1: [], 300: [{"payload": b"x"}], 310: [{}, {}], 320: [{"version": 2}], 400: [requests[0], {}]}
        return planted.get(len(requests), [{}])

    options = {"engine": engine, "depth": 4, "exact_echo": True, "timeout": 60}
    with serving(*NARROW_FORMATS, changes) as server, in_process(Narrow, server.url, **options) as (user, events):
        run_until(user, lambda: len(server.requests) > 420)
    assert (violations(), events.bad.total()) == (sorted([PAYLOAD, DUPLICATE, VERSION]), 2)


def test_the_integration_test_takes_a_layout():
    with serving(*NARROW_FORMATS) as server:
        assert integration_test(server.port, clients=1, frames=300, layout=NARROW, exact_echo=True)
    with pytest.raises(TargetError):
        integration_test(None, layout=NARROW)


def test_a_server_of_another_layout_names_the_option(capsys):
    with serving(header="<BBQQI") as server:
        with in_process(Echo, server.url) as (user, events):
            user.client.echo(b"hi")
        assert ["--byte-order" in text for _, text in events.bad] == [True]
        assert not integration_test(server.port, clients=1, frames=1)
        assert "--byte-order" in capsys.readouterr().out
        with in_process(Echo, server.url, byte_order="little") as (user, _):
            assert user.client.echo(b"hi") == b"hi"
    assert violations() == []


@pytest.mark.further
def test_logins_errors_and_readers_over_tls(tmp_path):
    class Guest(Echo):
        def on_connect(self):
            self.client.request(b"login", msg_type=7, expect=b"ok")

    ca, certificate, key, *_ = make_certificates(tmp_path)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    answers = {b"login": {"payload": b"ok"}, b"put": {"type": 2, "payload": b"full"}, b"list": {"payload": b"a,b"}}
    with (
        serving(changes=lambda requests: [answers[requests[-1]["payload"]]], tls=context) as server,
        in_process(Guest, server.url, tls_ca=str(ca)) as (user, events),
        ReadClient(user.environment) as reader,
    ):
        assert user.client.request(b"put", allow_errors=["full"]) is None
        assert (user.client.last_failure.code, events.bad) == ("full", {})
        assert reader.request(b"list") == b"a,b"
        user.client.request(b"list", expect=b"a")
    assert [request["type"] for request in server.requests] == [7, 0, 7, 0, 0]
    assert violations() == [PAYLOAD]


def test_absent_fields_take_no_bytes():
    codec = Layout("big", "little", request_id=2, timestamp=0, payload_len=0).new_codec()
    data = codec.encode(7, b"hi", timestamp_ms=5)
    assert data == bytes.fromhex("06000000 01 00 0007 6869")
    assert [reply for byte in data * 2 for reply in codec.receive_data(bytes([byte]))] == [(1, 0, 7, 0, b"hi")] * 2


@pytest.mark.parametrize("data", ["0001 01", "0009 01 00 07 00000000 0100", "ffff"])
def test_a_malformed_envelope_is_an_error(data):
    codec = NARROW.new_codec(max_frame_bytes=100)
    assert not codec.receive_data(bytes.fromhex(data))
    assert codec.error


@pytest.mark.parametrize("declared", ["id=4", "request_id=0", "request_id", "version=1,version=2", {"timestamp": 3}])
def test_impossible_widths_are_refused(declared):
    with pytest.raises(LocalProtocolError):
        parse_field_bytes(declared)
