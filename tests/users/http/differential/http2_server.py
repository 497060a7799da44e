"""The recording server over HTTP/2, on the `h2` library."""

import io
import re
import socket
from http.client import parse_headers
from typing import Any
from urllib.parse import urlsplit

import h2.config
import h2.connection
import h2.events

from tests.users.http.differential.server import RecordingServer, Seen, read_request


class Http2RecordingServer(RecordingServer):
    """A response that would close an HTTP/1.1 connection has no length instead."""

    def handle(self, sock: Any, _: Any) -> None:
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        peer = h2.connection.H2Connection(h2.config.H2Configuration(client_side=False))
        peer.initiate_connection()
        requests: dict[int, list[Any]] = {}
        try:
            while data := sock.recv(65_536):
                for event in peer.receive_data(data):
                    if isinstance(event, h2.events.RequestReceived):
                        requests[event.stream_id] = [event.headers, b""]
                    elif isinstance(event, h2.events.DataReceived):
                        requests[event.stream_id][1] += event.data
                        peer.acknowledge_received_data(event.flow_controlled_length, event.stream_id)
                    elif isinstance(event, h2.events.StreamEnded):
                        self._respond(peer, event.stream_id, _as_seen(*requests.pop(event.stream_id)))
                sock.sendall(peer.data_to_send())
        except ConnectionError:
            pass  # the user has ended

    def _respond(self, peer: Any, stream_id: int, request: Seen) -> None:
        self.seen.append(request)
        wanted = dict(re.findall(r"/(\w+)-(\w+)", urlsplit(request.target).path))
        has_length = wanted.pop("framing", None) in ((None, "chunked") if request.method == "HEAD" else (None,))
        file = io.BytesIO(self.response(request, wanted))
        status = file.readline().split()[1]
        fields = [(name.lower(), value) for name, value in parse_headers(file).items()]
        peer.send_headers(
            stream_id, [(":status", status), *(one for one in fields if has_length or one[0] != "content-length")]
        )
        while piece := file.read(16_384):
            peer.send_data(stream_id, piece)
        peer.end_stream(stream_id)


def _as_seen(fields: list[tuple[bytes, bytes]], body: bytes) -> Seen:
    """Through the HTTP/1.1 reader, which normalizes a multipart boundary."""
    first = dict(fields)
    lines = [b"%b: %b\r\n" % (name.replace(b":authority", b"host"), value) for name, value in fields[3:]]
    has_length = b"content-length" in first
    assert not has_length or int(first[b"content-length"]) == len(body)
    head = b"".join(lines) + (b"" if has_length else b"content-length: %d\r\n" % len(body))
    seen = read_request(b"%b %b HTTP/2" % (first[b":method"], first[b":path"]), io.BytesIO(head + b"\r\n" + body))
    if not has_length:
        del seen.headers["content-length"]
    return seen
