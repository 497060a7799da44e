"""Envelope echoes in the engine: the reply to an echo is usually the request, byte for byte.

Same version, type, request id, timestamp and payload in the same codec are the same bytes, and the codec is the
judge of every reply that is not. Replies in a declared layout are always decoded.
"""

import time
from typing import Any, Final

from swarmproof.client.engine.fast_path import FastPath, Times
from swarmproof.client.engine.state import Columns, EngineRequest
from swarmproof.client.engine.stream import StreamConnection
from swarmproof.client.payloads import POOL_BYTES, STRIDE, random_pool, shared_cursor
from swarmproof.client.recording.statistics import Tally
from swarmproof.protocols.envelope import Codec, EnvelopeCodec, echo_writer
from swarmproof.protocols.envelope_layout import DEFAULT_LAYOUT
from swarmproof.protocols.frames import LENGTH_BYTES, MAX_FRAME_BYTES

NAME: Final = "echo"


class EnvelopeFastPath(FastPath):
    """Random payloads of one size."""

    __slots__ = (
        "_add",
        "_count_call",
        "_count_intended",
        "_count_requests",
        "_count_returned",
        "_cursor",
        "_echoes",
        "_encode",
        "_pool",
        "_size_bytes",
    )

    def __init__(self, columns: Columns, size_bytes: int, tally: Tally, codec: Codec = "binary") -> None:
        super().__init__(columns)
        self._size_bytes = size_bytes
        self._echoes = echo_writer(size_bytes, codec)
        self._encode = self._echoes.encode
        self._pool = random_pool(size_bytes)
        self._cursor = shared_cursor(size_bytes)
        self._add = tally.adding
        self._count_intended, self._count_call, self._count_returned, self._count_requests = tally.appends

    def make(self, fd: int, count: int) -> tuple[bytes, bytes]:
        size, pool, shared = self._size_bytes, self._pool, self._cursor
        place, request_id, step, mask = shared.at, self._ids[fd], self._id_step, self._id_mask
        ids, payloads = [], []
        for _ in range(count):
            request_id = (request_id + step) & mask
            ids.append(request_id)
            payloads.append(pool[place : place + size])
            place = (place + STRIDE) % POOL_BYTES
        self._ids[fd], shared.at = request_id, place
        out = self._echoes.encode_many(ids, time.time_ns() // 1_000_000, payloads)
        return out, out

    def record(self, fd: int, notes: Any, count: int, times: Times) -> None:
        self._add(*times, count)

    def renew(self, fd: int, return_ns: int) -> bytes:
        if self._sizes[fd] != 1:
            return super().renew(fd, return_ns)
        self._count_intended(self._intended_ns[fd])
        self._count_call(self._call_ns[fd])
        self._count_returned(return_ns)
        self._count_requests(1)
        self._intended_ns[fd] = return_ns
        shared = self._cursor
        place = shared.at
        shared.at = (place + STRIDE) % POOL_BYTES
        self._ids[fd] = request_id = (self._ids[fd] + self._id_step) & self._id_mask
        payload = self._pool[place : place + self._size_bytes]
        self._due[fd] = out = self._encode(request_id, time.time_ns() // 1_000_000, payload)
        return out


class EnvelopeEngineConnection(StreamConnection):
    """Random payloads of one size."""

    __slots__ = ("_cursor", "_pool", "_size_bytes")

    first_name = NAME

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        size_bytes: int = self.client.user.chosen_payload_bytes
        self._size_bytes = size_bytes
        codec: Codec = self.client.codec
        self._fast_path = self.find_fast_path()
        self.unit_bytes = echo_writer(size_bytes, codec).unit_bytes
        # The largest payloads fit a frame only in the binary codec; the client's encoder reports that.
        self.streams = self.unit_bytes <= LENGTH_BYTES + MAX_FRAME_BYTES and self.client.layout == DEFAULT_LAYOUT
        self._pool = random_pool(size_bytes)
        self._cursor = shared_cursor(size_bytes)

    def find_fast_path(self) -> Any:
        tally = self.tally(NAME, self._size_bytes)
        return self._columns.fast_path_of(EnvelopeFastPath, self._size_bytes, tally, self.client.codec)

    def unmake(self, due: bytes, notes: Any) -> list[EngineRequest]:
        requests = []
        for envelope in EnvelopeCodec().receive_data(due):
            request = EngineRequest(NAME, (envelope.msg_type, envelope.payload), self._size_bytes, 0)
            request.request_id, request.expected = envelope.request_id, envelope
            requests.append(request)
        return requests

    def next_request(self, intended_ns: int) -> EngineRequest:
        shared = self._cursor
        place = shared.at
        shared.at = (place + STRIDE) % POOL_BYTES
        return EngineRequest(NAME, (0, self._pool[place : place + self._size_bytes]), self._size_bytes, intended_ns)
