"""The client's side of HTTP/2 (RFC 9113) and its header compression (RFC 7541), without I/O."""
