"""Lets Locust's messages carry any text. A server's JSON may have half of a surrogate pair, which UTF-8 lacks."""

import functools
from typing import Any

import msgpack
from locust.rpc.protocol import Message, encode

from swarmproof.load.locust_adapter.patches import Function, wrap


@functools.cache
def escape_surrogates_in_messages() -> None:
    """Otherwise one in a failure or a log line ends the worker's greenlet that reports it."""

    def escaping(serialize: Function) -> Function:
        def serialize_any_text(self: Message) -> Any:
            try:
                return serialize(self)
            except UnicodeEncodeError:
                fields = self.type, self.data, self.node_id
                return msgpack.dumps(fields, default=encode, unicode_errors="backslashreplace")

        return serialize_any_text

    wrap(Message, "serialize", escaping)
