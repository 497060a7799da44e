"""The first of the `schemes` of each user class, for the commands that must not import Locust. A test compares them."""

from typing import Final

SCHEME_OF_CLASS: Final = {
    "EnvelopeUser": "tcp",
    "F00DUser": "tcp",
    "FastHttpUser": "http",
    "FramedUser": "tcp",
    "GraphQLWebSocketUser": "ws",
    "GrpcUser": "grpc",
    "HttpUser": "http",
    "JsonRpcUser": "ws",
    "MsgpackRpcUser": "tcp",
    "SocketIOUser": "ws",
    "WebSocketClientUser": "ws",
    "WebSocketEchoUser": "ws",
    "WebSocketMessagesUser": "ws",
    "WebSocketRpcUser": "ws",
    "WebSocketToolsUser": "ws",
}
SCHEME_OF_SCENARIO: Final = {
    "envelope": "tcp",
    "f00d": "tcp",
    "websocket_echo": "ws",
    "websocket_performance": "ws",
    "websocket_rpc": "ws",
    "websocket_security": "ws",
    "websocket_tools": "ws",
}
