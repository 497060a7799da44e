"""Handwritten requests around a fault."""

from swarmproof.judge.outages.slowdowns.rule import add_slowdowns
from swarmproof.records.measurements.latency import OK
from tests.judge.outages.users.rows import NEW, run


def replies(first, stop, took_s, name=NEW, per_s=3):
    return [(name, at_s, at_s + took_s, OK) for at_s in range(first, stop)] * per_s


def slowdowns(sent, **settings):
    case = run(sent=sent, **settings)
    (impact,) = case.impacts(requests := case.requests())
    add_slowdowns([impact], requests)
    return impact.slowdowns
