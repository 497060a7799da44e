"""`shrink` on a real invalid run, and how it reads a run back into a plan."""

import json
import shutil
import tomllib
from contextlib import nullcontext
from types import SimpleNamespace

import pytest
from pydantic import TypeAdapter

from swarmproof import PlanError, run_plan
from swarmproof.records.run_directory import RunDirectoryError
from swarmproof.supervisor.api.result import CheckResult
from swarmproof.supervisor.plan.schema import load_plan
from swarmproof.supervisor.search.series import OutOfTime, SeriesSettings
from swarmproof.supervisor.search.shrink.finding import read_finding
from swarmproof.supervisor.search.shrink.results import shrink_run
from swarmproof.targets.runtime.ending import Terminated
from tests.judge.damage.runs import list_files
from tests.supervisor.search.orders import SECRET, command, files_with_the_secret, truly_lost, write_plan
from tests.support.programs import swarmproof

pytestmark = pytest.mark.further

PAUSES = '[[fault]]\nkind = "pause"\ntarget = "shop"\nevery = "2s"\nat = "2s"\ncount = 2\nfor = "0.3s"\n'
QUICK = "[evidence]\nrecovery_within_s = 2\n"


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    """With an invalid run in runs/latest."""
    folder = tmp_path_factory.mktemp("shrink")
    words = ("-u", "2", "-t", "10s", "--fault", "kill shop @7s restart 0.3s", "--csv", "own", "--stop-timeout", "1")
    assert swarmproof("run", write_plan(folder, "lazy", PAUSES + QUICK), *words, directory=folder).returncode == 1
    shutil.copytree(folder / "runs/latest", folder / "original")
    return folder


def changed(folder, tmp_path, name, change):
    shutil.copytree(folder / "original", tmp_path / "run")
    values = json.loads((tmp_path / "run" / name).read_text())
    change(values)
    (tmp_path / "run" / name).write_text(json.dumps(values))
    list_files(tmp_path / "run")  # or the edit would count as damage
    return tmp_path / "run"


def test_a_run_is_read_back_with_its_options_faults_and_secrets(folder):
    finding = read_finding(folder / "original", None)
    assert [(one.kind, one.at_s) for one in finding.faults] == [("pause", 2), ("pause", 4), ("kill", 7)]
    assert (finding.kind, finding.base.plan.load.users) == ("ledger orders: lost writes", 2)
    assert (finding.base.plan.load.env, finding.base.folder) == ({"API_TOKEN": SECRET}, folder / "app")
    assert finding.base.launch["passed"] == ["--stop-timeout", "1"]


def test_a_run_of_an_earlier_release_needs_its_plan_or_its_directory(folder, tmp_path, monkeypatch):
    run = changed(folder, tmp_path, "run.json", lambda facts: facts.pop("origin"))
    with pytest.raises(PlanError):
        read_finding(run, None)
    assert read_finding(run, folder / "app/plan.toml").base.folder == folder / "app"
    monkeypatch.chdir(folder)
    assert read_finding(run, None).base.folder == folder / "app"


@pytest.mark.parametrize(
    ("name", "change", "error"),
    [
        ("verdict.json", {"verdict": "unknown"}, PlanError),
        ("verdict.json", {"checks": []}, RunDirectoryError),
        ("run.json", {"plan_text": None}, PlanError),
        ("run.json", {"plan": 7}, RunDirectoryError),
    ],
)
def test_other_runs_are_refused(folder, tmp_path, name, change, error):
    with pytest.raises(error):
        read_finding(changed(folder, tmp_path, name, lambda values: values.update(change)), None)


@pytest.mark.extended
def test_an_existing_file_is_not_overwritten(folder):
    before = (folder / "app/plan.toml").read_text()
    assert swarmproof("shrink", "original", "--write", "app/plan.toml", directory=folder).returncode == 3
    assert (folder / "app/plan.toml").read_text() == before


def test_without_time_it_is_incomplete_and_writes_the_plan_that_failed(folder):
    result = command(folder, "shrink", "original", "--write", "early.toml", "--for", "1s")
    assert (result["headline"], result["exit_code"], result["runs"]) == ("INCOMPLETE", 2, [])
    _, plan, text = load_plan(str(folder / "early.toml"))
    assert [fault.kind for fault in plan.fault] == ["pause", "pause", "kill"]
    assert (plan.load.env, SECRET in text) == ({"API_TOKEN": SECRET}, False)


@pytest.mark.parametrize(
    "case",
    [
        ([], KeyboardInterrupt, "INCOMPLETE", 3),
        ([False, True], OutOfTime, "INCOMPLETE", 2),
        ([False, True], Terminated, "INCOMPLETE", 2),
        ([False] * 200, OutOfTime, "NOT REPRODUCED", None),
    ],
)
def test_only_a_finished_search_says_not_reproduced(folder, tmp_path, monkeypatch, case):
    hits, ending, headline, faults = case
    outcomes = iter(hits)

    def run(*_, **__):
        if (is_hit := next(outcomes, None)) is None:
            raise ending
        checks = TypeAdapter(list[CheckResult]).validate_python(verdict["checks"] if is_hit else [])
        return SimpleNamespace(
            exit_code=int(is_hit),
            verdict="",
            reason="",
            checks=dict(enumerate(checks)),
            outages=(),
            observations=(),
            not_checked=(),
            total=SimpleNamespace(failed=0, unknown=0),
            has_claims=True,
            output="",
        )

    verdict = json.loads((folder / "original/verdict.json").read_text())
    child = SimpleNamespace(wait=lambda _: True, result=run)
    monkeypatch.setattr("swarmproof.supervisor.search.series.ChildRun", lambda *_: nullcontext(child))
    assert shrink_run(folder / "original", None, tmp_path / "bug.toml", SeriesSettings(tmp_path, quiet=True)) != 0
    result = json.loads(next(tmp_path.glob("*/summary.json")).read_text())
    written = result["plan_file"] and len(load_plan(result["plan_file"])[1].fault)
    assert (result["headline"], written) == (headline, faults)


@pytest.mark.extended
@pytest.mark.timeout(620)
def test_only_the_kill_remains_and_the_short_plan_fails_again(folder):
    result = command(folder, "shrink", "original", "--write", "bug.toml", "--for", "9m", timeout_s=590)
    values = tomllib.loads((folder / "bug.toml").read_text())
    assert ([fault["kind"] for fault in values["fault"]], values["folder"]) == (["kill"], "app")
    assert (result["exit_code"], result["measured_runs"]) == (0, 10)
    assert "run_time" not in values["load"]
    assert result["hits"] == sum(truly_lost(folder, run) > 0 for run in result["runs"][-10:])
    assert files_with_the_secret(folder) == []
    assert any(run_plan(folder / "bug.toml", out=folder / "again").ledgers["orders"].lost for _ in range(3))
    (folder / "bug.toml").write_text((folder / "bug.toml").read_text().replace('"lazy"', '"safe"'))
    fixed = run_plan(folder / "bug.toml", out=folder / "again")
    assert fixed.exit_code == 0, fixed.output
