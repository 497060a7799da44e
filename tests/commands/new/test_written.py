"""What `swarmproof new protocol` and `swarmproof new store` write works at once, far from this repository."""

import shutil
from pathlib import Path

import pytest

from tests.commands.new.elsewhere import Written, run, write_new

#: Edits that keep the generated load from using a whole core.
LIGHTER = {
    "protocol": [("plan.toml", "users = 20", "users = 2"), ("locustfile.py", "constant(0)", "constant(0.005)")],
    "store": [("plan.toml", "users = 20", "users = 20\nrate = 100")],
}


@pytest.fixture(scope="module", params=["protocol", "store"])
def written(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Written:
    return write_new(request.param, tmp_path_factory.mktemp("elsewhere"))


@pytest.mark.extended
def test_it_writes_a_folder_of_small_files(written: Written) -> None:
    assert {path.name for path in written.folder.iterdir()} == written.files
    assert [path.name for path in written.folder.iterdir() if "$" in path.read_text(encoding="utf-8")] == []
    file, line = written.main
    assert line in (written.folder / file).read_text(encoding="utf-8")


@pytest.mark.further(keep=1)
def test_what_it_writes_is_in_good_order(written: Written) -> None:
    rules = ["--select", "E,F,W,B,C4,UP,SIM,PL,RUF,PT,RET,PERF", "--ignore", "PLR2004"]
    for rest in (["check", *rules], ["format", "--check"]):
        done = run("ruff", *rest, "--no-cache", "--isolated", "--line-length", "120", ".", directory=written.folder)
        assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.further
def test_the_tests_that_it_writes_pass(written: Written, tmp_path: Path) -> None:
    shutil.copytree(written.folder, tmp_path, dirs_exist_ok=True)
    for file, old, new in LIGHTER[written.kind]:
        text = (tmp_path / file).read_text()
        assert old in text
        (tmp_path / file).write_text(text.replace(old, new))
    assert_tests_pass(tmp_path)


@pytest.mark.extended
def test_its_tests_also_pass_at_full_speed(written: Written) -> None:
    assert_tests_pass(written.folder)


def assert_tests_pass(folder: Path) -> None:
    done = run("pytest", "-q", "-p", "no:cacheprovider", directory=folder)
    assert done.returncode == 0, done.stdout
    assert " passed" in done.stdout


@pytest.mark.extended
def test_files_that_exist_are_left_alone(written: Written) -> None:
    done = run("swarmproof.commands.cli", "new", written.kind, written.folder.name, directory=written.folder.parent)
    assert done.returncode == 3
    assert "already exists and was not changed" in done.stderr


@pytest.mark.extended
def test_a_name_that_cannot_be_is_refused(written: Written, tmp_path: Path) -> None:
    done = run("swarmproof.commands.cli", "new", written.kind, "My-Own", directory=tmp_path)
    assert done.returncode == 3
    assert f"'My-Own' cannot be the name of a {written.kind}" in done.stderr
    assert list(tmp_path.iterdir()) == []
