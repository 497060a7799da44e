"""`next` names a cause only if the records show it, and otherwise a command that repeats this very test."""

import re
import time

import pytest

from swarmproof.core.message import SERVER_LOG, try_repeatedly
from swarmproof.judge.answers import decide
from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.finding import Finding
from swarmproof.judge.judging import verdict_of
from swarmproof.judge.kinds import GENERATOR_TROUBLE, LAG, NO_SUCCESS, THRESHOLDS, UNREAD_DATA
from swarmproof.judge.kinds.table import KINDS
from swarmproof.judge.questions import DATA, UNKNOWN
from swarmproof.records.histories.operations import INFO
from swarmproof.records.measurements.latency import OK, LatencyRecorder, LatencyStore
from swarmproof.records.run.faults import FaultRecord, append_fault
from swarmproof.records.run.load_kinds import MACHINE_FAILURE
from swarmproof.records.run.observations import Observation, append_observation
from swarmproof.records.run.run_info import RunInfo
from swarmproof.records.run.service_kinds import EXIT
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.storage.appending import describe_stopped
from swarmproof.report.advice.next_steps import completed
from swarmproof.report.contents import Contents
from swarmproof.report.reading import read_contents
from swarmproof.report.summary import summary_of
from swarmproof.report.topics.commands import try_arguments
from swarmproof.targets.stores.advice import NOT_SYNCED
from tests.judge.outages.cases.sessions import CALL, Session
from tests.workloads.shop_history import Shop

HOST = "http://127.0.0.1:8000"


def supervised(file, written="", **facts):
    plan = {"load": {"locustfile": "a.py,b.py", "host": HOST}}
    return {"plan": plan, "plan_text": f"[load]\n{written}", "origin": {"file": file, "cwd": "/shop"}, **facts}


@pytest.mark.parametrize(
    ("facts", "arguments"),
    [
        (supervised("/shop/load/plan.toml", f'host = "{HOST}"'), ["load/plan.toml"]),
        (supervised("/shop/plan.toml", 'host = "${HOST}"'), ["plan.toml"]),
        (supervised("/other/plan.toml", 'host = "http://localhost"'), ["/other/plan.toml", "-H", HOST]),
        (supervised("/shop/a.py"), ["a.py", "-H", HOST]),
        (supervised(None), ["a.py,b.py", "-H", HOST]),
        (supervised(None, name="envelope", arguments=["run", "envelope"]), ["envelope", "-H", HOST]),
        ({"load": {"locustfile_paths": "load/a.py", "host": HOST}}, ["load/a.py", "-H", HOST]),
    ],
)
def test_try_gets_the_file_and_the_host_of_the_run(facts, arguments):
    assert try_arguments(RunInfo.from_json(facts)) == arguments


def test_try_gets_the_classes_and_options_of_the_command_line():
    facts = supervised("/shop/plan.toml", "options = { depth = 2 }")
    facts["plan"]["load"] |= {"host": None, "options": {"depth": 2, "keys": 5}}
    facts["origin"] |= {"classes": ["Buyer"], "passed": ["--csv", "out", "--tags", "buy"]}
    assert try_arguments(RunInfo.from_json(facts)) == ["plan.toml", "Buyer", "-o", "keys=5", "--tags", "buy"]


def test_an_open_answer_has_the_known_counts_and_a_complete_command(tmp_path):
    shop = Shop(tmp_path)
    shop.run.write_json("run.json", supervised("/shop/my shop.py"))
    shop.write("abc")
    shop.write("defghijk", INFO, request="POST /orders -> 302")
    shop.read("abc")
    summary = summary_of(read_contents(shop.run, shop.judge()))
    (lost,) = (row for row in summary.rows if row.question == DATA)
    assert (lost.value, re.findall(r"\d+", lost.text)) == (UNKNOWN, ["3", "3", "8"])
    assert f"`swarmproof try 'my shop.py' -H {HOST}`" in summary.next_steps[0]


@pytest.mark.parametrize("kind", [NO_SUCCESS, "protocol", UNREAD_DATA, THRESHOLDS])
def test_a_slow_generator_outranks_only_what_it_can_explain(kind):
    decision = decide([Finding.of(GENERATOR_TROUBLE, UNKNOWN, "", subject=LAG), Finding.of(kind, UNKNOWN, "")])
    assert decision.problems[0].kind == (GENERATOR_TROUBLE if kind == THRESHOLDS else kind)


