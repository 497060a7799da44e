"""Ways to delimit messages on a byte stream. The caller limits the size of an unfinished message."""

import re
from collections.abc import Iterator
from typing import Final

import msgpack

from swarmproof.protocols.errors import RemoteProtocolError

_CONTENT_LENGTH: Final = re.compile(rb"(?im)^content-length:[ \t]*(\d{1,18})[ \t]*\r?$")
_HEAD_END: Final = b"\r\n\r\n"


class Framing:
    """Splits the stream of one connection."""

    def __init__(self) -> None:
        #: The beginning of an unfinished message.
        self.buffer = bytearray()

    def frame(self, message: bytes) -> bytes:
        """Return the bytes to send."""
        raise NotImplementedError

    def split(self, data: bytes) -> Iterator[bytes]:
        """Yield the messages that `data` completes. Raises RemoteProtocolError."""
        raise NotImplementedError


class Lines(Framing):
    """One message on each line."""

    def frame(self, message: bytes) -> bytes:
        return message + b"\n"

    def split(self, data: bytes) -> Iterator[bytes]:
        *lines, rest = data.split(b"\n")
        if lines and self.buffer:
            lines[0] = bytes(self.buffer) + lines[0]
            self.buffer.clear()
        self.buffer += rest
        for line in lines:
            if _CONTENT_LENGTH.match(line):
                raise RemoteProtocolError('the server sends headers; set framing = "content-length"')
            if line.strip():
                yield line


class ContentLength(Framing):
    """Headers before each message, as in the Language Server Protocol."""

    #: The size of the body, once its headers have been read.
    _size_bytes: int | None = None

    def frame(self, message: bytes) -> bytes:
        return b"Content-Length: %d\r\n\r\n%b" % (len(message), message)

    def split(self, data: bytes) -> Iterator[bytes]:
        buffer = self.buffer
        searched = max(0, len(buffer) - len(_HEAD_END))
        buffer += data
        while True:
            if self._size_bytes is None:
                if buffer.startswith((b"{", b"[")):
                    raise RemoteProtocolError('the server sends no headers; set framing = "lines"')
                if (end := buffer.find(_HEAD_END, searched)) < 0:
                    return
                if not (header := _CONTENT_LENGTH.search(bytes(buffer[:end]))):
                    raise RemoteProtocolError("the message has no Content-Length")
                self._size_bytes = int(header[1])
                del buffer[: end + len(_HEAD_END)]
            if len(buffer) < self._size_bytes:
                return
            message = bytes(buffer[: self._size_bytes])
            del buffer[: self._size_bytes]
            self._size_bytes, searched = None, 0
            yield message


class MsgpackValues(Framing):
    """MessagePack values, one after the other."""

    def __init__(self) -> None:
        super().__init__()
        # Its default buffer of 1 MiB would be most of a user's memory.
        self._unpacker = msgpack.Unpacker(read_size=1024, max_buffer_size=0)
        self._offset = 0

    def frame(self, message: bytes) -> bytes:
        return message

    def split(self, data: bytes) -> Iterator[bytes]:
        self.buffer += data
        self._unpacker.feed(data)
        while self.buffer:
            try:
                self._unpacker.skip()
            except msgpack.OutOfData:
                return
            except ValueError as error:
                raise RemoteProtocolError("the message is not MessagePack", repr(error)) from None
            size_bytes = self._unpacker.tell() - self._offset
            self._offset += size_bytes
            message = bytes(self.buffer[:size_bytes])
            del self.buffer[:size_bytes]
            yield message
