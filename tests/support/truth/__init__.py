"""Verdicts and counts, compared with the log of a server that misbehaves on demand.

The truth (standard library only):
store.py       the data, the eight behaviours, and the log of what really happened
server.py      the store on sockets: lines, HTTP and WebSocket
truth.py       what a log says: acknowledged, lost, duplicated, stale, never served again

The comparison:
entries.py     one entry for each workload, claim and target kind; a new one needs its entry here
expected.py    the verdicts and counts that a truth allows
simulation.py  clients on a simulated clock, and the run directory that they would leave
cases.py       the end-to-end cases, pairwise
users.py       their locustfile
live.py        runs one of them
harness.py     the processes and files of a real run

tests/judge/truth has the tests, and `make soak TRIAL=truth` runs all their cases.
"""
