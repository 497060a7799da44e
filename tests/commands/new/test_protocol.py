"""What `swarmproof new protocol` writes works at once, far from this repository, and never overwrites anything."""

import fnmatch
import sys
import tomllib
from pathlib import Path

import pytest

from swarmproof.commands.new.protocol import CONTENTS, NewFilesError, check_name
from tests.commands.new.elsewhere import run, write_new
from tests.support.processes import ROOT, Process
from tests.support.programs import swarmproof


@pytest.fixture(scope="module")
def written(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return write_new("protocol", tmp_path_factory.mktemp("elsewhere")).folder


@pytest.mark.extended
def test_its_plan_ends_with_a_verdict_from_another_folder_too(written: Path) -> None:
    done = run("swarmproof.commands.cli", "run", f"{written.name}/plan.toml", "-t", "7s", directory=written.parent)
    assert "device_lines ready at " in done.stdout
    assert "verdict VALID" in done.stdout, done.stdout + done.stderr
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.extended
def test_its_scenario_runs_under_plain_locust_in_engine_mode(written: Path) -> None:
    server = Process([sys.executable, str(written / f"{written.name}_server.py"), "--port", "0"])
    try:
        host = "tcp://" + server.read_line().split()[-1]
        options = ["--headless", "-u", "4", "-r", "9", "-t", "2s", "--host", host, "--depth", "4", "--engine"]
        done = run("locust", *options, directory=written)
        assert done.returncode == 0, done.stderr
        assert "device_lines request" in done.stderr + done.stdout
        assert server.stop() == 0
    finally:
        server.close()


@pytest.mark.parametrize(
    ("name", "sentence"),
    [
        ("Lines", "cannot be the name of a protocol"),
        ("7up", "cannot be the name of a protocol"),
        ("a-b", "cannot be the name of a protocol"),
        ("../up", "cannot be the name of a protocol"),
        ("", "cannot be the name of a protocol"),
        ("x" * 41, "at most 40 characters"),
        ("class", "is taken"),
        ("socket", "is taken"),
        ("users", "is taken"),
    ],
)
def test_a_bad_name_is_refused(name: str, sentence: str) -> None:
    with pytest.raises(NewFilesError, match=sentence):
        check_name(name)


@pytest.mark.extended
@pytest.mark.parametrize(("name", "sentence"), [("../up", "cannot be the name of a protocol"), ("socket", "is taken")])
def test_a_bad_name_is_one_sentence(name: str, sentence: str, tmp_path: Path) -> None:
    done = swarmproof("new", "protocol", "--", name, directory=tmp_path)
    assert done.returncode == 3
    assert done.stderr.startswith("error: ")
    assert sentence in done.stderr
    assert done.stderr.count("\n") == 1
    assert list(tmp_path.iterdir()) == []


def test_a_good_name_is_welcome() -> None:
    for name in ("lines", "device_link", "x", "a" * 40):
        check_name(name)


@pytest.mark.extended
def test_an_existing_file_is_left_as_it_is_and_nothing_is_written_beside_it(tmp_path: Path) -> None:
    (tmp_path / "plan.toml").write_text("mine")
    done = swarmproof("new", "protocol", "lines", "--directory", ".", directory=tmp_path)
    assert done.returncode == 3
    assert done.stderr.startswith("error: plan.toml already exists and was not changed")
    assert [(path.name, path.read_text()) for path in tmp_path.iterdir()] == [("plan.toml", "mine")]


@pytest.mark.extended
def test_a_folder_that_is_a_file_is_told(tmp_path: Path) -> None:
    (tmp_path / "lines").write_text("mine")
    done = swarmproof("new", "protocol", "lines", directory=tmp_path)
    assert (done.returncode, done.stderr.count("\n")) == (3, 1)
    assert done.stderr.startswith("error: lines is a file")


def test_the_templates_are_package_data() -> None:
    data = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))
    patterns = data["tool"]["setuptools"]["package-data"]["swarmproof"]
    templates = [
        path.relative_to(ROOT / "swarmproof") for path in (ROOT / "swarmproof/commands/new/templates").rglob("*.*")
    ]
    assert sum(template.parent.name == "protocol" for template in templates) == len(CONTENTS)
    for template in templates:
        assert any(fnmatch.fnmatch(str(template), pattern) for pattern in patterns), template
