"""The engine: one greenlet drives all connections of a worker (`--engine`).

Read `loop.py` (who is served when), `connection.py` (what a connection does with it) and `state.py` (where requests are
kept). `stream.py` and `fast_path.py` are the same again, faster, for replies that are known before they come.
"""
