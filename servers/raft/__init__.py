"""A node of a Raft cluster: a sans-I/O core, a durable log, a state machine, and a gevent shell.

We found no Python library that keeps acknowledged writes, elects within a second and runs in a seeded simulator.
"""
