"""Requests outside the blocks excuse what they did and no loss, whatever they are called."""

import json
from types import SimpleNamespace

import msgpack
import pytest

from swarmproof.load.tracking.call_outcomes import CallKind, CallOutcome
from swarmproof.records.histories.attempts import ServerAnswer
from swarmproof.workloads.ledger.recording import untracked
from tests.support.truth.renaming import Renaming
from tests.workloads.ledger.values.stories import Story

ALL, SOME = range(1, 21), (3, 4, 9, 17)
WORDS = ("orders", "cart", "act", "order", "quantity", "rpc", "label")
LATER_NS = 10**12


def ref_of(number):
    return f"r{number:019x}"


def check(request, named, *, gone=(), changed=(), has_ids=True, status=200, seed=0):
    """A worker sends the request once for each number in `named`, after all orders were written."""
    rename, story, worker, master = Renaming(WORDS, seed), Story(), untracked.Untracked(), untracked.Untracked()
    for number in ALL:
        story.write(ref_of(number), "new", id=str(number) if has_ids else None, request=rename("POST /orders -> 201"))
    for number in named:
        fields = {"id": number, "ref": ref_of(number), "fate": number in gone, "all": json.dumps(list(gone))}
        method, path, body = f"{rename(request).format(**fields)} ".split(" ", 2)
        call = CallOutcome(CallKind.HTTP, method, path, rename("label"), LATER_NS, request=body.encode(), code=status)
        call.ended_ns, call.answer = LATER_NS + 1, ServerAnswer.REPLY if status == 200 else ServerAnswer.ERROR
        worker.on_attempt(call)
    worker.on_report_to_master(report := {})
    master.on_worker_report(msgpack.loads(msgpack.dumps(report)))
    outside = list(master.about([*map(ref_of, ALL), *map(str, ALL if has_ids else ())]))
    table = {ref_of(number): "other" if number in changed else "new" for number in ALL if number not in gone}
    return story.check(table, outside=outside)


@pytest.mark.parametrize("has_ids", [True, False])
@pytest.mark.parametrize(
    ("sent", "named", "gone", "lost"),
    [
        ("DELETE /orders/{id}", SOME, SOME, 0),
        ("DELETE /orders/{id}", SOME[:3], SOME, 1),
        ("POST /orders/{id}/act", SOME, SOME, 0),
        ("POST /act/{id}", SOME, SOME, 0),
        ("POST /act order={ref}", [5], [5], 0),
        ("POST /act order={id}&quantity=1", SOME, SOME, 0),
        ("POST /rpc {fate} {ref}", ALL, SOME, 0),
        ("DELETE /orders", [0], SOME, 0),
        ("POST /orders/act", [0], ALL, 0),
        ("POST /orders/act", SOME, SOME, 0),
        ("POST /orders/act", ALL, SOME, 4),
        ("POST /cart quantity=0", SOME, SOME, 4),
        ("POST /cart {ref}", range(90, 94), SOME, 4),
        ("POST /cart quantity=5", ALL, [5], 1),
        ("DELETE /cart/{id}", [5], [5], 1),
        ("DELETE /cart/{id}", ALL, SOME, 4),
        ("POST /orders/{id}/act", ALL, SOME, 4),
        ("POST /act order={ref}", ALL, ALL[:15], 15),
    ],
)
def test_missing_writes(sent, named, gone, lost, has_ids):
    for seed in range(3):
        result = check(sent, named, gone=gone, has_ids=has_ids, seed=seed)
        assert (result.verdict, result.evidence["lost"]) == (("invalid", lost) if lost else ("unknown", None))
    assert check(sent, named, has_ids=has_ids).verdict == "valid"


