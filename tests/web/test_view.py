"""What the pages are made of, from runs that are made up: what is said at every stage, however little there is."""

import time
from contextlib import closing
from pathlib import Path

import pytest
from locust.stats import StatsError

from swarmproof.judge.limit_language.limits import split_limits
from swarmproof.records.histories.operations import OperationLog
from swarmproof.records.measurements.histogram import NO_TIMES
from swarmproof.records.measurements.latency import FAILED, OK, LatencyRecorder, LatencyStore
from swarmproof.records.measurements.violations import LATE, PAYLOAD, ViolationLog
from swarmproof.records.run.faults import FaultRecord, append_fault
from swarmproof.records.run.leadership import Leader, append_leader
from swarmproof.records.run.progress import WORKERS_LAG_S, ProgressWriter
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.service.diverted_samples import Diversion, RedirectKind
from swarmproof.targets.runtime.control import ControlServer
from swarmproof.web.actions import BadRequest, carry_out
from swarmproof.web.live_charts import MAX_POINTS
from swarmproof.web.live_run import NO_SUPERVISOR, LiveRun, SupervisorStatus
from swarmproof.web.live_verdict import JUDGING, standing
from swarmproof.web.tabs import COLUMNS, FAULTS, extended_stats, percentile_rows
from swarmproof.web.view import view
from tests.web.extensions import SECOND, extension_of


@pytest.fixture
def run(tmp_path: Path) -> RunDirectory:
    return RunDirectory.create(tmp_path, "made-up")


def recorded(start_ns: int, seconds: int, *, skip: range = range(0), failed_at: int = -1) -> LatencyStore:
    """Ten operations of 2 ms in each second but those of `skip`."""
    recorder = LatencyRecorder()
    for second in range(seconds):
        for number in range(0 if second in skip else 10):
            end = start_ns + second * SECOND + number * 10_000_000
            recorder.record("kv put", end - 2_000_000, end - 1_000_000, end, FAILED if second == failed_at else OK)
    store = LatencyStore()
    store.add(recorder.take())
    return store


def test_before_the_first_test_every_table_says_so() -> None:
    live = LiveRun(extension_of(None, "ready"))
    shown = view(live, time.monotonic_ns())
    assert shown["standing"]["verdict"] == "no run yet"
    assert shown["supervisor"] == {"available": False, "reason": NO_SUPERVISOR, "links": False, "active": []}
    for tab in extended_stats(live):
        assert tab["data"], tab["key"]
        assert any(tab["data"][0].values())
        assert set(tab["data"][0]) <= set(COLUMNS[tab["key"]])


@pytest.mark.parametrize(("seconds", "shown"), [(0, []), (9, ["p50"]), (10, ["p50", "p99"])])
def test_the_headline_has_only_percentiles_with_enough_requests(run, seconds, shown):
    start = time.monotonic_ns() // SECOND * SECOND - 10 * SECOND
    live = LiveRun(extension_of(run, "running", start_ns=start, store=recorded(start, seconds)))
    total = view(live, start + 10 * SECOND)["total"]
    assert [name for name in ("p50", "p99") if total[name] is not None] == shown


def test_a_second_in_which_nothing_ended_is_shown_as_an_outage(run: RunDirectory) -> None:
    start = time.monotonic_ns() // SECOND * SECOND - 10 * SECOND
    live = LiveRun(extension_of(run, "running", start_ns=start, store=recorded(start, 10, skip=range(4, 6))))
    series = view(live, start + 10 * SECOND)["series"]
    assert series["ok"] == [10.0] * 4 + [0.0] * 2 + [10.0] * 4
    assert series["p50"][4:6] == [None, None]
    assert series["p50"][0] == pytest.approx(2.0, rel=0.01)
    assert series["t"][0] == 0.5


def test_a_worker_is_named_while_its_records_are_behind(run: RunDirectory) -> None:
    live, progress = LiveRun(extension_of(run, "running", start_ns=time.monotonic_ns())), ProgressWriter(run)
    for line in ({"workers_behind": 1, "furthest_behind": "box_1", "backlog_bytes": 9}, {"users": 3}):
        progress.write(line)
        assert ("box_1" in view(live, time.monotonic_ns())["backlog"]) == ("workers_behind" in line)
    progress.close()


