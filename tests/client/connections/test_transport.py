"""Dialling: whatever is wrong with the address is one of our own failures. TLS as a filter."""

import random
import socket
import ssl
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from swarmproof.client.connections.transport import Endpoint, TlsFilter, client_context, dial
from swarmproof.client.recording.failures import ConnectFailed
from tests.servers.websocket_servers.certificate import make_certificate


@pytest.mark.parametrize("tls", [False, True])
@pytest.mark.parametrize("host", ["a..b", "a" * 64])
def test_a_host_that_can_be_no_name_is_one_that_cannot_be_resolved(host: str, tls: bool) -> None:
    with pytest.raises(ConnectFailed, match="the host's name cannot be resolved"):
        dial(Endpoint(host, 9000, tls=tls), 5.0)


@pytest.mark.further(keep=2)
@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
@pytest.mark.parametrize("read_bytes", [3, 1_000, 65_536])
def test_no_plaintext_is_held_back_however_records_are_split(
    tmp_path: Path, version: ssl.TLSVersion, read_bytes: int
) -> None:
    ca, chain = make_certificate(tmp_path)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(chain)
    context.maximum_version = version
    messages = [random.Random(size).randbytes(size) for size in (1, 16_383, 16_384, 16_385, 50_000, 2)]
    ours, theirs = socket.socketpair()
    ours.settimeout(20)

    def echo() -> None:
        with context.wrap_socket(theirs, server_side=True) as sock, sock.makefile("rb") as file:
            for message in messages:
                sock.sendall(file.read(len(message)))

    with ThreadPoolExecutor() as pool, ours:
        pool.submit(echo)
        tls = TlsFilter("localhost", client_context(str(ca)))
        tls.handshake(ours)
        assert tls.send(b"") == b""
        for message in messages:
            ours.sendall(tls.send(message))
            received = bytearray()
            while len(received) < len(message) and (data := ours.recv(read_bytes)):
                received += tls.receive(data)
            assert received == message
