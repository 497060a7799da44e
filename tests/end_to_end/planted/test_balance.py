"""A record that is dropped without any exception rules out a pass. The server's log has the true counts."""

from collections import Counter

import pytest

from swarmproof.judge.checks.delivery.balance import Gap
from swarmproof.judge.kinds import COUNTS_DIFFER
from swarmproof.records.measurements.latency import LatencyStore
from tests.end_to_end.planted.sweep import HERE, SERVER
from tests.support.processes import wait_until
from tests.support.real_runs import RealRun

#: Nothing but the counts may object.
OPTIONS = ("--tolerate=lag", "--tolerate=failures", "--threshold=fail_ratio < 90%")


def run_with(loss, folder, command="locust", workers=0):
    options = [*OPTIONS, *["--exit-code-on-error=0"] * (command == "locust")]
    with RealRun(folder, env={"LOSS": loss}) as run:
        server = run.python(str(SERVER), "log")
        host = f"http://127.0.0.1:{wait_until(lambda: run.stdout(server).strip(), 'the server', 60)}"
        run.start(HERE / "lossy_script.py", "-H", host, *options, command=command, workers=workers, rate=None)
        return run.finish()


def gaps_of(result):
    return {row["subject"] for row in result.verdict["observations"] if row["kind"] == COUNTS_DIFFER}


@pytest.mark.further
@pytest.mark.extended(keep=["locust-0"])
@pytest.mark.parametrize(("command", "workers"), [("locust", 0), ("run", 2)])
def test_the_counts_of_a_healthy_run_are_those_of_the_server(tmp_path, command, workers):
    result = run_with("", tmp_path, command, workers)
    assert (result.returncode, gaps_of(result)) == (0, set())
    processes = LatencyStore.load(result.directory).evidence.counts.processes.values()
    arrived = Counter(line.split()[1] for line in (tmp_path / "log").read_text().splitlines())
    assert sum(counts.control.withheld for counts in processes) == arrived["/withheld"]
    assert sum(counts.control.tasks_begun for counts in processes) == arrived["/plain"] == 13
    reported_exceptions = 1
    sent = sum(counts.control.sent for counts in processes)
    assert sent == arrived.total() - arrived["/private"] + reported_exceptions


@pytest.mark.further
@pytest.mark.extended(keep=["all"])
@pytest.mark.parametrize(
    ("loss", "workers", "gaps"),
    [
        pytest.param(
            "reason,end,batch,no block", 0, {Gap.REASONS, Gap.TASK_ENDS, Gap.OUTCOMES, Gap.WITHHELD_ERRORS}, id="all"
        ),
        ("reason", 2, {Gap.REASONS}),
        ("swallowed", 0, {Gap.REASONS}),
        ("end", 0, {Gap.TASK_ENDS}),
        ("batch", 2, {Gap.OUTCOMES}),
        ("no block", 0, {Gap.WITHHELD_ERRORS}),
    ],
)
def test_a_dropped_record_is_no_pass(tmp_path, loss, workers, gaps):
    result = run_with(loss, tmp_path, workers=workers)
    assert (result.returncode, gaps_of(result)) == (2, gaps)


@pytest.mark.extended
def test_a_request_that_outlasts_the_load_is_no_gap(tmp_path):
    assert gaps_of(run_with("background", tmp_path)) == set()


@pytest.mark.extended
def test_a_listener_that_ends_the_task_hides_no_failure(tmp_path):
    result = run_with("interrupting listeners", tmp_path)
    assert (result.returncode, gaps_of(result), result.fields.total.failed) == (1, set(), 12)