def test_a_late_report_of_a_worker_changes_seconds_that_seemed_complete(run: RunDirectory) -> None:
    start = time.monotonic_ns() // SECOND * SECOND - 10 * SECOND
    store = recorded(start, 10)
    live = LiveRun(extension_of(run, "running", start_ns=start, store=store))
    assert view(live, start + 10 * SECOND)["series"]["ok"] == [10.0] * 10
    late = LatencyRecorder()
    late.record("kv put", start, start, start + 5_000_000)
    store.add(late.take())
    assert view(live, start + 10 * SECOND)["series"]["ok"] == [11.0] + [10.0] * 9


def test_a_long_run_is_shown_in_wider_stretches_with_the_same_sum(run: RunDirectory) -> None:
    start = time.monotonic_ns() // SECOND * SECOND - 1000 * SECOND
    live = LiveRun(extension_of(run, "stopped", start_ns=start, store=recorded(start, 1000)))
    series = view(live, time.monotonic_ns())["series"]
    assert len(series["t"]) <= MAX_POINTS
    # The last stretch is not full.
    assert sum(series["ok"]) * series["width"] == pytest.approx(10_000, rel=0.01)


def test_a_broken_reply_makes_a_run_invalid_at_once_and_a_late_one_does_not(run: RunDirectory) -> None:
    start = time.monotonic_ns()
    live = LiveRun(extension_of(run, "running", start_ns=start, store=recorded(start, 1)))
    log = ViolationLog(run.violations_dir / "w.jsonl", "w")
    log.add(LATE, "kv put", at_ns=start + SECOND)
    log.flush()
    assert standing(live).verdict == "running"
    assert [line["value"] for line in view(live, start)["standing"]["answers"]] == ["pending"] * 5
    log.add(PAYLOAD, "kv put", at_ns=start + SECOND)
    log.flush()
    log.close()
    now = standing(live)
    assert now.verdict == "invalid already"
    assert not now.is_final
    shown = view(live, start + 2 * SECOND)
    assert [mark["kind"] for mark in shown["violations"]["marks"]] == [PAYLOAD]
    assert [line["value"] for line in shown["standing"]["answers"]] == ["no"] + ["pending"] * 4


def test_refused_connections_leave_a_gap_in_the_response_times(run: RunDirectory) -> None:
    start = 1000 * SECOND
    live = LiveRun(extension_of(run, "running", start_ns=start, store=recorded(start, 3, failed_at=1)))
    series = view(live, start + 3 * SECOND)["series"]
    assert ([p50 is None for p50 in series["p50"]], series["failed"]) == ([False, True, False], [0, 10, 0])


def test_faults_and_leaders_have_times_from_the_start_of_the_load(run: RunDirectory) -> None:
    start = time.monotonic_ns()
    append_leader(run, Leader(start - SECOND, "raft", "n1", 1))
    fault = FaultRecord(1, "kill", "leader", "n1", requested_ns=start + 2 * SECOND)
    append_fault(run, fault)
    live = LiveRun(extension_of(run, "running", start_ns=start, store=recorded(start, 3)))
    assert view(live, start + 3 * SECOND)["faults"][0]["pending"]
    fault.took_effect, fault.effect_ns, fault.observed = True, start + 2 * SECOND, "n1 is gone"
    fault.figures["first_ack_s"] = 0.5
    append_fault(run, fault)
    shown = view(live, start + 3 * SECOND)
    assert (shown["faults"][0]["at"], shown["faults"][0]["until"]) == (2.0, None)
    assert shown["faults"][0]["figures"]["first_ack_s"] == 0.5
    assert shown["leaders"] == [{"at": -1.0, "cluster": "raft", "name": "n1", "term": 1}]
    (row,) = (
        row for tab in extended_stats(live) if tab["key"] == FAULTS for row in tab["data"] if row["what"] == "kill"
    )
    assert (row["ack"], row["healed"]) == ("0.50\u00a0s", "not yet")


