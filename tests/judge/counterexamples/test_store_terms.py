"""What a loss is called: in the store's own words, with the nodes, the reason and the setting that prevents it."""

from pathlib import Path
from typing import Any

import pytest

from swarmproof.core.network.addresses import Host
from swarmproof.judge.case import Case
from swarmproof.judge.counterexamples.losses import EMPTIED, NOT_REPLICATED, NOT_STORED, TAKEN_BACK, losses
from swarmproof.judge.counterexamples.store_terms import (
    explain_gone,
    explain_losses,
    explain_stale_reads,
    explain_transactions,
)
from swarmproof.judge.history import read_history
from swarmproof.records.histories.operations import Operation, OperationLog
from swarmproof.records.histories.writers import Writer, record_writer
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.leadership import Leader
from swarmproof.records.run_directory import RunDirectory
from tests.judge.build import append, get, put

S = 1_000_000_000
SETTING = "synchronous_standby_names = 'ANY 1 (n1,n2,n3)'"
PAGE = "https://store.example/replication"
TARGET = {
    "words": {"append": "INSERT", "get": "SELECT"},
    "advice": {
        "lost write": {"setting": SETTING, "page": PAGE},
        "stale read": {"setting": "synchronous_commit = remote_apply", "page": PAGE},
    },
}


def case(
    history: list[Operation],
    *leaders: tuple[float, str | None],
    fault: str = "kill",
    target: dict[str, Any] | None = None,
) -> Case:
    """A fault of n1 at 5 s; `leaders`: (second, name)."""
    struck = FaultRecord(1, fault, "leader", "n1", requested_ns=5 * S, effect_ns=5 * S, took_effect=True)
    terms = [Leader(int(at_s * S), "db", name, term) for term, (at_s, name) in enumerate(leaders, 1)]
    facts = {"targets": [TARGET if target is None else target]}
    return Case(read_history(history), faults=[struck], leaders=terms, facts=facts)


def finals(out: str, at: int = 20, nodes: int = 3) -> list[Operation]:
    return [get(out, at * S, at * S + 1, node=node, final=True) for node in range(1, nodes + 1)]


def told(case: Case) -> dict[str, str] | None:
    return explain_losses(case, losses(case))


def appends(*seconds: float, node: int = 1) -> list[Operation]:
    return [append(f"{at};", int(at * S), int(at * S) + 1, node=node) for at in seconds]


def test_best_effort_is_not_called_a_remedy() -> None:
    advice = {"lost write": {"setting": "WAIT 1", "page": PAGE, "best_effort": True}}
    history = [*appends(1, 4.8), *finals("1;")]
    said = told(case(history, (0, "n1"), (5.7, "n2"), target={"advice": advice}))
    assert said is not None
    assert said["sentence"].endswith(" `WAIT 1` is best effort: it makes it rarer, but does not rule it out.")


def test_what_a_dead_leader_had_not_passed_on() -> None:
    history = [*appends(1, 4.8, 4.9), *appends(6, node=2), *finals("1;6;")]
    assert told(case(history, (0, "n1"), (5.1, None), (5.7, "n2"))) == {
        "next_step": "try synchronous_standby_names = 'ANY 1 (n1,n2,n3)'",
        "sentence": "2 acknowledged INSERTs are gone: they were committed on n1 and never reached n2, which was "
        f"promoted after 0.7 s. `{SETTING}` prevents it.",
        "page": PAGE,
    }


@pytest.mark.parametrize(("elected", "why", "successor"), [("n2", NOT_REPLICATED, "n2"), ("n1", NOT_STORED, "")])
def test_an_election_after_the_load_explains_a_loss(elected, why, successor):
    late = case([*appends(1, 4.8), *finals("1;")], (0, "n1"), (5.1, None))
    (kill,) = late.faults
    kill.before, kill.after = {"leader": "n1", "term": 1}, {"leader": elected, "term": 2}
    kill.figures["new_leader_s"] = 9.0
    assert [(loss.why, loss.leader_after) for loss in losses(late)] == [(why, successor)]


