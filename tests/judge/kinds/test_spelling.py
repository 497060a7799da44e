"""Each option that advice names is accepted by the real parser of every way of running that can print it."""

import ast
import re
import shlex
import subprocess
import sys
import tomllib

import pytest
import typer

from swarmproof.commands.cli import app
from swarmproof.judge.checks.delivery.sizing import Sizing, advice_on_processes
from swarmproof.judge.kinds.spelling import OPTIONS, spell_for_search, spell_options
from swarmproof.records.run.invocation import Way
from swarmproof.records.run.observations import tolerate_options
from swarmproof.records.run.run_info import RunInfo
from swarmproof.supervisor.api.options import check_options
from swarmproof.supervisor.plan.schema import parse_plan
from tests.support.processes import ROOT

VALUES = {
    **dict.fromkeys(OPTIONS, "3"),
    **{flag: "" for flag, option in OPTIONS.items() if option.is_switch},
    "-t": "30s",
    "--tolerate": shlex.quote("failures{GET /it's}"),
    "--threshold": "'p99 < 5ms'",
    "--claims": "'no lost writes'",
}
#: The folders whose sentences every way of running prints, and the files in them that only other commands use.
ADVICE = (
    *("judge/checks", "judge/kinds", "judge/outages", "workloads/bank", "core/message.py"),
    *("report/advice", "report/topics", "report/failures.py", "report/ledgers.py"),
)
NOT_ADVICE = ("report/topics/commands.py", "judge/kinds/spelling.py")
#: Only an election test has that check. `try` gets the second, and the third is named only where it was given.
OF_ONE_COMMAND = {"--within", "--repeat", "--receive-times", "--fault", "--run", "--at"}

LOCUST_FLAGS = """
import locust, swarmproof.locustfiles.mixed
print(*locust.argument_parser.get_parser()._option_string_actions)
"""


def started(way, **facts):
    return RunInfo.from_json({"invocation": {"way": way.value, **facts}})


def flags_in(text):
    return set(re.findall(r"(?<![\w-])(?:--[a-z][a-z-]+|-[a-zA-Z])\b", text))


@pytest.fixture(scope="module")
def locust_flags():
    found = subprocess.run([sys.executable, "-c", LOCUST_FLAGS], capture_output=True, text=True, check=True, cwd=ROOT)
    return set(found.stdout.split())


def flags_of(command):
    return {flag for parameter in typer.main.get_command(app).commands[command].params for flag in parameter.opts}


def test_every_option_in_advice_has_its_spellings():
    paths = [path for name in ADVICE for path in (ROOT / "swarmproof").glob(name if "." in name else f"{name}/**/*.py")]
    named = {}
    for path in (path for path in paths if not path.as_posix().endswith(NOT_ADVICE)):
        nodes = list(ast.walk(ast.parse(path.read_text())))
        docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
        for node in nodes:
            if isinstance(node, ast.Constant) and isinstance(node.value, str) and node not in docstrings:
                named |= dict.fromkeys(flags_in(node.value), path.name)
    assert {"--workers", "--tolerate", "-t"} <= named.keys()
    assert {flag: name for flag, name in named.items() if flag not in {*OPTIONS, *OF_ONE_COMMAND}} == {}


@pytest.mark.parametrize("way", list(Way))
def test_each_spelling_is_accepted(way, locust_flags):
    accepted = {Way.ELECTION_TEST: flags_of("election-test"), Way.PYTHON: set()}.get(way, locust_flags)
    if way in (Way.RUN, Way.SEARCH):
        accepted = accepted | flags_of("run")
    for flag, value in VALUES.items():
        text = spell_options(f"{flag} {value}".rstrip(), started(way))
        if other := re.search(r" with `swarmproof (\w+)`$", text):
            assert flags_in(text) <= flags_of(other[1])
        elif way is Way.PYTHON:
            keywords = {one.arg: ast.literal_eval(one.value) for one in ast.parse(f"f({text})").body[0].value.keywords}
            check_options(keywords)
            assert {f"--{name.replace('_', '-')}" for name in keywords.get("options", ())} <= locust_flags
        elif line := re.fullmatch(r"`(.*)` in the plan", text):
            parse_plan(f'load.locustfile = "envelope"\n{line[1]}', "advice")
        else:
            assert flags_in(text) <= accepted
            assert shlex.split(text)[1:] == shlex.split(value)


@pytest.mark.parametrize("name", ["GET /it's", 'say "--rate 5"', "a\\b $HOME", "é"])
def test_a_request_name_survives_each_spelling(name):
    advice, wanted = tolerate_options("failures", [name]), [f"failures{{{name}}}"]
    assert shlex.split(spell_options(advice, started(Way.LOCUST)))[1:] == wanted
    assert ast.literal_eval(spell_options(advice, started(Way.PYTHON)).removeprefix("tolerate=")) == wanted
    assert tomllib.loads(spell_options(advice, started(Way.ELECTION_TEST)).split("`")[1]) == {"tolerate": wanted}


def test_commands_and_words_after_an_option_are_left_alone():
    advice = "add --tolerate lag if so, or --rate or Load (--details); see `swarmproof try a.py -t 5 --rate 1`"
    assert spell_options(advice, started(Way.PYTHON)) == (
        'add tolerate=["lag"] if so, or rate=... or Load (--details); see `swarmproof try a.py -t 5 --rate 1`'
    )


def test_an_option_that_the_script_has_taken_gets_its_prefix():
    info = started(Way.LOCUST, taken_flags=["--threshold"])
    assert flags_in(spell_options("add --threshold 'p99 < 1s' or --rate", info)) == {"--swarmproof-threshold", "--rate"}


@pytest.mark.parametrize(
    ("info", "flags"),
    [
        (started(Way.MAIN_JOB), {"--processes"}),
        (started(Way.LOCUST, expected_workers=2), {"--expect-workers"}),
        (started(Way.RUN), {"--workers"}),
        (started(Way.RUN) | RunInfo(arguments=["run", "a.py", "--processes=2"]), {"--processes"}),
        (RunInfo.from_json({"name": "main", "plan": {"load": {"locustfile": "mixed"}}}), {"--processes"}),
    ],
)
def test_more_workers_are_asked_for_with_an_option_that_fits_the_others(info, flags):
    assert flags_in(spell_options(advice_on_processes(Sizing(2, 3), info), info)) == flags


def test_a_search_gets_the_options_of_the_locustfile_through_o():
    advice = "add --stop-timeout or --fast-requests, raise --max-names 2000, or add --tolerate 'lag{a --ack}'"
    assert spell_for_search(advice) == (
        "add -o stop_timeout=... or -o fast_requests=true, raise -o max_names=2000, or add --tolerate 'lag{a --ack}'"
    )
