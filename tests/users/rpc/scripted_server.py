"""A JSON-RPC server in threads, on WebSocket or TCP, which logs what it gets and misbehaves on request."""

import contextlib
import json
import socket
import socketserver
import threading
import time

from websockets.exceptions import ConnectionClosed
from websockets.sync.server import serve


class ScriptedServer:
    def __init__(self, scheme, tls=None):
        #: The methods that each connection has carried.
        self.connections = []
        self.answers = []
        self.stored = []
        outer = self

        class Lines(socketserver.StreamRequestHandler):
            disable_nagle_algorithm = True

            def handle(self):
                outer._serve(self.rfile, lambda *texts: self.wfile.write("".join(f"{t}\n" for t in texts).encode()))

        def websocket(ws):
            self._serve(ws, lambda *texts: [ws.send(text) for text in texts])
            with contextlib.suppress(OSError):
                ws.socket.shutdown(socket.SHUT_RDWR)

        if scheme == "ws":
            self._server = serve(websocket, "127.0.0.1", 0, compression=None)
        else:
            self._server = socketserver.ThreadingTCPServer(("127.0.0.1", 0), Lines)
            self._server.daemon_threads = True
            if tls:
                self._server.socket = tls.wrap_socket(self._server.socket, server_side=True)
        self.url = f"{scheme}://127.0.0.1:{self._server.socket.getsockname()[1]}"
        arguments = () if scheme == "ws" else (0.01,)
        threading.Thread(target=self._server.serve_forever, args=arguments, daemon=True).start()

    def close(self):
        self._server.shutdown()
        self._server.socket.close()

    def _serve(self, messages, send):
        methods = []
        self.connections.append(methods)
        with contextlib.suppress(OSError, ConnectionClosed):
            for call in map(json.loads, messages):
                if "method" not in call:
                    self.answers.append(call)
                    continue
                methods.append(call["method"])
                if call["method"] == "hang up":
                    return
                replies = self._replies(call["method"], call.get("params"), methods, send)
                if "id" in call:
                    send(
                        *(
                            r if type(r) is str else json.dumps({"jsonrpc": "2.0", "id": call["id"], **r})
                            for r in replies
                        )
                    )

    def _replies(self, method, params, methods, send):
        match method:
            case "login":
                time.sleep(0.01)
                return [{"result": len(self.connections)} if params == ["right"] else _error(401)]
            case "private":
                return [{"result": self.stored} if "login" in methods else _error(401)]
            case "fail":
                return [_error(params[0])]
            case "raw":
                return params
            case "play":  # messages and pauses, without a reply
                for step in params:
                    (send if type(step) is str else time.sleep)(step)
                return []
            case "ticks":
                ticks = [json.dumps({"method": "tick", "params": number}) for number in range(params[0])]
                return [*ticks[:1], {"result": True}, *ticks[1:]]
            case "flood":
                tick, deadline = json.dumps({"method": "tick", "params": "x" * 2000}), time.monotonic() + 20
                while time.monotonic() < deadline:
                    send(*[tick] * 100)
        return [{"result": params[0]}]


def _error(code):
    return {"error": {"code": code, "message": "no"}}