@pytest.mark.parametrize("text", ["", "{", "[]", '{"checks": [1, {"name": null}]}', '{"verdict": "valid"}'])
def test_a_verdict_that_is_half_there_is_no_mistake(run: RunDirectory, text: str) -> None:
    run.file("verdict.json").write_text(text)
    live = LiveRun(extension_of(run, "stopped", start_ns=1, store=recorded(time.monotonic_ns(), 1)))
    assert standing(live).verdict in ("not judged", "unknown", "valid")
    assert view(live, time.monotonic_ns())["standing"]["summary"] is not None


@pytest.mark.parametrize(("writer", "is_announced"), [("worker", True), ("supervisor", False), (None, False)])
def test_checks_of_a_history_are_announced_only_if_users_record_one(run, writer, is_announced):
    start = time.monotonic_ns()
    (run.operations_dir / "starting.msgpack").touch()
    OperationLog(run.operations_dir / "idle.msgpack", "idle").close()
    if writer:
        with closing(OperationLog(run.operations_dir / f"{writer}.msgpack", writer)) as log:
            log.invoke(1, "put", "key", "value")
    live = LiveRun(extension_of(run, "running", start_ns=start, store=recorded(start, 1)))
    names = {name for name, _, _ in standing(live).checks}
    assert ("durability" in names, "linearizability" in names) == (is_announced, is_announced)


@pytest.mark.parametrize(("waited_s", "notes"), [(0.3, ["unanswered"]), (0.001, [])])
def test_the_pages_name_the_unanswered_requests_that_locusts_tables_omit(run, waited_s, notes):
    start, recorder = time.monotonic_ns(), LatencyRecorder()
    store = recorded(start, 1)
    recorder.cancelled("kv put", start, start, start + int(waited_s * SECOND))
    store.add(recorder.take())
    shown = view(LiveRun(extension_of(run, "stopped", start_ns=start, store=store)), start + SECOND)
    assert (list(shown["notes"]), store.summary().count) == (notes, 10 + len(notes))


def test_the_plans_claim_and_a_loss_in_the_stores_words_are_told(run: RunDirectory) -> None:
    start = time.monotonic_ns()
    run.write_json("run.json", {"claims": "no lost writes"})
    with closing(OperationLog(run.operations_dir / "worker.msgpack", "worker")) as log:
        log.invoke(1, "put", "key", "value")
    live = LiveRun(extension_of(run, "running", start_ns=start, store=recorded(start, 1)))
    told = {name: because for name, _, because in standing(live).checks}
    assert told["linearizability"].endswith("no lost writes")
    check = {
        "name": "durability",
        "verdict": "invalid",
        "reason": "1 of 2",
        "explanation": {"sentence": "1 SET is gone."},
    }
    run.write_json("verdict.json", {"verdict": "invalid", "checks": [check]})
    assert standing(live).checks == [("durability", "invalid", "1 of 2. 1 SET is gone.")]


def test_percentiles_are_whole_microseconds_of_both_times(run: RunDirectory) -> None:
    live = LiveRun(extension_of(run, "running", store=recorded(time.monotonic_ns(), 1, failed_at=0)))
    response, service = percentile_rows(live)
    assert (response["time"], service["time"]) == ("response", "service")
    assert response["mid"] == pytest.approx(2000, rel=0.01)
    assert service["mid"] == pytest.approx(1000, rel=0.01)
    assert (response["count"], response["failed"]) == (10, 10)


def test_nothing_is_broken_while_no_test_runs(run: RunDirectory) -> None:
    live = LiveRun(extension_of(run, "stopped"))
    with pytest.raises(BadRequest, match="no test is running"):
        carry_out(live, {"action": "kill", "target": "leader"})


def test_the_rate_is_of_seconds_that_are_over(run: RunDirectory) -> None:
    """A page that asks just after a second has begun has a hundredth of it."""
    start = time.monotonic_ns() // SECOND * SECOND - 10 * SECOND
    store = recorded(start, 9)
    first_of_the_next = LatencyRecorder()
    at_ns = start + 9 * SECOND + 1_000_000
    first_of_the_next.record("kv put", at_ns, at_ns, at_ns)
    store.add(first_of_the_next.take())
    live = LiveRun(extension_of(run, "running", start_ns=start, store=store))
    progress = ProgressWriter(run)
    progress.write({"at_ns": start + 9 * SECOND + 20_000_000})
    progress.close()
    for now_ns in (start + 9 * SECOND + 30_000_000, start + 10 * SECOND + 10_000_000):  # before and after the next tick
        shown = view(live, now_ns)
        assert shown["rate"] == 10
        assert shown["series"]["ok"] == [10.0] * 9


