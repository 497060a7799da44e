"""Reads a ledger's counts from a verdict."""

from tests.workloads.ledger.values.stories import KINDS


def counts(check):
    return {kind: check["evidence"][kind] for kind in (*KINDS, "duplicated") if check["evidence"].get(kind)}