def test_each_kind_of_operation_has_its_word() -> None:
    lost = [*appends(1, 4.7, 4.8), put("x", int(4.9 * S), int(4.9 * S) + 1, key="other", node=1)]
    finals_of_other = [get(None, 20 * S, 20 * S + 1, key="other", node=node, final=True) for node in (1, 2, 3)]
    history = [*lost, *appends(6, node=2), *finals("1;6;"), *finals_of_other]
    for words, gone in (
        ({"append": "UPDATE", "put": "INSERT"}, "2 acknowledged UPDATEs and 1 INSERT are gone: they were"),
        ({"append": "UPDATE", "put": "UPDATE"}, "3 acknowledged UPDATEs are gone: they were"),
        ({"append": "UPDATE"}, "3 acknowledged writes are gone: they were"),
    ):
        explained = told(case(history, (0, "n1"), (5.7, "n2"), target={"words": words}))
        assert explained is not None
        assert explained["sentence"].startswith(gone)


def test_what_a_leader_accepted_that_had_been_replaced() -> None:
    history = [*appends(1), *appends(7), *appends(8, node=2), *finals("1;8;")]
    explained = told(case(history, (0, "db-n1"), (6, "db-n2"), fault="pause"))
    assert explained is not None
    assert explained["sentence"].startswith(
        "1 acknowledged INSERT is gone: n1 accepted it when n2 had already been promoted (split brain). `sync"
    )


@pytest.mark.parametrize(("figures", "why"), [({"cut_s": 3.0}, TAKEN_BACK), ({}, "")])
def test_a_leader_that_was_replaced_while_it_was_cut_off_before_its_kill(figures, why):
    cut = case([*appends(1, 2.5, 4, 4.5), *appends(6, node=2), *finals("1;6;")], (0, "n1"), (3.5, "n2"))
    (kill,) = cut.faults
    kill.requested_ns, kill.figures = 2 * S, figures
    assert [(loss.why, loss.count) for loss in losses(cut)] == [(why, 2), (NOT_REPLICATED, 1)]


def test_a_follower_that_passes_writes_on_is_no_second_leader() -> None:
    history = [*appends(1), *appends(7, node=3), *finals("1;")]
    found = losses(case(history, (0, "n1"), (6, "n2"), fault="pause"))
    assert [(loss.why, loss.acknowledged_by) for loss in found] == [("", "n3")]


def test_what_was_gone_when_the_node_came_back() -> None:
    history = [*appends(1, 4), *appends(6), *finals("6;")]
    explained = told(case(history, (0, "n1"), (5.1, None), (5.2, "n1")))
    assert explained is not None
    gone = "2 acknowledged INSERTs are gone: they were committed on n1, which came back without them."
    assert explained["sentence"] == gone, "replicas would not have prevented that"
    target = {**TARGET, "advice": {"not stored": {"setting": "fsync = on"}}}
    explained = told(case(history, (0, "n1"), (5.1, None), (5.2, "n1"), target=target))
    assert explained is not None
    assert explained["sentence"] == f"{gone} `fsync = on` prevents it."


def test_what_was_not_on_the_disk_when_the_power_failed() -> None:
    history = [*appends(1, 4), *appends(6), *finals("6;")]
    target = {**TARGET, "advice": {"not synced": {"setting": "fsync = on"}}}
    gone = "2 acknowledged INSERTs are gone: n1 had not synced them to its disk when the power failed."
    other = "2 acknowledged INSERTs are gone: they were not on the disk of n2, which took over after the power failure."
    for after, cause in (((5.2, "n1"), gone), ((5.2, "n2"), other)):  # n2 lost its power, too
        found = case(history, (0, "n1"), (5.1, None), after, fault="power", target=target)
        found.faults[0].chosen = "n1, n2, n3"
        assert told(found) == {"sentence": f"{cause} `fsync = on` prevents it.", "next_step": "try fsync = on"}
    found.facts["targets"][0]["advice"]["lost write"] = {"setting": SETTING}
    assert told(found) == {"sentence": other}, "with asynchronous replication a sync at n1 is not enough"
    replicated = told(case(history, (0, "n1"), (5.1, None), (5.7, "n2"), fault="power", target=target))
    assert replicated is not None
    assert "they were committed on n1 and never reached n2" in replicated["sentence"], "n2 had its power all the time"


def test_a_single_server_is_called_by_its_name() -> None:
    found = case([*appends(1, 4), *finals("1;")], fault="power", target={})
    found.faults[0].chosen = "db"
    assert told(found) == {
        "sentence": "1 acknowledged write is gone: db had not synced it to its disk when the power failed."
    }


