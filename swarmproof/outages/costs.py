"""outages.csv: what each fault cost the clients, and min / median / max over the faults of a run.

The window of a fault ends when its users have recovered (`swarmproof.outages.impact`), at the latest at the next fault.
Only operations of the target's own clients count. Of a key-value store the history holds each of them; of all others
there is what ended in each second (`swarmproof.outages.whole_seconds`). A figure that nobody can know is an empty cell.
"""

import itertools
import statistics
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

import numpy as np

from swarmproof.outages.affected import WITH_HISTORY, Clients
from swarmproof.outages.exact import Exact
from swarmproof.outages.impact import Impact, impacts_of
from swarmproof.outages.phases import BACK_FACTOR, NS_PER_S, Moments, as_seconds
from swarmproof.outages.recovery import HISTORY, SECONDS, bound_of
from swarmproof.outages.whole_seconds import DELAYED_US, WholeSeconds
from swarmproof.records.events import read_events
from swarmproof.records.faults import FaultRecord, append_fault, read_faults
from swarmproof.records.history import is_write
from swarmproof.records.latency import LatencyStore
from swarmproof.records.ledgers import LEDGER
from swarmproof.records.operations import CONDITION_FAILED, FAIL, INFO, OK, Operation, read_operations
from swarmproof.records.plain_text import write_csv
from swarmproof.records.run_directory import OUTAGES_CSV, RUN_JSON, RunDirectory, RunDirectoryError

# Around the window: a gap begins with the last success before the strike and ends with the first one after it.
AROUND_NS = 5 * NS_PER_S
# Slower than this is delayed: many times a healthy answer, shorter than an election.
DELAYED_NS = NS_PER_S // 10
# CSV readers limit the size of a cell.
MAX_PERIODS = 200

COLUMNS = (
    "id",
    "kind",
    "chosen",
    "elapsed_s",
    "took_effect",
    "detection_s",
    "new_leader_s",
    "first_ack_s",
    "back_to_baseline_s",
    "worst_client_gap_s",
    "worst_key_gap_s",
    "failed",
    "unknown",
    "delayed",
    "lost_operations",
    "p50_before_us",
    "p99_before_us",
    "p50_during_us",
    "p99_during_us",
    "p50_after_us",
    "p99_after_us",
    "healed_after_s",
    "source",
    "recovery_s",
    "not_recovered",
    "outage_s",
    "outage_periods_s",
)
SUMMED_UP = ("detection_s", "new_leader_s", "first_ack_s", "recovery_s", "back_to_baseline_s", "worst_client_gap_s")


def write_outages(run: RunDirectory) -> dict[str, dict[str, float]]:
    """Write outages.csv and give {"first_ack_s": {"min", "median", "max", "count"}, ...}; {} without faults.

    The records in faults.jsonl get the users' figures too.

    Errors: HistoryError; RunDirectoryError when the latencies are damaged.
    """
    faults = [fault for fault in read_faults(run) if fault.took_effect]
    if not faults:
        return {}
    operations = [_as_clients_felt(o) for o in read_operations(run) if not o.final and o.process != "supervisor"]
    facts, latency, exact = _facts_of(run), LatencyStore.load(run), _exact(run, operations)
    impacts = impacts_of(faults, latency, facts, exact)
    clients = Clients(facts, latency.operations())
    periods = []
    for impact in impacts:
        # As in the liveness check, the outage covers all names, including those that only depend on the target.
        longest = sorted(impact.downtime, key=lambda period: period[0] - period[1])[:MAX_PERIODS]
        periods.append(" ".join(f"{begin:.3f}..{end:.3f}" for begin, end in sorted(longest)))
        if impact.outage_s or (impact.outage_s == 0 and not clients.misses(impact.fault)):
            impact.fault.figures["outage_s"] = impact.outage_s
        if clients.misses(impact.fault):
            impact.outages = {}
            impact.fault.figures.pop("first_ack_s", None)
        elif names := set(clients.affected_by(impact.fault).operations):
            impact.outages = {name: outage for name, outage in impact.outages.items() if name in names}
        _add_users_figures(impact, exact)
        append_fault(run, impact.fault)
    costs = Costs(facts, operations, latency)
    faults = [impact.fault for impact in impacts]
    rows = [
        costs.of(fault, faults[place + 1 :]) | {"outage_periods_s": periods[place]}
        for place, fault in enumerate(faults)
    ]
    with run.file(OUTAGES_CSV).open("w", newline="", encoding="utf-8") as file:
        write_csv(file, [COLUMNS, *([row.get(column) for column in COLUMNS] for row in rows)])
    return summary_of(rows)


