"""The WebSocket users."""
