"""The state of one HTTP/2 connection: streams, flow control, settings and shutdown.

Bytes from the server go into `receive_data`, which calls the streams' methods. Those for it collect in `output`.
A violation of the framing sets `error` and ends the connection; a malformed message ends only its stream.
"""

from collections.abc import Callable
from typing import ClassVar, Final

from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.protocols.frames import TRUNCATED
from swarmproof.protocols.http2 import frames
from swarmproof.protocols.http2.compression import MAX_FIELDS_BYTES, NO_TABLE, TOO_LONG, Decoder
from swarmproof.protocols.http2.fields import checked_values, content_length, malformed, take_status
from swarmproof.protocols.http2.frames import (
    ACK,
    DATA,
    DEFAULT_FRAME_BYTES,
    END_HEADERS,
    END_STREAM,
    FRAME_HEAD,
    FRAME_HEAD_BYTES,
    HAS_PRIORITY,
    HEADERS,
    MAX_31_BITS,
    PADDED,
    SETTING,
    frame,
    number_frame,
    unpadded,
    violation,
)
from swarmproof.protocols.http2.stream import Http2Stream

#: What the server may send ahead on one stream. It bounds the memory of a body that nobody reads.
STREAM_WINDOW_BYTES: Final = 2 * 1_048_576
#: The connection's credit is renewed at once, so that a paused stream holds up no other.
CONNECTION_WINDOW_BYTES: Final = 16 * 1_048_576
#: Heads with a status of 1xx before one response.
MAX_INFORMATIONAL: Final = 100
#: A connection remembers so many streams that were reset.
_MAX_ABANDONED: Final = 1000
NOT_HTTP2: Final = "the server does not speak HTTP/2"

_OUR_SETTINGS: Final = {
    frames.ENABLE_PUSH: 0,
    frames.INITIAL_WINDOW_SIZE: STREAM_WINDOW_BYTES,
    frames.MAX_HEADER_LIST_SIZE: MAX_FIELDS_BYTES,
}
OPENING: Final = (
    frames.PREFACE
    + frame(frames.SETTINGS, 0, 0, b"".join(SETTING.pack(*one) for one in _OUR_SETTINGS.items()))
    + number_frame(frames.WINDOW_UPDATE, 0, CONNECTION_WINDOW_BYTES - frames.DEFAULT_WINDOW_BYTES)
)

_pack: Final = FRAME_HEAD.pack
_unpack: Final = FRAME_HEAD.unpack_from


