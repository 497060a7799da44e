"""The WebSocket RPC server, in both dialects: see `swarmproof.protocols.rpc`.

    python -m swarmproof.servers.websocket_rpc --port 8082

A method is a function from params to result; `methods().register(name, function)` adds one. It raises InvalidParams
for params that it cannot use, or RpcMethodError(message, code, data).
"""

import gc
import random
import time
from collections.abc import Callable
from pathlib import Path

from swarmproof.protocols.rpc import Dispatcher, InvalidParams, RpcMethodError
from swarmproof.protocols.websocket import Binary, Text
from swarmproof.servers.log_lines import log
from swarmproof.servers.planting import add_bug_option, planted
from swarmproof.servers.serving import run
from swarmproof.servers.websocket_serving import Refusal, WebSocketConnection, serve_websocket, websocket_parser
lazy from swarmproof.servers.websocket_rpc_bugs import BUGS

DEFAULT_PORT = 8082
UNSUPPORTED_DATA = 1003  # RFC 6455, 7.4.1: "an endpoint that understands only text data"
I64 = range(-(2**63), 2**63)  # the protocol's integers have 64 bits


def echo(params: object) -> object:
    return params


def add(params: object) -> object:
    if not isinstance(params, dict):
        raise InvalidParams
    a, b = params.get("a"), params.get("b")
    if type(a) is not int or type(b) is not int or a not in I64 or b not in I64:  # True is no number
        raise InvalidParams
    return {"result": a + b}


def get_time(params: object) -> object:
    return {"timestamp": int(time.time())}


def error_test(params: object) -> object:
    raise RpcMethodError("Test error")


def methods(errors_while: Path | None = None) -> Dispatcher:
    """A dispatcher with the standard methods; with a file, they fail as it says."""
    dispatcher = Dispatcher()
    for method in (echo, add, get_time, error_test):
        dispatcher.register(method.__name__, method if errors_while is None else failing(method, errors_while))
    return dispatcher


def failing(method: Callable[[object], object], control: Path) -> Callable[[object], object]:
    """`method`, but for the share of the calls that `control` asks to fail."""
    said = False

    def call(params: object) -> object:
        nonlocal said
        try:
            share = float(control.read_text()) if control.exists() else 0.0
        except OSError, ValueError:
            share = 0.0
        if bool(share) != said:
            said = bool(share)
            log.warning("rpc_errors", share=share)
        if share and random.random() < share:
            raise RpcMethodError("Injected error")
        return method(params)

    return call


def main() -> int:
    parser = websocket_parser(
        "websocket_rpc",
        "The WebSocket RPC server: echo, add, get_time and error_test, as JSON-RPC 2.0 or with method_type.",
        DEFAULT_PORT,
    )
    parser.add_argument(
        "--errors-while",
        type=Path,
        metavar="FILE",
        help="while FILE contains a fraction such as 0.3, that fraction of calls fails",
    )
    add_bug_option(parser)
    arguments = parser.parse_args()
    handle = methods(arguments.errors_while).handle

    def answer(message: Text | Binary) -> str | Refusal | None:
        if isinstance(message, Binary):
            return Refusal(UNSUPPORTED_DATA, "RPC is text only")
        return handle(message.data)

    connection_class = None if arguments.bug is None else _connection_with(arguments.bug)
    return serve_websocket("websocket_rpc", arguments, answer, connection_class)


def _connection_with(bug: str) -> type[WebSocketConnection]:
    return planted(bug, BUGS, "websocket_rpc")


if __name__ == "__main__":
    gc.freeze()  # collecting the modules would be most of the time of a stop
    run(main)
