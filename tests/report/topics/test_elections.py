"""The percentiles during an election, against a plain calculation from the requests that were recorded."""

import json
import math
import random
import time
import tracemalloc
from dataclasses import astuple, replace
from typing import NamedTuple

import pytest

from swarmproof.commands.runs import report_runs
from swarmproof.core.details import DETAILS_VARIABLE
from swarmproof.records.histories.events import EventLog
from swarmproof.records.histories.operations import CONDITION_FAILED, OperationLog
from swarmproof.records.integrity.file_list import write_file_list
from swarmproof.records.measurements.latency_recorder import FAILED, OK, UNKNOWN, LatencyLog, LatencyRecorder
from swarmproof.records.run.faults import append_fault
from swarmproof.records.run.leadership import Leader, append_leader
from swarmproof.records.run_directory import RUN_JSON, RunDirectory
from swarmproof.report.elections import measuring
from swarmproof.report.elections.measuring import Election, Figures, Row
from swarmproof.report.elections.periods import Until
from swarmproof.report.markdown import run_markdown
from swarmproof.report.reading import read_contents
from swarmproof.report.text.console import render_report
from swarmproof.report.text.printer import Printer
from swarmproof.report.topics.elections import BRIEF_ELECTIONS, election_lines, election_table
from tests.judge.synthetic import MS, S, fault
from tests.report.made import render_html

START = time.monotonic_ns()
LOAD_S = 20
ELECTION = 410 * MS
NODES = [{"name": f"n{number}"} for number in (1, 2, 3)]
RAFT = {"name": "raft", "kind": "raft", "protocol": "kv", "cluster": True, "members": NODES}
ENVELOPE = {"name": "envelope", "kind": "envelope", "protocol": "envelope", "members": [{"name": "envelope"}]}
OUTCOMES = {"ok": OK, "fail": FAILED, "info": UNKNOWN}


class Request(NamedTuple):
    op: str
    due: int
    sent: int
    end: int
    status: str = "ok"


def requests(count=3000):
    """Requests of any length and lateness, so that some cross each edge of each period."""
    chance, made = random.Random(1), []
    for _ in range(count):
        due = START + chance.randrange(LOAD_S * S)
        sent = due + chance.choice([0, 1, 200]) * MS
        end = sent + int(10 ** chance.uniform(5, 9))
        made.append(
            Request(chance.choice(["get", "put"]), due, sent, end, chance.choice(["ok"] * 8 + ["fail", "info"]))
        )
    return made


def write(root, sent, faults, *, targets=(RAFT, ENVELOPE), has_due=True, model="kv", ahead_ns=0):
    """Two workers record the requests. The clock of the second one's history is `ahead_ns` ahead."""
    run, recorder = RunDirectory.create(root, "run"), LatencyRecorder()
    run.events_dir.mkdir()
    for number, shift in enumerate((0, ahead_ns)):
        name = f"worker-{number}"
        keys = OperationLog(run.operations_dir / f"{name}.msgpack", name)
        events = EventLog(run.events_dir / f"{name}.msgpack", name)
        for one in sent[number::2]:
            if model == "kv":
                due_ns = one.due + shift if has_due else None
                log, identity = keys, keys.invoke(0, one.op, "k", call_ns=one.sent + shift, due_ns=due_ns)
            else:
                with pytest.MonkeyPatch.context() as patch:
                    patch.setattr("swarmproof.records.histories.events.monotonic_ns", (one.sent + shift).__int__)
                    log, identity = events, events.invoke(0, model, one.op, "k" if number else None)
            if one.status == "unmet":
                log.complete(identity, "fail", return_ns=one.end + shift, error=CONDITION_FAILED)
            elif one.status != "never":
                log.complete(identity, one.status, return_ns=one.end + shift)
            if one.status != "never":
                row = f"{model} {one.op}" + " (not done)" * (model != "kv" and one.status == "unmet")
                recorder.record(row, one.due, one.sent, one.end, OUTCOMES.get(one.status, OK))
                recorder.record("envelope echo", one.due, one.sent, one.end)
        keys.close()
        events.close()
    probe = OperationLog(run.operations_dir / "supervisor.msgpack", "supervisor")
    probe.complete(probe.invoke(0, "put", "probe", call_ns=START), "ok", return_ns=START + LOAD_S * S)
    probe.close()
    latencies = LatencyLog(run.latency_dir / "worker-0.msgpack", "worker-0")
    latencies.append(recorder.take())
    latencies.close()
    for record in faults:
        append_fault(run, record)
    run.write_json("clocks.json", {"worker-1": {"offset_ns": ahead_ns, "error_ns": 0, "shared": False}})
    run.write_json(RUN_JSON, {"targets": list(targets), "load": {"start_ns": START, "end_ns": START + LOAD_S * S}})
    return run


