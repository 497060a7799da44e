"""The table of doubts: how `decide` applies it, and that nothing decides a doubt beside it."""

import ast
import re
from functools import cache
from pathlib import Path

import pytest

import swarmproof
from scripts import doubts as manual
from swarmproof.judge.checks.performance.doubts import (
    Caller,
    Cause,
    OfLimit,
    OfLoad,
    OfNames,
    OfSamples,
    Outcome,
    RunSoFar,
    decide,
    decision,
    table,
)
from swarmproof.judge.checks.performance.doubts.row import Doubt
from swarmproof.judge.checks.performance.measuring import Samples
from swarmproof.judge.limit_language.limits import parse
from swarmproof.records.run.run_info import RunInfo
from swarmproof.supervisor.search.capacity.doubts import FAILING, UNDECIDED
from tests.judge.limits.load import LENGTH_S, START_S, Load

FINDER = re.compile(r"\bwhy_\w+_(?:may_\w+|matters?)\b")
SOURCE = Path(swarmproof.__file__).parent
#: The code that evaluates limits.
FOLDERS = ("judge/checks", "judge/limit_language", "load/control", "web", "supervisor/search/capacity", "report")


def used_names(text):
    """Return the functions that a module imports, calls or passes on, apart from a method that extends its parent's."""
    nodes = list(ast.walk(ast.parse(text)))
    attributes = (node for node in nodes if isinstance(node, ast.Attribute) and ast.unparse(node.value) != "super()")
    imported = {node.name for node in nodes if isinstance(node, ast.alias)}
    return imported | {node.id for node in nodes if isinstance(node, ast.Name)} | {node.attr for node in attributes}


@cache
def sources():
    paths = (path for folder in FOLDERS for path in (SOURCE / folder).rglob("*.py"))
    return {path: text for path in paths if "why_" in (text := path.read_text(encoding="utf-8"))}


def finders():
    return {name for name in used_names(sources()[Path(table.__file__)]) if name.startswith("why_")}


def test_only_the_table_calls_the_finder_of_a_doubt():
    listed, others = finders(), {path: text for path, text in sources().items() if path != Path(table.__file__)}
    assert "why_redirects_may_decide" in listed
    assert {str(path): used for path, text in others.items() if (used := listed & used_names(text))} == {}


def test_every_finder_has_a_row():
    assert {name for text in sources().values() for name in FINDER.findall(text)} <= finders()


def test_each_row_has_its_own_name_a_caller_and_a_reason_for_each_omission():
    assert len({doubt.name for doubt in table.DOUBTS}) == len(table.DOUBTS)
    assert [doubt.name for doubt in table.DOUBTS if not (doubt.callers and all(doubt.omitted.values()))] == []


def test_capacity_asks_about_every_row_that_names_it():
    asked = {
        OfSamples: FAILING | UNDECIDED | Cause.GENERATOR,
        **dict.fromkeys((OfLimit, OfLoad, OfNames), ~Cause(0)),
    }
    rows = (doubt for doubt in table.DOUBTS if Caller.CAPACITY in doubt.callers)
    assert [doubt.name for doubt in rows if doubt.cause not in asked.get(doubt.needs, Cause(0))] == []


def test_the_manual_has_the_table():
    assert manual.PAGE.read_text(encoding="utf-8") == manual.page(), "run `python -m scripts.reference`"


@pytest.mark.parametrize(
    ("bound", "refused", "caller", "outcome", "name"),
    [
        ("< 1s", 0, Caller.FINAL, Outcome.MET, None),
        ("< 1ms", 0, Caller.FINAL, Outcome.MISSED, None),
        ("< 1s", 100, Caller.FINAL, Outcome.UNKNOWN, "refused-calls"),
        ("< 1s", 100, Caller.CAPACITY, Outcome.UNKNOWN, "refused-calls"),
        ("< 1s", 100, Caller.LIVE, Outcome.MET, None),
        ("< 1ms", 100, Caller.FINAL, Outcome.MISSED, None),
    ],
)
def test_a_row_overturns_only_its_outcomes_and_only_for_its_callers(bound, refused, caller, outcome, name):
    store = Load().refused("GET /cart", 5, refused).store()
    samples = Samples.of(store, parse("p95", bound), [(START_S, START_S + LENGTH_S)], store.span())
    found = decide(OfSamples.of(samples, samples.figure(), RunSoFar(store, RunInfo())), caller)
    assert (found.outcome, found.doubt and found.doubt.name, bool(found.why)) == (outcome, name, bool(name))
    assert found.measured == pytest.approx(0.01, rel=0.01)


def test_the_first_row_names_the_doubt_and_only_rows_for_undecided_limits_follow_it(monkeypatch):
    def row(name, overturns, cause=Cause.NAME):
        return Doubt(name, cause, overturns, OfLimit, lambda _: name, "")

    rows = [row("a", Outcome.MET), row("b", Outcome.MET, Cause.STAGE), row("c", Outcome.MET | Outcome.UNKNOWN)]
    monkeypatch.setattr(decision, "DOUBTS", rows)
    reading = OfLimit(Outcome.MET, 0.5, parse("p95", "< 1s"))
    found = decide(reading, Caller.FINAL)
    assert (found.doubt.name, [why.text for why in found.messages]) == ("a", ["a", "c"])
    assert decide(reading, Caller.FINAL, Cause.STAGE).doubt.name == "b"
