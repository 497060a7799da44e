"""Synthetic deploys: the rollout lasts from 4 s to 5 s, and the rollback from 12 s to 13 s."""

import pytest

from swarmproof.judge import judge
from swarmproof.records.measurements.latency import FAILED, OK, LatencyLog
from swarmproof.records.measurements.latency_recorder import LatencyRecorder
from swarmproof.records.run.deploys import MIGRATION, ROLLBACK, ROLLOUT, Deploy, InstanceRun, Phase
from swarmproof.records.run.observations import Observation, append_observation
from swarmproof.records.run.service_kinds import BROKEN_VERSION, EXIT, RESTART, UNHEALTHY
from swarmproof.records.run.traffic import LOAD, UNIDENTIFIED, Burst, Flow, Listener, Traffic, write_traffic
from swarmproof.report.reading import read_contents
from swarmproof.report.topics.deploys import side_by_side_bands
from tests.judge.checks.cases.deploys import START, a_fault, at
from tests.judge.synthetic import MS, write_run

LOAD_S = 26


def canary(names=("app2", "app2", "app2"), *, rolls_back=True):
    phases = [Phase(ROLLOUT, at(4), at(5), True)]
    runs = [InstanceRun("app1", False, at(4)), InstanceRun(names[0], False, at(4), at(4.5), at(4))]
    if rolls_back:
        phases.append(Phase(ROLLBACK, at(12), at(13), True))
        runs += [InstanceRun(names[1], True, at(5), at(12.8), at(12)), InstanceRun(names[2], False, at(13))]
    else:
        runs.append(InstanceRun(names[1], True, at(5)))
    deploy = Deploy("app", ["env"], phases, runs)
    return a_fault("rolling-restart", "app2", 4, 13 if rolls_back else 5, 1, deploy=deploy)


def a_run(root, *faults, hangs=(), fails=()):
    """Two users send one request name each. `GET /b` hangs or fails in the given periods."""
    targets = [{"name": "app", "kind": "command", "members": [{"name": "app1"}, {"name": "app2"}]}]
    load = {"users": 2, "start_ns": START, "end_ns": at(LOAD_S)}
    facts = {"targets": targets, "load": load, "end_ns": at(LOAD_S)}
    run = write_run(root, [], faults=list(faults), start_ns=START, facts=facts)
    recorder = LatencyRecorder()
    for name, waits, failures in (("GET /", (), ()), ("GET /b", hangs, fails)):
        now = START
        while now < at(LOAD_S):
            end = next((at(to_s) for from_s, to_s in waits if at(from_s) <= now < at(to_s)), now + 5 * MS)
            has_failed = any(at(from_s) <= now < at(to_s) for from_s, to_s in failures)
            recorder.record(name, now, now, end, FAILED if has_failed else OK)
            now = end + 100 * MS
    log = LatencyLog(run.latency_dir / "worker-2.msgpack", "worker-2")
    log.append(recorder.take())
    log.close()
    return run


@pytest.mark.parametrize(
    ("kind", "subject", "from_s", "others", "verdict"),
    [
        (RESTART, "app2", 7, [], "unknown"),
        (UNHEALTHY, "app2", 7, [], "unknown"),
        (UNHEALTHY, "app2", 4.2, [], "valid"),  # the old version drains
        (UNHEALTHY, "app2", 12.2, [], "valid"),  # the new version drains
        (RESTART, "app1", 7, [], "valid"),
        (RESTART, "worker", 7, [], "valid"),
        (RESTART, "app2", 7, [a_fault("kill", "db", 6, 8)], "valid"),
        (RESTART, "app2", 7, [a_fault("kill", "db", 9, 10)], "unknown"),
    ],
)
def test_a_deploy_does_not_explain_the_failure_of_its_version(tmp_path, *, kind, subject, from_s, others, verdict):
    run = a_run(tmp_path, canary(), *others)
    append_observation(run, Observation(kind, subject, f"{subject} had trouble", at(from_s), at(13)))
    assert judge(run).check("services").verdict == verdict