def test_seconds_that_not_all_workers_have_reported_are_left_out(run: RunDirectory) -> None:
    start = time.monotonic_ns() // SECOND * SECOND - 10 * SECOND
    extension = extension_of(run, "running", start_ns=start, store=recorded(start, 10))
    extension.is_master = True
    assert len(view(LiveRun(extension), start + 10 * SECOND)["series"]["ok"]) == 10 - WORKERS_LAG_S


def test_after_the_test_the_rate_is_that_of_the_whole_run(run: RunDirectory) -> None:
    start = time.monotonic_ns() // SECOND * SECOND - 10 * SECOND
    store = recorded(start, 10)
    store.start_ns, store.end_ns = start, start + 20 * SECOND
    assert view(LiveRun(extension_of(run, "stopped", start_ns=start, store=store)), start + 30 * SECOND)["rate"] == 5


def test_the_last_stretch_of_a_long_run_is_no_slower_for_being_shorter(run: RunDirectory) -> None:
    start = time.monotonic_ns() // SECOND * SECOND - 1000 * SECOND
    store = recorded(start, MAX_POINTS + 1)
    store.start_ns, store.end_ns = start, start + (MAX_POINTS + 1) * SECOND
    series = view(LiveRun(extension_of(run, "stopped", start_ns=start, store=store)), time.monotonic_ns())["series"]
    assert (series["width"], set(series["ok"])) == (2, {10.0})


def test_reasons_of_failures_are_shown_while_it_runs(run: RunDirectory) -> None:
    extension = extension_of(run, "running")
    extension.environment.runner.errors = {"x": StatsError("kv", "put", "<b>refused", occurrences=7)}
    assert view(LiveRun(extension), time.monotonic_ns())["failures"] == [(7, "kv put", "<b>refused")]


def test_a_second_that_the_load_did_not_fill_is_no_lull(run: RunDirectory) -> None:
    """Half a second of a hundred a second at each end."""
    begin = 1000 * SECOND + SECOND // 2
    recorder = LatencyRecorder()
    for number in range(300):
        at_ns = begin + number * SECOND // 100
        recorder.record("kv put", at_ns, at_ns, at_ns)
    store = LatencyStore(start_ns=begin)
    store.end_ns = begin + 3 * SECOND
    store.add(recorder.take())
    series = view(LiveRun(extension_of(run, "stopped", start_ns=begin, store=store)), begin + 9 * SECOND)["series"]
    assert series["ok"] == [100.0] * 4


def in_vain(monkeypatch: pytest.MonkeyPatch, run: RunDirectory, killed: str, target: str) -> str:
    """What a button says that is pressed while `killed` is down."""
    nodes = [{"name": "n1", "cluster": "raft", "role": "leader", "term": 1}, {"name": "echo", "kind": "envelope"}]
    reply = {"targets": nodes, "faults": [{"id": 1, "kind": "kill", "chosen": killed}], "links": False}
    live = LiveRun(extension_of(run, "running"))
    monkeypatch.setattr(live, "status", lambda **_: SupervisorStatus(reply))
    monkeypatch.setattr(live, "command", lambda _: {"took_effect": True, "chosen": "n1", "observed": "n1 is gone"})
    try:
        return carry_out(live, {"action": "kill", "target": target})
    except BadRequest as error:
        return str(error)


def test_a_server_that_is_down_keeps_nobody_from_the_cluster_beside_it(
    monkeypatch: pytest.MonkeyPatch, run: RunDirectory
) -> None:
    assert in_vain(monkeypatch, run, "echo", "leader") == "kill n1: n1 is gone"
    assert "refused: kill echo" in in_vain(monkeypatch, run, "echo", "echo")
    assert "refused: kill n1" in in_vain(monkeypatch, run, "n1", "leader")


