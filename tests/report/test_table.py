"""The table of percentiles."""

import re

import pytest

from swarmproof.core.details import DETAILS_VARIABLE
from swarmproof.records.measurements.latency import FAILED, OK, UNKNOWN, LatencyRecorder, LatencyStore
from swarmproof.records.measurements.roles import Role
from swarmproof.report.topics.table import console_table, percentile_table

S = 10**9


def store_of(counts, **outcomes):
    """Names that end with `connect` are connections. `outcomes` has that of one more attempt, by protocol."""
    recorder, store = LatencyRecorder(), LatencyStore(None, S, 101 * S)
    for name, count in counts.items():
        for number in range(count):
            recorder.record(name, S, S, S + 1000 * (number + 1), OK)
    for protocol, outcome in outcomes.items():
        recorder.record(f"{protocol} connect", S, S, 2 * S, outcome)
    store.add(recorder.take())
    store.evidence.roles.update({name: Role.CONNECT for name in counts if name.endswith("connect")})
    return store


def printed_rows(store):
    head, *lines = (re.split("  +", line) for line in console_table(store))
    return {name: dict(zip(head[1:], cells, strict=True)) for name, *cells in lines}


def percentiles_in(row):
    return [column for column, text in row.items() if column.startswith("p") and text != "–"]


def test_a_missing_response_time_differs_from_zero() -> None:
    recorder, store = LatencyRecorder(), LatencyStore()
    recorder.record_untimed("job queued", S, OK)
    recorder.record("cache hit", S, S, S, OK)
    store.add(recorder.take())
    assert [row["max"] for row in printed_rows(store).values()] == ["0 us", "–", "0 us"]


@pytest.mark.parametrize(
    ("count", "supported"),
    [
        (1, ""),
        (3, "p50"),
        (19, "p50 p90"),
        (99, "p50 p90 p95"),
        (100, "p50 p90 p95 p99"),
        (1000, "p50 p90 p95 p99 p99.9"),
    ],
)
def test_a_percentile_needs_a_request_beyond_it(count, supported):
    alone, beside_more = store_of({"rare": count}), store_of({"rare": count, "busy": 2000})
    assert list(printed_rows(alone)["rare"])[4:-1] == supported.split()
    assert percentiles_in(printed_rows(beside_more)["rare"]) == supported.split()
    assert percentile_table(alone, ["rare"])[0][5:-1] == supported.split()


def test_the_details_have_further_percentiles(monkeypatch):
    store = store_of({"busy": 10_000})
    assert percentiles_in(printed_rows(store)["busy"]) == ["p50", "p90", "p95", "p99", "p99.9", "p99.99"]
    monkeypatch.delenv(DETAILS_VARIABLE)
    assert percentiles_in(printed_rows(store)["busy"]) == ["p50", "p95", "p99", "p99.9"]


@pytest.mark.parametrize(("protocols", "kept"), [("abc", "abc"), ("abcdefg", "ab")])
def test_a_long_table_keeps_only_the_connections_that_had_trouble(monkeypatch, protocols, kept):
    counts = {f"{protocol} {action}": 3 for protocol in protocols for action in ("connect", "call")}
    store = store_of(counts, a=FAILED, b=UNKNOWN)
    assert list(printed_rows(store)) == [*sorted(counts), "all but connects"]
    monkeypatch.delenv(DETAILS_VARIABLE)
    assert [name[0] for name in printed_rows(store) if name.endswith("connect")] == list(kept)


@pytest.mark.parametrize(("protocols", "label"), [("ab", "all but connects"), ("abcdefg", "all")])
def test_the_total_says_what_it_omits_only_beside_connections(monkeypatch, protocols, label):
    monkeypatch.delenv(DETAILS_VARIABLE)
    store = store_of({f"{protocol} {action}": 3 for protocol in protocols for action in ("connect", "call")})
    assert printed_rows(store)[label]["count"] == str(3 * len(protocols))
    assert percentile_table(store, ["a connect", None])[1][-1][0] == "all but connects"
    assert percentile_table(store, ["a call", None])[1][-1][0] == "all"
