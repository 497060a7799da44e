"""Real runs with event streams, against a server that logs what it sent."""

import json
import os
import statistics
import sys
from itertools import cycle, pairwise
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run_directory import RunDirectory
from tests.support.real_runs import RealRun, count_in

pytestmark = pytest.mark.slow
extended = pytest.mark.extended

HERE = Path(__file__).parent
NAME = "GET /chat"
USERS = 4
ENDLESS = "events=100000&gap=0.05"
#: What the users of ENDLESS get in two seconds.
EVENTS = {"event": 160}
HEADS = {"head": USERS}
CLIENTS = ("Ours", "Requests", "Fast")


def with_clients_in_turn(names: str, rows: list[tuple[Any, ...]]) -> pytest.MarkDecorator:
    """Parametrize a test so that it has each row and each client at least once."""
    turns = zip(range(max(len(rows), len(CLIENTS))), cycle(CLIENTS), cycle(rows))
    return pytest.mark.parametrize(f"client, {names}", [(client, *row) for _, client, row in turns])


class Outcome(NamedTuple):
    result: Any
    log: list[dict[str, Any]]
    store: LatencyStore
    #: The kinds of observations, and the result of each threshold by its left side.
    observed: set[str]
    limits: dict[str, dict[str, Any]]

    def logged(self, what: str) -> list[dict[str, Any]]:
        return [entry for entry in self.log if entry["what"] == what]

    @property
    def exit_code(self) -> int:
        return self.result.exit_code

    @property
    def counts(self) -> tuple[int, int, int]:
        return self.store.outcomes(NAME)[:3]


def run(
    folder: Path,
    client: str,
    script: str,
    query: str,
    logged: dict[str, int],
    *,
    hold_s: float = 0,
    fault: tuple[str, float | None] | None = None,
    **plan: Any,
) -> Outcome:
    """Run until the server has `logged` so many entries, and as many again after a fault, and then for `hold_s`."""
    log = folder / "server.log"
    command = f"{sys.executable} {HERE / 'stream_server.py'} {{port}} {log} {plan.pop('stop', '')}"
    load = {"locustfile": os.fspath(HERE / "stream_scenario.py"), "users": USERS, "spawn_rate": 100}
    load |= {"env": {"CLIENT": client, "SCRIPT": script, "QUERY": query}, **plan.pop("load", {})}
    target = {"kind": "command", "name": "app", "command": command, "ready": "http://{host}:{port}/"}
    ((what, count),) = logged.items()
    seen = count_in(log, f'"what": "{what}"')
    with RealRun(folder) as live:
        live.start({"target": [target], "load": load, **plan}, rate=None, until_stopped=True)
        live.after(count, seen)
        if fault:
            live.fault(f"{fault[0]} app", for_s=fault[1])
            live.wait_for_heals()
            live.after(count, seen)
        live.hold(hold_s)
        result = live.stop().fields
    check = result.checks.get("thresholds")
    results = check.evidence.get("results", []) if check else []
    return Outcome(
        result,
        [json.loads(line) for line in log.read_text().splitlines()],
        LatencyStore.load(RunDirectory(Path(result.directory))),
        {one["kind"] for one in result.observations} - {"weak threshold", "early end"},
        {one["limit"].partition(" <")[0]: one for one in results},
    )


def limits(figure: str, limit: str) -> dict[str, str]:
    return {f"{figure}{{{kind} {NAME}}}": f"< {limit}" for kind in ("first event", "event gap", "stream")}


