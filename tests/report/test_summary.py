"""The default end of a run: its remarks, and the lines with the answers."""

import re
from xml.etree import ElementTree

import pytest

from swarmproof.core.details import DETAILS_VARIABLE
from swarmproof.judge.answers import Value, decide
from swarmproof.judge.checks.observations import failed_requests
from swarmproof.judge.finding import Finding
from swarmproof.judge.judging import verdict_of
from swarmproof.judge.kinds import DROPPED_CONNECTION, FAILED_REQUESTS
from swarmproof.judge.questions import NOTED
from swarmproof.judge.verdict import Check, Verdict
from swarmproof.records.measurements.latency import FAILED, OK, LatencyRecorder
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.advice.suggestions import suggestion
from swarmproof.report.contents import Contents
from swarmproof.report.junit import render_junit
from swarmproof.report.markdown import run_markdown
from swarmproof.report.outcome import check_path
from swarmproof.report.reading import read_contents
from swarmproof.report.summary import summary_of
from swarmproof.report.text.closing import WIDTH, summary_lines
from swarmproof.report.text.console import answer_lines, detail_lines
from swarmproof.report.text.printer import Printer
from swarmproof.report.topics.clients import clients_text
from swarmproof.supervisor.api.from_records import result
from tests.judge.outages.cases.sessions import CALL, Session
from tests.report.cases.summaries import MS, S, killed, passed, printed
from tests.support.console import LABELS, answers_in

pytestmark = pytest.mark.usefixtures("without_details")


@pytest.mark.parametrize(
    ("during", "ending"),
    [
        (lambda _: (MS, FAILED), "failed in about 100% of its requests that ended during the fault"),
        (lambda at_ns: (114_500 * MS - at_ns, OK), "took up to 4.00 s during the fault (64.0 ms before)"),
        (lambda _: (241 * MS, OK), "was 3.8 times slower during the fault (p50 241 ms, against 64.0 ms before)"),
        (
            lambda at_ns: (MS, FAILED) if at_ns % S else (70 * MS, OK),
            "failed in about 90% of its requests that ended during the fault",
        ),
    ],
    ids=["refused", "paused", "slow", "mostly refused"],
)
def test_refused_connections_do_not_flatter_the_response_times(tmp_path, during, ending):
    assert clients_text(killed(tmp_path, during=during), Value.YES).endswith(f"GET / {ending}")


@pytest.mark.parametrize(("limits", "shown"), [({}, "yes, but"), ({"fail_ratio": "< 50%"}, "yes")])
def test_failures_without_a_limit_are_not_plain_green(tmp_path, limits, shown):
    contents = killed(tmp_path)
    contents.use_verdict(
        verdict_of(Session(faults=()).at(CALL, range(25)).at(CALL, [9], FAILED, count=1).case(**limits))
    )
    summary = summary_of(contents)
    assert (contents.result.exit_code, summary.rows[0].shown_value) == (0, shown)
    assert limits or "--threshold 'fail_ratio" in summary.next_steps[0]


@pytest.mark.parametrize(("measured", "is_explained"), [(1 / 73, True), (1 / 101, False), (0, False)])
def test_a_default_limit_that_is_met_above_its_figure_says_why(tmp_path, measured, is_explained):
    contents, default = killed(tmp_path), {"limit": "fail_ratio < 1% (default)", "measured": measured, "holds": True}
    contents.use_verdict(Verdict([Check("thresholds", "valid", "met", {"default": default})]))
    assert any("so few failures" in row.text for row in summary_of(contents).rows) == is_explained


def test_a_slowdown_that_outlasts_the_fault_is_in_the_table(tmp_path):
    contents, recorder = killed(tmp_path), LatencyRecorder()
    for at_ns in range(115 * S, 119 * S, 10 * MS):
        recorder.record("GET /", at_ns, at_ns, at_ns + 900 * MS, OK)
    contents.latency.add(recorder.take())
    slowdown = {"name": "GET /", "fault": 1, "usual_s": 0.064, "slow_s": 0.9}
    contents.use_verdict(Verdict([passed("liveness", recovery={"slowdowns": [slowdown]})]))
    assert contents.changes.rows[0].final_p50_us == 900_000


def test_without_a_ledger_the_headline_has_the_fault_and_the_invariant(tmp_path):
    invariant = passed("invariant sum", invariant="sum")
    invariant.family = "invariant"
    answers = answers_in(printed(killed(tmp_path, invariant)))
    story = "server was killed once, and requests worked again within 4.01 s"
    assert answers["verdict"] == f"VALID   {story}; the invariant 'sum' held"
    assert answers["clients"].startswith("40 of 200 requests failed; no reply was wrong")
    assert answers["recovery"].startswith("requests worked again within 4.01 s of the kill of server; server was")


