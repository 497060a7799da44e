"""Mistakes that TOML or shell habits invite are refused with their line and the remedy."""

import re

import pytest

from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.schema import parse_plan

LOAD = '[load]\nlocustfile = "envelope"\n'
COMMAND = '[[target]]\nkind = "command"\n'
KILL = '[[target]]\nkind = "raft"\n[[fault]]\nkind = "kill"\ntarget = "leader"\n'


@pytest.mark.parametrize(
    ("rest", "remedy"),
    [
        ('[thresholds]\np99.9 = "< 250ms"', '"p99.9"'),
        ('[thresholds]\np99 = "< 1s"\np99.9 = "< 2s"\n', '"p99.9"'),
        ('[thresholds]\np99{GET /} = "< 1s"', '"p99{GET /}"'),
        ("[fault]", "[[fault]]"),
        ("[target]", "[[target]]"),
        ("[load.stage]", "[[load.stage]]"),
        ("[[thresholds]]", "[thresholds] with single"),
        (COMMAND + 'command = "cd x && serve"', "`cwd`"),
        (COMMAND + 'command = "serve"\nbefore = "cd x && migrate"', "`cwd`"),
        (COMMAND + 'command = "PORT={port} serve"', "env = { PORT ="),
        (COMMAND + 'command = ["PORT={port}", "serve"]', "env = { PORT ="),
        (COMMAND + 'command = "export PORT={port}; serve"', "env = { PORT ="),
        (COMMAND + 'command = "source venv/bin/activate && serve"', "sh -c"),
    ],
)
def test_the_message_has_the_line_and_the_remedy(rest: str, remedy: str) -> None:
    with pytest.raises(PlanError, match=re.escape(remedy)) as caught:
        parse_plan(LOAD + rest, "p")
    assert re.search(rf"line {(LOAD + rest).strip().count(chr(10)) + 1}\b", str(caught.value))


@pytest.mark.parametrize("command", ["env PORT={port} serve", "sh -c 'cd x && PORT=1 serve'", "cdk --a=b", "./a=b"])
def test_commands_that_need_no_shell_are_accepted(command: str) -> None:
    assert parse_plan(f'{LOAD}{COMMAND}command = "{command}"', "p").target[0].command == command


@pytest.mark.parametrize(
    "rest",
    [
        "users = %s",
        "workers = %s",
        "spawn_rate = %s",
        "run_time = %s",
        "rate = %s",
        "[[load.stage]]\nrate = %s",
        COMMAND + 'command = "x"\nport = %s',
        COMMAND + 'command = "x"\ninstances = %s',
        '[[target]]\nkind = "raft"\nnodes = %s',
        '[[target]]\nkind = "redis"\nnodes = 1\nports = [%s]',
        KILL + "every = 5\ncount = %s",
        KILL + "after_operations = %s",
        KILL + "every = %s",
    ],
)
def test_a_boolean_is_not_a_number(rest: str) -> None:
    parse_plan(LOAD + rest % 1, "p")
    for value in ("true", "false"):
        with pytest.raises(PlanError):
            parse_plan(LOAD + rest % value, "p")
