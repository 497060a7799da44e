"""The server of structures: texts in transactions, queues, sets, counters, and locks with fencing tokens.

    python -m swarmproof.servers.structures --port 9600

It holds everything in memory. `swarmproof.protocols.structures` is what it speaks.
"""

import argparse
import socket
import time
from functools import partial
from typing import Any

lazy from prometheus_client import CollectorRegistry

from swarmproof.protocols.structures import MessageDecoder, Reply, Request, decode_request, encode_reply
from swarmproof.servers.arguments import (
    MAX_TIMEOUT_S,
    add_connection_limits,
    add_metrics_port,
    server_parser,
)
from swarmproof.servers.connection import CLOSED, OPEN, RECEIVED_VIEW, Connection
from swarmproof.servers.connection_group import ConnectionGroup, Limits
from swarmproof.servers.log_lines import log
from swarmproof.servers.planting import add_bug_option, planted
from swarmproof.servers.serving import Acceptor, listen, run, serve_until_stopped
from swarmproof.servers.structures_state import Structures
lazy from swarmproof.servers.metrics import ConnectionCollector, serve_metrics_port
lazy from swarmproof.servers.structures_bugs import BUGS

DEFAULT_PORT = 9600
MAX_CLIENTS = 10_000


class StructuresConnection(Connection):
    """One client. Its requests may be pipelined."""

    __slots__ = ("_decoder", "_structures", "_unanswered")

    def __init__(self, structures: Structures, group: ConnectionGroup, sock: socket.socket, address: Any) -> None:
        self._structures = structures
        self._decoder: MessageDecoder[Request] = MessageDecoder(decode_request)
        self._unanswered = 0
        super().__init__(group, sock, address)

    def received(self, count: int) -> None:
        requests = self._decoder.receive_data(bytes(RECEIVED_VIEW[:count]))
        self._unanswered += len(requests)
        for number, operation, arguments in requests:
            self.messages += 1
            self.last_message_s = time.monotonic()
            self._structures.handle(operation, arguments, partial(self._answer, number))
        if self._decoder.error is not None:
            self.finish(self._decoder.error.reason, self._decoder.error.detail)

    def inside_message(self) -> bool:
        return self._decoder.pending_bytes > 0

    def under_way(self) -> bool:
        return self._unanswered > 0

    def _answer(self, number: int, result: str, value: Any) -> None:
        self._unanswered -= 1
        if self.state == CLOSED:
            return
        self.send(encode_reply(Reply(number, result, value)))
        if self.state != OPEN:
            self.linger_when_done()


def parse_arguments(argv: list[str] | None = None) -> argparse.Namespace:
    parser = server_parser(
        "structures",
        "An in-memory server for transactions, queues, sets, counters and locks.",
        "python -m swarmproof.servers.structures --port 9600",
        DEFAULT_PORT,
    )
    add_connection_limits(parser, max_clients=MAX_CLIENTS, idle=False)
    add_metrics_port(parser)
    add_bug_option(parser)
    return parser.parse_args(argv)


def main() -> int:
    arguments = parse_arguments()
    log.set_level(arguments.log_level)
    kind = Structures if arguments.bug is None else _structures_with(arguments.bug)
    # Its clients may wait for each other as long as they like.
    limits = Limits(arguments.max_clients, MAX_TIMEOUT_S, arguments.write_timeout)
    group = ConnectionGroup(limits, partial(StructuresConnection, kind()))
    acceptor = Acceptor(listen(arguments.host, arguments.port), group.accept)
    if arguments.metrics_port is not None:
        registry = CollectorRegistry()
        registry.register(ConnectionCollector("structures", group))
        serve_metrics_port(arguments.host, arguments.metrics_port, registry, group)
    code = serve_until_stopped("structures", [acceptor], drain=group.drain)
    group.abort_all()
    return code


def _structures_with(bug: str) -> type[Structures]:
    return planted(bug, BUGS, "structures")


if __name__ == "__main__":
    run(main)
