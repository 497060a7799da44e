"""HTTP/1, HTTP/2 and the protocols on top of them."""