@pytest.mark.parametrize(
    ("client", "script", "workers"),
    [
        ("Ours", "slowly", 0),
        *(pytest.param(client, "slowly", 0, marks=extended) for client in ("Requests", "Fast")),
        pytest.param("Ours", "events", 2, marks=extended),
    ],
)
def test_counts_and_times_are_those_of_the_server(tmp_path: Path, client: str, script: str, workers: int) -> None:
    load = {"workers": workers} if workers else {}
    found = run(
        tmp_path,
        client,
        script,
        "events=6&first=0.3&gap=0.1",
        {"end": 2 * USERS},
        thresholds=limits("p50", "2s"),
        load=load,
    )
    assert (found.exit_code, found.observed) == (0, set()), found.result.output
    ok, *others = found.counts
    assert others == [0, 0]
    assert len(found.logged("end")) - USERS <= ok <= len(found.logged("head"))
    sent = [entry["sent"] for entry in found.logged("end")]
    truth = {
        "first event": [times[0] for times in sent],
        "event gap": [after - before for times in sent for before, after in pairwise(times)],
        "stream": [times[-1] for times in sent],
    }
    for kind, values in truth.items():
        # A pause can delay exactly half of the streams, and the mean of the two middle values is then no stream's time.
        measured = found.limits[f"p50{{{kind} {NAME}}}"]["measured"]
        assert statistics.median_low(values) - 0.08 <= measured <= statistics.median_high(values) + 0.08, kind


@pytest.mark.extended
@with_clients_in_turn(
    "script, query",
    [
        ("events", ENDLESS),
        ("content", ENDLESS),
        ("events_without_block", "events=100&gap=3.2"),
        ("events", "events=1000&burst=20&gap=2"),
        ("events", "events=30&first=2&gap=0.02"),
        ("events", "events=0&then=ping"),
        ("content", "events=0&then=ping"),
        ("events", "events=200&burst=200&then=ping"),
        ("page_then_events", ENDLESS),
        ("leaves", "events=2&gap=0&then=stall"),
    ],
)
def test_healthy_streams_pass(tmp_path: Path, client: str, script: str, query: str) -> None:
    found = run(tmp_path, client, script, query, HEADS, hold_s=7.5, thresholds={"recovery": "< 1s", "p99": "< 1s"})
    assert (found.exit_code, found.observed) == (0, set()), found.result.output
    assert found.counts[1:] == (0, 0)
    assert max(USERS, len(found.logged("head")) - USERS) <= found.counts[0] <= len(found.logged("head"))


@pytest.mark.extended
@pytest.mark.parametrize(
    ("client", "script", "workers"),
    [
        ("Requests", "events", 0),
        pytest.param("Ours", "events", 2, marks=extended),
        pytest.param("Ours", "content", 0, marks=extended),
        pytest.param("Requests", "content", 0, marks=extended),
        pytest.param("Fast", "content", 0, marks=extended),
        pytest.param("Fast", "events_without_block", 0, marks=extended),
    ],
)
def test_a_pause_inside_streams_is_an_outage(tmp_path: Path, client: str, script: str, workers: int) -> None:
    fault = "pause", 3
    load = {"workers": workers} if workers else {}
    found = run(tmp_path, client, script, ENDLESS, EVENTS, fault=fault, thresholds={"recovery": "< 2s"}, load=load)
    assert (found.exit_code, found.counts) == (4, (USERS, 0, 0)), found.result.output
    assert found.limits["recovery"]["measured"] == pytest.approx(3, abs=0.7)


@pytest.mark.extended
@with_clients_in_turn(
    "query", [("events=0&then=trickle",), ("events=3&gap=0.05&then=stall",), ("events=10&gap=0.05&then=stall&every=6",)]
)
def test_a_stream_that_stalls_for_good_does_not_pass(tmp_path: Path, client: str, query: str) -> None:
    found = run(tmp_path, client, "events", query, {"trickle" if "trickle" in query else "stall": 1}, hold_s=4.5)
    assert found.logged("stall") or found.logged("trickle")
    assert (found.exit_code, found.observed) == (2, {"open outage"}), found.result.output


@pytest.mark.extended
@with_clients_in_turn("script, then", [("events", "ping"), ("events_without_block", "beat")])
def test_heartbeats_do_not_hide_a_dead_feed(tmp_path: Path, client: str, script: str, then: str) -> None:
    gap, longest = f"p95{{event gap {NAME}}}", f"max{{event gap {NAME}}}"
    found = run(
        tmp_path,
        client,
        script,
        f"events=30&gap=0.03&then={then}",
        {then: USERS},
        hold_s=4,
        thresholds={gap: "< 500ms", longest: "< 2s"},
    )
    assert len(found.logged(then)) == USERS
    assert found.limits[longest]["holds"] is False
    assert (found.exit_code, found.observed) == (2, {"open outage"}), found.result.output
    assert (found.limits[gap]["measured"] < 0.5, found.limits[gap]["holds"]) == (True, None)


