"""A command line means to `swarmproof run` what it means to Locust's own parser, or is refused by name."""

import argparse
import shlex
from functools import cache
from typing import Any

import pytest
import typer.main
from locust import argument_parser, events

from swarmproof.commands.cli import app
from swarmproof.load import options
from swarmproof.load.options.own import own_option
from swarmproof.load.startup.arguments import ArgumentMistake, Question, SortedArguments, sort_arguments
from swarmproof.load.startup.plan_options import fit, pack, read_options

CLASSES = ["Buyer", "Visitor"]


@cache
def run_command() -> Any:
    return typer.main.get_command(app).commands["run"]


def refuse(message: str) -> None:
    raise ArgumentMistake(message)


def locusts_parser() -> Any:
    parser = argument_parser.get_empty_argument_parser(default_config_files=[])
    argument_parser.setup_parser_arguments(parser)
    parser.error = refuse
    return parser


def scripts_parser(*, with_ours: bool = True) -> Any:
    parser = locusts_parser()
    for flag in ("--api_key", "--warm", "--rate", "--threshold", "--seed"):
        parser.add_argument(flag, default="default")
    parser.add_argument("--wait", dest="timeout")
    parser.add_argument("--door", is_secret=True)
    parser.add_argument("--header", action="append")
    parser.add_argument("--ids", nargs="+", type=int)
    parser.add_argument("--pair", nargs=2, action="append")
    parser.add_argument("-v", action="count")
    parser.add_argument("--fast", action="store_true")
    parser.add_argument("--cache", action=argparse.BooleanOptionalAction, default=True)
    if with_ours:
        options.offer("rate", "timeout", "depth")
        events.init_command_line_parser.fire(parser=parser)
    return parser


def sort(line: str, **more: Any) -> tuple[dict[str, Any], Any, SortedArguments]:
    """What the supervisor gets, and what the script gets."""
    command = run_command()
    answer = sort_arguments(Question(shlex.split(line), command.value_counts(), **more), scripts_parser(), CLASSES)
    context = typer.Context(command)
    typer.core.TyperCommand.parse_args(command, context, ["plan", *answer.for_run])
    words = [*answer.launch["classes"], *pack(read_options(context.params["options"] or ())), *answer.launch["passed"]]
    parser = scripts_parser()
    return context.params | answer.launch, parser.parse_args(fit(words, parser)), answer


#: Locust's attribute -> that of the supervisor, and its value for the sample.
SUPERVISED = {
    **{name: (name, 7) for name in ("spawn_rate", "web_port", "master_bind_port", "expect_workers")},
    **{name: (name, "7") for name in ("host", "run_time", "web_host", "master_bind_host")},
    "num_users": ("users", 7),
    "processes": ("workers", 7),
    "master": ("expect_workers", 1),
    "headless": ("web", False),
    "headful": ("web", True),
    "only_summary": ("only_summary", True),
    "exit_code_on_error": ("thresholds", ["fail_ratio<=0"]),
}
SAMPLES = {
    "config": "/dev/null",
    "config_users": """'{"user_class_name": "Buyer", "weight": 3}'""",
    "loglevel": "debug",
    "autoquit": "7 --autostart",
    "stats_history_enabled": "--csv out",
}
REFUSED = {
    *("help", "version", "list_commands", "show_task_ratio", "show_task_ratio_json", "json"),
    *("worker", "master_host", "master_port", "web_auth", "legacy_ui", "slave", "expect_slaves"),
}


@pytest.mark.further(keep=5)
@pytest.mark.parametrize("flag", sorted({*locusts_parser()._option_string_actions} - {"-f", "--locustfile"}))
def test_every_option_of_locust_arrives_or_is_refused_by_name(flag: str) -> None:
    action = locusts_parser()._option_string_actions[flag]
    line = f"{flag} {SAMPLES.get(action.dest, '' if action.nargs == 0 else '7')}"
    if action.dest in REFUSED:
        with pytest.raises(ArgumentMistake, match=flag):
            sort(line)
    elif action.dest in SUPERVISED:
        name, value = SUPERVISED[action.dest]
        assert sort(line)[0][name] == value
    else:
        expected = getattr(locusts_parser().parse_args(shlex.split(line)), action.dest)
        assert getattr(sort(line)[1], action.dest) == expected != action.default


