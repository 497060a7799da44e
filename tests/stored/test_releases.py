"""What any release stored opens whole, with the same figures."""

import json
import re
import tarfile
from pathlib import Path

import pytest

from swarmproof.protocols.kv import KvRequest
from swarmproof.targets.kv_client import KvConnection
from tests.stored.figures import differences, execute, figures_of
from tests.stored.releases import DATA, FIRST, RELEASES, SEARCHES, WITH_FIGURES, corrections
from tests.support.processes import ROOT, ServerProcess, wait_until

#: The compatibility check also runs users' programs, and names each as `SUBJECT: NAME`.
OF_A_PROGRAM = re.compile(r"[a-z]+: [\w-]+")
ABSOLUTE_PATH = re.compile(rb"(?<![\w./-])/(?:home|root|tmp|Users|work)/[\w./-]*")


def each(releases):
    return pytest.mark.parametrize("release", releases, ids=lambda release: f"{release.version}-{release.commit}")


@pytest.fixture
def unpacked(release, tmp_path, monkeypatch):
    release.unpack(tmp_path)
    monkeypatch.chdir(tmp_path)


def changed_figures(release, commands):
    expected = release.expected()
    changes = {command: differences(expected[command], figures_of(release, command)) for command in commands}
    return {command: change for command, change in changes.items() if change}


def output_of(command):
    code, printed = execute(command)
    assert code == 0, printed
    return printed


def test_every_release_has_data():
    """The newest may lack it, because its runs are made with the released commit."""
    _, *earlier = re.findall(r"^## (\d+\.\d+\.\d+)", (ROOT / "CHANGELOG.md").read_text("utf-8"), re.MULTILINE)
    assert earlier[-1] == FIRST.version
    assert set(earlier) <= {release.version for release in RELEASES}
    assert {folder.name for folder in DATA.iterdir() if folder.is_dir()} == {release.commit for release in RELEASES}


@each(RELEASES)
def test_an_archive_has_its_runs_and_no_absolute_path(release):
    with tarfile.open(DATA / release.commit / "runs.tar.gz") as archive:
        files = {Path(member.name): archive.extractfile(member).read() for member in archive if member.isfile()}
    assert {path.parts[0] for path in files if len(path.parts) > 1} == set(release.runs.split())
    assert {path: found for path, data in files.items() if (found := ABSOLUTE_PATH.findall(data))} == {}


def test_every_correction_has_a_reason_and_a_command():
    checks = {release.check_name(command) for release in WITH_FIGURES for command in release.recorded()}
    of_stored_runs = [row for row in corrections() if not OF_A_PROGRAM.fullmatch(row["check"])]
    assert [row for row in of_stored_runs if row["check"] not in checks] == []
    assert all(row["reason"] for row in corrections())


@each(WITH_FIGURES)
@pytest.mark.usefixtures("unpacked")
def test_the_figures_are_the_same(release):
    commands = [command for command in release.recorded() if not command.startswith("run ")]
    assert commands
    assert changed_figures(release, commands) == {}


@each([SEARCHES])
@pytest.mark.usefixtures("unpacked")
def test_a_run_without_its_operations_has_other_figures(release):
    for file in Path("graph/operations").iterdir():
        file.unlink()
    assert changed_figures(release, ["check graph --json"])


@pytest.mark.further
@pytest.mark.extended(keep=["shrunk"])
@pytest.mark.parametrize(
    "plans",
    ["shrink/shrunk", "shrink/0", "explore", "capacity"],
    ids=["shrunk", "shrink", "explore", "capacity"],
)
def test_the_plans_of_searches_are_accepted(plans, tmp_path, monkeypatch):
    SEARCHES.unpack(tmp_path)
    monkeypatch.chdir(tmp_path)
    commands = [command for command in SEARCHES.recorded() if command.startswith(f"run {plans}")]
    assert commands
    assert changed_figures(SEARCHES, commands) == {}


@pytest.mark.further
@each([SEARCHES])
@pytest.mark.usefixtures("unpacked")
def test_shrink_reads_an_exploration(release):
    """No run fits into its budget."""
    _, printed = execute("shrink explore --plan program/forgetful.toml --for 1s --max-disk 10MB --out new")
    assert any(Path("new").glob("2*/summary.json")), printed


@each([FIRST])
@pytest.mark.usefixtures("unpacked")
def test_the_first_run_has_the_same_history(release):
    def lines(path):
        return {json.dumps(json.loads(line), sort_keys=True) for line in Path(path).read_bytes().splitlines()}

    output_of("export run -o export.jsonl")
    assert lines("history.jsonl") <= lines("export.jsonl")
    figures = figures_of(release, "check history.jsonl --json")
    evidence = "checks/linearizability/evidence"
    assert differences({"exit": 0, f"{evidence}/operations": 263, f"{evidence}/keys": 11}, figures) == {}
    assert re.search(r"kv append\W+67\b", output_of("report run"))
    assert "kv append" in output_of("compare run run")


@each([FIRST])
@pytest.mark.usefixtures("unpacked")
def test_the_data_of_a_killed_raft_node_is_inspected(release):
    printed = output_of("raft inspect node --keys")
    assert "181c4739e799f243" in printed
    assert re.search(r"k7\b.*v187", printed)


@pytest.mark.further
@each([FIRST])
@pytest.mark.usefixtures("unpacked")
def test_a_raft_node_continues_on_that_data(release, tmp_path):
    with (
        ServerProcess("raft", "--data-dir", str(tmp_path / "node")) as node,
        KvConnection(*node.address) as connection,
    ):
        wait_until(lambda: connection.call(KvRequest("get", "k7")).value == "v187", "a leader with the value")
        assert connection.call(KvRequest("append", "list", "3,")).result == "OK"
        assert connection.call(KvRequest("get", "list")).value == "1,2,3,"
        assert connection.call(KvRequest("get", "gone")).result == "NOT_FOUND"
