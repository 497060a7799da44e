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
damage/        healthy runs, damaged automatically: none may stay a plain VALID
simulator/     users and a server in virtual time, for the rules on outages and recovery
clauses/       drops each clause of those rules, to see whether a test notices
outages/       servers that fail or hang for a while, simulated and real
shapes/        ordinary scripts against killed, paused and half-broken servers, simulated and real
ledgers/       the same comparison for ledgers and invariants, with an application as the server
clusters/      the same for command clusters and compose files, whose nodes also log the effect of each fault
search/        the same for the figures of `explore` and `capacity`

`make test` runs a sample of the offline matrix, the properties and the real runs.
`make soak TRIAL=truth` runs everything.
"""
