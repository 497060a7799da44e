"""The heads and chunked bodies of HTTP/1 responses, for our HTTP client and for `--fast-requests`."""
