"""References and dependencies between the targets of a plan."""

from types import SimpleNamespace

import pytest

from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.graph import DependencyGraph
from swarmproof.supervisor.plan.overrides import Overrides, override
from swarmproof.supervisor.plan.schema import Plan, parse_plan
from swarmproof.targets.references import expand, references_in

TARGETS = {"db": SimpleNamespace(references=lambda: {"port": "5", "url": "x://{port}"})}


def plan(first: str = "", second: str = "", load: str = "") -> Plan:
    """The arguments are on lines 5, 10 and 15."""
    command = '[[target]]\nkind = "command"\nname = "{}"\ncommand = "{}"\n{}\n'
    rest = f'[[target]]\nkind = "raft"\n[load]\nlocustfile = "x.py"\n{load}\n'
    line = "work" if "log:" in first else "serve {port}"
    return parse_plan(command.format("a", line, first) + command.format("b", "serve {port}", second) + rest, "p")


@pytest.mark.parametrize(
    "text",
    ["${port} ${db.port} ${data:-x}", '{"a": {}}', r"\d{1,3}", "{{.Id}} {{a.b}}", "{sys.argv} {args.port}", "{1..3}"],
)
def test_other_braces_are_unchanged(text: str) -> None:
    assert references_in(text, TARGETS) == []
    assert expand(text, TARGETS, {"port": "1", "data": "/d"}) == text


def test_references_are_replaced_once_and_can_be_escaped() -> None:
    text = '{"p":{db.port}} {db.url} ${X:-{port}} {{db.port}} {{other.url}} {{data}}'
    wanted = '{"p":5} x://{port} ${X:-1} {db.port} {other.url} {data}'
    assert expand(text, TARGETS, {"port": "1", "data": "/d"}) == wanted


@pytest.mark.parametrize(
    ("parts", "line", "value"),
    [
        (['before = "migrate {rafft.url}"'], 5, "rafft"),
        (["", "", '[load.env]\nA = "1"\nB = "{raft.prot}"'], 17, "prot"),
        (["", 'depends_on = [\n"a",\n"nobody"]'], 12, "nobody"),
        (["", "", 'host = "{c.url}"'], 15, "c.url"),
        (['ready = "log:up"', 'ready = "tcp:{a.port}"'], 10, "a.port"),
        (['depends_on = ["b"]', 'env = { A = "{a.url}" }'], 5, "a -> b -> a"),
        (['depends_on = ["a"]'], 5, "a -> a"),
    ],
)
def test_errors_have_their_line(parts: list[str], line: int, value: str) -> None:
    with pytest.raises(PlanError, match=f"line {line}: .*{value}"):
        plan(*parts)


def test_a_host_option_is_checked_too() -> None:
    with pytest.raises(PlanError, match=r"c\.url"):
        override(plan(), Overrides(host="{c.url}"))


@pytest.mark.parametrize(
    ("parts", "order"),
    [
        ([], [[], ["a"], ["a", "b"]]),
        (["depends_on = []"], [[], [], []]),
        (["", "", 'host = "{a.url}"'], [[], [], []]),
        (['env = { A = "{raft.url} {a.port}" }'], [["raft"], [], []]),
    ],
)
def test_start_order(parts: list[str], order: list[list[str]]) -> None:
    assert list(DependencyGraph(plan(*parts).targets_to_start()).start_order().values()) == order


def test_a_disk_fault_can_use_the_data_folder() -> None:
    fault = '[[fault]]\nkind = "power"\ntarget = "a"\nat = "1s"'
    assert plan('env = { A = "{data}/db" }', "", fault).targets_to_start()[0].disk_names
    with pytest.raises(PlanError):
        plan("", "", fault)


@pytest.mark.parametrize(
    ("rest", "line"),
    [
        ('[[target]]\nkind = "redis"\n[[fault]]\nkind = "kill"\ntarget = "leader"\nat = 1', 19),
        ("[[load.stage]]\nrate = 1\nduration = 1\n[[load.stage]]\nrate = 1\nduraton = 1", 20),
        ('[[target]]\nkind = "redis"\n[target.settings]\na = 1\nb = []', 19),
        ('[[target]]\nkind = "redis"\nports = [7001, 7001, 7002]', 15),
        ('[thresholds]\np99 = { limit = "< 5ms", abort = "yes" }', 16),
    ],
)
def test_errors_in_later_tables_give_their_line(rest: str, line: int) -> None:
    with pytest.raises(PlanError, match=f"^p, line {line}:"):
        plan(load=rest)