def test_a_resource_counts_its_creates_and_its_edits_apart(tmp_path):
    counts = {"acknowledged": 20, "lost": 4, "changes": 30, "lost_edits": 3, "acknowledged_writes": 41}
    check = Check("ledger notes", "invalid", "4 of 20 are missing", {"ledger": "notes", "lost_writes": 7, **counts})
    assert answers_in(printed(killed(tmp_path, check)))["lost"] == "4 of 20 writes, and 3 of 30 edits"


def test_every_output_has_the_same_answers(invalid, capsys):
    contents = read_contents(invalid)
    answers, api = answers_in(printed(contents)), result(1, contents)
    assert re.fullmatch(r"(at least )?1 of [\d ]+ writes, acknowledged in the 0.1 s before the kill", answers["lost"])
    assert check_path(invalid.path, Printer(), store=False) == 1
    assert answers_in(capsys.readouterr().out) == answers
    assert {answer.label: answer.text for answer in api.answers.values()}.items() < answers.items()
    assert (api.answers["data"].value, bool(api.answers["data"]), bool(api.answers["test"])) == ("no", False, True)
    assert answers["verdict"] == f"INVALID   {api.summary}"
    assert all(answers[label] in run_markdown(contents).split("```")[1] for label in ("clients", "lost"))
    failure = ElementTree.fromstring(render_junit(contents)).find(".//testcase[@name='durability']/failure")
    assert failure.text.startswith(failure.get("message"))
    assert f"next: {api.next_steps[0]}" in failure.text


def test_stored_runs_end_with_the_answers(valid, broken_replies, without_effect, half_there):
    for run in (valid, broken_replies, without_effect, *half_there):
        contents = read_contents(run)
        assert answers_in(printed(contents))["verdict"].startswith(contents.result.headline)


@pytest.mark.parametrize(
    "text", ["short", "word " * 45, "a clause (with; brackets); " * 50, "x" * 5000, "a\nb\n" * 30], ids=len
)
def test_a_long_result_names_each_problem_and_the_details_have_the_rest(tmp_path, monkeypatch, text):
    checks = [Check(f"check {n}", "invalid", f"fault {n}: {text}.", not_checked=(f"part {n}.",)) for n in range(30)]
    contents = killed(tmp_path, *checks)
    contents.faults *= 40
    contents.problems = [f"{text} {n}" for n in range(9)]
    contents.facts = {"load": {"errors": [{"operation": "/", "error": text + "!" * n, "count": 1} for n in range(30)]}}
    short = printed(contents)
    assert all(f"fault {n}: " in short for n in range(30))
    assert len(answers_in(short)["next"].splitlines()) == len(summary_of(contents).next_steps) > 1
    assert max(map(len, short.splitlines()[:-1])) <= WIDTH  # the last has the path of the report, which is not cut
    assert answers_in(short)["verdict"].endswith(".")
    monkeypatch.setenv(DETAILS_VARIABLE, "1")
    full = printed(contents)
    assert all(f"fault {n}: " in full and f"part {n}." in full for n in range(30))


def test_a_long_line_keeps_each_clause(tmp_path):
    clauses = [f"clause {n} quotes {'x' * 40 * n} until its end {n}." for n in range(20)]
    text = "; ".join(clauses)
    summary = summary_of(killed(tmp_path)).reworded(lambda _: text)
    answers = answers_in("\n".join(line for _, line in summary_lines(summary, "report.html")))
    for label in LABELS[:-1]:
        assert all(f"clause {n} " in answers[label] and f" end {n}." in answers[label] for n in range(20))


@pytest.mark.parametrize(("verdict", "is_named"), [("valid", True), ("invalid", False)])
def test_a_pass_names_what_it_does_not_cover(tmp_path, verdict, is_named):
    contents = killed(tmp_path, Check("plugin", verdict, "so it is", not_checked=("the order", "duplicates")))
    assert (("unchecked", "the order; duplicates") in summary_of(contents).remarks) == is_named


@pytest.mark.parametrize(
    ("load", "is_mentioned"),
    [
        ({}, False),
        ({"hub_lag_p99_s": None}, False),
        ({"hub_lag_p99_s": 0.9}, True),
        ({"lagged_seconds": list(range(100, 110))}, True),
        ({"generator_throttled_share": 0.2}, True),
        ({"rate": "10", "dropped": 5}, True),
        ({"lost_workers": ["a"]}, False),
    ],
)
def test_the_generator_is_mentioned_only_if_it_fell_short(tmp_path, load, is_mentioned):
    contents = killed(tmp_path, facts={"load": {"hub_lag_p99_s": 0.002, "generator_cpu_share": 0.1} | load})
    assert ("the load generator" in answers_in(printed(contents))["test"]) == is_mentioned