def test_a_server_that_falls_silent_within_a_second_is_seen_to(run: RunDirectory) -> None:
    start = 1000 * SECOND
    recorder = LatencyRecorder()
    for number in range(230):  # a hundred a second, until 0.3 s after the second second
        at_ns = start + number * SECOND // 100
        recorder.record("kv put", at_ns, at_ns, at_ns)
    store = LatencyStore(start_ns=start)
    store.add(recorder.take())
    series = view(LiveRun(extension_of(run, "running", start_ns=start, store=store)), start + 4 * SECOND)["series"]
    assert series["ok"] == [100.0, 100.0, 30.0, 0.0]


def test_a_limit_on_the_rate_is_not_missed_for_seconds_that_workers_have_yet_to_report(run: RunDirectory) -> None:
    start = time.monotonic_ns() // SECOND * SECOND - 20 * SECOND
    run.update_json("run.json", {"thresholds": {"rate over 5s": "> 9"}})
    fleet = extension_of(run, "running", start_ns=start, store=recorded(start, 17))  # nobody has told of the last three
    fleet.is_master = True
    alone = extension_of(run, "running", start_ns=start, store=recorded(start, 17))  # a server that has fallen silent
    says = [
        next(says for name, says, _ in standing(LiveRun(extension)).checks if name == "threshold")
        for extension in (fleet, alone)
    ]
    assert says == ["so far", "missed"]


@pytest.mark.parametrize(
    ("limit", "says", "shown"),
    [
        ("p95{GET /page} < 1s", "unknown", "/login"),
        ("p95{*} < 1s", "unknown", "GET /page"),
        ("p95{*} < 100ms", "missed", "GET /slow"),
        ("p95{class:Member} < 1s", "unknown", "/login"),
        ("p95{class:Guest} < 1s", "so far", "class:Guest"),
        ("p95{class:Guest} < 100ms", "missed", "class:Guest"),
        ("fail_ratio{class:Guest} < 1%", "unknown", "no user reported"),
        ("count{task:Guest.look} < 5", "missed", "task:Guest.look"),
        ("count{task:Guest.look} < 50", "so far", "task:Guest.look"),
        ("fail_ratio{task:Guest.look} < 60%", "unknown", "outside the tasks"),
    ],
)
def test_a_limit_so_far_rests_only_on_the_samples_that_it_names(run: RunDirectory, limit, says, shown) -> None:
    first_s, recorder, store = time.monotonic_ns() // SECOND - 10, LatencyRecorder(), LatencyStore()
    for second in range(first_s, first_s + 10):
        end = second * SECOND + SECOND // 2
        recorder.record("GET /page", end - 1000, end - 1000, end, sender="Member")
        recorder.record("GET /slow", end - SECOND // 5, end - SECOND // 5, end, sender="Guest")
        recorder.record("job", end - 1000, end - 1000, end, FAILED)
        diversion = Diversion("Member", "GET /page", "/login", RedirectKind.TEMPORARY, is_in_task=True)
        store.evidence.diverted_samples.count(diversion, second, 2)
        tasks = [["Guest.look", second, (1, 1, 0, 0), NO_TIMES, "Guest", "function", NO_TIMES, False]]
        store.add(recorder.take() | {"tasks": tasks})
    store.evidence.custom.add("job")
    store.evidence.load.classes["Guest"].started = 1
    run.update_json("run.json", {"thresholds": split_limits(limit)})
    live = LiveRun(extension_of(run, "running", start_ns=first_s * SECOND, store=store))
    (row,) = (row for row in standing(live).checks if row[0] == "threshold")
    assert row[1] == says
    assert shown in row[2]


def test_a_short_test_does_not_inherit_the_cached_status_of_the_previous_one(run, monkeypatch):
    monkeypatch.setattr("swarmproof.web.live_run.STATUS_FRESH_S", 60)
    extension, status = extension_of(run, "stopped"), {"stage": "judged"}
    extension.environment.parsed_options.run_planned = True
    live = LiveRun(extension)
    with closing(ControlServer(run, lambda _: status)):
        assert live.status().reply["stage"] == "judged"
        status["stage"] = "loading"
        assert live.status().reply["stage"] == "judged"
        extension.start_ns = extension.end_ns = time.monotonic_ns()
        assert standing(live).verdict == JUDGING
