"""The targets of the Makefile, and `make setup` where something is missing; a script replaces Python."""

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.support.processes import ROOT

DEADLINE_S = 60

WITH_VENV = """#!/bin/sh
if [ "$1 $2" = "-m venv" ]; then
    rm -rf "$4"; mkdir -p "$4/bin"; printf '#!/bin/sh\\n' >"$4/bin/python"; chmod +x "$4/bin/python"; echo "$3" >made
fi
"""
WITHOUT_VENV = """#!/bin/sh
case "$*" in
    "-m venv"*) mkdir -p .venv/bin; echo "ensurepip is not available"; exit 1;;
    *ensurepip*) exit 1;;
esac
"""
TOO_OLD = """#!/bin/sh
case "$*" in *version_info*) exit 1;; esac
"""
BROKEN = "#!/bin/sh\nexit 1\n"


def executable(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(0o755)


@pytest.fixture
def project(tmp_path: Path) -> Path:
    shutil.copy(ROOT / "Makefile", tmp_path)
    for name in ("requirements.lock", "requirements-demo.lock", "pyproject.toml"):
        (tmp_path / name).touch()
    return tmp_path


def make_setup(project: Path, python: str) -> subprocess.CompletedProcess[str]:
    executable(project / "python", python)
    return make(project, "setup", "PYTHON=./python")


def make(project: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    command = ["make", *arguments]
    # The tests themselves may have been started by a make, whose flags are not this one's.
    env = {name: value for name, value in os.environ.items() if not name.startswith(("MAKE", "MFLAGS"))}
    return subprocess.run(
        command, cwd=project, env=env, capture_output=True, text=True, timeout=DEADLINE_S, check=False
    )


def test_python_without_venv_is_one_sentence_with_the_package_to_install(project: Path) -> None:
    done = make_setup(project, WITHOUT_VENV)
    assert done.returncode == 2
    assert "./python has no venv module; install it (Debian, Ubuntu: apt install python3.15-venv)" in done.stderr
    assert len(done.stderr.splitlines()) == 2, "the sentence, and that make failed"
    assert not (project / ".venv").exists()


def test_a_half_made_environment_is_made_anew(project: Path) -> None:
    executable(project / ".venv" / "bin" / "python", BROKEN)
    done = make_setup(project, WITH_VENV)
    assert done.returncode == 0, done.stderr
    assert (project / "made").read_text() == "--clear\n"


def test_a_whole_environment_is_kept(project: Path) -> None:
    assert make_setup(project, WITH_VENV).returncode == 0
    (project / "made").unlink()
    (project / ".venv" / ".installed").unlink()
    assert make_setup(project, WITH_VENV).returncode == 0
    assert not (project / "made").exists()


def test_an_environment_of_an_older_python_is_made_anew(project: Path) -> None:
    executable(project / ".venv" / "bin" / "python", TOO_OLD)
    assert make_setup(project, WITH_VENV).returncode == 0
    assert (project / "made").read_text() == "--clear\n"


@pytest.mark.parametrize(
    ("python3", "newer", "found"),
    [(WITH_VENV, BROKEN, "python3"), (TOO_OLD, WITH_VENV, "python3.15")],
    ids=["new", "old"],
)
def test_make_finds_a_python_that_is_new_enough(project, monkeypatch, python3, newer, found):
    executable(project / "bin/python3", python3)
    executable(project / "bin/python3.15", newer)
    monkeypatch.setenv("PATH", str(project / "bin"), prepend=os.pathsep)
    assert make(project, "-s", "python").stdout.split() == [found]


def test_without_such_a_python_make_says_how_to_get_one(project: Path) -> None:
    done = make_setup(project, TOO_OLD)
    assert (done.returncode, "uv python install 3.15" in done.stderr) == (2, True)
    assert not (project / ".venv").exists()


@pytest.mark.parametrize(
    ("said", "names_rust"), [("Failed to build 'orjson'", True), ("No space left on device", False)]
)
def test_a_failed_build_of_orjson_names_rust(project, said, names_rust):
    executable(project / ".venv/bin/python", f'#!/bin/sh\ncase "$*" in *install*) echo "{said}" >&2; exit 1;; esac\n')
    done = make_setup(project, WITH_VENV)
    assert (done.returncode, said in done.stderr, "Rust" in done.stderr) == (2, True, names_rust)


def locks_to_install(project: Path, target: str) -> list[str]:
    return re.findall(r"--require-hashes -r (\S+)", make(project, "-n", target).stdout)


def test_the_demo_installs_its_lock_and_other_targets_add_the_rest(project: Path) -> None:
    assert locks_to_install(project, "demo") == ["requirements-demo.lock"]
    for program in ("python", "swarmproof"):
        executable(project / ".venv/bin" / program, "#!/bin/sh\n")
    assert make(project, "demo", "PYTHON=true").returncode == 0
    assert locks_to_install(project, "demo") == []
    assert locks_to_install(project, "test") == locks_to_install(project, "shop") == ["requirements.lock"]


def test_the_demo_installs_nothing_after_setup(project: Path) -> None:
    assert make_setup(project, WITH_VENV).returncode == 0
    assert locks_to_install(project, "demo") == locks_to_install(project, "test") == []


def test_python_gets_none_of_its_settings(project: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PYTHONUNBUFFERED", "1")
    assert make_setup(project, WITH_VENV + "! env | grep ^PYTHON\n").returncode == 0


def test_the_help_fits_on_half_a_screen(project: Path) -> None:
    lines = make(project, "help").stdout.splitlines()
    assert 0 < len(lines) <= 12
    assert max(map(len, lines)) <= 100


@pytest.mark.parametrize(
    ("trial", "command"),
    [
        ("truth", "pytest tests/judge/truth"),
        ("judge", "transactions.agreement --histories"),
        ("disk", "fuse.model --examples"),
        ("power", "run hundred-power-cuts"),
        ("fleet", "soak_fleet --duration"),
        ("shop", "soak_shop --runs 7 --jobs 2"),
        ("rollout", "kubernetes.shop 7"),
        ("search", "search.soak"),
        ("healthy", "end_to_end.healthy"),
    ],
)
def test_a_trial_runs_its_command(project: Path, trial: str, command: str) -> None:
    assert command in make(project, "-n", "soak", f"TRIAL={trial}", "RUNS=7").stdout


@pytest.mark.parametrize("target", ["test-further", "test-extended", "test-root"])
def test_a_job_keeps_its_target(project: Path, target: str) -> None:
    assert f"--job {target.removeprefix('test-')}" in make(project, "-n", target).stdout


def test_an_unknown_trial_is_refused(project: Path) -> None:
    assert make(project, "-n", "soak", "TRIAL=jugde").returncode == 2
