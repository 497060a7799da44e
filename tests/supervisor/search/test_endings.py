"""A series that ends early: its terminal is closed, or a run has a harness error."""

import contextlib
import html
import json
import os
import pty
import sys

import pytest

from tests.supervisor.search.orders import code_of, command, write_plan
from tests.support.real_runs import RealRun, real_run

_IN_A_TERMINAL = "import os, sys; os.login_tty(os.open(sys.argv[1], os.O_RDWR)); os.execv(sys.argv[2], sys.argv[2:])"


def close_the_terminal(folder, sign, name, *words):
    """Run a command in a terminal, close that when the file `sign` exists, and return the exit code."""
    ours, theirs = pty.openpty()
    os.set_blocking(ours, False)

    def is_due():
        with contextlib.suppress(BlockingIOError):
            os.read(ours, 65536)
        return list(folder.glob(sign))

    with RealRun(folder, env={"TERM": "xterm"}) as run:
        try:
            terminal = [sys.executable, "-c", _IN_A_TERMINAL, os.ttyname(theirs)]
            run.start(*words, command=name, rate=None, prefix=terminal)
            run.wait_for(is_due, sign)
        finally:
            os.close(theirs)
            os.close(ours)
        return run.wait().returncode


def summary_in(folder):
    return json.loads(next(folder.glob("runs/*/summary.json")).read_text())


@pytest.mark.extended
@pytest.mark.parametrize(
    ("words", "sign", "runs"),
    [
        (("run", "--repeat", "3", "-t", "2s"), "002-*/run.json", 1),
        (("capacity", "--threshold", "p99 < 1s"), "001-*/steps/01-*", 0),
    ],
    ids=["run", "capacity"],
)
def test_a_closed_terminal_ends_a_series_as_sigterm_does(tmp_path, words, sign, runs):
    words = (words[0], write_plan(tmp_path, "safe"), *words[1:], "--markdown", "out.md")
    assert close_the_terminal(tmp_path, f"runs/*/{sign}", *words) == 143
    result = summary_in(tmp_path)
    assert (result["ending"], result["exit_code"], len(result["runs"])) == ("terminated", 143, runs)
    assert not any(step["outcome"] == "passed" for step in result.get("steps", ()))
    assert (tmp_path / "out.md").is_file()


@pytest.mark.extended
def test_a_closed_terminal_ends_a_single_run_as_sigterm_does(tmp_path):
    assert (
        close_the_terminal(tmp_path, "runs/*/progress.jsonl", "run", write_plan(tmp_path, "safe"), "-t", "60s") == 143
    )


def plan_with(folder, script):
    """The service runs this shell script when it starts."""
    plan = write_plan(folder, "safe")
    wrapper = json.dumps(["sh", "-c", f'{script}; exec "$@"', "sh"])[:-1]
    (folder / plan).write_text((folder / plan).read_text().replace("command = [", f"command = {wrapper}, "))
    return plan


def in_the_second_run(script):
    return f"case {{data}} in */002-*) {script};; esac"


UNWRITABLE_FILE = in_the_second_run("mkdir {data}/../../../records.json")


@pytest.mark.extended
@pytest.mark.parametrize("script", [UNWRITABLE_FILE, in_the_second_run("exit 1")], ids=["unwritable", "no start"])
def test_a_harness_error_stops_repeat_and_is_no_sample(tmp_path, script):
    done = real_run(tmp_path, plan_with(tmp_path, script), "--repeat", "3", "-t", "2s", rate=None)
    result = summary_in(tmp_path)
    assert (done.returncode, result["ending"], result["headline"]) == (3, "error", "HARNESS ERROR")
    assert (result["completed"], [run["counts"] for run in result["runs"]]) == (1, [True, False])
    assert code_of(result["runs"][0]) == 0
    assert result["runs"][1]["reason"] in result["error"]
    verdict = json.loads((tmp_path / result["runs"][0]["directory"] / "verdict.json").read_text())
    assert len(result["not_checked"]) == len(verdict["not_checked"]) > 0
    for phrase, listed in zip(verdict["not_checked"], result["not_checked"], strict=True):
        assert listed.startswith(phrase)
        assert listed in done.stdout
        assert listed in html.unescape((tmp_path / result["directory"] / "summary.html").read_text())


@pytest.mark.extended
def test_a_harness_error_stops_a_search(tmp_path):
    result = command(tmp_path, "explore", plan_with(tmp_path, UNWRITABLE_FILE))
    assert (result["exit_code"], result["ending"], len(result["runs"])) == (3, "error", 2)
    assert len(result["rows"]) == 1


@pytest.mark.extended
def test_a_harness_error_lets_no_step_of_its_load_pass(tmp_path):
    plan = plan_with(tmp_path, "mkdir {data}/../../../records.json")
    result = command(tmp_path, "capacity", plan, "--threshold", "p99 < 3s", "--max-users", "4")
    assert (result["exit_code"], result["ending"], result["capacity_per_s"]) == (3, "error", None)
    assert {step["outcome"] for step in result["steps"]} == {"unknown"}


@pytest.mark.extended
def test_a_crash_of_the_service_is_a_sample(tmp_path):
    script = "(until test -s {data}/orders; do sleep 0.1; done; kill -9 $$) & true"
    done = real_run(tmp_path, plan_with(tmp_path, script), "--repeat", "2", "-t", "5s", rate=None)
    result = summary_in(tmp_path)
    assert (done.returncode, result["ending"], result["completed"]) == (3, "finished", 2)


@pytest.mark.extended
def test_explore_goes_on_if_the_service_does_not_start_for_one_fault(tmp_path):
    result = command(tmp_path, "explore", plan_with(tmp_path, in_the_second_run("exit 1")), "--max-runs", "3")
    assert (result["exit_code"], result["ending"], len(result["rows"])) == (3, "finished", 3)
