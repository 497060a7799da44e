"""Sets, counters and locks of a run: what is missing at its end, and what the plan claims."""

import json
from pathlib import Path
from typing import Any

import pytest

from swarmproof.judge import INVALID, UNKNOWN, VALID, judge, judge_file
from swarmproof.judge.verdict import Check
from swarmproof.records.histories.events import EventLog
from swarmproof.records.run_directory import RUN_JSON, RunDirectory


def check_of(folder: Path, model: str, *done: tuple[str, Any, str], claims: str = "linearizable") -> Check:
    """Of operations one after another on two things, as the list says: what, value, and the outcome or "final"."""
    run = RunDirectory.create(folder, "run")
    log = EventLog(run.events_dir / "w.msgpack", "w")
    for number, (what, value, outcome) in enumerate(done):
        final = outcome == "final"
        reads = what in ("read", "acquire")
        client = number if model == "lock" else 1
        identity = log.invoke(client, model, what, "a", None if reads else value, final=final)
        log.complete(identity, "ok" if final else outcome, value=value if reads else None)
    log.close()
    run.write_json(RUN_JSON, {"claims": claims})
    return judge(run).check(model)


ADDS = [("add", 1, "ok"), ("add", 2, "ok"), ("add", 4, "info")]


@pytest.mark.parametrize(
    ("model", "end", "reason"),
    [
        ("set", [("read", [1, 2], "final"), ("read", [2], "final")], "1 of 2 acknowledged elements is missing"),
        (
            "counter",
            [("read", 3, "final"), ("read", 2, "final")],
            "at least 1 of 3 that were added are missing at the end",
        ),
    ],
)
@pytest.mark.parametrize("claims", ["linearizable", "no lost writes"])
def test_what_one_node_lacks_at_the_end_is_lost(
    model: str, end: list[Any], reason: str, claims: str, tmp_path: Path
) -> None:
    lost = check_of(tmp_path, model, *ADDS, *end, claims=claims)
    assert (lost.verdict, lost.reason[: len(reason)]) == (INVALID, reason)
    assert check_of(tmp_path, model, *ADDS, end[0], end[0], claims=claims).verdict == VALID


@pytest.mark.parametrize(("model", "old", "new"), [("set", [1], [1, 2]), ("counter", 1, 3)])
def test_a_stale_read_counts_where_the_store_claims_to_have_none(
    model: str, old: Any, new: Any, tmp_path: Path
) -> None:
    history = [*ADDS, ("read", old, "ok"), ("read", new, "final")]
    assert check_of(tmp_path, model, *history).verdict == INVALID
    assert check_of(tmp_path, model, *history, claims="no lost writes").verdict == VALID
    assert check_of(tmp_path, model, *history[:-1], claims="no lost writes").verdict == UNKNOWN


def test_a_lock_that_two_had_says_how_often(tmp_path: Path) -> None:
    def grant(token: int | None, lease_s: float | None) -> tuple[str, Any, str]:
        return "acquire", {"token": token, "lease_s": lease_s}, "ok"

    held = check_of(tmp_path, "lock", grant(None, 60.0), grant(None, 60.0), grant(None, 60.0))
    assert (held.verdict, held.reason) == (INVALID, "held by two at once, 2 times")
    assert check_of(tmp_path, "lock", grant(None, 0.0), grant(None, 0.0)).verdict == UNKNOWN, "no contention"
    assert check_of(tmp_path, "lock", grant(1, None), grant(2, None)).verdict == UNKNOWN, "no write was tried"


def test_a_lock_that_nobody_used_leaves_the_others_decided(tmp_path: Path) -> None:
    def line(number: int, what: str, key: str, value: Any) -> str:
        times = {"call": 10 * number, "return": 10 * number + 5}
        return json.dumps({"client": 1, "op": what, "key": key, "value": value, **times, "status": "ok"})

    refused = line(1, "acquire", "b", False).replace('"client": 1', '"client": 2')
    taken = [line(0, "acquire", "a", 1), line(1, "acquire", "b", 1), refused]
    path = tmp_path / "history.jsonl"
    for lines, verdict, reason in (
        (taken, UNKNOWN, "a: no write with a token was accepted"),
        ([*taken, line(2, "write", "b", 1)], VALID, "1 of 2 keys passed; b: 1 token increased"),
        ([*taken, line(2, "write", "b", 1), line(3, "acquire", "a", 1)], INVALID, "token twice"),
    ):
        path.write_text("\n".join(lines))
        found = judge_file(path).check("lock")
        assert found.verdict == verdict
        assert reason in found.reason