def test_updates_that_were_overwritten_without_any_fault() -> None:
    both = [append("a;", S, 3 * S, node=2), append("b;", 2 * S, 4 * S, node=3), append("c;", 5 * S, 6 * S, node=2)]
    found = case([*both, *finals("b;c;")], (0, "n1"), target={"advice": {"lost update": {"setting": "FOR UPDATE"}}})
    assert told(found) is None, "the fault may have taken it"
    found.faults = []
    sentence = "1 acknowledged write is gone without any fault, replaced by a concurrent write to its key"
    assert told(found) == {
        "sentence": f"{sentence} (lost update). `FOR UPDATE` prevents it.",
        "next_step": "try FOR UPDATE",
    }
    alone = case([*both, *finals("a;b;")], (0, "n1"))
    alone.faults = []
    assert told(alone) is None, "nobody wrote when c was written"


def test_the_reason_of_a_few_does_not_pass_for_that_of_all() -> None:
    both = [append("a;", S, 3 * S, node=2), append("b;", 2 * S, 4 * S, node=3)]
    for later, is_told in (((5,), True), ((5, 6, 7), False)):
        found = case([*both, *appends(*later), *finals("b;")], target={})
        found.faults = []
        assert (told(found) is not None) is is_told, later


def test_what_only_one_node_lacks() -> None:
    history = [*appends(1, 2), *finals("1;2;", nodes=2), get("1;", 20 * S, 21 * S, node=3, final=True)]
    explained = told(case(history, (0, "n1")))
    assert explained is not None
    assert explained["sentence"].startswith("1 acknowledged INSERT is missing on n3, and not on every node.")


@pytest.mark.parametrize("target", [{}, {"words": None, "advice": [1]}, {"advice": {"lost write": {"setting": 3}}}])
def test_without_data_beside_the_target_plain_words_do(target: dict[str, Any]) -> None:
    history = [*appends(4.9), put("x", 0, 1, key="other", node=1), *finals(None), *finals("x", 21)]  # type: ignore[arg-type]
    for read in history[-3:]:
        read.key = "other"
    assert told(case(history, (0, "n1"), (5.5, "n3"), target=target)) == {
        "sentence": "1 acknowledged write is gone: it was committed on n1 and never reached n3, which was promoted "
        "after 0.5 s."
    }


def test_nothing_is_told_where_the_records_do_not_tell_it() -> None:
    assert told(case([*appends(4.9), *finals(None)])) is None  # type: ignore[arg-type]


def test_stale_reads_name_the_nodes_and_the_setting() -> None:
    late = [get("1;", 4 * S, 5 * S, node=3), get("1;", 5 * S, 6 * S, node=2)]
    found = case([*appends(1, 2), *late, *finals("1;2;")], (0, "n1"))
    explained = explain_stale_reads(found)
    assert explained is not None
    assert explained["sentence"] == (
        "2 SELECTs were stale: n2 and n3 answered without 1 write that had been acknowledged up to 3.00 s before. "
        "`synchronous_commit = remote_apply` prevents it."
    )


