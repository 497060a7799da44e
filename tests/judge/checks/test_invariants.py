"""Whether a load in which one kind of write always fails has put an invariant to the test."""

from pathlib import Path

import pytest

from swarmproof.judge import judge
from swarmproof.judge.verdict import UNKNOWN, VALID
from swarmproof.records.measurements.latency import FAILED, OK, LatencyLog, LatencyRecorder
from swarmproof.records.run.invariants import HELD
from tests.judge.synthetic import S, write_run

START = 1000 * S


@pytest.mark.parametrize(
    ("other", "outcome", "expected"),
    [
        ("PUT /a", OK, VALID),
        ("PATCH /a", OK, VALID),
        ("POST /read", OK, VALID),
        ("POST order", OK, VALID),
        ("DELETE order", OK, VALID),
        ("POST search", OK, UNKNOWN),
        ("PUT /a", FAILED, UNKNOWN),
        ("POST /read", FAILED, UNKNOWN),
        ("PUT /setup", OK, UNKNOWN),
        ("POST /a", OK, UNKNOWN),  # it may be a login or a search
        ("DELETE /a", OK, UNKNOWN),  # or a logout
    ],
)
def test_another_write_must_be_an_update(tmp_path: Path, other: str, outcome: int, expected: str) -> None:
    recorder = LatencyRecorder()
    for at_ns in range(START, START + S, S // 10):
        recorder.record("POST /broken", at_ns, at_ns, at_ns + S // 1000, FAILED)
        recorder.record(other, at_ns, at_ns, at_ns + S // 1000, outcome)
    invariant = {"name": "sum", "outcome": HELD, "message": "", "pages": ["/read"]}
    addresses = {"POST order": "/read/", "DELETE order": "/read/17", "POST search": "/read/a"}
    facts = {"invariants": [invariant], "load_effects": {"setup": ["PUT /setup"], "addresses": addresses}}
    run = write_run(tmp_path, [], start_ns=START, facts=facts)
    log = LatencyLog(run.latency_dir / "w.msgpack", "w")
    log.append(recorder.take())
    log.close()
    check = judge(run).check("invariant sum")
    assert (check.verdict, len(check.not_checked)) == (expected, int(expected == VALID))
