"""A fault explains only what it can reach. Each class has its own reference server; the kill at 10 s ends at 12 s."""

from swarmproof.judge.case import Case
from swarmproof.judge.checks.accounting import Accounting
from swarmproof.judge.checks.availability.recovery_time import recoveries_of, recovery_of
from swarmproof.judge.checks.observations import failed_requests
from swarmproof.judge.history import read_history
from swarmproof.judge.kinds import LASTING_OUTAGE, NO_RECOVERY, OUTAGE
from swarmproof.judge.outages.ending import awaited
from swarmproof.records.examples.exchange import Exchange
from swarmproof.records.examples.stored import Example
from swarmproof.records.measurements.latency import FAILED, OK, LatencyRecorder, LatencyStore
from swarmproof.records.run.observations import Observation
from swarmproof.records.run.service_kinds import RESTART
from swarmproof.report.changes.table import change_table
from swarmproof.report.topics.examples import within_reach
from tests.judge.outages.results.cases import NEVER, Sent, fault, ns, unexplained
from tests.judge.outages.simulator.world import checked

KV, RPC = "kv get", "rpc add"
PORTS = {"kv": 1, "rpc": 2, "idle": 3}
ELECTION = Sent(KV, fails=(10, 11), per_s=20)


def run(*requests, faults=None, is_standalone=True):
    recorder, store = LatencyRecorder(), LatencyStore(None, ns(0), ns(30))
    for sent in requests:
        server = sent.name.partition(" ")[0]
        account = store.evidence.load.classes[server.upper()]
        account.addresses = {f"127.0.0.1:{PORTS[server]}"}
        for at_s, fails in sent.attempts(30):
            recorder.record(sent.name, ns(at_s), ns(at_s), ns(at_s + 0.01), FAILED if fails else OK, server.upper())
            account.count_request(sent.name, FAILED if fails else OK)
    store.add(recorder.take())
    targets = [
        {"name": name, "address": f"tcp://127.0.0.1:{port}", "protocol": name, "members": [{"name": name}]}
        | {"is_standalone": is_standalone}
        for name, port in PORTS.items()
    ]
    facts = {"targets": targets, "load": {"start_ns": ns(0), "end_ns": ns(30), "users": 5}}
    return Case(read_history(()), faults=faults or [fault(target="kv")], latency=store, facts=facts)


def rpc(begin_s=0, end_s=0):
    return Sent(RPC, fails=(begin_s, end_s), per_s=20)


def test_healthy_servers_beside_the_victim_leave_nothing_to_report():
    case = run(ELECTION, rpc())
    assert (checked(case).verdict, unexplained(checked(case))) == ("valid", set())
    assert not any(failed_requests(case))
    assert awaited(case.outages.requests, case.faults) is None


def test_an_outage_of_another_server_is_one_without_a_fault():
    case = run(ELECTION, rpc(13, 17))
    assert recoveries_of(case)[0].after_s < 1.1
    assert [outage.name for outage in case.unplanned_outages] == [RPC]
    assert 4 <= recovery_of(case).seconds < 4.2
    assert unexplained(checked(case)) == {(OUTAGE, RPC)}
    assert [found.text.partition(" ")[0] for found in failed_requests(case)] == ["80"]
    rows = change_table(case.latency, case.faults, reach=case.reach).rows
    assert [(row.name, bool(row.changes)) for row in rows] == [(KV, True), (RPC, False)]


def test_between_services_of_the_user_the_fault_explains_the_same_outage():
    case = run(ELECTION, rpc(13, 17), is_standalone=False)
    assert recoveries_of(case)[0].after_s >= 7
    assert not any([*case.unplanned_outages, *unexplained(checked(case)), *failed_requests(case)])


def test_a_server_that_stays_down_did_not_miss_the_deadline_of_another():
    assert unexplained(checked(run(ELECTION, rpc(11, NEVER)))) == {(LASTING_OUTAGE, RPC)}


def test_each_of_two_overlapping_faults_has_its_own_recovery():
    faults = [fault(9, 14, target="rpc"), fault(target="kv")]
    first, second = recoveries_of(run(ELECTION, rpc(9, 14), faults=faults))
    assert (round(first.after_s), round(second.after_s)) == (5, 1)
    assert unexplained(checked(run(ELECTION, rpc(9, NEVER), faults=faults))) == {(NO_RECOVERY, RPC)}


def test_a_fault_on_a_server_without_users_fails_nothing_and_excuses_nothing():
    faults = [fault(target="idle")]
    assert checked(run(Sent(KV), faults=faults)).verdict == "valid"
    assert unexplained(checked(run(rpc(10, 14), faults=faults))) == {(OUTAGE, RPC)}


def test_a_kill_does_not_explain_the_restart_of_another_server():
    accounting = Accounting(run(ELECTION, rpc()))
    assert accounting.fault_behind(Observation(RESTART, "kv", "", ns(11)))
    assert not accounting.fault_behind(Observation(RESTART, "rpc", "", ns(11)))


def test_an_example_names_no_fault_and_no_log_of_another_server():
    case = run(ELECTION, rpc(10, 14))
    examples = [Example(name, ns(at_s), Exchange(name), fault="kill kv") for at_s, name in ((10, KV), (11, RPC))]
    logs = {example.at_ns: {"kv": [], "rpc": []} for example in examples}
    shown, its_logs = within_reach(examples, logs, case.reach, case.faults)
    assert [(example.fault, list(its_logs[example.at_ns])) for example in shown] == [("kill kv", ["kv"]), ("", ["rpc"])]
