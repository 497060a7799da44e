"""Shortcuts for large bodies and redirects give the same results as the general code."""

import random
import socket
import ssl
import threading
from pathlib import Path
from urllib.parse import urljoin

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.users.http import FastHttpUser
from swarmproof.users.http.failures import BadUrl
from swarmproof.users.http.messages.urls import follow, locate
from tests.load.in_process import in_process
from tests.support.certificates import make_certificates
from tests.users.http.servers import Scripted, ok

PARTS = st.lists(st.sampled_from(["/", "/", "a", "b=1", ".", "..", "?", "#", ";", ":", "%2F", " ", "@"]), max_size=7)


@pytest.mark.further
@settings(max_examples=500, derandomize=True, deadline=None)
@given(
    st.sampled_from(["http://h/a/b?c", "https://h:1/", "http://u:p@h/a", "http://h", "http://[::1]/a"]),
    st.sampled_from(["", "/", "http://g/", "https://g:2/", "HTTP://g/"]),
    PARTS,
)
def test_locations_are_joined_as_by_urljoin(url: str, start: str, parts: list[str]) -> None:
    location = start + "".join(parts)
    try:
        expected = urljoin(url, location), *locate(urljoin(url, location))
    except BadUrl:
        with pytest.raises(BadUrl):
            follow(url, location)
    else:
        assert follow(url, location) == expected


def test_a_location_with_a_malformed_host_is_a_failure() -> None:
    answer = b"HTTP/1.1 302 Found\r\nLocation: http://[::1/a\r\nContent-Length: 0\r\n\r\n"
    with Scripted(answer) as server, in_process(FastHttpUser, server.url) as (user, heard):
        assert user.client.get("/").error is not None
    assert sum(heard.bad.values()) == 1


def test_large_bodies_are_decrypted_unchanged(tmp_path: Path) -> None:
    files, context = make_certificates(tmp_path), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(files.server_cert, files.server_key)
    draw = random.Random(3)
    bodies = [draw.randbytes(size) for size in (65_535, 65_536, 81_920, 81_921, 1_000_003, 5, 300_000)]

    def serve(listener: socket.socket) -> None:
        with context.wrap_socket(listener.accept()[0], server_side=True) as sock:
            for body in bodies:
                sock.recv(65_536)
                data = memoryview(ok(body)[: -1 if body is bodies[-1] else None])
                while data:
                    data = data[sock.send(data[: draw.choice((1, 700, 16_384, 100_000))]) :]

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=serve, args=(listener,), daemon=True).start()
        with in_process(FastHttpUser, f"https://127.0.0.1:{listener.getsockname()[1]}") as (user, _):
            assert [user.client.get("/").content for _ in bodies] == [*bodies[:-1], None]
