"""Servers made with the `websockets` library."""

import json
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from websockets.sync.server import ServerConnection, serve


@contextmanager
def serving(handler: Callable[[ServerConnection], None], **options: Any) -> Iterator[str]:
    """`handler(connection)` in a thread for each connection; gives the address."""
    options = {"compression": None, **options}
    with serve(handler, "127.0.0.1", 0, **options) as server:
        thread = threading.Thread(target=server.serve_forever)
        thread.start()
        try:
            yield f"ws://127.0.0.1:{server.socket.getsockname()[1]}/"
        finally:
            server.shutdown()
            thread.join()


def echo(connection: ServerConnection) -> None:
    for message in connection:
        connection.send(message)


def answer_tool_calls(connection: ServerConnection) -> None:
    hello = json.loads(connection.recv())
    connection.send(json.dumps({"op": "hello_ack", "ok": True, "session_id": hello["session_id"]}))
    for message in connection:
        asked = json.loads(message)
        request_id = asked["request_id"]
        if asked["name"] == "stream":
            for number in range(asked["arguments"]["chunks"]):
                chunk = f"{number}:{asked['arguments']['text']}"
                connection.send(json.dumps({"op": "stream_chunk", "request_id": request_id, "chunk": chunk}))
            connection.send(json.dumps({"op": "stream_complete", "request_id": request_id}))
            text = str(asked["arguments"]["chunks"])
        else:
            text = asked["arguments"]["text"]
        outputs = [{"type": "text", "text": text}]
        connection.send(json.dumps({"op": "call_tool_res", "request_id": request_id, "ok": True, "outputs": outputs}))