def _exact(run: RunDirectory, operations: Sequence[Operation]) -> Exact:
    types = {WITH_HISTORY} if operations else set()

    def rows() -> Iterator[tuple[int, int, bool, bool, bool]]:
        for o in operations:
            if o.op != "cas" or not (o.status == FAIL or o.error == CONDITION_FAILED):
                writes = o.op != "get" and not (o.op == "cas" and not o.ok)
                yield o.call_ns, o.return_ns or 0, o.status == OK, writes, False
        for event in read_events(run):
            if not event.final:
                types.add(event.model)
                writes = is_write(event.model, event.what, event.value)
                yield event.call_ns, event.return_ns or 0, event.status == OK, writes, event.model == LEDGER

    table = np.fromiter(rows(), np.dtype((np.int64, 5)))
    if types != {LEDGER}:  # writes to an application must not shorten the outage of a store's own clients
        table = table[table[:, -1] == 0]
    call, ret, is_ok, writes, _ = table.T
    return Exact(types, call, ret, is_ok > 0, writes > 0)


def _add_users_figures(impact: Impact, exact: Exact) -> None:
    """Until now `first_ack_s` was the probe's, for live views; that stays as `probe_ack_s`."""
    fault = impact.fault
    first_ns = None
    if fault.figures.pop("first_ack_s", None) is not None:
        first_ns = exact.first_write_ns(fault)
    elif impact.recovery_s and any(map(exact.covers, impact.outages)):
        # No probe ran. A command takes effect at an unknown moment, so the whole outage is searched,
        # but a gap that begins after the election is a second outage.
        within_s = min(impact.recovery_s, fault.figures.get("new_leader_s") or impact.recovery_s)
        first_ns = exact.writes_resumed_ns(fault.requested_ns, fault.requested_ns + int(within_s * NS_PER_S))
    if first_ns is not None:
        fault.figures["first_ack_s"] = as_seconds(first_ns - fault.requested_ns)
    if impact.recovery_s is not None:
        fault.figures["recovery_s"] = impact.recovery_s
    fault.not_recovered = impact.unrecovered


def _facts_of(run: RunDirectory) -> dict[str, Any]:
    try:
        facts = run.read_json(RUN_JSON)
    except RunDirectoryError:
        return {}
    return facts if isinstance(facts, dict) else {}


def _as_clients_felt(operation: Operation) -> Operation:
    """Times and outcomes are all that counts here; a million lists that were read would take gigabytes."""
    operation.value = operation.expect = operation.out = None
    if operation.status == FAIL and operation.error == CONDITION_FAILED:
        operation.status = OK
    return operation


class Costs:
    """What the faults of one run cost: its run.json, the operations of its history, and its latencies."""

    def __init__(self, facts: dict[str, Any], operations: Sequence[Operation], latency: LatencyStore) -> None:
        load = facts.get("load")
        load_end_ns = load.get("end_ns") if isinstance(load, dict) else None
        self._load_end_ns = load_end_ns if isinstance(load_end_ns, int) else None
        self._is_open_load = isinstance(load, dict) and bool(load.get("rate") or load.get("due"))
        self._operations = operations
        self._moments = Moments(operations)
        self._latency = latency
        self._clients = Clients(facts, latency.operations())
        self._seconds: dict[tuple[str, ...], WholeSeconds] = {}
        self._charged: set[int] = set()
        # By request name: when the latest fault so far was over.
        self._over_ns: dict[str, int] = {}

    def of(self, fault: FaultRecord, later: Sequence[FaultRecord] = ()) -> dict[str, Any]:
        """One row; None where there is nothing to know it by. `later`: the faults after it, by time."""
        names, in_history = self._clients.affected_by(fault)
        if names not in self._seconds:
            self._seconds[names] = WholeSeconds(self._latency, names, self._load_end_ns)
        seconds = self._seconds[names]
        strike_ns, end_ns = fault.requested_ns, self._window_end_ns(fault)
        rivals = (one for one in later if not names or set(names) & set(self._clients.affected_by(one).operations))
        next_ns = next((one.requested_ns for one in rivals), None)
        end_ns = end_ns if next_ns is None else min(end_ns, next_ns)
        if in_history and self._operations:
            source, found = HISTORY, figures_of(self._operations, strike_ns, end_ns, self._charged)
            found |= self._moments_of(strike_ns, end_ns) if found else {}
            if found and self._is_open_load:  # the history has the time of sending, not the wait since it was due
                found["delayed"] = max(found["delayed"], seconds.delayed_at_least(strike_ns, end_ns, next_ns))
        else:
            source, found = SECONDS, seconds.figures(strike_ns, end_ns, next_ns)
        back_s = found.get("back_to_baseline_s")
        over_ns = strike_ns + round(back_s * NS_PER_S) - 1 if back_s is not None else end_ns
        previous_ns = max((self._over_ns[name] for name in names if name in self._over_ns), default=None)
        phases = seconds.percentiles(strike_ns, max(over_ns, strike_ns), previous_ns, next_ns)
        self._over_ns |= dict.fromkeys(names, over_ns)
        if fault.not_recovered or (fault.figures.get("recovery_s") == 0 and not _was_slower(phases)):
            found.pop("back_to_baseline_s", None)  # it never came back, or never left
        return {
            "id": fault.id,
            "kind": fault.kind,
            "chosen": fault.chosen,
            "elapsed_s": fault.elapsed_s,
            "took_effect": fault.took_effect,
            "new_leader_s": fault.figures.get("new_leader_s"),
            "first_ack_s": fault.figures.get("first_ack_s"),
            "healed_after_s": as_seconds(fault.healed_ns - strike_ns) if fault.healed_ns is not None else None,
            "source": source if found else "",
            **found,
            **phases,
            "recovery_s": fault.figures.get("recovery_s") if found else None,
            "outage_s": fault.figures.get("outage_s"),
            "not_recovered": len(fault.not_recovered) if found else None,
        }

    def _moments_of(self, strike_ns: int, end_ns: int) -> dict[str, Any]:
        back_s = self._moments.back_after_s(strike_ns, end_ns)
        over_ns = strike_ns + int(back_s * NS_PER_S) if back_s is not None else end_ns
        if self._load_end_ns is not None:  # what nobody asked for any more was not lost
            over_ns = min(over_ns, self._load_end_ns)
        return {
            "detection_s": self._moments.detected_after_s(strike_ns, end_ns),
            "back_to_baseline_s": back_s,
            "lost_operations": self._moments.lost_operations(strike_ns, over_ns),
        }

    def _window_end_ns(self, fault: FaultRecord) -> int:
        """The users' first acknowledged write, or else the heal or the end of the load; not before their recovery."""
        if fault.not_recovered:
            return max(int(self._latency.span().end_s * NS_PER_S), fault.requested_ns)
        # A recovery at the very end of a second must not reach into the next one.
        recovered_ns = fault.requested_ns + int(max((fault.figures.get("recovery_s") or 0) - 1e-4, 0) * NS_PER_S)
        first_ack_s = fault.figures.get("first_ack_s")
        if first_ack_s is not None:
            return max(fault.requested_ns + int(first_ack_s * NS_PER_S), recovered_ns)
        ends_ns = [end_ns for end_ns in (fault.healed_ns, self._load_end_ns) if end_ns is not None]
        return max(min(ends_ns, default=recovered_ns), recovered_ns)


