"""Tests start runs through real_runs.py and programs.py in tests/support, which work in each way of running."""

import re
import sys
from pathlib import Path

import psutil
import pytest

from tests.support.processes import ROOT
from tests.support.real_runs import RATE, RealRun, count_in, real_run
from tests.support.truth.harness import table

LAUNCHER = {ROOT / "tests/support/real_runs.py", ROOT / "tests/support/programs.py"}
COMMAND_LINE = re.compile(
    r'"-m",\s*"locust"(?!, "-h")'
    r'|"-m",\s*"swarmproof(?:\.commands\.cli)?"(?!,\s*"(?!(?:run|try|capacity|explore|shrink)"))'
    r'|(?:subprocess\.\w+|Process)\(\s*\[\s*"(?:locust|swarmproof)"'
    r'|executable\)(?:\.with_name\(|\.parent / )"(?:locust|swarmproof)"'
)
SCRIPT = """
import os
import locust, swarmproof.fleet.extension

class Client(locust.FastHttpUser if "HTTP" in os.environ else locust.User):
    @locust.task
    def work(self):
        if "HTTP" in os.environ:
            self.client.get("/plan.toml")
        else:
            self.environment.events.request.fire(request_type="log", name="line", response_time=1, response_length=0)
        with open("tasks", "a") as log:
            print(f"by {os.getpid()}.", file=log)
"""


def test_only_the_launcher_builds_the_command_line_of_a_run() -> None:
    paths = set((ROOT / "tests").rglob("*.py")) - {Path(__file__), *LAUNCHER}
    paths -= set((ROOT / "tests/platforms").glob("*.py"))  # a suite of its own, for the wheel on Windows and macOS
    assert [path for path in sorted(paths) if COMMAND_LINE.search(path.read_text())] == []


@pytest.mark.parametrize(
    ("code", "starts_a_run"),
    [
        ('[sys.executable, "-m", "locust", *options]', True),
        ('[sys.executable, "-m", "swarmproof", "run", "plan.toml"]', True),
        ('[sys.executable, "-m", "swarmproof", *words]', True),
        ('subprocess.run(\n    ["locust", "--headless"])', True),
        ('[Path(sys.executable).with_name("swarmproof"), *words]', True),
        ('swarmproof("run", plan, directory=folder)', False),
        ('LOCUST.run("--headless", cwd=folder)', False),
        ('[sys.executable, "-m", "swarmproof", "check", run]', False),
        ('real_run(folder, "a.py", command="locust", users=2)', False),
    ],
)
def test_command_lines_are_recognized(code: str, starts_a_run: bool) -> None:
    assert bool(COMMAND_LINE.search(code)) == starts_a_run


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    (tmp_path / "script.py").write_text(SCRIPT)
    return tmp_path


@pytest.mark.extended
@pytest.mark.parametrize("web", [False, True])
@pytest.mark.parametrize("command", ["run", "locust"])
def test_a_load_is_paced_and_ends_on_its_condition(folder: Path, command: str, web: bool) -> None:
    tasks, way = count_in(folder / "tasks"), {"command": command, "web": web, "workers": 2 * web}
    result = real_run(folder, "script.py", "--threshold=count>0", users=2, until=lambda: tasks() >= 2 * RATE, **way)
    assert (result.returncode, result.check("thresholds")["verdict"]) == (0, "valid")
    load = result.directory.read_json("run.json")["load"]
    assert 2 * RATE <= tasks() <= RATE * ((load["end_ns"] - load["start_ns"]) / 1e9 + 1)


@pytest.mark.extended
def test_a_fault_and_a_late_worker_follow_operations(folder: Path) -> None:
    server = [sys.executable, "-m", "http.server", "--bind=127.0.0.1", "{port}"]
    (folder / "plan.toml").write_text(
        table("[[target]]", kind="command", name="app", command=server) + table("[load]", locustfile="script.py")
    )
    served = count_in(folder / "runs/latest/nodes/app/log", "GET /plan.toml")
    with RealRun(folder, env={"HTTP": "1"}) as run:
        run.start("plan.toml", users=4, expect_workers=1, until_stopped=True)
        run.add_worker("script.py")
        run.after(2 * RATE, served)
        run.fault("kill app")
        run.after(RATE, count_in(folder / "tasks"))
        run.heal()
        run.after(RATE, count_in(folder / "tasks", f"by {run.add_worker('script.py').pid}."))
        result = run.stop()
    assert (result.returncode, result.verdict["answers"]["recovery"]["value"]) == (0, "yes")


@pytest.mark.extended
def test_a_run_that_ends_before_its_evidence_fails_with_its_console(folder: Path, capsys) -> None:
    with pytest.raises(AssertionError, match="ended with 3"):
        real_run(folder, "absent.py", until=lambda: False)
    assert "error:" in capsys.readouterr().out


@pytest.mark.extended
def test_an_abandoned_run_leaves_no_process(folder: Path) -> None:
    with RealRun(folder) as run:
        run.start("script.py", users=1, until_stopped=True)
        run.after(1, count_in(folder / "tasks"))
        started = {child.pid for child in psutil.Process(run.main.pid).children(recursive=True)}
    living = {found.pid for found in psutil.process_iter(["status"]) if found.info["status"] != psutil.STATUS_ZOMBIE}
    assert started
    assert not started & living
