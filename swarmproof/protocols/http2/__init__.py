"""The client's side of HTTP/2 (RFC 9113) and its header compression (RFC 7541), without I/O.

The `h2` library alone costs more than k6's whole request, and the native decoder of `jh2` 5.0 panics on a truncated
block. Tests compare this code with `h2` and `hpack`.
"""
