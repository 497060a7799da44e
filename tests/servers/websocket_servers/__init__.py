"""The WebSocket servers."""