class ClientProtocol:
    """Send `OPENING` first, and open streams once it `is_ready`."""

    def __init__(self) -> None:
        self.output: list[bytes] = []
        #: The open ones by id, oldest first.
        self.streams: dict[int, Http2Stream] = {}
        self.error: RemoteProtocolError | None = None
        #: Whether the server's first settings have arrived.
        self.is_ready = False
        #: How many streams may be open: none before it `is_ready`, and none again once it `is_retired`.
        self.max_streams = 0
        self.is_retired = False
        #: The error code of the server's GOAWAY, if it has sent one.
        self.goaway_code: int | None = None
        #: Frames that the server has made the client send. The owner resets it whenever the server has read them.
        self.forced_replies = 0
        self._next_id = 1
        #: The streams that were closed otherwise than by the end of their response, and the highest forgotten one.
        self._abandoned: set[int] = set()
        self._forgotten_id = 0
        self._decoder = Decoder()
        self._rest = b""
        #: A header block that is not complete: its stream, flags and parts, and the size of their frames.
        self._block: tuple[int, int, list[bytes], int] | None = None
        self._ungranted_bytes = 0
        self._send_window = self._initial_send_window = frames.DEFAULT_WINDOW_BYTES
        self._frame_bytes = DEFAULT_FRAME_BYTES
        #: The streams with an `unsent` part.
        self._blocked: dict[int, Http2Stream] = {}

    # -- requests ---------------------------------------------------------------------------------------------------

    def open(self, stream: Http2Stream, block: bytes, body: bytes = b"", ends: bool = True) -> None:
        """Begin a request with this header block. Unless it `ends` with `body`, `send` adds the rest."""
        stream.id = stream_id = self._next_id
        self._next_id = stream_id + 2
        if stream_id == 1:
            block = NO_TABLE + block
        elif stream_id == MAX_31_BITS:
            self.retire()
        self.streams[stream_id] = stream
        stream.has_head = stream.is_paused = False
        stream.informational = stream.ungranted_bytes = 0
        stream.send_window = self._initial_send_window
        stream.unsent = None
        stream.ends_request = ends
        flags = END_STREAM if ends and not body else 0
        if len(block) <= self._frame_bytes:
            self.output.append(_pack(len(block) << 8 | HEADERS, flags | END_HEADERS, stream_id) + block)
        else:
            self._send_long_block(stream_id, flags, block)
        if body:
            self.send(stream, body, ends)

    def _send_long_block(self, stream_id: int, flags: int, block: bytes) -> None:
        kind, size = HEADERS, self._frame_bytes
        for start in range(0, len(block), size):
            flags |= END_HEADERS if start + size >= len(block) else 0
            self.output.append(frame(kind, flags, stream_id, block[start : start + size]))
            kind, flags = frames.CONTINUATION, 0

    def send(self, stream: Http2Stream, data: bytes, ends: bool) -> None:
        """Add to the body of an open stream's request. What has no credit waits in `stream.unsent`."""
        size = len(data)
        stream.ends_request = ends
        if stream.unsent is not None:
            stream.unsent += data
        elif not size or (size <= stream.send_window and size <= self._send_window and size <= self._frame_bytes):
            stream.send_window -= size
            self._send_window -= size
            self.output.append(_pack(size << 8, END_STREAM if ends else 0, stream.id) + data)
        else:
            stream.unsent = bytearray(data)
            self._blocked[stream.id] = stream
            self._send_unsent(stream)

    def _send_unsent(self, stream: Http2Stream) -> bool:
        """Send what has credit. Returns whether there was any."""
        unsent, has_sent = stream.unsent, False
        while unsent and (size := min(len(unsent), stream.send_window, self._send_window, self._frame_bytes)) > 0:
            stream.send_window -= size
            self._send_window -= size
            flags = END_STREAM if stream.ends_request and size == len(unsent) else 0
            self.output.append(_pack(size << 8, flags, stream.id) + unsent[:size])
            del unsent[:size]
            has_sent = True
        if not unsent:
            stream.unsent = None
            del self._blocked[stream.id]
        return has_sent

    def _send_blocked(self) -> None:
        for stream in list(self._blocked.values()):
            if self._send_window > 0 and self._send_unsent(stream):
                stream.on_sent()

    def cancel(self, stream: Http2Stream, code: int = frames.CANCEL) -> None:
        """Reset the stream if it is open. Whatever still arrives for it is ignored."""
        if self.streams.get(stream.id) is stream:
            self._close(stream)
            self.output.append(number_frame(frames.RST_STREAM, stream.id, code))

    def _close(self, stream: Http2Stream) -> None:
        del self.streams[stream.id]
        if len(self._abandoned) == _MAX_ABANDONED:
            self._forgotten_id = max(self._forgotten_id, *self._abandoned)
            self._abandoned.clear()
        self._abandoned.add(stream.id)
        self._blocked.pop(stream.id, None)
        stream.unsent = None

    def resume(self, stream: Http2Stream) -> None:
        """Grant credit again to a stream that `is_paused`."""
        stream.is_paused = False
        if stream.ungranted_bytes and self.streams.get(stream.id) is stream:
            self.output.append(number_frame(frames.WINDOW_UPDATE, stream.id, stream.ungranted_bytes))
            stream.ungranted_bytes = 0

    def retire(self) -> None:
        """Open no further stream."""
        self.is_retired, self.max_streams = True, 0

    def say_goodbye(self, code: int = frames.NO_ERROR) -> None:
        self.retire()
        self.output.append(frame(frames.GOAWAY, 0, 0, bytes(4) + code.to_bytes(4)))

    # -- frames from the server -------------------------------------------------------------------------------------

    def receive_data(self, data: bytes) -> None:
        """Never raises on the server's bytes; sets `error`."""
        if self.error is None:
            try:
                self._receive(self._rest + data if self._rest else data)
            except RemoteProtocolError as error:
                self.error = error
                self.say_goodbye(frames.PROTOCOL_ERROR)

    def _receive(self, data: bytes) -> None:
        at, size = 0, len(data)
        if not self.is_ready and size >= FRAME_HEAD_BYTES and data[3:5] != b"\x04\x00":
            raise RemoteProtocolError(NOT_HTTP2, repr(data[:60]))
        while (start := at + FRAME_HEAD_BYTES) <= size:
            length_and_kind, flags, stream_id = _unpack(data, at)
            end = start + (length_and_kind >> 8)
            if end - start > DEFAULT_FRAME_BYTES:
                raise violation(f"a frame has {end - start} bytes")
            if end > size:
                break
            kind, at = length_and_kind & 255, end
            stream_id &= MAX_31_BITS
            if self._block is not None:
                self._continue_block(kind, flags, stream_id, data[start:end])
            elif kind == DATA:
                self._on_data(flags, stream_id, data[start:end])
            elif kind == HEADERS and flags == END_HEADERS:
                self._on_block(flags, stream_id, data[start:end])
            elif kind == HEADERS:
                self._on_headers(flags, stream_id, data[start:end])
            elif handler := self._HANDLERS.get(kind):  # unknown types are ignored
                handler(self, flags, stream_id, data[start:end])
        self._rest = data[at:]

    def _require_known(self, stream_id: int) -> None:
        """A frame for a closed stream may have been on its way; one for any other is an error."""
        if not stream_id & 1 or stream_id >= self._next_id:
            raise violation(f"the client has not opened stream {stream_id}")

    def _require_abandoned(self, stream_id: int) -> None:
        """A part of a response may have been on its way to a stream that was reset, but cannot follow its own end."""
        self._require_known(stream_id)
        if stream_id > self._forgotten_id and stream_id not in self._abandoned:
            raise violation(f"the response on stream {stream_id} goes on after its end")

    def _on_data(self, flags: int, stream_id: int, payload: bytes) -> None:
        size = len(payload)
        self._ungranted_bytes += size
        if self._ungranted_bytes > CONNECTION_WINDOW_BYTES // 2:
            self.output.append(number_frame(frames.WINDOW_UPDATE, 0, self._ungranted_bytes))
            self._ungranted_bytes = 0
        if flags & PADDED:
            payload = unpadded(payload)
        stream = self.streams.get(stream_id)
        if stream is None:
            (self._require_abandoned if payload else self._require_known)(stream_id)
            return
        stream.ungranted_bytes += size
        if stream.ungranted_bytes > STREAM_WINDOW_BYTES:
            raise violation("the server exceeded the flow-control window")
        if not stream.has_head:
            self._reject(stream, malformed("its body precedes its headers"))
        elif 0 <= stream.missing_bytes < len(payload):
            self._reject(stream, malformed("its body is longer than declared"))
        else:
            if payload:
                stream.missing_bytes -= len(payload)
                stream.on_data(payload)
            if flags & END_STREAM:
                self._end(stream, None)
            elif stream.ungranted_bytes > STREAM_WINDOW_BYTES // 2 and not stream.is_paused:
                self.resume(stream)

    def _on_headers(self, flags: int, stream_id: int, payload: bytes) -> None:
        if flags & (PADDED | HAS_PRIORITY):
            payload = unpadded(payload) if flags & PADDED else payload
            if flags & HAS_PRIORITY:
                if len(payload) < 5:
                    raise violation("HEADERS is too short for its priority")
                payload = payload[5:]
        if flags & END_HEADERS:
            self._on_block(flags, stream_id, payload)
        else:
            self._block = stream_id, flags, [payload], len(payload)

    def _continue_block(self, kind: int, flags: int, stream_id: int, payload: bytes) -> None:
        assert self._block is not None
        begun_id, first_flags, parts, size = self._block
        if kind != frames.CONTINUATION or stream_id != begun_id:
            raise violation("another frame interrupts a header block")
        parts.append(payload)
        size += FRAME_HEAD_BYTES + len(payload)  # so that empty frames count too
        if size > MAX_FIELDS_BYTES:
            raise RemoteProtocolError(TOO_LONG)
        self._block = None if flags & END_HEADERS else (stream_id, first_flags, parts, size)
        if self._block is None:
            self._on_block(first_flags, stream_id, b"".join(parts))

    def _on_block(self, flags: int, stream_id: int, block: bytes) -> None:
        fields = self._decoder.decode(block)  # also for a closed stream: it changes the table
        stream = self.streams.get(stream_id)
        if stream is None:
            self._require_abandoned(stream_id)
            return
        try:
            if stream.has_head:
                if not flags & END_STREAM:
                    raise malformed("its trailers do not end it")
                checked_values(fields)
                self._end(stream, fields)
                return
            status = take_status(fields)
            values = checked_values(fields)
            if status < 200:
                stream.informational += 1
                if flags & END_STREAM or stream.informational > MAX_INFORMATIONAL:
                    raise malformed("it has only informational headers")
                return
            length = values.get(b"content-length")
            missing_bytes = -1 if length is None else content_length(length)
        except RemoteProtocolError as error:
            self._reject(stream, error)
            return
        stream.missing_bytes = 0 if stream.has_no_body or status in {204, 304} else missing_bytes
        stream.has_head = True
        stream.on_head(status, fields, values)
        if flags & END_STREAM:
            self._end(stream, None)

    def _end(self, stream: Http2Stream, trailers: list[tuple[bytes, bytes]] | None) -> None:
        if stream.id not in self.streams:  # its owner has just cancelled it
            return
        if stream.missing_bytes > 0:
            self._reject(stream, RemoteProtocolError(TRUNCATED, "its body is shorter than declared"))
            return
        if stream.ends_request and stream.unsent is None:
            del self.streams[stream.id]
        else:  # the server has answered early, and needs no more of the request
            self.cancel(stream)
        stream.on_end(trailers)

    def _reject(self, stream: Http2Stream, error: RemoteProtocolError) -> None:
        self.cancel(stream, frames.PROTOCOL_ERROR)
        stream.on_malformed(error)

    def _on_reset(self, _: int, stream_id: int, payload: bytes) -> None:
        if len(payload) != 4:
            raise violation("RST_STREAM has the wrong length")
        self._require_known(stream_id)
        if (stream := self.streams.get(stream_id)) is None:
            return
        self._close(stream)
        code = int.from_bytes(payload)
        if code == frames.REFUSED_STREAM and stream.has_head:
            stream.on_malformed(malformed("the server refused a stream that it had begun to answer"))
        else:
            stream.on_reset(code)

    def _on_settings(self, flags: int, stream_id: int, payload: bytes) -> None:
        if stream_id or len(payload) % SETTING.size or (flags & ACK and payload):
            raise violation("SETTINGS has a stream or the wrong length")
        if flags & ACK:
            return
        if not self.is_ready:
            self.is_ready = True
            self._apply(frames.MAX_CONCURRENT_STREAMS, MAX_31_BITS)
        for setting, value in SETTING.iter_unpack(payload):
            self._apply(setting, value)
        self._reply(frame(frames.SETTINGS, ACK, 0))
        self._send_blocked()

    def _apply(self, setting: int, value: int) -> None:
        if setting == frames.MAX_CONCURRENT_STREAMS:
            self.max_streams = 0 if self.is_retired else value
        elif setting == frames.INITIAL_WINDOW_SIZE and value <= MAX_31_BITS:
            for stream in self.streams.values():
                stream.send_window += value - self._initial_send_window
            self._initial_send_window = value
        elif setting == frames.MAX_FRAME_SIZE and DEFAULT_FRAME_BYTES <= value < 2**24:
            self._frame_bytes = value
        elif setting in {frames.INITIAL_WINDOW_SIZE, frames.MAX_FRAME_SIZE} or (
            setting == frames.ENABLE_PUSH and value
        ):
            raise violation(f"setting {setting} has the value {value}")

    def _on_ping(self, flags: int, stream_id: int, payload: bytes) -> None:
        if stream_id or len(payload) != 8:
            raise violation("PING has a stream or the wrong length")
        if not flags & ACK:
            self._reply(frame(frames.PING, ACK, 0, payload))

    def _reply(self, data: bytes) -> None:
        self.forced_replies += 1
        self.output.append(data)

    def _on_goaway(self, _: int, stream_id: int, payload: bytes) -> None:
        if stream_id or len(payload) < 8:
            raise violation("GOAWAY has a stream or is too short")
        last_id = int.from_bytes(payload[:4]) & MAX_31_BITS
        self.goaway_code = int.from_bytes(payload[4:8])
        self.retire()
        for stream in [one for one in self.streams.values() if one.id > last_id]:
            self._close(stream)
            if stream.has_head:  # whatever the server says, this one was processed
                stream.on_reset(frames.CANCEL)
            else:
                stream.on_unprocessed()

    def _on_window_update(self, _: int, stream_id: int, payload: bytes) -> None:
        credit = int.from_bytes(payload) & MAX_31_BITS
        if len(payload) != 4 or not credit:
            raise violation("WINDOW_UPDATE has no credit or the wrong length")
        if not stream_id:
            window = self._send_window = self._send_window + credit
        elif (stream := self.streams.get(stream_id)) is not None:
            window = stream.send_window = stream.send_window + credit
        else:
            self._require_known(stream_id)
            return
        if window > MAX_31_BITS:
            raise violation("a flow-control window overflows")
        if self._blocked:
            self._send_blocked()

    def _on_priority(self, _: int, stream_id: int, payload: bytes) -> None:
        if not stream_id or len(payload) != 5:
            raise violation("PRIORITY has no stream or the wrong length")

    def _on_forbidden(self, *_: object) -> None:
        raise violation("PUSH_PROMISE although push is disabled, or CONTINUATION without HEADERS")

    _HANDLERS: ClassVar[dict[int, Callable[[ClientProtocol, int, int, bytes], None]]] = {
        frames.PRIORITY: _on_priority,
        frames.RST_STREAM: _on_reset,
        frames.SETTINGS: _on_settings,
        frames.PUSH_PROMISE: _on_forbidden,
        frames.PING: _on_ping,
        frames.GOAWAY: _on_goaway,
        frames.WINDOW_UPDATE: _on_window_update,
        frames.CONTINUATION: _on_forbidden,
    }
