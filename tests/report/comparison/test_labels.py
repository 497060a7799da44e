"""Labels: which are accepted, and where a run shows them."""

import csv
import json
from pathlib import Path
from xml.etree import ElementTree

import pytest

from swarmproof.core.labels import MAX_LABELS, MAX_VALUE_CHARS, parse_labels
from swarmproof.records.exports import write_exports
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.comparison.outputs.console import comparison_lines
from swarmproof.report.comparison.outputs.markdown import comparison_markdown
from swarmproof.report.comparison.result.of_pair import result_of_pair
from swarmproof.report.junit import render_junit
from swarmproof.report.markdown import run_markdown
from swarmproof.report.reading import read_contents
from swarmproof.supervisor.api.execution import open_plan
from swarmproof.supervisor.api.options import check_options, command_line
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.overrides import Overrides, override
from tests.report.comparison.loaded_runs import loaded_run

MARKUP = '=1+1 <b>"|`'


def labelled(root: Path, seed: int, **labels: str) -> RunDirectory:
    run = loaded_run(root, seed, seconds=2)
    facts = run.read_json("run.json")
    run.write_json("run.json", facts | {"labels": labels, "plan": facts["plan"] | {"labels": labels}})
    return run


@pytest.mark.parametrize(
    "text",
    ["build", "=1", "build=", "a-b=1", "1a=1", "__a=1", "job=a", "le=1", "a=1\n2", "a\n=1", f"{'a' * 64}=1", "é=1"],
)
def test_a_label_that_prometheus_could_not_take_is_refused(text: str) -> None:
    with pytest.raises(ValueError, match=r"name|value|NAME=VALUE"):
        parse_labels([text])


def test_labels_are_bounded_in_length_and_number() -> None:
    assert parse_labels([f"a={'=' * MAX_VALUE_CHARS}"]) == {"a": "=" * MAX_VALUE_CHARS}
    for texts in ([f"a={'x' * (MAX_VALUE_CHARS + 1)}"], [f"a{number}=1" for number in range(MAX_LABELS + 1)]):
        with pytest.raises(ValueError, match=r"up to|at most"):
            parse_labels(texts)


def test_options_add_to_the_labels_of_a_plan_and_replace_them() -> None:
    values = {"load": {"locustfile": "envelope", "host": "tcp://127.0.0.1:9"}}
    plan = open_plan(values | {"labels": {"build": 1, "env": "staging"}})[1]
    options = check_options({"labels": {"build": 2, "branch": "main"}})
    assert command_line(options) == ["--label", "build=2", "--label", "branch=main"]
    assert override(plan, Overrides(**options)).labels == {"build": "2", "env": "staging", "branch": "main"}
    with pytest.raises(PlanError, match="reserved"):
        override(plan, Overrides(labels=["instance=a"]))
    with pytest.raises(PlanError, match="reserved"):
        open_plan(values | {"labels": {"outcome": "a"}})


def test_the_exports_have_the_labels_as_text(tmp_path: Path) -> None:
    run = labelled(tmp_path, 1, build="123", note=MARKUP)
    write_exports(run)
    with run.file("requests.csv").open(newline="", encoding="utf-8") as file:
        assert {(row["label_build"], row["label_note"]) for row in csv.DictReader(file)} == {("123", f"'{MARKUP}")}
    assert {row["label_note"] for row in json.loads(run.file("requests.json").read_bytes())} == {MARKUP}
    assert "#[Labels: build=123, " in run.file("latency.hlog").read_text("utf-8")
    contents = read_contents(run)
    properties = ElementTree.fromstring(render_junit(contents)).findall("testsuite/properties/property")
    assert {one.get("name"): one.get("value") for one in properties} == {"build": "123", "note": MARKUP}
    heading = run_markdown(contents).splitlines()[0]
    assert "build&#61;123" in heading
    assert "<b>" not in heading


def test_compare_shows_the_labels_and_takes_them_for_no_difference_in_settings(tmp_path: Path) -> None:
    found = result_of_pair(*(read_contents(labelled(tmp_path, 1, build=build)) for build in "12"))
    assert found.comparison.differences == []
    assert [found.to_json()[side]["labels"] for side in "ab"] == [{"build": "1"}, {"build": "2"}]
    assert any(line.startswith("B ") and "build=2" in line for line in comparison_lines(found))
    assert "build&#61;1" in comparison_markdown(found)