def expected(chosen, since="due"):
    times_us = sorted((one.end - getattr(one, since)) / 1000 for one in chosen)
    percentiles = [
        times_us[math.ceil(len(times_us) * percent / 100) - 1] if len(times_us) >= least else None
        for percent, least in ((50, 2), (90, 10), (95, 20), (99, 100))
    ]
    failed, unknown = (sum(one.status == status for one in chosen) for status in ("fail", "info"))
    times = (time_us and pytest.approx(time_us, rel=0.002, abs=1) for time_us in (*percentiles, max(times_us)))
    return len(chosen), failed, unknown, *times


def overlaps(one, begin, end, since="due"):
    return getattr(one, since) <= end and one.end >= begin


@pytest.mark.parametrize(
    ("options", "since"),
    [({}, "due"), ({"has_due": False}, "sent"), ({"model": "queue"}, "sent")],
    ids=["keys", "an earlier release", "events"],
)
def test_the_figures_are_those_of_the_requests(tmp_path, monkeypatch, options, since):
    monkeypatch.setattr(measuring, "_CHUNK", 700)
    sent, kills = requests(), [fault(1, 4.3, START), fault(3, 15.1, START, leader=2, term=2)]
    pause = replace(fault(2, 9.0, START), kind="pause", chosen="envelope", before={}, figures={"recovery_s": 4.0})
    run = write(tmp_path, sent, [*kills, pause], ahead_ns=77 * S, **options)
    disturbed = [(kills[0].requested_ns, kills[0].healed_ns), (pause.requested_ns, pause.requested_ns + 4 * S)]

    for kill, election in zip(kills, read_contents(run).elections, strict=True):
        assert (election.fault, election.until, election.length_s) == (kill.id, Until.NEW_LEADER, 0.41)
        model = options.get("model", "kv")
        assert [row.name for row in election.rows] == [f"{model} get", f"{model} put", "all"]
        for row in election.rows:
            own = [one for one in sent if row.name in ("all", f"{model} {one.op}")]
            during = [one for one in own if overlaps(one, kill.requested_ns, kill.requested_ns + ELECTION, since)]
            earlier = [one for one in own if one.end < kill.requested_ns]
            before = [one for one in earlier if not any(overlaps(one, *period, since) for period in disturbed)]
            assert astuple(row.during) == expected(during, since)
            assert astuple(row.before) == expected(before, since)
            assert row.is_from_due == (since == "due")
            assert (row.during.p99_us, bool(row.before.p99_us)) == (None, True)
        assert len(election_table(election).notes) == (since == "sent")


def test_an_unmet_condition_is_no_failure_and_a_request_without_an_end_has_no_time(tmp_path):
    at = START + 4 * S + MS
    sent = [Request("cas", at, at, at + MS, "unmet"), Request("cas", at, at, 0, "never")]
    sent.append(Request("cas", START, START, 0, "never"))
    (election,) = read_contents(write(tmp_path, sent, [fault(1, 4.0, START)])).elections
    (row,) = election.rows
    assert astuple(row.during) == (1, 0, 0, None, None, None, None, 1000)
    assert (row.before.count, election.unfinished) == (0, 1)


