"""The commands and next steps of a stored run. tests/end_to_end/test_printed_commands.py executes such commands."""

import re

import pytest

from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.advice.next_steps import completed
from swarmproof.report.contents import Contents
from swarmproof.report.summary import Summary
from swarmproof.report.text.closing import summary_lines
from swarmproof.report.topics.commands import repeat_command

MAIN = {"name": "main", "seed": 1, "plan": {"target": [{"kind": "raft"}], "load": {"locustfile": "mixed"}}}
PIN = {"secret_flags": ["--pin"]}
FORM = {"users": 5, "spawn_rate": 2.0, "start_ns": 10**9, "end_ns": 8_500_000_000}


def contents_of(folder, facts):
    contents = Contents(RunDirectory(folder))
    contents.facts = facts
    return contents


def web(way, arguments, **facts):
    return {"arguments": arguments.split(), "load": FORM, "invocation": {"way": way, "is_web": True}, **facts}


@pytest.mark.parametrize(
    ("facts", "command"),
    [
        # Runs of 0.5.0.
        (MAIN | {"arguments": ["--headless", "-u", "20"]}, "locust --headless -u 20"),
        (MAIN | {"load": {"arguments": ["--kv-host", "kv://127.0.0.1:40001"]}}, "locust"),
        (
            {"arguments": ["election-test", "a.toml"], "seed": 1, "election_within_s": 5},
            "swarmproof election-test a.toml",
        ),
        ({"arguments": ["run", "a.py", "--seed=3"], "seed": 3}, "swarmproof run a.py --seed=3"),
        ({"arguments": ["run", "a.py", "--", "--x"], "seed": 3}, "swarmproof run a.py --seed 3 -- --x"),
        ({"load": {"arguments": ["--run-dir=out", "-f", "a.py"]}}, "locust -f a.py"),
        ({}, ""),
        (
            {
                "arguments": ["run", "a", "--pin", "1", "--pin=2", "-o", "pin=3"],
                "invocation": {"secret_flags": ["--pin"]},
            },
            "swarmproof run a --pin '***' '--pin=***' -o 'pin=***'",
        ),
        # A test that was stopped in the web UI.
        (web("main-job", "-u2 -P 8090 --class-picker --depth 2"), "locust --depth 2 --headless -u 5 -r 2 -t 8s"),
        (web("run", "run a.toml --web --users=9"), "swarmproof run a.toml -u 5 -r 2 -t 8s"),
        (web("run", "run a.toml --web", schedule=[{"due_s": 10}]), "swarmproof run a.toml -u 5 -r 2"),
    ],
)
def test_the_command_that_repeats_a_run(tmp_path, facts, command):
    assert repeat_command(contents_of(tmp_path, facts)) == command


@pytest.mark.parametrize(
    ("facts", "commands"),
    [
        ({"invocation": {"way": "run"}, "origin": {"file": "/a.toml"}}, []),
        ({"invocation": {"way": "run"}, "origin": {"file": "/a b.py"}}, ["swarmproof new plan '/a b.py'"]),
        ({"load": {"locustfile_paths": "a.py"}}, ["swarmproof new plan a.py"]),
        (MAIN | {"invocation": {"way": "main-job", "is_plan_stored": True}}, []),  # it has a plan file
    ],
)
def test_advice_on_a_key_says_how_to_get_a_plan_if_the_run_had_none(tmp_path, facts, commands):
    (step,) = completed(["set recovery_within_s = 13 under [evidence]"], contents_of(tmp_path, facts))
    assert re.findall("`(.*?)`", step.replace(str(tmp_path), "DIR")) == commands


@pytest.mark.parametrize("before", range(0, 160, 13))
@pytest.mark.parametrize(
    "copied",
    ["`swarmproof try a.py -H http://a" + " -o a=b" * count + "`" for count in (5, 30)] + ["--tolerate 'a{b c, d}'"],
)
def test_the_console_does_not_divide_a_command(before, copied):
    step = f"{'so ' * (before // 3)}run {copied} to see {'more ' * 20}"
    lines = summary_lines(Summary("VALID", "valid", "fine", (), (step,), ()))
    assert any(copied in text for _, text in lines)
    assert " ".join(text for _, text in lines[1:]).split() == ["next", *step.split()]
