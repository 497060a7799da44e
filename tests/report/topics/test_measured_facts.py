"""The lines `clients`, `lost` and `recovery` state what was measured, and nothing that misleads beside it."""

import re
from dataclasses import replace

import pytest

from swarmproof.core.units import NS_PER_MS as MS
from swarmproof.core.units import NS_PER_S as S
from swarmproof.judge.answers import Value
from swarmproof.judge.checks.availability.fault_words import end_in_words
from swarmproof.judge.outages.detection import Impact
from swarmproof.judge.verdict import Check, Verdict
from swarmproof.records.measurements.latency import FAILED, OK, LatencyRecorder
from swarmproof.records.run.deploys import MIGRATION, Deploy, Phase
from swarmproof.records.run.faults import FaultRecord
from swarmproof.report.topics.clients import clients_text
from swarmproof.report.topics.losses import losses_by_check
from swarmproof.report.topics.recovery import recovery_text
from tests.report.cases.summaries import killed, passed


def test_a_migration_is_timed_apart_from_the_restart(tmp_path):
    contents = killed(tmp_path)
    deploy = Deploy("server", phases=[Phase(MIGRATION, 110_500 * MS, 114_000 * MS, is_complete=True)])
    contents.faults = [replace(contents.faults[0], kind="restart", deploy=deploy)]
    assert re.search(r"4\.01 s.*migration\D+3\.50 s.*restart\D+0\.50 s", recovery_text(contents))


def test_the_longest_time_includes_requests_that_ended_after_the_fault(tmp_path):
    contents, recorder = killed(tmp_path, during=lambda _: (64 * MS, OK)), LatencyRecorder()
    recorder.record("GET /", 116 * S, 116 * S, 119 * S, FAILED)
    contents.latency.add(recorder.take())
    assert "3.00 s" in clients_text(contents, Value.YES)


@pytest.mark.parametrize(
    ("load", "unserved", "is_counted"), [({}, 0, True), ({"rate": "5"}, 0, False), ({"rate": "5"}, 1, True)]
)
def test_the_users_of_a_rate_are_counted_only_if_some_did_not_recover(tmp_path, load, unserved, is_counted):
    contents = killed(tmp_path, facts={"load": load})
    users = {"fault": 1, "present": 150, "affected": 1, "unserved": unserved, "interruptions": ["wait"]}
    contents.use_verdict(Verdict([passed("liveness", recovery={"after_s": 4, "users": [users]})]))
    assert ("1 of 150 users had long waits" in recovery_text(contents)) == is_counted


def test_a_ledger_without_a_loss_says_what_was_wrong(tmp_path):
    evidence = {"ledger": "notes", "acknowledged": 73, "acknowledged_writes": 73, "lost": 0, "refused_present": 4}
    contents = killed(tmp_path, Check("ledger notes", "invalid", "", evidence))
    assert re.search("0 of 73.* 4 refused", losses_by_check(contents, [])["ledger notes"])


@pytest.mark.parametrize(
    ("kind", "healed_s", "words"),
    [("kill", 12, "the restart of db"), ("pause", 12, "the pause of db ended"), ("kill", 15, "the faults ended")],
)
def test_a_deadline_counts_from_the_end_of_the_last_active_fault(kind, healed_s, words):
    assert end_in_words(Impact(FaultRecord(1, kind, "db", healed_ns=12 * S), 10, 30, healed_s)) == words


@pytest.mark.parametrize(("outcome", "is_total"), [(FAILED, True), (OK, False)])
def test_timeouts_that_outlast_a_fault_do_not_count_as_successes(tmp_path, outcome, is_total):
    """Only the requests that were in flight at the end of the fault have `outcome`."""
    contents = killed(tmp_path, during=lambda at_ns: (2 * S, outcome if at_ns >= 112.5 * S else FAILED))
    assert (contents.changes.rows[0].phases["during"].undiluted_error_ratio == 1) == is_total


@pytest.mark.parametrize(("slow", "ending"), [(2, "p99 500 ms (without 38 requests"), (0, "p99 64.0 ms")])
def test_a_time_that_differs_from_the_table_says_what_it_leaves_out(tmp_path, slow, ending):
    contents = killed(
        tmp_path, during=lambda at_ns: (500 * MS, OK) if at_ns < (110.45 + slow / 10) * S else (MS, FAILED)
    )
    contents.faults = []
    assert clients_text(contents, Value.YES).removesuffix(" that did not succeed)").endswith(ending)
