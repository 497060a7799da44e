"""Users of WebSocket servers, one dialect a file.

echo.py         users of a WebSocket echo server: text and binary messages that must come back as they went
echo_engine.py  WebSocket echoes in the engine
headers.py      headers and subprotocols of a WebSocket handshake as options: text that is checked when it is given
keepalive.py    keepalive: a ping on each WebSocket every few seconds
library.py      scripts on the library `websocket-client`, with their round trips recorded
messages.py     WebSocket messages of one's own: requests, and what the server says by itself
performance.py  users of the performance server: messages that nobody answers
rpc.py          users of an RPC server over WebSocket, in both dialects
rpc_checks.py   what each RPC method must answer
rpc_engine.py   RPC calls in the engine
security.py     users of the security server: an echo that may refuse, which is no lie
tools.py        users of a tool-call server over WebSocket: hello, calls with progress and streams
user.py         what the WebSocket users share: a session around the sans-I/O protocol, options
"""

from swarmproof.users.websocket.user import WebSocketSession, WebSocketUser

__all__ = ["WebSocketSession", "WebSocketUser"]
