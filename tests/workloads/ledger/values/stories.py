"""Simulated histories of edits."""

from swarmproof.judge.checker import Asked
from swarmproof.judge.foreign.events import made_event
from swarmproof.records.histories.entry_values import values_of
from swarmproof.records.histories.ledgers import Reading
from swarmproof.workloads.ledger.checking.checker import assess_ledgers
from swarmproof.workloads.ledger.history import ledgers_in

KINDS = ("lost", "lost_edits", "came_back", "wrong_contents", "refused_edits", "stale_reads")
END = 10**6


class Story:
    """Builds the events of one ledger. Steps follow each other unless times are given."""

    def __init__(self, within_s=None):
        self.events, self.now = [], 10
        self.add("declare", {"format": 2, "within_s": within_s})
        self.add("proof", "a")

    def add(self, what, value, status="ok", request=None, at=None):
        call, end = at or (self.now, self.now + 5)
        self.now = max(self.now, end) + 5
        end = None if status == "info" else end
        self.events.append(made_event((1, what, value, call, end, status, False, "orders", request, False, None)))
        return self

    def write(self, ref, value, status="ok", id=None, **more):
        return self.add("write", [ref, id, 1, values_of(value)], status, **more)

    def change(self, ref, value, status="ok", repeats=False, **more):
        return self.add("change", [ref, values_of(value), *[True] * repeats], status, **more)

    def delete(self, ref, status="ok", **more):
        return self.add("delete", [ref, None], status, **more)

    def saw(self, ref, value, **more):
        return self.add("saw", [ref, values_of(value), 0, "GET /orders"], **more)

    def check(self, table, asked=None, **how):
        self.now = END
        found, values = list(table), [[key, values_of(value)] for key, value in table.items()]
        for what, chunk in (("found", found), ("values", values)) if table else ():
            self.add(what, [0, chunk])
        how = Reading(**{"has_values": True, "proved_fields": ["", "a", "b"]} | how)._asdict()
        self.add("read", how | {"number": 0, "total": 2 * len(table)})
        check, *_ = assess_ledgers(ledgers_in(self.events), asked or Asked(start_ns=0, fault_windows=[]))
        return check

    def found(self, table, asked=None, **how):
        evidence = self.check(table, asked, **how).evidence
        return {kind: evidence[kind] for kind in KINDS if evidence[kind]}
