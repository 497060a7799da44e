"""The queue of a run: what was left is received at the end, at one node after the other, and nothing may be missing."""

from pathlib import Path
from typing import Any

import pytest

from swarmproof.judge import INVALID, UNKNOWN, VALID, Verdict, judge
from swarmproof.judge.run_events import run_events
from swarmproof.records.histories.events import EventLog
from swarmproof.records.run_directory import RUN_JSON, RunDirectory
from swarmproof.report.stored_verdict import StoredVerdict
from swarmproof.report.text.lines import explanation_lines
from swarmproof.workloads.queue import NAME as QUEUE

ADVICE = {"lost write": {"setting": "x-queue-type: quorum", "page": "https://example.org/quorum"}}


def verdict_of(folder: Path, *received: tuple[str | None, str], sent: int = 3, **facts: Any) -> Verdict:
    """Of that many messages, and what was received at the end with its outcome, at one node after the other."""
    run = RunDirectory.create(folder, "run")
    with_events = EventLog(run.events_dir / "w.msgpack", "w")
    for number in range(sent):
        with_events.complete(with_events.invoke(1, QUEUE, "send", "q", str(number)), "ok")
    for node, (message, outcome) in enumerate(received, start=1):
        identity = with_events.invoke(2, QUEUE, "receive", "q", final=True, node=node)
        with_events.complete(identity, outcome, value=message)
    with_events.close()
    run.write_json(RUN_JSON, {"targets": [{"advice": ADVICE}], **facts})
    return judge(run)


def test_all_that_was_acknowledged_was_received(tmp_path: Path) -> None:
    verdict = verdict_of(tmp_path, ("0", "ok"), ("1", "ok"), ("2", "ok"), (None, "ok"))
    assert verdict.check("queue").verdict == VALID
    assert verdict.check("queue").reason == "3 acknowledged messages all received"


def test_what_is_missing_is_counted_and_no_cause_is_guessed(tmp_path: Path) -> None:
    verdict = verdict_of(tmp_path, ("1", "ok"), (None, "ok"))
    check = verdict.check("queue")
    assert (check.verdict, check.reason) == (INVALID, "2 of 3 acknowledged messages were never received")
    assert check.evidence.items() >= {"acknowledged_messages": 3, "lost_messages": 2, "lost_writes": 2}.items()
    stored = StoredVerdict.from_json(verdict.to_json())
    assert not explanation_lines(stored), "there was no failover, so quorum queues are no remedy"


@pytest.mark.parametrize("last", [("1", "ok"), (None, "fail"), (None, "info")])
def test_nobody_is_accused_while_a_node_may_have_more(last: Any, tmp_path: Path) -> None:
    verdict = verdict_of(tmp_path, ("0", "ok"), (None, "ok"), last)
    check = verdict.check("queue")
    assert (check.verdict, "not drained" in check.reason) == (UNKNOWN, True)


def test_the_order_counts_where_it_is_claimed_and_a_loss_is_told_first(tmp_path: Path) -> None:
    swapped = ("1", "ok"), ("0", "ok")
    assert verdict_of(tmp_path, *swapped, (None, "ok"), sent=2).check("queue").reason == "out of order"
    claimed = verdict_of(tmp_path, *swapped, (None, "ok"), sent=2, claims="no lost writes")
    assert claimed.check("queue").verdict == VALID
    lost = verdict_of(tmp_path, *swapped, (None, "ok"))
    assert lost.check("queue").reason == "1 of 3 acknowledged messages was never received"


def test_a_receive_changes_the_queue_and_shows_what_a_kill_put_at_risk(tmp_path: Path) -> None:
    run = RunDirectory.create(tmp_path, "run")
    log = EventLog(run.events_dir / "w.msgpack", "w")
    log.complete(log.invoke(1, QUEUE, "send", "q", "0"), "ok")
    log.complete(log.invoke(1, QUEUE, "receive", "q"), "ok", value="0")
    log.close()
    activity = run_events(run, {}).activity
    assert activity.changes.tolist() == [True, True]
    assert activity.reads.tolist() == [False, True]