@pytest.mark.parametrize(
    ("pod", "from_s", "verdict"), [("app-b", 7, "unknown"), ("app-x", 4.7, "unknown"), ("app-a", 4.2, "valid")]
)
def test_the_version_of_a_pod_is_found_by_its_name(tmp_path, pod, from_s, verdict):
    run = a_run(tmp_path, canary(("app-a", "app-b", "app-c")))
    append_observation(run, Observation(RESTART, "app", "app (container app-a) ended", at(from_s), at(8), pod=pod))
    assert judge(run).check("services").verdict == verdict


def test_the_versions_run_side_by_side_only_until_an_exit(tmp_path):
    run = a_run(tmp_path, canary(rolls_back=False))
    assert side_by_side_bands(read_contents(run)) == [[5, LOAD_S]]
    append_observation(run, Observation(EXIT, "app2", "app2 died", at(8)))
    assert side_by_side_bands(read_contents(run)) == [[5, 8]]


@pytest.mark.parametrize(
    ("trouble", "others", "verdict"),
    [
        ({}, [], "valid"),
        ({"hangs": [(5, 12.3)]}, [], "unknown"),
        ({"hangs": [(8, 12.3)]}, [], "unknown"),
        ({"fails": [(8, 12.3)]}, [], "unknown"),
        ({"hangs": [(5, 12.3)]}, [a_fault("command", "smoke", 7, 7.2)], "unknown"),
        ({"hangs": [(5, 9)]}, [], "valid"),
        ({"fails": [(4, 9.5), (12, 13)]}, [], "valid"),
        ({"fails": [(8, 14)]}, [a_fault("kill", "db", 8, 14)], "valid"),
    ],
)
def test_an_outage_that_only_the_rollback_ends_is_unknown(tmp_path, trouble, others, verdict):
    assert judge(a_run(tmp_path, canary(), *others, **trouble)).check("faults").verdict == verdict


@pytest.mark.further(keep=2)
@pytest.mark.parametrize(
    ("fails", "others", "verdict"),
    [
        ([(4.5, 12.5)], [], "invalid"),
        ([(4.5, 12.5)], [a_fault("kill", "db", 4.5, 12)], "unknown"),
        ([(1.5, 12.5)], [], "unknown"),  # it began before the deploy
        ([(4.5, 21)], [], "unknown"),  # the old version takes as long to warm up
    ],
)
def test_a_version_is_broken_if_nothing_else_explains_its_failures(tmp_path, fails, others, verdict):
    check = judge(a_run(tmp_path, canary(), *others, fails=fails)).check("faults")
    assert check.verdict == verdict
    assert [ruling.kind for ruling in check.rulings] == [BROKEN_VERSION] * (verdict == "invalid")


@pytest.mark.further
@pytest.mark.parametrize(("service", "verdict"), [("web", "unknown"), ("app2", "invalid")])
def test_a_version_is_not_blamed_while_another_service_restarts(tmp_path, service, verdict):
    run = a_run(tmp_path, canary(), fails=[(4.5, 12.5)])
    run.update_json("run.json", {"absences": [{"service": service, "down_ns": at(4.5), "has_exited": True}]})
    assert judge(run).check("faults").verdict == verdict


def with_traffic(run, times):
    """The users call app1. Somebody calls app2 and pay at these times."""
    members = [
        Listener(name, name.rstrip("12"), [f"127.0.0.1:{port}"]) for port, name in enumerate(("app1", "app2", "pay"), 1)
    ]
    flows = [Flow(LOAD, "127.0.0.1:1", [Burst(at(second + 0.5), 20, 1) for second in range(LOAD_S)])]
    flows += [Flow(UNIDENTIFIED, f"127.0.0.1:{port}", [Burst(at(one), 30, 30) for one in times]) for port in (2, 3)]
    write_traffic(run, Traffic(at(-1), at(LOAD_S), members, flows))
    return judge(run)


