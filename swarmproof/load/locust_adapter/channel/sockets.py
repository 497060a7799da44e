"""Hooks into every ZeroMQ socket of Locust, including those of a reset connection and of `-f -`."""

from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import Any

from locust import argument_parser
from locust.rpc.zmqrpc import BaseSocket
from locust.runners import MasterRunner, WorkerRunner

from swarmproof.load.locust_adapter.patches import Function, around


def prepare_sockets(prepare: Callable[[Any], None]) -> None:
    """Call `prepare` with each socket before it binds or connects."""

    @around(BaseSocket, "__init__")
    def create_and_prepare(create: Function, self: Any, *arguments: Any, **named: Any) -> None:
        create(self, *arguments, **named)
        prepare(self.socket)


def around_download(context_of: Callable[[str, int], AbstractContextManager[object]]) -> None:
    """Run the download of `-f -` within `context_of(host, port)`."""

    @around(argument_parser, "download_locustfile_from_master")
    def download_within(download: Function, host: str, port: int) -> Any:
        with context_of(host, port):
            return download(host, port)


def socket_of(runner: Any) -> Any:
    """Return the socket of a master or worker, and None for any other runner."""
    if isinstance(runner, MasterRunner):
        return runner.server.socket
    return runner.client.socket if isinstance(runner, WorkerRunner) else None
