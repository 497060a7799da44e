"""The WebSocket echo server: text comes back as text, binary as binary, whole messages only.

python -m swarmproof.servers.websocket_echo --port 8080
"""

import gc

from swarmproof.protocols.websocket import Binary, Text
from swarmproof.servers.serving import run
from swarmproof.servers.websocket_serving import serve_websocket, websocket_parser

DEFAULT_PORT = 8080


def echo(message: Text | Binary) -> str | bytes:
    return message.data


def main() -> int:
    parser = websocket_parser(
        "websocket_echo", "The WebSocket echo server: returns every message unchanged.", DEFAULT_PORT
    )
    return serve_websocket("websocket_echo", parser.parse_args(), echo)


if __name__ == "__main__":
    gc.freeze()  # collecting the modules would be most of the time of a stop
    run(main)
