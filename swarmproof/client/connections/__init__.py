"""Connections: many requests under way on one socket, every reply matched to its request.

Read `connection.py` first, then `session.py` (what a protocol adds) and `base.py` (opening, sending, the end).
`connector.py` makes a connection ready for a user's tasks.
"""
