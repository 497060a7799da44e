"""Instances, `before`, `files` and `[load] env`, with real processes."""

import json
import signal
from pathlib import Path
from typing import Any
from urllib.request import urlopen

import psutil
import pytest

from swarmproof.supervisor.load_hosts import hosts_for_own
from swarmproof.supervisor.plan.toml import dump_toml
from swarmproof.targets.runtime.errors import TargetError
from tests.supervisor.application_runs import RUN, supervisor
from tests.support.processes import wait_until

SERVE = "python -m http.server -b {host} {port} -d {files}"
READY = "http://{host}:{port}/"
SECRET = "s3cr3t-Zq81x7"
LOCUSTFILE = """
import os
from locust import HttpUser, constant, task

SECOND, TOKEN = os.environ["SECOND"], os.environ["API_TOKEN"]

class Visitor(HttpUser):
    wait_time = constant(0.1)

    @task
    def visit(self):
        if self.client.get(SECOND + "/page").text == "app2 " + TOKEN:
            open("seen", "w").close()
"""


@pytest.mark.extended
def test_instances_have_their_own_files_and_links(tmp_path: Path) -> None:
    original = b"{n} {name} {port}\r\n\xe9 ${host} {{name}}"
    (tmp_path / "page").write_bytes(original)
    # Neither listens until both have started.
    command = ["sh", "-c", f"touch up{{n}}; until [ -e up1 -a -e up2 ]; do sleep .05; done; exec {SERVE}"]
    before = ["sh -c 'test ! -e up1 && echo one >> steps'", "sh -c 'echo {files} >> steps'"]
    app = {"command": command, "instances": 2, "files": ["page"], "ready": READY, "before": before, "links": True}
    with supervisor(tmp_path, app=app) as running:
        running.start()
        (target,) = running.targets
        target.members[0].process.kill()
        target.members[0].start()
        assert len({*target.links, *target.links.values()}) == 4
        for n, (port, link) in enumerate(target.links.items(), 1):
            assert target.references()[f"app{n}.url"] == f"http://127.0.0.1:{link}"
            with urlopen(f"http://127.0.0.1:{link}/page", timeout=30) as response:
                assert response.read() == b"%d app%d %d\r\n\xe9 ${host} {name}" % (n, n, port)
        first, folder = (tmp_path / "steps").read_text().split()
        assert (first, Path(folder).stat().st_mode & 0o077) == ("one", 0)
        with pytest.raises(TargetError, match="needs a host"):
            hosts_for_own(Path("x.py"), running.targets, None, {})
    assert not Path(folder).exists()
    assert (tmp_path / "page").read_bytes() == original


@pytest.mark.further
def test_a_worker_from_our_environment_keeps_its_braces(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    command = ["python", "-uc", "import time; print('{n} {{name}} {host} {files}'); time.sleep(300)"]
    with supervisor(tmp_path, worker={"command": command}) as running:
        running.start()
        (target,) = running.targets
        assert target.address == ""
        wait_until(lambda: target.members[0].process.last_lines() == ["{n} {{name}} {host} {files}"], "its output", 60)


@pytest.mark.further(keep=1)
@pytest.mark.parametrize(
    ("keys", "error"),
    [
        ({"before": ["sh -c 'echo $((6*7))x; exit 3'", "touch later"]}, "code 3.*42x"),
        ({"before": "sleep 300", "before_within": 0.1}, "before_within"),
        ({"before": "no-such-program"}, "no-such-program"),
        ({"command": "sh -c 'test {n} = 1 && sleep 300'", "instances": 2, "ready": "log:never"}, "app2.*code 1"),
    ],
)
def test_a_failed_start(keys: dict[str, Any], error: str, tmp_path: Path) -> None:
    with supervisor(tmp_path, app={"command": "touch later", **keys}) as running:
        with pytest.raises(TargetError, match=error):
            running.start()
        assert not any(member.process.pid for member in running.targets[0].members)
    assert not (tmp_path / "later").exists()


def write_plan(folder: Path, **keys: object) -> None:
    app = {"kind": "command", "name": "app", "command": SERVE, "instances": 2, "files": ["page"], "ready": READY}
    load = {"locustfile": "users.py", "users": 1, "run_time": "3s", "workers": 1, "host": "{app1.url}"}
    load["env"] = {"SECOND": "{app2.url}", "API_TOKEN": SECRET}
    (folder / "plan.toml").write_text(dump_toml({"target": [app | keys], "load": load}))
    (folder / "users.py").write_text(LOCUSTFILE)
    (folder / "page").write_text(f"{{name}} {SECRET}")


@pytest.mark.extended
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
def test_a_signal_during_before_leaves_nothing(number: signal.Signals, tmp_path: Path) -> None:
    write_plan(tmp_path, before="sh -c 'sleep 300 & echo $! {files} > new; mv new step; wait'")
    with RUN.popen(cwd=tmp_path) as process:
        try:
            wait_until((tmp_path / "step").exists, "the `before` step", 60)
            process.send_signal(number)
            process.wait(60)
        finally:
            process.kill()
    pid, folder = (tmp_path / "step").read_text().split()
    wait_until(lambda: not psutil.pid_exists(int(pid)) and not Path(folder).exists(), "the cleanup", 60)


@pytest.mark.extended
def test_load_env_reaches_workers_and_is_not_stored(tmp_path: Path) -> None:
    write_plan(tmp_path)
    # An option of Locust makes the command import the locustfile before the targets start.
    done = RUN.run("--stop-timeout", "30", cwd=tmp_path, text=False, timeout=180)
    assert (tmp_path / "seen").exists(), done
    stored = [path.read_bytes() for path in (tmp_path / "runs").rglob("*") if path.is_file()]
    assert SECRET.encode() not in b"".join([done.stdout, done.stderr, *stored])
    facts = json.loads(next((tmp_path / "runs").glob("*/run.json")).read_text())
    assert [member["name"] for member in facts["targets"][0]["members"]] == ["app1", "app2"]