def _was_slower(phases: dict[str, int | None]) -> bool:
    """Whether the median rose, or the p99 rose to a delay. A p99 of milliseconds doubles by chance."""
    if phases["p50_before_us"] is None:
        return False
    p50, p99 = (BACK_FACTOR * (phases[f"{name}_before_us"] or 0) for name in ("p50", "p99"))
    return (phases["p50_during_us"] or 0) > p50 or (phases["p99_during_us"] or 0) > max(p99, DELAYED_US)


def figures_of(
    operations: Sequence[Operation], strike_ns: int, end_ns: int, charged: set[int] | None = None
) -> dict[str, Any]:
    """How the operations under way in the window ended, and the longest gaps; {} when there were none around it.

    `charged`: the `id()` of those that an earlier fault has counted; this one's are added.
    """
    around = [o for o in operations if strike_ns - AROUND_NS <= o.call_ns <= end_ns + AROUND_NS]
    touched = [o for o in operations if o.call_ns <= end_ns and (o.return_ns is None or o.return_ns >= strike_ns)]
    touched = [o for o in touched if o.return_ns is not None or o.call_ns >= strike_ns - AROUND_NS]
    if not around and not touched:
        return {}
    if charged is not None:
        touched = [o for o in touched if id(o) not in charged]
        charged.update(map(id, touched))
    return {
        "worst_client_gap_s": _worst_gap(around, "client", strike_ns, end_ns),
        "worst_key_gap_s": _worst_gap(around, "key", strike_ns, end_ns),
        "failed": sum(o.status == FAIL for o in touched),
        "unknown": sum(o.status == INFO for o in touched),
        "delayed": sum(o.status == OK and (o.return_ns or 0) - o.call_ns > DELAYED_NS for o in touched),
    }


def summary_of(rows: Iterable[dict[str, Any]]) -> dict[str, dict[str, float]]:
    """Min, median and max of each figure over the faults that have it; `whole_seconds`: how many are known by those."""
    rows = list(rows)
    found: dict[str, dict[str, float]] = {}
    for name in SUMMED_UP:
        values = [float(row[name]) for row in rows if row.get(name) is not None]
        if values:
            found[name] = {
                "min": min(values),
                "median": round(statistics.median(values), 4),
                "max": max(values),
                "count": len(values),
            }
            rounded = sum(row.get(name) is not None and bool(bound_of(name, row.get("source"))) for row in rows)
            if rounded:
                found[name]["whole_seconds"] = rounded
    return found


def _worst_gap(operations: Iterable[Operation], by: str, strike_ns: int, end_ns: int) -> float | None:
    """The longest time between two successes of one client (or on one key) that touches the window."""
    successes: dict[tuple[str, Any], list[int]] = defaultdict(list)
    for operation in operations:
        if operation.status == OK and operation.return_ns is not None:
            owner = (operation.process, operation.client) if by == "client" else ("", operation.key)
            successes[owner].append(operation.return_ns)
    worst = 0
    for times in successes.values():
        times.sort()
        for earlier, later in itertools.pairwise(times):
            if later >= strike_ns and earlier <= end_ns:
                worst = max(worst, later - earlier)
    return as_seconds(worst) if worst else None
