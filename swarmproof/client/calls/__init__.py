"""The contract of TCP and WebSocket clients: `on_connect`, `expect=`, errors and pushes.

`connector` prepares each connection, `client` checks replies, and `pushes` handles the messages that answer no request.
"""