ONE_OFF = a_fault("command", "smoke", 7, 8)
LASTING = a_fault("command", "smoke", 7, 20, figures={"quiet_from_s": 1.0, "quiet_until_s": 12.0})
MIGRATING = a_fault("restart", "db", 7, 9, deploy=Deploy("db", [], [Phase(MIGRATION, at(7), at(8), True)]))


@pytest.mark.parametrize(
    ("fault", "times", "is_load"),
    [
        (ONE_OFF, [7.5, 8.1], False),
        (ONE_OFF, [7.5, 10], True),
        (LASTING, [7.5, 19.5], False),
        (LASTING, [10], True),
        (MIGRATING, [7.5], False),
        (MIGRATING, [10], True),
    ],
)
def test_the_traffic_of_a_command_is_not_load(tmp_path, fault, times, is_load):
    verdict = with_traffic(a_run(tmp_path, canary(rolls_back=False), fault), times)
    assert any("no traffic" in gap for gap in verdict.check("faults").evidence.get("gaps", ())) != is_load
    assert ("pay" in verdict.check("targets").evidence["reached"]) == is_load


def test_nothing_is_said_about_traffic_if_a_command_ran_throughout(tmp_path):
    verdict = with_traffic(a_run(tmp_path, canary(rolls_back=False), a_fault("command", "x", 0.5, LOAD_S)), [10])
    assert "pay" in verdict.check("targets").evidence["undecided"]
    assert any("whether the load used" in one for one in verdict.check("faults").not_checked)


def behind_a_proxy(root, caller, checks_from_s, *, load_s=(), address="127.0.0.1:3"):
    """The users call lb. It checks app2 every 2 s, and passes requests to it in these seconds."""
    run = a_run(root, canary(rolls_back=False))
    members = [Listener("lb", "lb", ["127.0.0.1:1"]), Listener("app1", "app", ["127.0.0.1:2"])]
    busy = [Burst(at(second + 0.5), 20, 1) for second in range(LOAD_S)]
    checks = [Burst(at(checks_from_s + second), 1, 1) for second in range(0, LOAD_S, 2)]
    flows = [Flow(LOAD, "127.0.0.1:1", busy), Flow(caller, "127.0.0.1:2", busy)]
    flows.append(Flow(caller, "127.0.0.1:3", sorted(checks + [busy[second] for second in load_s])))
    write_traffic(run, Traffic(at(-1), at(LOAD_S), [*members, Listener("app2", "app", [address])], flows))
    return judge(run)


@pytest.mark.parametrize("caller", [UNIDENTIFIED, "lb"])
@pytest.mark.parametrize("checks_from_s", [-0.5, 0.5])  # the second is missed before the load
@pytest.mark.parametrize(("load_s", "verdict"), [((), "unknown"), (range(4), "unknown"), (range(6, 12), "valid")])
def test_health_checks_are_not_the_load_of_a_new_version(tmp_path, caller, checks_from_s, load_s, verdict):
    found = behind_a_proxy(tmp_path, caller, checks_from_s, load_s=load_s)
    assert found.check("faults").verdict == verdict
    assert any("app2" in one for one in found.check("targets").not_checked) == (not load_s)


def test_the_load_of_a_new_version_is_seen_if_it_listens_on_all_addresses(tmp_path):
    found = behind_a_proxy(tmp_path, UNIDENTIFIED, -0.5, load_s=range(6, 12), address="[::]:3").check("faults")
    assert (found.verdict, found.not_checked) == ("valid", ())


def test_an_error_with_several_lines_becomes_one_sentence(tmp_path):
    fault = canary()
    fault.error = "app did not start\n    its log ends with:\n    bad config"
    assert "app did not start; its log ends with: bad config" in judge(a_run(tmp_path, fault)).check("faults").reason