@pytest.mark.extended
@pytest.mark.parametrize("client", CLIENTS)
def test_heartbeats_hide_no_dead_feed_from_a_script_that_parses_it(tmp_path: Path, client: str) -> None:
    found = run(tmp_path, client, "content", "events=30&gap=0.03&then=ping", {"ping": USERS}, hold_s=4)
    assert len(found.logged("ping")) == USERS
    assert (found.exit_code, found.observed) == (2, {"open outage"}), found.result.output
    assert found.store.metrics.get(f"event gap {NAME}") is None


@pytest.mark.extended
@with_clients_in_turn(
    "script, query, waited_s",
    [
        ("until_a_deadline", "events=30&gap=0.03&then=beat&every=4", 2.5),
        ("until_a_deadline", "events=0&then=beat", None),
        ("events", "events=3&gap=0.03&then=linger&every=4", 2),
    ],
)
def test_a_wait_that_no_event_ends_counts(
    tmp_path: Path, client: str, script: str, query: str, waited_s: float | None
) -> None:
    kind = "event gap" if waited_s else "first event"
    left = f"max{{{kind} {NAME}}}"
    found = run(tmp_path, client, script, query, HEADS, hold_s=5, thresholds={left: "< 900ms"})
    assert found.limits[left]["holds"] is False, found.result.output
    assert found.limits[left]["measured"] == pytest.approx(waited_s, abs=0.5)
    assert found.store.evidence.streams.missing.get(f"{kind} {NAME}") or waited_s


@pytest.mark.extended
@with_clients_in_turn("script", [("events",), ("events_without_block",)])
def test_a_body_that_ends_inside_a_line_fails(tmp_path: Path, client: str, script: str) -> None:
    found = run(tmp_path, client, script, "events=3&gap=0.03&then=half&every=2", {"half": 30})
    assert 0 < len(found.logged("half")) - USERS <= found.counts[1] <= len(found.logged("half")), found.result.output
    assert len(found.logged("end")) - USERS <= found.counts[0] <= len(found.logged("end")) + USERS


@pytest.mark.extended
def test_streams_that_a_pause_delayed_are_during_the_fault(tmp_path: Path) -> None:
    fault, left = ("pause", 2), f"max{{stream {NAME}}} during faults"
    found = run(
        tmp_path, "Ours", "events", "events=60&gap=0.05", {"event": 75 * USERS}, fault=fault, thresholds={left: "< 4s"}
    )
    longest_s = max(entry["sent"][-1] for entry in found.logged("end"))
    assert found.limits[left]["measured"] == pytest.approx(longest_s, abs=0.3), found.result.output


@pytest.mark.extended
def test_a_group_includes_a_stream_that_arrives_during_a_wait_for_a_due_time(tmp_path: Path) -> None:
    load, left = {"rate": "2/s"}, "p50{chat}"
    found = run(
        tmp_path,
        "Ours",
        "subscribes_and_publishes",
        "events=20&gap=0.05",
        {"end": 7},
        thresholds={left: "< 9s"},
        load=load,
    )
    took_s = statistics.median(entry["sent"][-1] for entry in found.logged("end"))
    assert found.limits[left]["measured"] == pytest.approx(took_s, abs=0.3), found.result.output


@pytest.mark.extended
@pytest.mark.parametrize("client", CLIENTS)
def test_requests_that_get_no_head_leave_limits_undecided(tmp_path: Path, client: str) -> None:
    query = "events=3&gap=0.02&then=mute&every=4"
    found = run(tmp_path, client, "impatiently", query, {"mute": 10}, thresholds=limits("p95", "2s"))
    assert 0 < found.counts[1] <= len(found.logged("mute")), found.result.output
    holds = {left.partition("{")[2].removesuffix(f" {NAME}}}"): one["holds"] for left, one in found.limits.items()}
    assert holds == {"first event": None, "event gap": True, "stream": None}


