"""The command line: help everywhere, one sentence for each mistake, and the right exit code."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
from typer.testing import CliRunner

from swarmproof.commands.cli import app
from swarmproof.targets.runtime.memory import OUT_OF_MEMORY
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.processes import ROOT
from tests.support.programs import swarmproof

COMMANDS = [
    *("try", "run", "up", "plans", "status", "fault", "heal", "down"),
    *("check", "report", "compare", "export", "integration-test", "election-test"),
]


@pytest.mark.further(keep=2)
@pytest.mark.parametrize("command", COMMANDS)
def test_every_command_has_help_with_an_example(command: str) -> None:
    result = CliRunner().invoke(app, [command, "--help"])
    assert result.exit_code == 0
    assert "<bool>" not in result.output
    assert f"Example: swarmproof {command}" in " ".join(result.output.split())


def test_help_names_every_command() -> None:
    result = CliRunner().invoke(app, ["--help"])
    assert result.exit_code == 0
    assert all(command in result.output for command in COMMANDS)
    listed = re.findall(r"^│ (\w[\w-]*)", result.output, re.MULTILINE)
    assert listed[:3] == ["new", "try", "run"], "what a newcomer needs comes first"
    assert len(listed) == len(app.registered_commands) + len(app.registered_groups)


@pytest.mark.extended
@pytest.mark.parametrize(
    ("arguments", "sentence"),
    [
        (["run", "dmo"], "there is no plan 'dmo'; did you mean demo?"),
        pytest.param(
            ["run", "nowhere/plan.toml"], "there is no plan file nowhere/plan.toml", marks=pytest.mark.extended
        ),
        pytest.param(["run", "envelope", "-t", "soon"], "-t: 'soon' is not a duration", marks=pytest.mark.extended),
        pytest.param(
            ["run", "envelope", "--fault", "kill leader @1s"], "--fault: kill leader", marks=pytest.mark.extended
        ),
        (["run", "envelope", "--fault", "explode all @1s"], "--fault: there is no fault 'explode'"),
        pytest.param(
            ["up", "mysql"], "there is no target 'mysql'; there are: envelope, f00d", marks=pytest.mark.extended
        ),
        pytest.param(
            ["up", "envelope:x"], "in 'envelope:x' a number must follow the colon", marks=pytest.mark.extended
        ),
        pytest.param(["up", "raft", "raft:1"], "raft is listed twice", marks=pytest.mark.extended),
        pytest.param(["up", "raft:4"], "'raft:4': a cluster has 1, 3 or 5 nodes", marks=pytest.mark.extended),
        (["status"], "there is no run in runs/; start one with `swarmproof up`"),
        pytest.param(["fault", "kill", "leader"], "there is no run in runs/", marks=pytest.mark.extended),
        pytest.param(["down", "--run", "nowhere"], "there is no run in nowhere", marks=pytest.mark.extended),
        (["check", "nowhere"], "nowhere does not exist"),
        pytest.param(
            ["check", "."],
            ". is not a run directory: it has neither run.json nor operations/",
            marks=pytest.mark.extended,
        ),
        pytest.param(["report", "nowhere"], "there is no run directory nowhere", marks=pytest.mark.extended),
        pytest.param(["export", "nowhere"], "there is no run directory nowhere", marks=pytest.mark.extended),
        pytest.param(
            ["integration-test", "--port", "{free}"],
            "nothing accepts connections at 127.0.0.1:",
            marks=pytest.mark.extended,
        ),
    ],
)
def test_a_mistake_is_one_sentence_and_exit_code_3(arguments: list[str], sentence: str, tmp_path: Path) -> None:
    port = str(free_ports(1)[0])
    done = swarmproof(*(port if word == "{free}" else word for word in arguments), directory=tmp_path)
    assert done.returncode == 3, done
    assert done.stderr.startswith(f"error: {sentence}"), done.stderr
    assert done.stderr.count("\n") == 1


@pytest.mark.extended
@pytest.mark.parametrize(
    "arguments",
    [
        ["no-such-command"],
        ["run"],
        pytest.param(["run", "envelope", "-u", "x"], marks=pytest.mark.extended),
        pytest.param(["check", "--no"], marks=pytest.mark.extended),
    ],
)
def test_a_usage_error_is_typers_own_and_looks_like_one(arguments: list[str], tmp_path: Path) -> None:
    done = swarmproof(*arguments, directory=tmp_path)
    assert done.returncode == 2
    assert done.stderr.startswith("Usage: ")


@pytest.mark.extended
def test_an_option_of_the_scenario_is_accepted(tmp_path: Path) -> None:
    done = swarmproof("run", "envelope", "--engine", "--dry-run", directory=tmp_path)
    assert done.returncode == 0, done.stderr


@pytest.mark.extended
def test_a_directory_without_permission_is_a_sentence(tmp_path: Path) -> None:
    (tmp_path / "file").write_text("")
    done = swarmproof("up", "envelope", "--out", "file/runs", directory=tmp_path)
    assert done.returncode == 3
    assert done.stderr.startswith("error: cannot create a run directory under file/runs")


@pytest.mark.extended
def test_a_dry_run_prints_the_same_schedule_for_the_same_seed(tmp_path: Path) -> None:
    def schedule(seed: int) -> str:
        arguments = ["run", "raft-failover", "--dry-run", "--seed", str(seed), "--fault", "pause n2 @10s for 3s"]
        done = swarmproof(*arguments, directory=tmp_path)
        assert (done.returncode, done.stderr) == (0, "")
        return done.stdout

    first = schedule(3)
    assert first == schedule(3)
    assert first != schedule(4).replace("seed 4", "seed 3")
    assert "fault     10.000 s  pause n2, healed after 3 s" in first
    assert first.count("kill leader") == 2
    assert list(tmp_path.iterdir()) == [], "a dry run leaves nothing"


@pytest.mark.extended
def test_a_history_of_json_lines_is_judged(tmp_path: Path) -> None:
    def operation(number: int, **fields: object) -> str:
        times = {"call": number * 10, "return": number * 10 + 5, "status": "ok"}
        return json.dumps({"id": number, "client": 0, "key": "k", **times, **fields}) + "\n"

    put = operation(1, op="put", value="v1")
    good, bad, broken = (tmp_path / name for name in ("good.jsonl", "bad.jsonl", "broken.jsonl"))
    good.write_text(put + operation(2, op="get", out="v1"))
    bad.write_text(put + operation(2, op="get", out="v0"))
    broken.write_text(put + "{\n")
    assert swarmproof("check", "good.jsonl", directory=tmp_path).returncode == 0
    verdict = swarmproof("check", "bad.jsonl", directory=tmp_path)
    assert verdict.returncode == 1
    assert "verdict INVALID" in verdict.stdout
    assert "because the read at " in verdict.stdout
    told = swarmproof("check", "bad.jsonl", "--json", directory=tmp_path)
    assert (told.returncode, json.loads(told.stdout)["verdict"]) == (1, "invalid")
    mistake = swarmproof("check", "broken.jsonl", directory=tmp_path)
    assert mistake.returncode == 3
    assert "broken.jsonl" in mistake.stderr


@pytest.mark.extended
def test_a_history_of_others_is_judged_as_the_options_say(tmp_path: Path) -> None:
    history = tmp_path / "history.edn"
    history.write_text("{:type :invoke :f :read :value nil}\n{:type :ok :f :read :value 3}\n")
    right = swarmproof("check", "history.edn", "--initial", "3", "--model", "keys", directory=tmp_path)
    assert (right.returncode, right.stdout.splitlines()[0]) == (0, "detected as EDN of Jepsen, keys")
    assert swarmproof("check", "history.edn", directory=tmp_path).returncode == 1
    told = swarmproof("check", "history.edn", "--json", directory=tmp_path)
    assert json.loads(told.stdout)["taken_for"] == "EDN of Jepsen, keys"
    for options, mistake in (
        (("--model", "tree"), "there is no model tree; there are list-append"),
        (("--claims", "serializable"), "'serializable' is not a claim about keys: it is one of linearizable"),
        (("--claims", "nothing"), "must be one of"),
    ):
        refused = swarmproof("check", "history.edn", *options, directory=tmp_path)
        assert refused.returncode not in (0, 1)
        assert mistake in " ".join(refused.stderr.split())


@pytest.mark.extended
def test_the_integration_test_is_a_command(tmp_path: Path) -> None:
    done = swarmproof("integration-test", "--clients", "2", "--frames", "3", "--codec", "msgpack", directory=tmp_path)
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout.splitlines()[-1] == "2 clients, 6 frames, 0 failures"
    assert list(tmp_path.iterdir()) == []


@pytest.mark.extended
def test_a_nodes_log_is_printed_for_people_and_a_wrong_folder_is_told(tmp_path: Path) -> None:
    done = swarmproof("raft", "inspect", str(tmp_path), directory=tmp_path)
    assert done.returncode == 0, done.stderr
    assert "no node has used it yet" in done.stdout
    done = swarmproof("raft", "inspect", str(tmp_path / "nowhere"), directory=tmp_path)
    assert done.returncode != 0
    assert "Traceback" not in done.stderr
    assert len(done.stderr.strip().splitlines()) == 1


@pytest.mark.extended
def test_a_reader_that_goes_away_is_not_an_invalid_verdict(tmp_path: Path) -> None:
    read_end, write_end = os.pipe()
    os.close(read_end)
    try:
        command = [sys.executable, "-m", "swarmproof.commands.cli", "plans"]
        done = subprocess.run(command, stdout=write_end, stderr=subprocess.PIPE, text=True, check=False, timeout=60)
    finally:
        os.close(write_end)
    assert done.returncode == 3, done.stderr
    assert "Traceback" not in done.stderr


def test_the_version_is_told_with_those_of_what_makes_the_load(tmp_path: Path) -> None:
    done = swarmproof("--version", directory=tmp_path)
    assert done.returncode == 0
    assert re.fullmatch(r"swarmproof \d\S* \(python \S+, locust \S+, gevent \S+\)\n", done.stdout)


@pytest.mark.extended
def test_a_machine_on_which_no_thread_can_start_is_a_failure_of_the_harness_and_no_verdict(tmp_path: Path) -> None:
    """As with too little memory: Python itself would end with 1, which means invalid."""
    program = (
        "import sys, threading\n"
        'def refuse(*_): raise RuntimeError("can\'t start new thread")\n'
        "threading.Thread.start = refuse\n"
        "from swarmproof.commands.cli import main\n"
        "sys.argv = ['swarmproof', 'run', 'envelope', '-t', '1s']\n"
        "main()\n"
    )
    environment = {**os.environ, "PYTHONPATH": str(ROOT)}
    command = [sys.executable, "-c", program]
    done = subprocess.run(
        command, cwd=tmp_path, env=environment, capture_output=True, text=True, timeout=60, check=False
    )
    assert done.returncode == 3, done.stderr
    assert done.stderr.splitlines()[-1] == f"error: {OUT_OF_MEMORY}"


@pytest.mark.extended
@pytest.mark.parametrize("option", [("--model", "keys"), ("--initial", "0")])
def test_the_options_of_a_history_file_are_refused_for_a_run(tmp_path: Path, option: tuple[str, str]) -> None:
    refused = swarmproof("check", ".", *option, directory=tmp_path)
    assert (refused.returncode, option[0] in refused.stderr) == (3, True)
