"""Dispatches the messages that a master receives: to filters, to observers, and then to Locust.

A message type of our own needs none of this, only Locust's `register_message`.
"""

import functools
import time
from collections.abc import Callable
from typing import Any, Final

import gevent
from locust.env import Environment
from locust.runners import MasterRunner

from swarmproof.load.locust_adapter.environment.state import EnvironmentState
from swarmproof.load.locust_adapter.patches import Function, wrap

#: Gets a worker's id and its message, and returns whether the message is passed on.
MessageFilter = Callable[[str, Any], bool]
MessageObserver = Callable[[str, Any], None]

#: A master yields only when no message waits, so an overloaded one would never reach its run time or a signal. If it
#: yielded every second, it would miss the heartbeats that wait behind a passing backlog.
YIELD_EVERY_S: Final = 5.0
_YIELD_S: Final = 0.002


class MasterMessages:
    """The filters and observers of one master. Each kind is called in the order in which they were added."""

    def __init__(self) -> None:
        self._filters: list[MessageFilter] = []
        self._observers: dict[str, list[MessageObserver]] = {}
        self._yielded_s = time.monotonic()

    def add_filter(self, allows: MessageFilter) -> None:
        self._filters.append(allows)

    def observe(self, message_type: str, observer: MessageObserver) -> None:
        """Call `observer` with the worker's id and each such message, just before Locust handles it."""
        self._observers.setdefault(message_type, []).append(observer)

    def dispatch(self, master: MasterRunner, client_id: str, msg: Any, handle_in_locust: Function) -> None:
        for allows in self._filters:
            if not allows(client_id, msg):
                break
        else:
            for observer in self._observers.get(msg.type, ()):
                observer(client_id, msg)
            handle_in_locust(master, client_id, msg)
        if time.monotonic() > self._yielded_s + YIELD_EVERY_S:
            gevent.sleep(_YIELD_S)
            self._yielded_s = time.monotonic()


_MESSAGES: Final = EnvironmentState[MasterMessages]("master_messages")


def master_messages(environment: Environment) -> MasterMessages:
    """Return the dispatcher for this environment's master, which need not exist yet."""
    _wrap_master()
    return _MESSAGES.get_or_create(environment, MasterMessages)


@functools.cache
def _wrap_master() -> None:
    def dispatching(handle: Function) -> Function:
        def handle_message(self: MasterRunner, client_id: str, msg: Any) -> None:
            if messages := _MESSAGES.get(self.environment):
                messages.dispatch(self, client_id, msg, handle)
            else:
                handle(self, client_id, msg)

        return handle_message

    wrap(MasterRunner, "handle_message", dispatching)
