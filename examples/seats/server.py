"""A JSON-RPC server on WebSocket that books seats: server.py PORT FOLDER [flush]

Without the word `flush`, its bookings wait in a buffer, so a kill loses them.
"""

import contextlib
import json
import random
import sys
from pathlib import Path
from typing import Any

from websockets.exceptions import ConnectionClosed
from websockets.sync.server import ServerConnection, serve

path = Path(sys.argv[2], "bookings")
journal = path.open("ab", buffering=0 if "flush" in sys.argv else 65_536)
bookings = path.read_text().split()


def answer(method: str, params: list[str], logins: set[str]) -> dict[str, Any]:
    if method == "login":
        logins.add(params[0])
        return {"result": True}
    if not logins:
        return {"error": {"code": 401, "message": "log in first"}}
    if method == "seats.list":
        return {"result": bookings}
    if method != "seats.book":
        return {"error": {"code": -32601, "message": "no such method"}}
    if random.random() < 0.05:
        return {"error": {"code": 409, "message": "the seat is taken"}}
    journal.write(f"{params[0]}\n".encode())
    bookings.append(params[0])
    return {"result": {"ref": params[0]}}


def handle(connection: ServerConnection) -> None:
    logins: set[str] = set()
    with contextlib.suppress(ConnectionClosed):
        for call in map(json.loads, connection):
            reply = answer(call["method"], call.get("params", []), logins)
            connection.send(json.dumps({"jsonrpc": "2.0", "id": call["id"], **reply}))


with serve(handle, "127.0.0.1", int(sys.argv[1])) as server:
    server.serve_forever()