@pytest.mark.extended
@with_clients_in_turn("script, kind", [("events", "kill"), ("content", "kill"), ("content", "rolling-restart")])
def test_a_restart_fails_the_streams_that_it_cuts(tmp_path: Path, client: str, script: str, kind: str) -> None:
    fault = kind, 1 if kind == "kill" else None
    found = run(tmp_path, client, script, ENDLESS, EVENTS, hold_s=1, fault=fault, thresholds={"recovery": "< 5s"})
    assert found.exit_code == 0, found.result.output
    pids = [entry["pid"] for entry in found.logged("head")]
    assert found.store.evidence.observed["response cut short", NAME][1].total() == pids.count(pids[0]) == USERS
    assert found.counts[0] == pids.count(pids[-1]) == USERS
    assert found.limits["recovery"]["measured"] >= (kind == "kill")


@pytest.mark.extended
def test_a_restart_that_drains_cuts_nothing(tmp_path: Path) -> None:
    fault = "rolling-restart", None
    found = run(tmp_path, "Ours", "events", "events=30&gap=0.05", EVENTS, hold_s=1, fault=fault, stop="drain")
    assert found.exit_code == 0, found.result.output
    assert "response cut short" not in found.observed
    assert len(found.logged("end")) <= found.counts[0] <= len(found.logged("head"))


@pytest.mark.extended
@pytest.mark.parametrize("client", CLIENTS)
def test_cut_streams_fail_and_leave_limits_undecided(tmp_path: Path, client: str) -> None:
    query = "events=3&gap=0.1&then=cut&every=2"
    found = run(tmp_path, client, "catches", query, {"cut": 18}, thresholds=limits("p90", "2s"))
    assert len(found.logged("cut")) - USERS <= found.counts[1] <= len(found.logged("cut")), found.result.output
    holds = {left.partition("{")[2].removesuffix(f" {NAME}}}"): one["holds"] for left, one in found.limits.items()}
    assert holds == {"first event": True, "event gap": None, "stream": None}


@pytest.mark.extended
@pytest.mark.parametrize("client", CLIENTS)
def test_an_endless_body_without_stream_is_named(tmp_path: Path, client: str) -> None:
    found = run(tmp_path, client, "whole", ENDLESS, {"event": 80 * USERS})
    assert found.exit_code == 2
    assert found.store.evidence.observed["unfinished body", NAME][1].total() == len(found.logged("head")) == USERS


@pytest.mark.further
@pytest.mark.extended(keep=["Ours-cut"])
@with_clients_in_turn("then", [("cut",), ("refuse",)])
def test_a_failed_stream_is_no_exception_of_the_script(tmp_path: Path, client: str, then: str) -> None:
    query, thresholds = f"events=2&gap=0.02&then={then}&every=4", {"fail_ratio": "< 40%", "fail_ratio{/chat}": "< 9%"}
    found = run(tmp_path, client, "in_every_way", query, {then: 24}, thresholds=thresholds)
    assert (found.exit_code, found.store.evidence.raised) == (4, {}), found.result.output
    assert [limit["holds"] for limit in found.limits.values()] == [True, False]
    assert len(found.logged(then)) - USERS <= found.counts[1] <= len(found.logged(then))


@pytest.mark.extended
@pytest.mark.parametrize("client", CLIENTS)
def test_an_exception_in_a_block_fails_its_request(tmp_path: Path, client: str) -> None:
    query = "events=2&gap=0.02&then=beat&every=5"
    found = run(
        tmp_path, client, "misreads", query, {"beat": 18}, thresholds={"fail_ratio": "< 1%"}, tolerate=["exceptions"]
    )
    assert found.exit_code == 4, found.result.output
    assert found.limits["fail_ratio"]["measured"] == pytest.approx(0.2, abs=0.06)
    assert [place.exception for place in found.store.evidence.raised] == ["KeyError"]
