"""`--threshold` on plain Locust: the same limits as in plans, told at the end, in JUnit XML and by exit code 4."""

import json
import time
from pathlib import Path
from xml.etree import ElementTree

import pytest

from swarmproof.records.run.faults import FaultRecord, append_fault
from swarmproof.records.run_directory import RunDirectory
from tests.load.process.clockwork_runs import free_port, locust, run_locust
from tests.locustfiles.runs import run_locust as run_scenario
from tests.support.processes import wait_until

LOAD = ("--headless", "-u", "3", "-r", "3")


def cases(path: Path) -> dict[str, bool]:
    """The test cases of the requests and the thresholds -> whether each is free of failures."""
    (suite,) = ElementTree.parse(path).getroot()
    found = {str(case.get("name")): case.find("failure") is None for case in suite.findall("testcase")}
    return {name: passed for name, passed in found.items() if name.startswith(("requests", "threshold "))}


@pytest.mark.extended
def test_limits_that_are_kept_and_one_that_is_missed_make_exit_code_4_and_cases(tmp_path: Path) -> None:
    limits = ("--threshold", "p99{clock tick} < 5s", "--threshold", "rate>1000000", "--threshold", "fail_ratio<1%")
    code, output = run_locust(tmp_path, *LOAD, "-t", "3s", *limits, "--junit-xml", "junit.xml")
    assert code == 4, output
    assert "threshold  passed  p99{clock tick} is " in output
    assert "threshold  MISSED  rate is " in output
    assert cases(tmp_path / "junit.xml") == {
        "requests": True,
        "threshold p99{clock tick} < 5s": True,
        "threshold rate > 1000000": False,
        "threshold fail_ratio < 1%": True,
    }
    facts = json.loads((tmp_path / "runs" / "latest" / "run.json").read_text())
    assert facts["thresholds"]["rate"] == "> 1000000"
    assert facts["threshold_results"]["verdict"] == "missed"


@pytest.mark.extended
def test_limits_that_are_all_kept_leave_exit_code_0(tmp_path: Path) -> None:
    limits = ("--threshold", "p99.99{tick}<5s; rate over 1s > 1")
    code, output = run_locust(tmp_path, *LOAD, "-t", "3s", *limits)
    assert code == 0, output
    assert output.count("threshold  passed") == 3  # with the default limit


@pytest.mark.extended
def test_a_limit_on_what_was_not_measured_is_missed(tmp_path: Path) -> None:
    code, output = run_locust(tmp_path, *LOAD, "-t", "1s", "--threshold", "p99{clock tack}<5s")
    assert code == 4, output
    assert "p99{clock tack} was not measured" in output


@pytest.mark.extended
def test_a_reply_that_broke_the_protocol_outranks_a_missed_limit(tmp_path: Path) -> None:
    arguments = ("-t", "1s", "--threshold", "rate>1000000", "--junit-xml", "junit.xml")
    code, output = run_locust(tmp_path, *LOAD, *arguments, CLOCKWORK_VIOLATES="1")
    assert code == 1, output
    assert cases(tmp_path / "junit.xml") == dict.fromkeys(
        ("requests", "threshold rate > 1000000", "threshold fail_ratio < 1% (default)"), False
    )


@pytest.mark.extended
def test_a_limit_with_abort_ends_the_run_as_soon_as_it_is_missed(tmp_path: Path) -> None:
    begin = time.monotonic()
    code, output = run_locust(tmp_path, *LOAD, "-t", "50s", "--threshold", "p50{clock tick} over 2s < 1ms abort")
    assert code == 4, output
    assert time.monotonic() - begin < 45
    assert "aborting the run because p50{clock tick} over 2s is" in output


@pytest.mark.extended
def test_a_master_measures_what_all_its_workers_did(tmp_path: Path) -> None:
    port = str(free_port())
    master = ("--master", "--master-bind-port", port, "--master-bind-host", "127.0.0.1", "--expect-workers", "2")
    limits = ("--threshold", "p99<5s", "--threshold", "max{clock tick}<1us")
    with locust(tmp_path, "--worker", "--master-port", port), locust(tmp_path, "--worker", "--master-port", port):
        code, output = run_locust(tmp_path, *master, *LOAD, "-t", "3s", *limits)
    assert code == 4, output
    assert "threshold  passed  p99 is " in output
    assert "threshold  MISSED  max{clock tick} is " in output