@pytest.mark.parametrize(("is_healed", "until", "length_s"), [(True, Until.HEALED, 3), (False, Until.END_OF_LOAD, 16)])
def test_without_a_new_leader_the_period_lasts_as_long_as_the_fault(tmp_path, is_healed, until, length_s):
    sent, kill = requests(300), replace(fault(1, 4.0, START), figures={}, after={})
    run = write(tmp_path, sent, [kill if is_healed else replace(kill, healed_ns=None)])
    (election,) = read_contents(run).elections
    assert (election.until, election.length_s) == (until, length_s)
    during = [one for one in sent if overlaps(one, kill.requested_ns, kill.requested_ns + length_s * S)]
    assert astuple(election.rows[-1].during) == expected(during)


def test_a_leader_that_came_after_the_load_did_not_end_its_election(tmp_path):
    run = write(tmp_path, requests(50), [replace(fault(1, 19.0, START), figures={"new_leader_s": 4.0})])
    assert [(one.until, one.length_s) for one in read_contents(run).elections] == [(Until.END_OF_LOAD, 1)]


@pytest.mark.parametrize("has_failures", [False, True])
def test_events_that_were_not_done_have_their_row_unless_they_look_like_failures(tmp_path, has_failures):
    at = START + 4 * S + MS
    sent = [Request("acquire", at, at, at + MS, status) for status in ("ok", "unmet", *["fail"] * has_failures)]
    (election,) = read_contents(write(tmp_path, sent, [fault(1, 4.0, START)], model="lock")).elections
    found = [(row.name, row.during.count, row.during.failed, row.includes_not_done) for row in election.rows[:2]]
    apart = [("lock acquire", 1, 0, False), ("lock acquire (not done)", 1, 0, False)]
    assert found == ([("lock acquire", 3, 2, True)] if has_failures else apart)


def test_the_watch_supplies_a_leader_that_the_fault_did_not_record(tmp_path):
    run = write(tmp_path, requests(50), [replace(fault(1, 4.0, START), kind="kill-election", figures={})])
    for at_s, cluster, leader, term in [(0, "raft", "n1", 1), (4.1, "raft", None, 1), (4.2, "x", "x1", 9)]:
        append_leader(run, Leader(START + int(at_s * S), cluster, leader, term))
    append_leader(run, Leader(START + 6 * S, "raft", "n3", 3))
    assert [(one.until, one.length_s) for one in read_contents(run).elections] == [(Until.NEW_LEADER, 2)]


@pytest.mark.parametrize(
    ("changed", "targets"),
    [
        ({"chosen": "n2"}, [RAFT]),
        ({"kind": "pause"}, [RAFT]),
        ({"kind": "rolling-kill"}, [RAFT]),
        ({"took_effect": False}, [RAFT]),
        ({"before": {"leader": None}}, [RAFT]),
        ({"requested_ns": START + 30 * S}, [RAFT]),
        ({}, [RAFT | {"members": NODES[:1]}]),
    ],
    ids=["follower", "pause", "rolling", "no effect", "no leader", "after the load", "single node"],
)
def test_other_faults_have_no_table(tmp_path, changed, targets):
    run = write(tmp_path, requests(50), [replace(fault(1, 4.0, START), **changed)], targets=targets)
    assert read_contents(run).elections == []