@pytest.mark.parametrize(
    ("kind", "victim", "is_named"), [("power", "n1", True), ("power", "app", False), ("pause", "n1", False)]
)
def test_a_loss_behind_an_application_names_the_setting_of_the_store_that_crashed(tmp_path, kind, victim, is_named):
    shop, began_ns = Shop(tmp_path), time.monotonic_ns()
    store = {"name": "db", "members": [{"name": "n1"}], "advice": {NOT_SYNCED: {"setting": "sync = on"}}}
    shop.run.write_json("run.json", {"targets": [store, {"name": "app", "members": [{"name": "app"}]}]})
    shop.write("ab")
    times = {"requested_ns": began_ns, "healed_ns": time.monotonic_ns() + 10**9}
    append_fault(shop.run, FaultRecord(1, kind, victim, chosen=victim, took_effect=True, **times))
    shop.read("a")
    assert ("sync = on" in shop.judge().decision.next_steps[0]) == is_named


def test_an_exit_that_ends_the_run_keeps_its_diagnosis(tmp_path):
    shop = Shop(tmp_path)
    shop.run.write_json("run.json", {"harness_problems": ["app died"], "unexpected_deaths": ["app died"]})
    append_observation(shop.run, Observation(EXIT, "app", "app died", next_step="stay"))
    assert shop.judge().decision.next_steps == ["stay"]


@pytest.mark.parametrize(("share", "ending"), [(1, "try`"), (0.25, " 12`"), (1e-6, " 100`")])
def test_a_rarer_failure_needs_more_users_up_to_a_limit(share, ending):
    assert try_repeatedly(share).endswith(ending)


def test_a_loss_without_a_fault_leads_to_repeated_tries(tmp_path):
    shop = Shop(tmp_path)
    shop.run.write_json("run.json", supervised("/shop/a.py"))
    shop.write("abcd")
    shop.read("abc")
    summary = summary_of(read_contents(shop.run, shop.judge()))
    assert f"`swarmproof try a.py -H {HOST} --repeat 12`" in summary.next_steps[0]


@pytest.mark.parametrize("printed", ["started", ""])
def test_a_remedy_names_only_logs_that_exist_and_have_content(tmp_path, printed):
    contents = Contents(RunDirectory(tmp_path), facts={"targets": [{"name": "app", "members": [{"name": "app"}]}]})
    for name, text in {"app": printed, "locust": "started"}.items():
        (tmp_path / "nodes" / name).mkdir(parents=True)
        (tmp_path / "nodes" / name / "log").write_text(text)
    remedies = [step for kind in KINDS.values() for step in (kind.remedy, kind.remedy_if_unknown)]
    assert not [step for step in remedies if "nodes/" in step]
    steps = completed([*remedies, "see in nodes/NAME/log why"], contents)
    paths = {path for step in steps for path in re.findall(r"\S*nodes\b[\w/*]*", step)}
    expected = {"nodes", "nodes/locust/log", *["nodes/app/log"] * bool(printed)}
    assert paths == {str(tmp_path / name) for name in expected}
    assert not [step for step in steps if SERVER_LOG in step]


def test_a_missed_time_limit_leads_to_the_slow_request():
    session = Session(faults=()).at(CALL, range(25))
    (step,) = verdict_of(session.case(p50="< 1us")).decision.next_steps
    assert CALL in step


@pytest.mark.parametrize(
    ("waited_ms", "load", "leads_to_server"),
    [(0, {}, True), (900, {}, False), (0, {"hub_lag_p99_s": 0.9}, False)],
    ids=["slow replies", "too few users", "late generator"],
)
def test_a_delay_in_the_generator_does_not_lead_to_the_server(waited_ms, load, leads_to_server):
    recorder, store = LatencyRecorder(), LatencyStore(None, 0, 20 * 10**9)
    for at_ms in range(0, 18_000, 100):
        recorder.record(CALL, at_ms * 10**6, (at_ms + waited_ms) * 10**6, (at_ms + 1000) * 10**6, OK)
    store.add(recorder.take())
    case = Session(faults=()).case()
    case.latency, case.facts = store, {"thresholds": {"p95": "< 500ms"}, "load": {"rate": "10"} | load}
    finding = thresholds.assess(case).headline
    assert (finding.effect, SERVER_LOG in finding.next_step) == ("missed", leads_to_server)


def test_a_file_that_could_not_be_written_is_one_problem_with_its_remedy(tmp_path):
    shop, problem = Shop(tmp_path), describe_stopped("observations.jsonl", "ENOSPC")
    shop.run.write_json("run.json", {"harness_problems": [problem]})
    shop.run.file("stopped.ENOSPC.observations.jsonl").touch()
    worst = shop.judge().decision.problems[0]
    assert (worst.kind, worst.sentence, "free space" in worst.next_step) == (MACHINE_FAILURE, problem, True)
