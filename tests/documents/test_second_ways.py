"""The manual teaches one way to do each thing. These second ways, which that of 0.7.0 also showed, keep working.

The second ways of running something are tested with their subjects: `trend RUNS`, `RateShape`, `[[load.stage]]`,
`[load.kubernetes] files`, GraphQL's `query` and `mutate`, the metric `verdict`, `servers.raft.inspect`, and
`faults.fault.Fault`.
"""

import re
from pkgutil import resolve_name

import pytest
import typer.main

from scripts.site.entries import OUTLINES
from swarmproof.commands.cli import app
from swarmproof.supervisor.plan.fault_table import FaultTable
from tests.documents.commands import DOCUMENTS
from tests.support.processes import ROOT

SECOND_WAYS = re.compile(
    r"swarmproof\.(stores\.store|faults\.fault|plugins\.NotDone|servers\.raft\.inspect)"
    r"|rolling-term|kill child of|\.mutate\("
    r'|kind = "(stop|delete|rollout)"|`rollout \w+`|swarmproof trend (?!test-reports)|swarmproof_verdict'
    r"|mixed_load import .*(Endpoint|Field|Pages|Placeholder)"
)


def test_no_page_template_or_example_teaches_a_second_way():
    files = [*DOCUMENTS, *OUTLINES.glob("*.md"), *ROOT.glob("swarmproof/commands/new/templates/*/*.template")]
    files += [*ROOT.glob("examples/**/*.toml"), *ROOT.glob("examples/*/*.md"), *ROOT.glob("deploy/prometheus/*.yml")]
    assert {file: found[0] for file in files if (found := SECOND_WAYS.search(file.read_text("utf-8")))} == {}


@pytest.mark.parametrize(
    ("second", "taught"),
    [
        *((f"stores.store:{name}", f"plugins:{name}") for name in ("Standing", "Preflight")),
        *((f"workloads.mixed_load:{name}", name) for name in ("Endpoint", "Field", "Pages", "Placeholder")),
        ("plugins:NotDone", "NotDone"),
    ],
)
def test_a_second_path_gives_the_same_class(second, taught):
    assert resolve_name(f"swarmproof.{second}") is resolve_name(f"swarmproof.{taught}")


@pytest.mark.parametrize(
    ("second", "taught"),
    [
        ({"kind": "rollout"}, {"kind": "rolling-restart"}),
        ({"kind": "rolling-term"}, {"kind": "rolling-restart"}),
        ({"kind": "stop"}, {"kind": "term"}),
        ({"kind": "delete"}, {"kind": "term"}),
        ({"kind": "kill", "target": "child of app"}, {"kind": "kill-child"}),
        ({"kind": "kill", "for": "2s"}, {"kind": "kill", "restart_after": "2s"}),
    ],
)
def test_a_second_spelling_gives_the_same_fault(second, taught):
    def spec(keys):
        return FaultTable.model_validate({"target": "app", "at": "1s"} | keys).spec()

    assert spec(second) == spec(taught)


def test_fault_takes_for_in_place_of_restart():
    fault = typer.main.get_command(app).commands["fault"]
    given = [fault.make_context("fault", ["kill", "app", flag, "2s"]).params for flag in ("--for", "--restart")]
    assert given[0] == given[1]
    assert given[0]["heal_after"] == "2s"