@pytest.mark.parametrize("damage", ["cut", "deleted", "noise"])
@pytest.mark.parametrize("is_listed", [True, False])
def test_a_damaged_history_gives_no_figures(tmp_path, damage, is_listed):
    run = write(tmp_path, requests(300), [fault(1, 4.0, START)])
    if is_listed:
        write_file_list(run)
    path = run.operations_dir / "worker-1.msgpack"
    data = path.read_bytes()
    path.write_bytes(data[: len(data) // 2] + b"\xc1" * len(data) * (damage == "noise"))
    if damage == "deleted":
        path.unlink()
    (election,) = read_contents(run).elections
    assert election.problem
    assert not election.rows
    assert election.problem in render_report(run)


def test_two_clusters_in_use_cannot_be_told_apart(tmp_path):
    other = RAFT | {"name": "b", "members": [], "address": "kv://127.0.0.1:9"}
    run = write(tmp_path, requests(50), [fault(1, 4.0, START)], targets=[RAFT, other])
    run.update_json(RUN_JSON, {"final_reads": {"raft": {}, "b": {}}, "load": {"host": other["address"]}})
    assert [(one.rows, bool(one.problem)) for one in read_contents(run).elections] == [((), True)]
    run.update_json(RUN_JSON, {"final_reads": {"b": {}}})
    assert read_contents(run).elections == []


@pytest.mark.usefixtures("without_details")
def test_the_console_has_the_longest_elections_and_the_page_and_json_have_all(tmp_path, capsys):
    lengths_s = [0.1, 0.5, 0.2, 0.7, 0.3, 0.6]
    kills = [
        replace(fault(number, 1 + 3.1 * number, START), figures={"new_leader_s": length_s})
        for number, length_s in enumerate(lengths_s)
    ]
    contents = read_contents(write(tmp_path, requests(300), kills))
    titles = [election_table(election).title for election in contents.elections]
    ((*lines, omitted),) = election_lines(contents.elections)
    assert (lines[::2], "3 more kills" in omitted) == (titles[1::2], True)
    for text in (render_report(contents.run), run_markdown(contents)):
        assert sum(title in text for title in titles) == BRIEF_ELECTIONS
    page = render_html(contents)
    assert all(title[1:] in page for title in titles)
    report_runs([contents.run.path], Printer(), html=None, as_json=True)
    assert [one["length_s"] for one in json.loads(capsys.readouterr().out)["runs"][0]["elections"]] == lengths_s


@pytest.mark.parametrize(
    ("during", "text"),
    [
        (Figures(0, 0, 0, None, None, None, None, None), "no request was open in that time"),
        (Figures(1, 1, 0, None, None, None, None, 9e3), "1 request was open, 1 failed; max 9.00 ms (before: 4.00 ms)"),
        (
            Figures(8, 0, 2, 5e3, None, None, None, 9e3),
            "0 failed, 2 unknown; p50 5.00 ms, max 9.00 ms (before: 1.00 ms, 4.00",
        ),
        (
            Figures(50, 0, 0, 5e3, 6e3, None, None, 9e3),
            "p50 5.00 ms, p90 6.00 ms, max 9.00 ms (before: 1.00 ms, 2.00 ms, 4",
        ),
        (
            Figures(500, 0, 0, 5e3, 6e3, None, 7e3, 9e3),
            "p50 5.00 ms, p99 7.00 ms, max 9.00 ms (before: 1.00 ms, 3.00 ms, 4",
        ),
    ],
)
def test_an_election_has_two_lines_and_its_table_is_a_detail(monkeypatch, during, text):
    row = Row("kv get", Figures(900, 0, 0, 1e3, 2e3, None, 3e3, 4e3), during)
    election = Election(1, "kill", "n1", 4.0, Until.NEW_LEADER, 0.3, (row,))
    assert election_lines([election])[0][-1].split()[:3] == ["kv", "get", "900"]
    monkeypatch.delenv(DETAILS_VARIABLE)
    ((_, total),) = election_lines([election])
    assert text in total


@pytest.mark.extended
def test_memory_does_not_grow_with_the_history(tmp_path, monkeypatch):
    monkeypatch.setattr(measuring, "_CHUNK", 1000)
    peaks = []
    for count in (30_000, 120_000):
        contents = read_contents(write(tmp_path, requests(count), [fault(1, 15.0, START)]))
        tracemalloc.start()
        assert contents.elections[0].rows
        peaks.append(tracemalloc.get_traced_memory()[1])
        tracemalloc.stop()
    assert peaks[1] < 1.5 * peaks[0]
