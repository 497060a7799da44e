"""Delays the news that the last worker has quit, on which Locust would stop the test."""

from collections.abc import Callable
from typing import Any

from locust.rpc import Message
from locust.runners import STATE_MISSING


class LastWorker:
    """`may_restart` gets the id of a worker that quits, and returns whether the test should wait for a successor."""

    def __init__(self, runner: Any, may_restart: Callable[[str], bool]) -> None:
        self._runner, self._may_restart, self._handle = runner, may_restart, runner.handle_message
        #: The worker that has quit, and that Locust still lists.
        self.node: Any = None
        runner.handle_message = self._handle_message

    def _handle_message(self, client_id: str, msg: Any) -> None:
        if msg.type == "quit" and self._may_restart(client_id) and self._is_last(client_id):
            self.node = self._runner.clients[client_id]
        else:
            self._handle(client_id, msg)

    def _is_last(self, worker: str) -> bool:
        clients = self._runner.clients
        return worker in clients and all(node.id == worker or node.state == STATE_MISSING for node in clients.all)

    def deliver(self) -> None:
        """Let Locust remove the worker. Call it when there is another one."""
        if node := self.node:
            self.node = None
            self._handle(node.id, Message("quit", None, node.id))

    def discard(self) -> None:
        """Remove the worker from a test that is stopping anyway."""
        if node := self.node:
            self.node = None
            self._runner.clients.pop(node.id, None)
