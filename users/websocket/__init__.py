"""Users of WebSocket servers, one dialect a file."""
