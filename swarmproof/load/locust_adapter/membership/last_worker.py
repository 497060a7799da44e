"""Delays the news that the last worker has quit, on which Locust would stop the test."""

from collections.abc import Callable
from typing import Any

from locust.rpc import Message
from locust.runners import STATE_MISSING, MasterRunner

from swarmproof.load.locust_adapter.channel.master_messages import master_messages


class LastWorker:
    """`may_restart` gets the id of a worker that quits, and returns whether the test should wait for a successor."""

    def __init__(self, runner: MasterRunner, may_restart: Callable[[str], bool]) -> None:
        self._runner, self._may_restart = runner, may_restart
        #: The worker that has quit, and that Locust still lists.
        self.node: Any = None
        self._delivered: Message | None = None
        master_messages(runner.environment).add_filter(self._allows)

    def _allows(self, client_id: str, msg: Any) -> bool:
        is_news = msg.type == "quit" and msg is not self._delivered
        if is_news and self._may_restart(client_id) and self._is_last(client_id):
            self.node = self._runner.clients[client_id]
            return False
        return True

    def _is_last(self, worker: str) -> bool:
        clients = self._runner.clients
        return worker in clients and all(node.id == worker or node.state == STATE_MISSING for node in clients.all)

    def deliver(self) -> None:
        """Let Locust remove the worker. Call it when there is another one."""
        if node := self.node:
            self.node, self._delivered = None, Message("quit", None, node.id)
            self._runner.handle_message(node.id, self._delivered)

    def discard(self) -> None:
        """Remove the worker from a test that is stopping anyway."""
        if node := self.node:
            self.node = None
            self._runner.clients.pop(node.id, None)