@pytest.mark.parametrize(
    ("sent", "clears", "steps", "lost"),
    [
        ("POST /cart/act", True, "abAabBab", None),
        ("POST /act", True, "abAabAab", None),
        ("POST /cart/orders/act", True, "abaAb", None),
        ("DELETE /lists/orders/7", True, "aaabAb", None),
        ("DELETE /cart/orders/7", False, "aaa!Ab", 2),
        ("POST /cart/orders/act", False, "ab-abABab", 1),
        ("POST /cart/orders/act", False, "abAB!abAB", 2),
        ("POST /cart/act", False, "ABabab!ABab", 4),
    ],
)
def test_a_request_that_names_nothing(monkeypatch, sent, clears, steps, lost):
    """Users a and b write, or send the request (A, B). The server loses the latest entry (-) or all (!)."""
    story, collector, owners = Story(), untracked.Untracked(), {}
    users = {name: SimpleNamespace() for name in "ab"}
    for number, step in enumerate(steps):
        monkeypatch.setattr(untracked, "getcurrent", lambda step=step: users[step.lower()])
        if step.islower():
            story.write(ref_of(number), "new", request="POST /cart/orders -> 201")
            untracked.note_write("orders", ref_of(number))
            owners[ref_of(number)] = step
        elif step.isupper():
            times = {"sent_ns": story.now - 2, "ended_ns": story.now - 1}
            collector.on_attempt(
                CallOutcome(CallKind.HTTP, *sent.split(), code=200, answer=ServerAnswer.REPLY, **times)
            )
            owners = {ref: user for ref, user in owners.items() if not clears or user != step.lower()}
        else:
            owners = dict(list(owners.items())[: -1 if step == "-" else 0])
    result = story.check(dict.fromkeys(owners, "new"), outside=list(collector.about([])))
    assert (result.verdict, result.evidence["lost"]) == ("invalid" if lost else "unknown", lost)


def test_a_deletion_excuses_only_the_entries_that_it_names():
    assert check("POST /act {all}", [0], gone=SOME).verdict == "unknown"
    assert check("DELETE /orders/{id}", [1, 2, 99], gone=SOME).evidence["lost"] == len(SOME)
    assert check("DELETE /orders/{id}", range(90, 99), gone=SOME).evidence["lost"] == len(SOME)
    assert check("DELETE /orders/{id}", SOME, gone=SOME, status=404).evidence["lost"] == len(SOME)
    assert check("DELETE /orders/{id}", SOME, gone=SOME, status=504).verdict == "unknown"


@pytest.mark.parametrize("has_ids", [True, False])
def test_other_contents(has_ids):
    cases = ("PATCH /orders/{id}", ALL), ("POST /orders/{id}/act", SOME), ("POST /orders/{id}/act", ALL)
    verdicts = [check(*case, changed=SOME, has_ids=has_ids).verdict for case in cases]
    assert verdicts == ["unknown", "unknown", "invalid"]


def test_the_requests_beyond_the_limit_are_counted(monkeypatch):
    monkeypatch.setattr(untracked, "FIRST_REQUESTS", 5)
    monkeypatch.setattr(untracked, "_BATCH", 1)
    assert check("POST /act/{ref}", ALL[:15], gone=ALL[:15]).verdict == "unknown"
    assert check("POST /act/{ref}", ALL, gone=SOME).evidence["lost"] == len(SOME)


@pytest.mark.parametrize(("read", "left"), [([b"all"], 0), ([b"other"], 1), ([b"all", b"all"], 1), ([], 1)])
def test_a_request_that_a_reader_sends_once_deletes_nothing(read, left):
    def call(body):
        return CallOutcome(
            CallKind.MESSAGE, "RPC", "act", "act", 1, request=body, ended_ns=2, answer=ServerAnswer.REPLY
        )

    worker, master = untracked.Untracked(), untracked.Untracked()
    worker.on_attempt(call(b"all"))
    worker.on_report_to_master(report := {})
    master.on_worker_report(msgpack.loads(msgpack.dumps(report)))
    for _ in range(2):
        with master.reading():
            for body in read:
                master.on_attempt(call(body))
    assert [kind.succeeded for kind in master.about([])] == [left]