@pytest.mark.parametrize("left", [None, "d;"])
def test_an_evicted_key_is_no_lost_update(left: str | None) -> None:
    overlapping = [append(f"{name};", at * S, at * S + 3 * S // 2, node=1) for at, name in enumerate("abcd")]
    reads = [get("a;", 2 * S, 2 * S + 1, node=1), get(left, 20 * S, 21 * S, node=1, final=True)]
    found = case([*overlapping, *reads], (0, "n1"))
    found.faults = []
    assert [loss.why for loss in losses(found)] == [EMPTIED]
    assert SETTING not in str(told(found))


@pytest.mark.parametrize(
    ("out", "second", "node", "why"), [(None, 3, 1, ""), ("1;", 7, 2, ""), ("1;", 3, 1, NOT_REPLICATED)]
)
def test_a_failover_is_not_blamed_for_a_loss_before_or_after_it(
    out: str | None, second: int, node: int, why: str
) -> None:
    history = [*appends(1), get(out, second * S, second * S + 1, node=node), *appends(9, node=2), *finals("9;")]
    assert [loss.why for loss in losses(case(history, (0, "n1"), (5.7, "n2")))] == [why]


def test_replication_is_advised_only_after_a_failover() -> None:
    assert explain_gone(case(appends(1), (0, "n1")), "Gone.") is None
    assert explain_gone(case(appends(1), (0, "n2"), (2, "n1")), "Gone.") is None, "that was before the fault"
    explained = str(explain_gone(case(appends(1), (0, "n1"), (5.7, "n2")), "Gone."))
    assert "n2 replaced n1" in explained
    assert "ANY 1" in explained


def test_an_anomaly_after_a_failover_is_not_blamed_on_the_isolation_level() -> None:
    target = {"advice": {"replica read": {"setting": "the primary"}}}
    proof = [{"node": "n1", "steps": [["append", "a", 1]]}, {"node": "n2", "steps": [["r", "a", []]]}]
    explained = str(explain_transactions(case(appends(1), (0, "n1"), (6, "n2"), target=target), {"operations": proof}))
    assert "n2 replaced n1" in explained
    assert "the primary" not in explained


def test_an_application_is_not_taken_for_the_node_with_its_number() -> None:
    found = case([*appends(1, 4.8), *finals("1;", nodes=1)], (0, "n1"), (5.7, "n2"))
    found.facts = {**found.facts, "final_reads": {"store": {"node_names": {"1": "shop"}}}}
    assert [(loss.why, loss.acknowledged_by) for loss in losses(found)] == [("", "shop")]
    assert "n2 replaced n1" in str(told(found))


@pytest.mark.parametrize(
    ("advice", "fault", "final", "is_named"),
    [
        ({"known_bug_with": ["pause"]}, "pause", "1;2;", True),
        ({"known_bug_with": ["pause"]}, "kill", "1;2;", False),
        ({"best_effort": True, "in_force": True}, "pause", "1;2;", True),
        ({}, "kill", "1;", False),  # the write is lost
    ],
)
def test_stale_reads_without_a_sure_remedy(advice: dict[str, Any], fault: str, final: str, is_named: bool) -> None:
    target = {"advice": {"stale read": {"setting": "X", "documented": "Documented.", **advice}}}
    history = [*appends(1, 2), get("1;", 6 * S, 7 * S, node=3), *finals(final)]
    explained = str(explain_stale_reads(case(history, (0, "n1"), fault=fault, target=target)))
    assert "prevents" not in explained
    assert ("`X`" in explained) == ("Documented." in explained) == is_named


@pytest.mark.parametrize("kind", ["command", "redis"])
def test_a_program_that_may_use_syncfs_learns_the_limit_of_the_power_fault(kind: str) -> None:
    found = case([*appends(1, 4), *finals("1;")], fault="power", target={"kind": kind})
    assert ("syncfs" in str(told(found))) == (kind == "command")


@pytest.mark.parametrize(("first", "expected"), [({}, "a-n1"), ({"node_names": {"1": "a-n3"}}, "a-n3")])
def test_each_key_has_the_node_names_of_its_own_cluster(tmp_path: Path, first: Any, expected: str) -> None:
    run = RunDirectory.create(tmp_path, "run")
    log = OperationLog(run.operations_dir / "w.msgpack", "w")
    for client, name in enumerate("ab", 1):
        record_writer(run, "w", client, Writer(name, Host("kv", [("127.0.0.1", client)], ""), True))
        for number in range(client):
            log.complete(log.invoke(client, "append", name, f"{number};", node=1), "ok")
        log.complete(log.invoke(client, "get", name, node=1, final=True), "ok")
    log.close()
    targets = [{"name": name, "cluster": True, "members": [{"name": f"{name}-n1"}]} for name in "ab"]
    run.write_json("run.json", {"targets": targets, "final_reads": {"a": first, "b": {}}})
    found = Case.of_run(run)
    found.faults = case([]).faults
    assert {loss.acknowledged_by: loss.count for loss in losses(found)} == {expected: 1, "b-n1": 2}


def test_the_leaders_of_two_clusters_are_not_a_failover() -> None:
    found = case(appends(1))
    found.leaders = [Leader(0, "a", "a-n1", 1), Leader(6 * S, "b", "b-n1", 1)]
    assert explain_gone(found, "") is None
    found.leaders.append(Leader(7 * S, "a", "a-n2", 2))
    assert "a-n2 replaced a-n1" in str(explain_gone(found, ""))
