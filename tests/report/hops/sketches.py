"""Records of hops that are given figure by figure."""

from swarmproof.records.hops import AGE_CLASSES, FIRST_AGE_MS, Hop, HopFigures, HopRecord, HopRow, ServiceLayout
from swarmproof.records.run.traffic import LOAD

S = 10**9
#: The load of each record.
BEGIN_S, END_S = 100, 130
PERIOD = BEGIN_S * S, END_S * S


def calls(per_s, took_s, **figures):
    """Return a hop whose calls all take that long, by default each on a separate connection."""
    unanswered, ages = per_s * took_s, []
    for number in range(AGE_CLASSES):
        low_s, high_s = (FIRST_AGE_MS * 2**power / 1000 * (power >= 0) for power in (number - 1, number))
        if low_s < took_s:
            ages.append(unanswered * (min(high_s, took_s) - low_s) / took_s)
    usual = {"calls_per_s": per_s, "replies_per_s": per_s, "connections": unanswered + 1, "busy": unanswered + 1}
    return HopFigures(**usual | figures, unanswered=unanswered, oldest_s=took_s, ages=ages)


def record_of(*phases, idle=None, stores=None):
    """Each phase has an equal part of the load, and maps "caller>callee" to its figures. `stores` is for the last."""
    length_s = (END_S - BEGIN_S) // len(phases)
    by_second = [idle or {}] * 2 + [phase for phase in phases for _ in range(length_s)]
    rows = [
        HopRow(at_s * S, (at_s + 1) * S, {hop(name): figures for name, figures in phase.items()})
        for at_s, phase in enumerate(by_second, BEGIN_S - 2)
    ]
    for row in rows[-length_s:]:
        row.stores = stores or {}
    services = {one.callee: "command" for row in rows for one in row.hops}
    return HopRecord.of(ServiceLayout(services), rows)


def hop(name):
    caller, callee = name.split(">")
    return Hop(LOAD if caller == "load" else caller, callee)
