"""The first screen's table of percentiles, for a run with faults or with many protocols.

Any other run has only one table of requests, which is that of `topics/whole_run.py`.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from swarmproof.records.breakdown.figures import Figures
from swarmproof.records.measurements.histogram import merge, supports
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.latency_pages import outcomes_of
from swarmproof.records.measurements.roles import Role, is_http
from swarmproof.report.changes.cells import TAGS, Grid, Line, time_text
from swarmproof.report.changes.subjects import Kind
from swarmproof.report.contents import Contents
from swarmproof.report.elections.measuring import Election
from swarmproof.report.elections.periods import Until
from swarmproof.report.numbers import count
from swarmproof.report.topics.elections import BRIEF_ELECTIONS, worst
from swarmproof.report.topics.table import supported_table, total_row

#: With fewer protocols, the worst names say more than their sums.
_MANY_PROTOCOLS: Final = 3


class Percentiles(NamedTuple):
    """The first `elections` rows are those of elections. The second cell of a row says what happened to it."""

    columns: list[str]
    rows: list[list[str]]
    row_classes: list[str]
    total: list[str] | None
    elections: int
    is_by_protocol: bool


def first_percentiles(contents: Contents, grid: Grid) -> Percentiles | None:
    """Return the figures of the whole run by protocol, or else by name with the largest change first.

    `grid` is the page's table of changes, which counts only if the run has faults.
    """
    store, has_faults = contents.latency, contents.changes.has_faults
    operations, lines = set(store.operations()), grid.lines if has_faults else []
    changes = {line.name: line for line in lines if line.tag != TAGS[Kind.TASK]}
    ranked = (row.name for row in contents.changes.rows if row.kind is not Kind.TASK and row.name in operations)
    names = list(dict.fromkeys([*ranked, *store.operations()]))
    protocols = _by_protocol(store, names)
    if is_by_protocol := len(protocols) >= _MANY_PROTOCOLS:
        figures = [_sum(store, protocol, members) for protocol, members in protocols.items()]
        remarks = [_worst_of(members[0], changes.get(members[0])) for members in protocols.values()]
        worst_names = [members[0] for members in protocols.values()]
    elif has_faults and names:
        figures, worst_names = [Figures.of(store, name) for name in names], names
        remarks = [changes[name].change if name in changes else "" for name in names]
    else:
        return None
    total = total_row(store, () if is_by_protocol else names, label="all requests")
    (_, *titles), texts = supported_table([*figures, total])
    rows = [[name, remark, *cells] for remark, (name, *cells) in zip([*remarks, ""], texts, strict=True)]
    classes = ["major" if name in changes and changes[name].is_major else "" for name in worst_names]
    elections = list(_election_rows(contents.elections, titles))
    remark = "largest change during a fault" if has_faults else "worst request"
    return Percentiles(
        ["protocol" if is_by_protocol else "request", remark, *titles],
        elections + rows[:-1],
        ["during"] * len(elections) + classes,
        rows[-1] if figures[1:] else None,
        len(elections),
        is_by_protocol,
    )


def _protocol_of(name: str) -> str:
    """The records have Locust's request type only as the start of a name. For HTTP it is the method."""
    return "HTTP" if is_http(name) else name.partition(" ")[0]


def _by_protocol(store: LatencyStore, names: Sequence[str]) -> dict[str, list[str]]:
    """Like the total, a protocol leaves out its connection attempts."""
    connections, members = set(store.rows_in(Role.CONNECT)), defaultdict(list)
    for name in names:
        if name not in connections:
            members[_protocol_of(name)].append(name)
    return members


def _sum(store: LatencyStore, protocol: str, names: Sequence[str]) -> Figures:
    outcomes, times = outcomes_of(map(store.outcomes, names)), merge([store.histogram(name) for name in names])
    return Figures.from_times(protocol, outcomes, sum(store.summary(name).rate for name in names), times)


def _worst_of(name: str, line: Line | None) -> str:
    if line is None:
        return name
    return f"{name}: {line.change}" if line.is_major else ""


def _election_rows(elections: Sequence[Election], titles: Sequence[str]) -> Iterator[list[str]]:
    for election in worst(elections, BRIEF_ELECTIONS):
        if not election.rows:
            continue
        during = election.rows[-1].during
        cells = {name: count(getattr(during, name)) for name in ("count", "failed", "unknown")}
        cells |= {name: time_text(getattr(during, f"{name}_us")) for name in ("p50", "p90", "p95", "p99", "max")}
        cells |= {f"p{percent}": "–" for percent in (99.9, 99.99) if not supports(during.count, percent)}
        outcome = "no new leader was seen"
        if election.until is Until.NEW_LEADER and election.length_s is not None:
            outcome = f"a new leader after {election.length_s:.2f} s"
        outcome += "; times from sending" * (not election.rows[-1].is_from_due)
        yield [f"election at {election.at_s:.1f} s", outcome, *(cells.get(title, "") for title in titles)]
