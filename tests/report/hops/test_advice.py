"""The state of the named service, and the next step that follows from the line `waiting`."""

from dataclasses import replace

import pytest

from swarmproof.judge.assessment import Assessment
from swarmproof.judge.finding import Finding
from swarmproof.judge.kinds import LASTING_SLOWDOWN, OPEN_SLOWDOWN
from swarmproof.judge.public_check import as_check
from swarmproof.judge.verdict import INVALID, UNKNOWN, Verdict
from swarmproof.records.hops import HopRow
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.resources import CpuDemand, Reading, Sample, append_samples
from swarmproof.records.store_activity import DISK, LOCK, RUNNING, WAL, StoreActivity
from swarmproof.report.causes.search import causes_of
from swarmproof.report.hops.advice import advice_for
from swarmproof.report.hops.instances import UnevenService
from swarmproof.report.hops.state import CpuLimitKind, CpuUse, active_queries, cpu_near_limit
from swarmproof.report.hops.waiting import MultipliedCalls, OnwardCalls, TracingObstacle, WaitingPlace
from swarmproof.report.junit import render_junit
from swarmproof.report.markdown import run_markdown
from swarmproof.report.summary import summary_of
from swarmproof.report.topics.waiting import waiting_of, waiting_text
from tests.report.cases.summaries import killed
from tests.report.hops.run_contents import contents_of
from tests.report.hops.sketches import S, calls, hop, record_of

IDLE = CpuDemand(allowed=4, quota=0, busy=0.3, busiest_process=0.1, busiest_thread=0.1, runnable=0.1)
ONE_THREAD = IDLE._replace(busy=1.4, busiest_process=1.3, busiest_thread=0.98, runnable=1.3)
QUEUED = calls(20, 1, unread=18)


def samples(cores, demand, seconds=range(10)):
    return [Sample(at_s * S, (at_s + 1) * S, {"app": Reading(cores, demand=demand)}) for at_s in seconds]


@pytest.mark.parametrize(
    ("cores", "demand", "limit"),
    [
        (0.1, IDLE, None),
        (0.1, IDLE._replace(busy=4, runnable=0.3), None),
        (0.4, IDLE._replace(busy=4, runnable=1), CpuLimitKind.MACHINE),
        (2.5, IDLE._replace(busy=3.9), CpuLimitKind.MACHINE),
        (2.5, IDLE._replace(busy=2.8, busiest_process=2.5, busiest_thread=0.4, runnable=2.6), None),
        (3.8, IDLE._replace(busy=4), CpuLimitKind.CORES),
        (0.49, IDLE._replace(quota=0.5), CpuLimitKind.QUOTA),
        (0.2, IDLE._replace(quota=0.5), None),
        (1.3, ONE_THREAD, CpuLimitKind.THREAD),
        (1.0, IDLE._replace(busiest_process=1.0), CpuLimitKind.PROCESS),
        (1.0, None, None),
    ],
)
def test_the_limit_is_the_one_that_applies(cores, demand, limit):
    use = cpu_near_limit(samples(cores, demand), [HopRow(0, 10 * S)], ["app"])
    assert (use and use.limit) == limit
    assert use is None or f"{cores:.0%}" in waiting_text(WaitingPlace([hop("load>app")], QUEUED, cpu=use))


def test_only_the_seconds_and_the_service_of_the_line_count():
    recorded = samples(1.3, ONE_THREAD, range(5)) + samples(0.1, IDLE, range(5, 10))
    assert cpu_near_limit(recorded, [HopRow(0, 5 * S)], ["app"]).cores == pytest.approx(1.3)
    assert cpu_near_limit(recorded, [HopRow(5 * S, 10 * S)], ["app"]) is None
    assert cpu_near_limit(recorded, [HopRow(0, 5 * S)], ["db"]) is None


def test_one_moment_with_locks_does_not_outweigh_the_other_seconds():
    activities = [StoreActivity(active={WAL: 4})] * 3 + [StoreActivity(lock_waits={"orders": 8})]
    rows = [HopRow.from_json(HopRow(0, S, stores={"db": activity}).to_json()) for activity in activities]
    assert list(active_queries(rows, "db").items()) == [(WAL, 3), (LOCK, 2)]


POOL = OnwardCalls(hop("app>db"), calls(20, 0.1), constant=2)
HUNG = replace(QUEUED, replies_per_s=0)
BEHIND_UNIX = {hop("load>nginx"): calls(20, 1), hop("nginx>app"): replace(HUNG, uncounted=20)}
BUSY = CpuUse(CpuLimitKind.THREAD, "app", 1.3, ONE_THREAD)
TOPICS = ("workers", "CPU", "pool", "retries", "locks", "write-ahead", "indexes", "IPC:SyncRep", "app2")


