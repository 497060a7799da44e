"""Readers for the tests of polling."""

from types import SimpleNamespace

from swarmproof.workloads.ledger.readers.reader import Reader

SECOND = 10**9


def reader_with(url=None, **given):
    fields = dict.fromkeys(("read", "lookup", "login", "host", "within_s", "follows", "driver", "complete")) | given
    fields |= {"readers": {name: given[name] for name in given.keys() & {"read", "lookup"}}, "has_values": False}
    fields |= {"user": None, "harmless": (), "acknowledged_codes": set(), "refused_codes": set()}
    return Reader(
        SimpleNamespace(name="orders", **fields),
        SimpleNamespace(host=url, user_classes=[], stats=SimpleNamespace(entries={})),
    )
