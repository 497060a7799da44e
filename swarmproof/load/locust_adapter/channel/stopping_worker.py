"""Delivers the master's answers to a worker that is stopping its users.

Locust reads no message while it handles one, and `stop`, `quit` and some of our own wait for the users.
"""

import contextlib
from collections import deque
from collections.abc import Callable
from typing import Any, Final

import gevent
from locust.exception import RPCError

from swarmproof.load.locust_adapter import patches
from swarmproof.load.locust_adapter.channel.sockets import has_message

_POLL_S: Final = 0.002


def receive_while_stopping(worker: Any, message_type: str, is_awaited: Callable[[], bool]) -> None:
    """Handle such messages even then, while one `is_awaited`. Others are handled afterwards, in their order."""
    handle, postponed = worker.handle_message, deque[Any]()

    def read_ahead() -> None:
        while True:
            if not (is_awaited() and has_message(worker.client)):
                gevent.sleep(_POLL_S)
                continue
            with contextlib.suppress(RPCError):
                message = worker.client.recv()
                (handle if message.type == message_type else postponed.append)(message)

    def handle_message(message: Any) -> None:
        if message.type == message_type:
            handle(message)
            return
        reader = gevent.spawn(read_ahead)
        try:
            handle(message)
        finally:
            reader.kill()
        while postponed:
            handle_message(postponed.popleft())

    patches.replace(worker, "handle_message", handle_message)