@pytest.mark.parametrize(
    ("facts", "topics"),
    [
        ({}, []),
        ({"figures": QUEUED}, ["workers"]),
        ({"figures": calls(20, 1, unread=1)}, []),
        ({"figures": QUEUED, "rows": [HopRow(0, S, {hop("load>app"): one}) for one in (QUEUED, HUNG, HUNG)]}, []),
        ({"figures": QUEUED, "path": list(BEHIND_UNIX), "rows": [HopRow(0, S, BEHIND_UNIX)]}, ["workers"]),
        ({"figures": QUEUED, "obstacle": TracingObstacle.MULTIPLEXED}, []),
        ({"figures": QUEUED, "cpu": BUSY}, ["CPU"]),
        ({"figures": QUEUED, "cpu": BUSY._replace(limit=CpuLimitKind.MACHINE)}, ["workers", "CPU"]),
        ({"onward": POOL}, ["pool"]),
        ({"onward": POOL, "figures": QUEUED}, ["workers"]),
        ({"onward": POOL, "figures": calls(20, 1, unread=10)}, ["pool"]),
        ({"multiplied": MultipliedCalls(hop("nginx>app"), 60, 20, 1), "figures": QUEUED}, ["workers", "retries"]),
        ({"active": {LOCK: 18, RUNNING: 1}, "onward": POOL}, ["locks"]),
        ({"active": {WAL: 18}}, ["write-ahead"]),
        ({"active": {DISK: 18}}, ["indexes"]),
        ({"active": {RUNNING: 18}, "cpu": BUSY}, ["indexes"]),
        ({"active": {"IPC:SyncRep": 18}}, ["IPC:SyncRep"]),
        ({"active": {LOCK: 1}}, []),
        ({"uneven": [UnevenService("app", ["app2"], ["app1"], 0.98, 0.5, is_partial=False)]}, ["app2"]),
    ],
)
def test_the_advice_rests_on_the_deepest_fact(facts, topics):
    advice = advice_for(replace(WaitingPlace([hop("load>app")], calls(20, 1)), **facts))
    assert ([topic for topic in TOPICS if topic in advice], bool(advice)) == (topics, bool(topics))


@pytest.mark.parametrize(("kind", "effect"), [(LASTING_SLOWDOWN, INVALID), (OPEN_SLOWDOWN, UNKNOWN)])
def test_the_advice_replaces_the_log_and_keeps_how_to_decide(tmp_path, kind, effect):
    contents = killed(tmp_path)
    contents.hops = record_of({"load>app": calls(20, 0.01)}, *[{"load>app": QUEUED}] * 2)
    slow = Finding.of(kind, effect, "slow", "see in the server's log why; run longer")
    contents.use_verdict(Verdict([as_check(Assessment("liveness", [slow]))]))
    step = f"{advice_for(causes_of(contents).waiting)}; run longer"
    assert "workers" in step
    assert summary_of(contents).next_steps == (step,)
    for text in render_junit(contents), run_markdown(contents):
        assert advice_for(waiting_of(contents)) in text
    assert summary_of(contents).waiting in run_markdown(contents)


def test_a_missed_limit_gets_the_cpu_of_the_stored_samples(tmp_path):
    contents = contents_of(tmp_path, {"fail_ratio": "< 1%", "p95": "< 500ms"}, hops=["load>app"], failures=1)
    contents.facts["targets"] = [{"name": "app", "members": [{"name": "app"}]}]
    before, readings = summary_of(contents), {"app": Reading(1.3, demand=ONE_THREAD)}
    append_samples(contents.run, [Sample(row.begin_ns, row.end_ns, readings) for row in contents.hops.rows])
    contents.causes = None
    after = summary_of(contents)
    assert ("130%" in before.waiting, "130%" in after.waiting) == (False, True)
    assert after.next_steps == (*before.next_steps, advice_for(waiting_of(contents)))


def test_the_advice_is_for_the_first_of_several_missed_limits(tmp_path):
    contents = contents_of(tmp_path, {"p95": "< 500ms", "p50": "< 400ms"}, hops=["load>app"])
    for row in contents.hops.rows:
        row.hops[hop("load>app")] = QUEUED
    contents.causes = None
    assert summary_of(contents).next_steps == (advice_for(waiting_of(contents)),)


@pytest.mark.parametrize(("kind", "is_advised"), [("pause", False), ("spike", True)])
def test_a_queue_that_the_plans_own_pause_causes_needs_no_more_workers(tmp_path, kind, is_advised):
    contents = contents_of(tmp_path, {"p95": "< 500ms"}, hops=["load>app"])
    rows = contents.hops.rows
    for row in rows:
        row.hops[hop("load>app")] = QUEUED
    times = {"requested_ns": rows[1].begin_ns, "effect_ns": rows[1].begin_ns, "healed_ns": rows[-1].begin_ns}
    contents.faults = [FaultRecord(1, kind, "app", "app", took_effect=True, **times)]
    assert waiting_of(contents).service == "app"
    assert bool(advice_for(waiting_of(contents))) == is_advised
