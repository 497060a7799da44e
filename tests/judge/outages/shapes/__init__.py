"""Ordinary scripts against healthy, killed, paused and half-broken servers, compared with the server's log.

cases.py       the cross of script shapes, paces and troubles
server.py      how a troubled server treats a request, and the real server
expected.py    the verdicts, limits and outages that a log allows
live.py        runs a case with `swarmproof run`; scenario.py is its locustfile
"""