def places_in(value):
    for key in list(value) if isinstance(value, dict) else range(len(value)) if isinstance(value, list) else ():
        yield value, key
        yield from places_in(value[key])


@pytest.mark.extended
def test_any_value_of_a_verdict_may_be_damaged(invalid):
    contents = read_contents(invalid)
    for holder, key in list(places_in(contents.verdict)):
        original = holder[key]
        for wrong in (None, "x", [{}], float("inf")):
            holder[key] = wrong
            answers_in("\n".join(text for _, text in answer_lines(contents)))
            assert detail_lines(contents)
            assert render_junit(contents)
        holder[key] = original


@pytest.mark.parametrize(
    ("facts", "advice"),
    [
        ({}, "--threshold 'recovery < 7s'"),
        ({"thresholds": {"fail_ratio before faults": "< 1%"}}, "--threshold 'recovery < 7s'"),
        ({"thresholds": {"recovery": "< 5s"}}, "the failures did not fail the run"),
        ({"load": {"lagged_seconds": list(range(100, 110))}}, "generator"),
    ],
)
def test_a_pass_with_failures_or_a_busy_generator_has_a_next_step(tmp_path, facts, advice):
    assert advice in answers_in(printed(killed(tmp_path, facts=facts)))["next"]


@pytest.mark.parametrize(("tasks", "thinking", "is_noted"), [(3, 3, True), (4, 2, False), (3, 0, False)])
def test_a_think_time_that_outlasts_the_run_is_noted(tmp_path, tasks, thinking, is_noted):
    contents = killed(tmp_path)
    account = {"started": 3, "tasks": {"read": tasks}, "in_first_think_time": thinking}
    contents.latency.evidence.load.add({"Reader": account})
    summary = summary_of(contents)
    assert any("Reader" in remark.text for remark in summary.remarks) == is_noted
    assert ("wait_time" in summary.next_steps[0]) == is_noted


@pytest.mark.parametrize("limits", [{}, {"fail_ratio": "< 0.01%"}])
def test_failures_without_a_fault_lead_to_repeated_tries(tmp_path, limits):
    case = Session(faults=()).at(CALL, range(25)).at(CALL, [9], FAILED, count=1).case(**limits)
    contents = Contents(RunDirectory(tmp_path), latency=case.latency)
    contents.use_verdict(verdict_of(case))
    (command,) = re.findall("`(.*?)`", summary_of(contents).next_steps[0])
    assert command.startswith("swarmproof try LOCUSTFILE --repeat ")


@pytest.mark.parametrize("kinds", [[DROPPED_CONNECTION], [DROPPED_CONNECTION, FAILED_REQUESTS]])
def test_drops_are_not_to_be_tolerated_beside_unexplained_failures(tmp_path, kinds):
    decision = decide(Finding.of(kind, NOTED, kind) for kind in kinds)
    assert ("--tolerate drops" in suggestion(killed(tmp_path), decision)) == (FAILED_REQUESTS not in kinds)


@pytest.mark.parametrize(
    ("facts", "is_named"),
    [
        ({"compared": ["GET /"]}, True),
        ({}, False),
        ({"compared": ["GET /never-answered"]}, False),
        *(({"compared": ["GET /"], fact: ["GET /"]}, False) for fact in ("unchecked", "one_way", "heard")),
    ],
)
def test_checks_of_ids_and_payloads_are_named_only_if_they_were_made(tmp_path, facts, is_named):
    contents = killed(tmp_path)
    contents.latency.evidence.add(facts)
    assert ("payloads" in printed(contents)) == is_named


def test_only_a_linearizable_store_is_called_a_single_copy(valid, invalid):
    assert ["single copy of" in summary_of(read_contents(run)).reason for run in (valid, invalid)] == [True, False]


def test_failures_before_the_recovery_deadline_are_not_said_to_be_counted():
    session = Session().at(CALL, range(25)).at(CALL, [2, 6, 9], FAILED, count=1)
    (found,) = failed_requests(session.case())
    assert (found.text.split()[0], "recovery" in found.text) == ("1", True)


def test_a_mark_without_a_length_has_no_share_of_failures_afterwards(tmp_path):
    contents = killed(tmp_path, during=lambda _: (MS, FAILED))
    contents.faults[0].is_mark, contents.faults[0].healed_ns = True, contents.faults[0].requested_ns
    assert clients_text(contents, Value.YES).endswith("GET / failed 40 times during or after the fault")
