"""The client's side of MessagePack-RPC.

[0, id, method, params]     a request
[1, id, error, result]      its response
[2, method, params]         a notification
"""

from collections.abc import Iterable
from functools import partial
from typing import Any, Final, NoReturn

import msgpack

from swarmproof.protocols.calls.codec import MessageCodec
from swarmproof.protocols.calls.messages import ErrorReply, Message, Push, Reply, error_reply, with_received
from swarmproof.protocols.errors import RemoteProtocolError


def _refuse(value: object) -> NoReturn:
    if isinstance(value, int):
        raise OverflowError("MessagePack holds integers from -2**63 to 2**64 - 1; send others as text or bytes")
    raise TypeError(f"MessagePack cannot hold a {type(value).__name__}")


_pack: Final = msgpack.Packer(default=_refuse).pack


class MsgpackRpcCodec(MessageCodec):
    """A request is (method, params or None, whether it gets a reply)."""

    is_text = False

    def encode(self, request_id: int, request: tuple[str, Any, bool]) -> bytes:
        method, params, has_reply = request
        if params is None:
            params = ()
        elif not isinstance(params, list | tuple):
            raise TypeError(f"the params of {method} must be a list, not {type(params).__name__}")
        data: bytes = _pack((0, request_id, method, params) if has_reply else (2, method, params))
        return data

    def decode(self, data: bytes, is_text: bool) -> Message:
        try:
            try:
                # Servers of the older specification have one type for text and bytes.
                message = msgpack.unpackb(data, strict_map_key=False, unicode_errors="surrogateescape")
            except TypeError:  # a key is an array or a map
                message = msgpack.unpackb(
                    data, strict_map_key=False, unicode_errors="surrogateescape", object_pairs_hook=_with_tuple_keys
                )
        except (ValueError, TypeError, RecursionError) as error:
            raise RemoteProtocolError("the message is not MessagePack", repr(error)) from None
        return with_received(self._read(message), message)

    def _read(self, message: Any) -> Message:
        match message:
            case [1, int(request_id), None, result]:
                return Reply(request_id, result)
            case [1, int(request_id), [int(code), str(text), *_] as details, _]:
                return ErrorReply(request_id, text, code, details)
            case [1, int(request_id), int(code), details]:
                return ErrorReply(request_id, "" if details is None else str(details), code, details)
            case [1, int(request_id), details, _]:
                return error_reply(request_id, details)
            case [2, str() | bytes() as method, params]:
                return Push(_text(method), params)
            case [0, int(request_id), str() | bytes() as method, params]:
                respond = partial(self._respond, request_id)
                return Push(_text(method), params, respond=respond, reject=partial(respond, None, "Method not found"))
        raise RemoteProtocolError("the message is not MessagePack-RPC")

    def _respond(self, request_id: int, result: Any, error: str | None = None) -> None:
        self.outbox.append(_pack((1, request_id, error, result)))


def _with_tuple_keys(pairs: Iterable[tuple[Any, Any]]) -> dict[Any, Any]:
    return {_hashable(key): value for key, value in pairs}


def _hashable(key: Any) -> Any:
    if isinstance(key, dict):
        return tuple((name, _hashable(value)) for name, value in key.items())
    return tuple(map(_hashable, key)) if isinstance(key, list) else key


def _text(method: str | bytes) -> str:
    return method if isinstance(method, str) else method.decode(errors="replace")