@pytest.mark.extended
def test_phases_are_those_of_the_faults_in_the_run_directory(tmp_path: Path) -> None:
    run = RunDirectory(tmp_path / "mine")
    limits = ("--threshold", "rate before faults > 1", "--threshold", "rate during faults > 1000000")
    with locust(tmp_path, *LOAD, "-t", "6s", "--run-dir", str(run.path), *limits) as process:
        wait_until(lambda: run.file("progress.jsonl").exists() and len(run.file("progress.jsonl").read_text()), "load")
        time.sleep(2)  # a whole second of the phase before it
        now_ns = time.monotonic_ns()
        times = {"requested_ns": now_ns, "effect_ns": now_ns, "healed_ns": now_ns + 10**9}
        append_fault(run, FaultRecord(1, "pause", "server", chosen="server", took_effect=True, **times))
        output, _ = process.communicate(timeout=60)
    assert process.returncode == 4, output
    assert "threshold  passed  rate before faults is " in output
    assert "threshold  MISSED  rate during faults is " in output


@pytest.mark.further
@pytest.mark.parametrize(
    ("arguments", "sentence"),
    [
        (("--threshold", "p99"), "'p99' is not a limit; write it like 'p99{kv append}<50ms'"),
        pytest.param(("--threshold", "p99<five"), 'cannot read the limit "< five" of p99', marks=pytest.mark.extended),
        pytest.param(("--junit-xml", "no/such/folder/x.xml"), "cannot be written", marks=pytest.mark.extended),
    ],
)
def test_a_mistake_is_one_sentence_before_anything_starts(
    tmp_path: Path, arguments: tuple[str, ...], sentence: str
) -> None:
    code, output = run_locust(tmp_path, *LOAD, *arguments)
    assert code == 2, output
    assert sentence in output
    assert "Traceback" not in output
    assert not (tmp_path / "runs").exists()


@pytest.mark.extended
@pytest.mark.parametrize(
    ("their_code", "limit", "expected"),
    [
        pytest.param(0, "rate>1000000", 4, marks=pytest.mark.extended),
        (0, "rate>1", 0),
        pytest.param(5, "rate>1000000", 5, marks=pytest.mark.extended),
        pytest.param(0, "rate>1000000", 1, marks=pytest.mark.extended),
    ],
)
def test_a_locustfile_that_is_content_does_not_hide_a_missed_limit(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, their_code: int, limit: str, expected: int
) -> None:
    """The recipe of Locust's documentation: a listener of `quitting` sets the exit code, here before ours is there."""
    recipe = tmp_path / "recipe.py"
    recipe.write_text(
        "from locust import events\n\n"
        "@events.quitting.add_listener\n"
        "def decide(environment, **_):\n"
        f"    environment.process_exit_code = {their_code}\n\n"
        "from tests.load.process.clockwork import ClockworkUser\n"
    )
    monkeypatch.setenv("CLOCKWORK_VIOLATES", "1" if expected == 1 else "")
    result = run_scenario(str(recipe), tmp_path, "--threshold", limit, users=2, seconds=1)
    assert result.exit_code == expected, result.log


@pytest.mark.further
def test_limits_and_tolerances_of_every_source_count(tmp_path: Path) -> None:
    (tmp_path / "locust.conf").write_text("threshold = rate > 1000000\nthreshold = p50 < 9s\ntolerate = overload\n")
    (tmp_path / "more.toml").write_text('[tool.locust]\nthreshold = ["mean < 9s"]\n')
    options = ("--config", "more.toml", "--threshold", "fail_ratio<1%", "--tolerate", "outages")
    code, output = run_locust(tmp_path, *LOAD, "-t", "1s", *options, LOCUST_THRESHOLD="p90 < 9s")
    assert code == 4, output
    facts = json.loads((tmp_path / "runs" / "latest" / "run.json").read_text())
    assert set(facts["thresholds"]) == {"rate", "p50", "mean", "p90", "fail_ratio"}
    assert set(facts["tolerate"]) == {"overload", "outages"}
