"""`http2 = True` against real servers and against peers that misbehave."""
