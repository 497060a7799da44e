"""The default console groups, shortens and folds, and says what it left out."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from swarmproof.core.details import DETAILS_VARIABLE
from swarmproof.core.network.addresses import Host
from swarmproof.judge.answers import Value
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.finding import Finding
from swarmproof.judge.public_check import as_check
from swarmproof.judge.verdict import Verdict
from swarmproof.load.startup.script_output import MARK, ScriptOutput
from swarmproof.records.histories.writers import Writer
from swarmproof.records.measurements.evidence import Evidence
from swarmproof.records.measurements.latency import FAILED, OK, LatencyRecorder
from swarmproof.records.run.existing_clusters import REMOVE, ExistingCluster, write_clusters
from swarmproof.records.run.load_info import RequestError
from swarmproof.records.run.service_kinds import EXIT, FAILED_HARNESS
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.failures import failures_by_cause
from swarmproof.report.text.closing import WIDTH
from swarmproof.report.text.printer import Printer, targets_table
from swarmproof.report.topics.clients import clients_text
from swarmproof.report.topics.recovery import elections_text, recovery_text
from swarmproof.report.topics.table import MAX_ROWS
from swarmproof.supervisor.reads.read_back import print_preflight
from tests.report.cases.summaries import MS, S, killed, passed, printed
from tests.support.console import answers_in

pytestmark = pytest.mark.usefixtures("without_details")


def with_requests(contents, outcomes):
    recorder = LatencyRecorder()
    for name, outcome in outcomes.items():
        recorder.record(name, 101 * S, 101 * S, 101 * S + MS, outcome)
    contents.latency.add(recorder.take())
    return contents


@pytest.mark.parametrize(
    "text",
    [
        "HTTPError('{code} Server Error: Oops for url: {name}')",
        "LocustBadStatusCode('http://127.0.0.1:80/v1{name}?a=b', code={code})",
        "Max retries exceeded with url: /v1{name} (Caused by {code})",
        "{name} returned {code}",
        "{code}: redirected to /login",
    ],
)
def test_failures_are_grouped_by_their_cause_alone(text):
    errors = [
        RequestError(type="GET", operation=name, error=text.format(name=name, code=code), count=code)
        for name in ("/", "/login", "/booking/4")
        for code in (500, 503)
    ]
    counts = [[failure.count for failure in group] for group in failures_by_cause(errors).values()]
    assert counts == [[503] * 3, [500] * 3]


def test_unnamed_urls_are_complete_only_in_the_details(tmp_path, monkeypatch):
    assert "name=" not in printed(killed(tmp_path))
    names = [f"GET /tiles?{'a=b&' * 50}row={row}" for row in range(100)]
    contents = with_requests(killed(tmp_path), dict.fromkeys(names, OK) | {names[-1]: FAILED})
    contents.use_verdict(Verdict([passed("liveness", recovery={"after_s": 4, "too_rare": names})]))
    short = printed(contents)
    assert short.count("\nGET ") == MAX_ROWS
    assert max(map(len, short.splitlines()[:-1])) <= WIDTH  # the last has the path of the report, which is not cut
    assert all(part in short for part in ("row=99 ", "71 more names", "name="))
    assert "more characters" not in answers_in(short)["recovery"]
    monkeypatch.setenv(DETAILS_VARIABLE, "1")
    assert printed(contents).count(f"\n{names[0][:-1]}") == len(names)


def test_urls_that_each_failed_once_do_not_displace_a_busy_name(tmp_path):
    contents = killed(tmp_path)
    (busy,) = contents.latency.operations()
    contents = with_requests(contents, {f"GET /missing/{number}": FAILED for number in range(100)})
    assert f"\n{busy} " in printed(contents)


@pytest.mark.parametrize(("status", "is_rejected"), [(200, True), (500, False)])
def test_a_reply_that_the_script_rejected_is_not_called_right(tmp_path, status, is_rejected):
    contents, evidence = with_requests(killed(tmp_path), {"GET /account": FAILED}), Evidence()
    evidence.note_failed_status("GET /account", status)
    contents.latency.evidence.add(evidence.take())
    text = clients_text(contents, Value.YES)
    assert ("2xx" in text, "no reply was wrong" in text) == (is_rejected, not is_rejected)


def test_a_recovery_names_the_requests_that_it_does_not_cover(tmp_path):
    contents = killed(tmp_path)
    assert recovery_text(contents).startswith("requests worked again within 4.01 s")
    contents.use_verdict(Verdict([passed("liveness", recovery={"after_s": 4, "too_rare": ["POST /login"]})]))
    assert ": POST /login)" in recovery_text(contents)


def test_the_requests_bound_is_not_given_as_exact_beside_the_users_range(tmp_path):
    contents = killed(tmp_path)
    users = {"fault": 1, "present": 20, "affected": 20, "served_again": 20, "at_least_s": 8.38, "after_s": 9.55}
    recovery = {"at_least_s": 8.38, "after_s": 9.29, "users": [users]}
    contents.use_verdict(Verdict([passed("liveness", recovery=recovery)]))
    assert "within 9.29 s" in recovery_text(contents)


def test_counts_say_that_they_omit_the_warm_up(tmp_path):
    contents = killed(tmp_path)
    assert "warm-up" not in printed(contents)
    contents.with_warm_up = with_requests(killed(tmp_path), {"a": OK, "b": OK}).latency
    assert "2 requests in the warm-up" in printed(contents)
    assert "warm-up" in answers_in(printed(contents))["clients"]


@pytest.mark.parametrize(("kind", "start"), [(EXIT, "SERVICE DIED   db died"), (FAILED_HARNESS, "HARNESS ERROR")])
def test_a_crash_of_a_service_is_not_blamed_on_the_harness(tmp_path, kind, start):
    contents = killed(tmp_path, facts={"targets": [{"members": [{"name": "db"}, {"name": "web"}]}]})
    for name in ("db", "web"):
        (tmp_path / "nodes" / name).mkdir(parents=True)
        (tmp_path / "nodes" / name / "log").write_text("started")
    exited = as_check(Assessment("services", [Finding.of(kind, "unknown", "gone", subject="db")]))
    contents.use_verdict(Verdict([exited], harness_problems=["gone"], harness_kinds={"gone": kind}))
    answers = answers_in(printed(contents))
    assert answers["verdict"].startswith(start)
    assert ("nodes/db/log" in answers["next"]) == (kind == EXIT)
    assert (contents.result.exit_code, contents.result.headline) == (3, "HARNESS ERROR")


def test_repeated_log_lines_are_folded_and_a_printed_table_is_not(tmp_path):
    log, shown, table = tmp_path / "log", [], [f"{MARK}{text}" for text in ("---", "a", "---", "", "")]
    logged = [f"{MARK}[2026-01-01 10:00:00,{n:03}] vm/ERROR/root: user {n % 2}" for n in range(40)]
    log.write_text("\n".join([*logged, *table, ""]))
    ScriptOutput([log], shown.append).show_new()
    lines = shown[0].split("\n")
    assert str(log) in lines.pop(2)
    assert lines == [*logged[:2], *(f"{line} (10 times so far)" for line in logged[18:20]), *table]


def test_printed_lines_that_alternate_are_folded_too(tmp_path):
    log, shown = tmp_path / "log", []
    log.write_text(f"{MARK}update failed\n{MARK}delete failed\n" * 500)
    ScriptOutput([log], shown.append).show_new()
    assert shown[0].count("update failed") == 11


@pytest.mark.parametrize(("role", "columns"), [("", ["name"]), ("leader", ["name", "role"])])
def test_the_table_of_targets_has_no_empty_column(role, columns):
    table = targets_table([{"name": "n1", "role": role, "term": None}, {"name": "n2"}])
    assert [column.header for column in table.columns] == columns


@pytest.mark.parametrize(("port", "warns"), [(2379, False), (2380, True)])
def test_the_preflight_warns_only_of_a_cluster_that_the_plan_did_not_start(tmp_path, capsys, port, warns):
    run, writer = RunDirectory(tmp_path), Writer("Users", Host("etcd", [("127.0.0.1", port)], ""), built_in=False)
    write_clusters(run, [ExistingCluster(writer, "", "0123abcd", REMOVE, warnings=["quota"])])
    started = SimpleNamespace(address="etcd://127.0.0.1:2379", members=[SimpleNamespace(name="n1", port=2379)])
    print_preflight(run, Printer(), [started])
    assert ("quota" in capsys.readouterr().err) == warns


def test_only_kills_of_the_leader_count_as_elections(tmp_path):
    contents = killed(tmp_path)
    assert not elections_text(contents)
    kill = replace(contents.faults[0], before={"leader": "n1"}, after={"leader": "n2"})
    contents.faults = [
        replace(kill, chosen_names=[victim], figures={"new_leader_s": time_s})
        for victim, time_s in (("n1", 0.61), ("n3", 9.0), ("n1", 0.44))
    ]
    assert "killed twice, and a new one was elected within 0.61 s" in printed(contents)
