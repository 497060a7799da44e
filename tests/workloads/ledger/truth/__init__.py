"""Ledger verdicts and counts, compared with the log of an application that misbehaves on demand.

cases.py        one ledger for each trap, healthy and failing; a run has many of them
application.py  the server, with one table for each case, and its log
truth.py        the counts and the verdict that follow from the log
users.py        the writers, readers and invariants, as a user would write them
live.py         one run, started in each of the supported ways

The first three use only the standard library.
"""
