"""Server-sent events, as section 9.2 of the WHATWG HTML standard defines them: bytes in, events out.

>>> EventParser().feed(b"event: add\\ndata: 1\\ndata: 2\\n\\ndata: incomplete")
[Event(data='1\\n2', event='add', id='', retry=None)]
"""

import json
from codecs import BOM_UTF8
from typing import Any, Final, NamedTuple

from swarmproof.protocols.errors import RemoteProtocolError

#: Enough for an image in base64. A peer that never ends a line or an event costs no more memory than this.
MAX_EVENT_BYTES: Final = 8 * 1024 * 1024
#: Python refuses to convert much longer numbers.
_MAX_RETRY_DIGITS: Final = 600
_MEDIA_TYPE: Final = "text/event-stream"
_CR: Final = ord("\r")
_LF: Final = ord("\n")
_new: Final = tuple.__new__  # a third of the cost of `Event(...)`


class Event(NamedTuple):
    """One server-sent event. `id` and `retry` (milliseconds) are the latest that the stream has set."""

    data: str
    event: str = "message"
    id: str = ""
    retry: int | None = None

    def json(self) -> Any:
        """Parse `data` as JSON. Raises JSONDecodeError."""
        return json.loads(self.data)


def check_response(status: int, content_type: str) -> None:
    """Raise RemoteProtocolError unless a response is an event stream."""
    if status != 200:
        raise RemoteProtocolError(f"not an event stream: the status is {status}")
    if not is_event_stream(content_type):
        raise RemoteProtocolError(
            f"not an event stream: the Content-Type is {_media_type(content_type)[:60] or 'missing'}"
        )


def is_event_stream(content_type: str) -> bool:
    return _media_type(content_type) == _MEDIA_TYPE


def _media_type(content_type: str) -> str:
    return content_type.partition(";")[0].strip().lower()


class EventParser:
    """Parses one stream. What is pending when it ends is dropped, as the standard says."""

    __slots__ = ("_data", "_follows_cr", "_id", "_is_first_line", "_line", "_retry", "_type")

    def __init__(self) -> None:
        self._line = bytearray()  # that has not ended
        self._data: bytes | bytearray | None = None
        self._type = self._id = ""
        self._retry: int | None = None
        self._is_first_line = True
        self._follows_cr = False

    @property
    def is_inside_event(self) -> bool:
        """Whether a line or an event has begun and not ended."""
        return self._data is not None or bool(self._line or self._type)

    @property
    def is_inside_field(self) -> bool:
        """Whether a line has begun and not ended that is no comment."""
        return bool(self._line) and not self._line.startswith(b":")

    def feed(self, data: bytes) -> list[Event]:
        """Return the events that these bytes complete. Raises RemoteProtocolError if too much is pending."""
        if self._follows_cr or self._line or self._is_first_line or not data or data[-1] != _LF:
            lines = self._whole_lines(data)
        else:
            lines = data.splitlines()
            if (
                len(lines) == 2
                and not lines[1]
                and data.startswith(b"data: ")
                and self._data is None
                and not self._type
            ):
                return [_new(Event, (lines[0][6:].decode("utf-8", "replace"), "message", self._id, self._retry))]
        events = []
        pending = self._data
        for line in lines:
            if not line:
                if pending is not None:
                    text = pending.decode("utf-8", "replace")
                    events.append(_new(Event, (text, self._type or "message", self._id, self._retry)))
                    pending = None
                self._type = ""
                continue
            name, _, value = line.partition(b":")
            value = value.removeprefix(b" ")
            if name == b"data":
                if pending is None:
                    pending = value
                else:
                    pending = pending if type(pending) is bytearray else bytearray(pending)
                    pending += b"\n" + value
            elif name == b"event":
                self._type = value.decode("utf-8", "replace")
            elif name == b"id":
                if 0 not in value:
                    self._id = value.decode("utf-8", "replace")
            elif name == b"retry" and value.isdigit() and len(value) <= _MAX_RETRY_DIGITS:
                self._retry = int(value)
        self._data = pending
        if not events and len(self._line) + len(pending or b"") > MAX_EVENT_BYTES:
            self._line, self._data = bytearray(), None
            raise RemoteProtocolError(f"an event did not end within {MAX_EVENT_BYTES >> 20} MiB")
        return events

    def _whole_lines(self, data: bytes) -> list[bytes]:
        """Return the lines that end in `data`, and keep the rest. No UTF-8 sequence contains a CR or LF."""
        if not data:
            return []
        follows_cr, self._follows_cr = self._follows_cr, data[-1] == _CR
        lines = (data.removeprefix(b"\n") if follows_cr else data).splitlines()
        rest = b"" if data[-1] in (_CR, _LF) else lines.pop()
        if lines and self._line:
            lines[0] = bytes(self._line) + lines[0]
            self._line = bytearray()
        if lines and self._is_first_line:
            lines[0], self._is_first_line = lines[0].removeprefix(BOM_UTF8), False
        self._line += rest
        return lines
