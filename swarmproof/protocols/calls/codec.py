"""The interface of a codec that handles whole messages, whichever transport carries them."""

import json
from typing import Any, ClassVar

import orjson

from swarmproof.protocols.calls.messages import Message
from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.protocols.json_text import TOO_MANY_DIGITS, TooManyDigits, as_plain_json, load_as_stdlib, read_integer


class MessageCodec:
    """The protocol state of one connection."""

    #: Whether a WebSocket carries its messages as text.
    is_text: ClassVar[bool] = True
    #: False until the protocol's handshake is complete.
    ready = True
    #: Why the server has ended or refused the session, or "".
    finished = ""

    def __init__(self) -> None:
        #: What the protocol sends by itself, such as a greeting or a pong. The transport empties the list.
        self.outbox: list[bytes | list[bytes]] = []

    def encode(self, request_id: int, request: Any) -> bytes | list[bytes]:
        """Return one message. In a list, the first is followed by binary attachments."""
        raise NotImplementedError

    def decode(self, data: bytes, is_text: bool) -> Message | None:
        """Read one message, and return None if it concerns only the codec. Raises RemoteProtocolError."""
        raise NotImplementedError


def parse_json(data: bytes) -> Any:
    """Parse JSON with exact integers, and the NaN and lone surrogates that Python and JavaScript servers send."""
    try:
        return load_as_stdlib(data)
    except ValueError, RecursionError:
        try:
            return json.loads(data.decode(), parse_int=read_integer)
        except TooManyDigits:
            raise RemoteProtocolError(TOO_MANY_DIGITS) from None
        except (ValueError, RecursionError) as error:
            raise RemoteProtocolError("the message is not JSON", str(error)) from None


def dump_json(value: Any) -> bytes:
    """Encode JSON, including the integer keys and large numbers that `json` takes. Raises TypeError."""
    try:
        return orjson.dumps(value)
    except TypeError:
        return json.dumps(value, separators=(",", ":"), default=as_plain_json).encode()
