"""`locust -f FILE --help` has the options that the file brings."""

import subprocess
from pathlib import Path

import pytest

from swarmproof.load.locust_adapter.locust_help import asks_for_help
from tests.support.processes import ROOT
from tests.support.programs import LOCUST, Program, installed

SCRIPT = installed("locust")
OURS = ("--run-dir", "--rate", "--threshold", "--web-allowed-hosts")


def help_of(program: Program, *arguments: str, folder: Path = ROOT) -> subprocess.CompletedProcess[str]:
    done = program.run(*arguments, cwd=folder, timeout=60)
    assert done.returncode == 0, done
    assert "--headless" in done.stdout, "Locust's own are there in any case"
    return done


@pytest.mark.extended
@pytest.mark.parametrize("program", [SCRIPT, LOCUST], ids=["locust", "python -m locust"])
def test_the_help_of_a_scenario_shows_our_options(program: Program) -> None:
    """When it does not, the distribution was installed before it had this entry point: `make setup`."""
    done = help_of(program, "-f", "locustfiles/envelope.py", "--help")
    assert all(option in done.stdout for option in OURS)
    assert done.stderr == ""


@pytest.mark.extended
def test_options_of_somebody_elses_locustfile_are_shown_and_ours_are_not(tmp_path: Path) -> None:
    (tmp_path / "locustfile.py").write_text(
        "from locust import events\n"
        "events.init_command_line_parser.add_listener(lambda parser: parser.add_argument('--colour'))\n"
    )
    shown = help_of(SCRIPT, "-h", folder=tmp_path).stdout
    assert "--colour" in shown
    assert "--run-dir" not in shown


@pytest.mark.extended
def test_there_is_help_without_a_locustfile_and_with_a_broken_one(tmp_path: Path) -> None:
    assert help_of(SCRIPT, "--help", folder=tmp_path).stderr == ""
    assert help_of(SCRIPT, "-f", "missing", "--help", folder=tmp_path).stderr == ""
    (tmp_path / "broken.py").write_text("1 / 0\n")
    told = help_of(SCRIPT, "-f", "broken.py", "--help", folder=tmp_path).stderr
    assert told.startswith("broken.py cannot be imported, so its options are missing here: ZeroDivisionError")


@pytest.mark.parametrize(
    ("arguments", "of_python", "asks"),
    [
        (["/venv/bin/locust", "-f", "x.py", "--help"], [], True),
        (["C:\\venv\\locust.exe", "-h"], [], True),
        (["-m", "-h"], ["python", "-m", "locust", "-h"], True),
        (["/venv/bin/locust", "-f", "x.py"], [], False),
        (["-m", "-h"], ["python", "-m", "pytest", "-h"], False),
        (["/venv/bin/gunicorn", "--help"], [], False),
        ([], [], False),
    ],
)
def test_other_programs_are_left_alone(arguments: list[str], of_python: list[str], asks: bool) -> None:
    assert asks_for_help(arguments, of_python) is asks
