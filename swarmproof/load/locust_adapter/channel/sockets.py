"""Hooks into every ZeroMQ socket of Locust, including those of a reset connection and of `-f -`."""

import logging
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from typing import Any

import zmq
from locust import argument_parser
from locust.rpc.zmqrpc import BaseSocket, Server
from locust.runners import MasterRunner, Runner, WorkerRunner
from locust.util import exception_handler

from swarmproof.load.locust_adapter.patches import Function, around


def has_message(channel: BaseSocket) -> bool:
    """Whether a message can be received without waiting."""
    return bool(int(channel.socket.get(zmq.EVENTS)) & zmq.POLLIN)


def prepare_sockets(prepare: Callable[[Any], None]) -> None:
    """Call `prepare` with each socket before it binds or connects."""

    @around(BaseSocket, "__init__")
    def create_and_prepare(create: Function, self: Any, *arguments: Any, **named: Any) -> None:
        create(self, *arguments, **named)
        prepare(self.socket)


def listen_on_ipv6_loopback() -> None:
    """Make a master that listens on 127.0.0.1 listen on ::1 too.

    Where `localhost` has both addresses, a worker's ZeroMQ tries only ::1. That worker may be plain Locust.
    """

    @around(Server, "__init__")
    def bind_both(bind: Function, self: Any, host: str, port: int) -> None:
        bind(self, host, port)
        if host in ("127.0.0.1", "0.0.0.0"):
            with suppress(zmq.ZMQError):  # the machine may have no IPv6
                self.socket.ipv6 = True
                self.socket.bind(f"tcp://[::1]:{self.port}")


def around_download(context_of: Callable[[str, int], AbstractContextManager[object]]) -> None:
    """Run the download of `-f -` within `context_of(host, port)`."""

    @around(argument_parser, "download_locustfile_from_master")
    def download_within(download: Function, host: str, port: int) -> Any:
        with context_of(host, port):
            return download(host, port)


@contextmanager
def quiet_retries() -> Iterator[None]:
    """Keep Locust from logging a traceback for each send that it retries. The last failure is still raised."""

    def has_no_traceback(record: logging.LogRecord) -> bool:
        return not record.exc_info

    exception_handler.logger.addFilter(has_no_traceback)
    try:
        yield
    finally:
        exception_handler.logger.removeFilter(has_no_traceback)


def socket_of(runner: Runner | None) -> Any:
    """Return the socket of a master or worker, and None for any other runner."""
    if isinstance(runner, MasterRunner):
        return runner.server.socket
    return runner.client.socket if isinstance(runner, WorkerRunner) else None
