"""Each protocol's requests in the engine, with an honest server's answers."""

import json
import time
from collections.abc import Callable
from typing import Any, NamedTuple

from swarmproof.protocols.f00d import RAW_ACK, PacketDecoder, encode_ack
from swarmproof.protocols.rpc import INTERNAL_ERROR
from swarmproof.protocols.websocket import FIN_BINARY, FIN_TEXT, Binary, Text, WebSocketServer, unmasked_frame
from swarmproof.users.f00d.user import F00DUser
from swarmproof.users.websocket.echo import WebSocketEchoUser
from swarmproof.users.websocket_rpc.user import WebSocketRpcUser

DEADLINE_S = 30.0


class Devices:
    """The other end of a F00D connection. `seen`: of each packet its id and state."""

    def __init__(self, framed: bool) -> None:
        self._decoder = PacketDecoder()
        self._framed = framed
        self.seen: list[tuple[Any, Any]] = []

    def shake_hands(self, sock: Any) -> None:
        pass

    def replies(self, data: bytes) -> list[bytes]:
        packets = self._decoder.receive_data(data)
        self.seen += [(packet.msg_id, packet.state) for packet in packets]
        return [encode_ack(packet.msg_id) if self._framed else RAW_ACK for packet in packets]


class WebSockets:
    """The other end of a WebSocket; a subclass answers messages."""

    def __init__(self) -> None:
        self._ws = WebSocketServer()
        self.seen: list[tuple[Any, Any]] = []

    def shake_hands(self, sock: Any) -> None:
        self._ws.receive_data(sock.recv(65_536))
        sock.sendall(b"".join(self._ws.data_to_send()))

    def replies(self, data: bytes) -> list[bytes]:
        return [self.reply(event) for event in self._ws.receive_data(data) if isinstance(event, (Text, Binary))]

    def reply(self, message: Any) -> bytes:
        raise NotImplementedError


class Echoes(WebSockets):
    def reply(self, message: Any) -> bytes:
        is_text = isinstance(message, Text)
        payload = message.data.encode() if is_text else message.data
        self.seen.append((payload[:16], None))
        return unmasked_frame(FIN_TEXT if is_text else FIN_BINARY, payload)


class Calls(WebSockets):
    def reply(self, message: Any) -> bytes:
        call = json.loads(message.data)
        self.seen.append((call["id"], None))
        params = call["params"]
        results: dict[str, Callable[[], Any]] = {
            "echo": lambda: params,
            "add": lambda: {"result": params["a"] + params["b"]},
            "get_time": lambda: {"timestamp": time.time()},
        }
        reply: dict[str, Any] = {"id": call["id"], "result": None, "error": None}
        if call["method"] == "error_test":
            reply["error"] = {"code": INTERNAL_ERROR, "message": "asked for"}
        else:
            reply["result"] = results[call["method"]]()
        return unmasked_frame(FIN_TEXT, json.dumps(reply).encode())


class Kind(NamedTuple):
    user_class: Any
    scheme: str
    options: dict[str, Any]
    peer: Callable[[], Any]


# With time to be answered on a busy machine: the oldest packet may wait for as long as a test takes.
DEVICE = {"f00d_connections": "reuse", "f00d_timeout": DEADLINE_S}

KINDS = {
    "F00D, framed": Kind(F00DUser, "tcp", DEVICE | {"ack": "framed"}, lambda: Devices(True)),
    "F00D, raw": Kind(F00DUser, "tcp", DEVICE | {"ack": "raw"}, lambda: Devices(False)),
    "texts": Kind(WebSocketEchoUser, "ws", {"message": "text"}, Echoes),
    "texts and bytes": Kind(WebSocketEchoUser, "ws", {"message": "both"}, Echoes),
    "calls": Kind(WebSocketRpcUser, "ws", {}, Calls),
}
