"""Scripts whose operations can hide a loss, or look like a violation: neither passes, and neither accuses the store."""

from pathlib import Path
from typing import Any

import pytest

from swarmproof.judge import INVALID, UNKNOWN, VALID, Verdict, judge
from swarmproof.judge.case import Case
from swarmproof.judge.checker import Asked, checker_of
from swarmproof.judge.checks.availability import faults
from swarmproof.judge.foreign.events import Event
from swarmproof.judge.history import read_history
from swarmproof.judge.run_events import gathered
from swarmproof.judge.verdict import Check
from swarmproof.records.histories.events import EventLog
from swarmproof.records.histories.operations import OperationLog
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run_directory import RUN_JSON, RunDirectory
from swarmproof.users.store.steps import as_text
from tests.judge.synthetic import S, fault, simulate, write_run


def checked(model: str, added: list[Any], final: Any, **asked: Any) -> Check:
    events = [Event(1, "add", value, 2 * at, 2 * at + 1, "ok", key="k") for at, value in enumerate(added)]
    events.append(Event(1, "read", final, 100, 101, "ok", key="k", final=True))
    return checker_of(model).check_events(events, Asked(**asked))[0]


@pytest.mark.parametrize("claims", ["linearizable", "no lost writes"])
@pytest.mark.parametrize(
    ("model", "added", "final", "verdict", "lost"),
    [
        ("counter", [1, -1, 1, -1], 0, UNKNOWN, None),
        ("counter", [1, -1, 1], 1, UNKNOWN, None),
        ("counter", [0, 0], 0, UNKNOWN, None),
        ("counter", [1, -1, 1, 1], 1, INVALID, 1),
        ("counter", [1, 0, 2], 3, VALID, 0),
        ("counter", [-1, -2], -3, VALID, 0),
        ("set", [1, 1, 2], [1, 2], UNKNOWN, None),
        ("set", [1, 1, 2], [1, 1, 2], UNKNOWN, None),
        ("set", [1, 1, 2], [1, 1], INVALID, 1),
        ("set", [1, 1, 2], [1, 2, 2], INVALID, 0),
        ("set", [1, 2], [1, 2], VALID, 0),
    ],
)
def test_adds_that_can_hide_a_loss_prove_nothing(
    *, model: str, added: list[int], final: Any, verdict: str, lost: int | None, claims: str
) -> None:
    check = checked(model, added, final, claims=claims)
    assert (check.verdict, check.evidence.get("lost_writes")) == (verdict, lost)
    assert bool(check.evidence.get("lost_at_least")) == bool(lost)
    assert bool(check.evidence.get("duplicated_writes")) == (final == [1, 2, 2])


def test_the_history_of_another_tool_keeps_its_result() -> None:
    check = checked("counter", [1, -1], 0, is_foreign=True)
    assert (check.verdict, len(check.not_checked)) == (VALID, 1)


@pytest.mark.parametrize(("back", "verdict", "omissions"), [(5, UNKNOWN, 0), (3, VALID, 1)])
def test_transfers_that_cancel_each_other(back: int, verdict: str, omissions: int) -> None:
    events = [
        Event(1, "read", {"a": 9, "b": 9}, 0, 1, "ok"),
        Event(1, "transfer", {"from": "a", "to": "b", "amount": 5}, 2, 3, "ok"),
        Event(1, "transfer", {"from": "b", "to": "a", "amount": back}, 4, 5, "ok"),
        Event(1, "read", {"a": 4 + back, "b": 14 - back}, 6, 7, "ok", final=True),
    ]
    check = checker_of("bank").check_events(events, Asked("no lost writes"))[-1]
    assert (check.name, check.verdict, len(check.not_checked)) == ("durability", verdict, omissions)


@pytest.mark.parametrize(
    ("kills_s", "verdict", "held"), [([1], UNKNOWN, [0]), ([3], VALID, [1]), ([1, 3], VALID, [0, 1])]
)
def test_a_kill_of_an_empty_queue_shows_nothing(
    kills_s: list[int], verdict: str, held: list[int], tmp_path: Path
) -> None:
    done = [("send", "a", 0.97), ("receive", "a", 0.98), ("send", "b", 2.98), ("receive", "b", 8)]
    events = [("queue", Event(1, what, one, int(at * S), int(at * S) + 1, "ok", key="q")) for what, one, at in done]
    latency = LatencyStore.load(write_run(tmp_path, simulate(3, start_ns=0, seconds=3.5, kills_s=()), start_ns=0))
    kills = [fault(at, at, 0) for at in kills_s]
    check = faults.assess(Case(read_history([]), events=gathered(events), faults=kills, latency=latency))
    assert [one["messages_at_risk"] for one in check.evidence["faults"]] == held
    assert (check.verdict, len(check.not_checked)) == (verdict, held.count(0))


def mixed(folder: Path, model: str, write: tuple[Any, ...], gets: dict[str, str | None]) -> Verdict:
    run = RunDirectory.create(folder, "run")
    events = EventLog(run.events_dir / "w.msgpack", "w")
    events.complete(events.invoke(1, model, *write), "ok")
    events.close()
    keys = OperationLog(run.operations_dir / "w.msgpack", "w")
    for key, value in gets.items():
        keys.complete(keys.invoke(1, "get", key), "ok", out=value)
    keys.close()
    run.write_json(RUN_JSON, {})
    return judge(run)


@pytest.mark.parametrize(
    ("model", "write", "value"),
    [
        ("list-append", ("txn", None, [["append", "k", 1]]), "1,"),
        ("rw-register", ("txn", None, [["w", "k", 1]]), "1"),
        ("counter", ("add", "k", 1), "1"),
    ],
)
def test_a_key_that_another_workload_writes_accuses_nobody(model: str, write: Any, value: str, tmp_path: Path) -> None:
    verdict = mixed(tmp_path / "shared", model, write, {"k": value})
    assert (verdict.verdict, verdict.counterexample) == (UNKNOWN, None)
    assert verdict.check("linearizability").evidence["keys_of_other_workloads"] == 1
    verdict = mixed(tmp_path / "other", model, write, {"k": value, "other": value})
    assert (verdict.verdict, verdict.invalid_keys) == (INVALID, ["other"])


def test_a_get_that_misses_a_transaction_does_not_pass(tmp_path: Path) -> None:
    check = mixed(tmp_path, "list-append", ("txn", None, [["append", "k", 1]]), {"k": None}).check("linearizability")
    assert (check.verdict, check.evidence["keys_of_other_workloads"]) == (UNKNOWN, 1)


def test_a_list_that_is_also_written_as_a_register_accuses_nobody(tmp_path: Path) -> None:
    run = RunDirectory.create(tmp_path, "run")
    log = EventLog(run.events_dir / "w.msgpack", "w")
    for model, steps in (("rw-register", [["w", "k", 1]]), ("list-append", [["r", "k", ["1"]]])):
        log.complete(log.invoke(1, model, "txn", None, steps), "ok", value=steps)
    log.close()
    run.write_json(RUN_JSON, {})
    verdict = judge(run)
    assert verdict.verdict == UNKNOWN
    assert any("keys_of_other_workloads" in check.evidence for check in verdict.checks)


def test_a_write_among_list_steps_is_refused_with_the_remedy() -> None:
    with pytest.raises(ValueError, match="lists=False"):
        as_text([["w", "k", 1]], lists=True)
