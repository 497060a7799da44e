"""Lets Locust's messages carry any text. A server's JSON may have half of a surrogate pair, which UTF-8 lacks."""

import functools

import msgpack
from locust.rpc.protocol import Message, encode

from swarmproof.load.locust_adapter.patches import Function, around


@functools.cache
def escape_surrogates_in_messages() -> None:
    """Otherwise one in a failure or a log line ends the worker's greenlet that reports it."""

    @around(Message, "serialize")
    def serialize_any_text(serialize: Function, self: Message) -> bytes:
        data: bytes
        try:
            data = serialize(self)
        except UnicodeEncodeError:
            data = msgpack.dumps(
                (self.type, self.data, self.node_id), default=encode, unicode_errors="backslashreplace"
            )
        return data
