"""What TCP and WebSocket clients add to `base.Client`: `expect=`, errors and pushes.

`client` and `checking` check replies, `pushes` handles the messages that answer no request, and `answers` the requests
that a push completes.
"""
