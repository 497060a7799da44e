"""Users of WebSocket servers, one dialect a file."""

from swarmproof.users.websocket.user import WebSocketSession, WebSocketUser

__all__ = ["WebSocketSession", "WebSocketUser"]
