"""The server of docs/guides/custom-protocols.md: answers requests, and tells who subscribed of trades.

python -m tests.documents.ticker_server 9000
"""

import json
import sys
import threading
import time
from typing import Any

from websockets.exceptions import ConnectionClosed
from websockets.sync.server import Server, ServerConnection, serve

TRADES = 5


def answer(request: dict[str, Any]) -> dict[str, Any]:
    if request["op"] == "subscribe":
        return {"id": request["id"], "subscribed": request["channel"]}
    return {"id": request["id"], "price": request.get("wrong", 42)}


def speak(connection: ServerConnection) -> None:
    """Trades come after the subscription; op "leave" ends the connection, and "babble" is answered with no JSON."""
    try:
        for message in connection:
            request = json.loads(message)
            if request["op"] == "leave":
                return
            connection.send("what?" if request["op"] == "babble" else json.dumps(answer(request)))
            if request["op"] == "subscribe":
                for number in range(TRADES):
                    connection.send(json.dumps({"trade": number, "at": time.time()}))
    except ConnectionClosed:
        pass


def start(port: int = 0) -> Server:
    """In a thread of its own."""
    server = serve(speak, "127.0.0.1", port)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server


if __name__ == "__main__":
    with serve(speak, "127.0.0.1", int(sys.argv[1])) as served:
        print("ticker listening", flush=True)
        served.serve_forever()
