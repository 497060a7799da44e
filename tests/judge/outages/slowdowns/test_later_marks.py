"""`check`, `report` and `export` agree about a run with later marks."""

import pytest

from swarmproof.judge import judge
from swarmproof.judge.files import judge_file
from swarmproof.judge.rechecking.amended import recheck
from swarmproof.records.histories.operations import Operation
from swarmproof.records.marks import add_later
from swarmproof.records.measurements.latency.loader import LatencyLoader
from swarmproof.report.outcome import export
from swarmproof.report.reading import read_contents
from tests.judge.synthetic import write_run

START_NS, MS = 1000 * 10**9, 10**6


def reads(slow_ms: int) -> list[Operation]:
    """Ten a second for 30 s. From 8 s on, each takes `slow_ms`."""
    calls = ((number, START_NS + 100 * MS * number, slow_ms if number >= 80 else 20) for number in range(300))
    return [
        Operation(id=number, client=number % 10, op="get", key="k", call_ns=at, return_ns=at + ms * MS, status="ok")
        for number, at, ms in calls
    ]


@pytest.mark.parametrize(
    ("slow_ms", "at_s", "expected"), [(800, 7.5, "invalid"), (800, 17, "unknown"), (20, 7.5, "valid")]
)
def test_all_give_the_same_verdict(tmp_path, slow_ms, at_s, expected):
    run = write_run(tmp_path, reads(slow_ms), start_ns=START_NS)
    assert judge(run).check("liveness").verdict == "not applicable"
    add_later(run, "failover", at_s)
    checked, exported = recheck(run, LatencyLoader()).verdict, judge_file(export(run.path, None)[1])
    assert checked.check("liveness").verdict == exported.check("liveness").verdict == expected
    assert checked.verdict == exported.verdict == read_contents(run).stored.verdict
    assert (exported.exit_code, list(exported.amendments.marks)) == (checked.exit_code, ["failover"])