@pytest.mark.further(keep=2)
@pytest.mark.parametrize(
    ("line", "for_locust"),
    [
        ("--api_key k --header a --header=-b --ids 1 -2 --fast Buyer Visitor", ""),
        ("Buyer --pair a b --pair c d -vv --no-cache --warm '' --api 'a b=c'", ""),
        ("--rate 5 --threshold 2 --seed x --wait long --tags a b -- Buyer", ""),
        ("--tags a -u3 Buyer", "Buyer --tags a"),
        ("-o warm=false -o header=a -o header=b -o 'ids=1 2'", "--warm false --header a --header b --ids 1 2"),
        ("-o api_key=k -o warm=true -o fast=true -o cache=false", "--api_key k --warm true --fast --no-cache"),
        ("-o api-key=a -o api_key=-b -o fast=false -o tags=a -o tags=b", "--api_key=-b --tags a b"),
    ],
)
def test_the_script_gets_what_locust_would_give_it(line: str, for_locust: str) -> None:
    expected = vars(scripts_parser(with_ours=False).parse_args(shlex.split(for_locust or line)))
    expected |= {"master_bind_host": "127.0.0.1", "web_host": "127.0.0.1"}  # Locust would listen on all addresses
    found = vars(sort(line)[1])
    assert {name: found[name] for name in expected} == expected


@pytest.mark.parametrize(
    ("line", "more", "ours", "scripts"),
    [
        ("--swarmproof-rate 9 --rate 5", {}, {"rate": "9"}, {"rate": "5"}),
        ("--rate 9 -o rate=5", {}, {"rate": "9"}, {"rate": "5"}),
        ("--threshold 'p99<1s' --threshold 2", {}, {"thresholds": ["p99<1s"]}, {"threshold": "2"}),
        ("--seed 3 --rate 5", {"locustfiles": "a.py"}, {"seed": 3, "rate": None}, {"seed": "default", "rate": "5"}),
        ("--rate 9 -- --rate 5", {"locustfiles": "a.py", "has_plan": True}, {"rate": "9"}, {"rate": "5"}),
    ],
)
def test_both_options_of_one_name_can_be_given(line: str, more: Any, ours: Any, scripts: Any) -> None:
    run, script, answer = sort(line, **more)
    assert {name: run[name] for name in ours} == ours
    assert {name: getattr(script, name) for name in scripts} == scripts
    assert answer.warnings


def test_the_supervisor_learns_what_the_script_declares_secret() -> None:
    assert sort("--door sesame --warm yes")[2].secrets == ["sesame"]


def test_our_users_never_read_the_scripts_values() -> None:
    run, script, _ = sort("--rate x --wait long --swarmproof-timeout 3 --depth 2 --depth 4")
    assert (own_option(script, "rate"), options.value(script, "timeout"), script.timeout) == ("", 3.0, "long")
    assert read_options(run["options"])["depth"] == "4"


@pytest.mark.further(keep=4)
@pytest.mark.parametrize(
    ("line", "named"),
    [
        ("--headles5", "--headless"),
        ("Byer", "Byer"),
        ("--ids one", "--ids"),
        ("-o wram=false", "--warm"),
        ("-o wram=1", "--wram"),
        ("-o 'wram=A: B'", "--wram$"),
        ("-o fast=perhaps", "--fast"),
        ("--csv", "--csv"),
        ("--csv-full-history", "--csv"),
        ("--html /dev/null/report.html", "--html"),
        ("--headless --web", "--web"),
        ("--processes 2 --workers 3", "--workers"),
    ],
)
def test_a_mistake_is_named(line: str, named: str) -> None:
    with pytest.raises(ArgumentMistake, match=named):
        sort(line)
