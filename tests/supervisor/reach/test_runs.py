"""Whether the load reached the targets, in whole runs. The servers' own logs are the truth."""

import os
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from swarmproof.judge import Verdict, judge
from swarmproof.records.run.traffic import TRAFFIC_JSON
from swarmproof.records.run_directory import RunDirectory, RunDirectoryError
from swarmproof.targets.base import accepts
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.supervisor.reach.logged_targets import BASELINE, GET, SERVER, kill, run, served, target
from tests.support.processes import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.skipif(sys.platform != "linux", reason="needs sock_diag")]
extended = pytest.mark.extended
needs_curl = pytest.mark.skipif(not shutil.which("curl"), reason="curl is not installed")

GET_REAL = 'self.client.get(REAL + "/")'
LEDGER = 'notes = swarmproof.Ledger("notes", read=lambda client: client.get({}"/").json())'
WRITE = 'with notes.write() as ref: self.client.post({}"/", data=str(ref))'
CURL = 'with self.timed(): subprocess.run(["curl", "-sf", "--noproxy", "*", {}], capture_output=True, check=True)'
SETUP = (
    "events.test_start.add_listener(lambda environment, **_: __import__('requests').get(environment.host + '/health'))"
)

Outside = Callable[..., int]


@pytest.fixture
def outside(tmp_path: Path) -> Iterator[Outside]:
    """Starts a server that is not in the plan, and returns its port."""
    started = []

    def start(*options: str) -> int:
        (port,) = free_ports(1)
        started.append(subprocess.Popen([sys.executable, SERVER, "real", str(port), *options], cwd=tmp_path))
        wait_until(lambda: accepts("127.0.0.1", port), "the outside server listens")
        return port

    yield start
    for process in started:
        process.kill()
        process.wait()


def assert_missed(folder: Path, verdict: Verdict, *names: str) -> None:
    check = verdict.check("targets")
    assert not served(folder) & set(names)
    assert (verdict.exit_code, check.verdict, check.evidence["unreached"]) == (2, "unknown", list(names))
    assert all(name in verdict.summary for name in names)


def assert_reached(folder: Path, verdict: Verdict, *names: str) -> None:
    check = verdict.check("targets")
    assert served(folder) >= set(names)
    assert (verdict.exit_code, check.verdict, check.evidence["reached"]) == (0, "valid", list(names))


@pytest.mark.extended
def test_a_load_on_the_real_server_says_nothing_about_the_target(tmp_path: Path, outside: Outside) -> None:
    real = outside()
    verdict = run(tmp_path, [target("app")], kill("app"), task=GET_REAL, before=SETUP, real=real)
    assert_missed(tmp_path, verdict, "app")
    assert f"127.0.0.1:{real}" in verdict.summary

    record = tmp_path / "runs/latest" / TRAFFIC_JSON
    record.write_text('{"format": 2}')
    with pytest.raises(RunDirectoryError):
        judge(record.parent, write=False)
    record.with_name("records.json").unlink()  # as earlier releases stored it
    RunDirectory(record.parent).update_json("run.json", {"lists_records": False})
    for damaged in ('{"format": 1}', "[]"):
        record.write_text(damaged)
        assert list(judge(record.parent, write=False).check("records").evidence["damaged_files"]) == [TRAFFIC_JSON]
    record.unlink()
    assert judge(record.parent, write=False).verdict == "valid"


@pytest.mark.extended
@pytest.mark.parametrize("how", ["--reset", pytest.param("--keep-alive", marks=extended)])
def test_the_load_is_followed_through_services(tmp_path: Path, outside: Outside, how: str) -> None:
    real = outside()
    front, app = target("front", how, "--pass-to", "{app.port}"), target("app", how, "--pass-to", "{db.port}")
    targets = [front, app, target("db", how), target("spare")]
    verdict = run(tmp_path, targets, kill("db"), task=f"{GET}; {GET_REAL}", real=real)
    assert_reached(tmp_path, verdict, "front", "app", "db")
    check = verdict.check("targets")
    assert check.evidence["other_destinations"] == [f"127.0.0.1:{real}"]
    assert check.evidence["unreached"] == ["spare"]
    assert [any(word in one for one in verdict.not_checked) for word in ("spare", f":{real}")] == [True, True]


@pytest.mark.extended
def test_a_proxy_in_front_of_the_real_server_does_not_load_the_target(tmp_path: Path, outside: Outside) -> None:
    front = target("front", "--keep-alive", "--pass-to", str(outside("--keep-alive")))
    verdict = run(tmp_path, [front, target("app")], kill("app"))
    assert_missed(tmp_path, verdict, "app")


@pytest.mark.extended
@pytest.mark.parametrize(
    "base",
    ["locust.HttpUser", *(pytest.param(f"{one}.FastHttpUser", marks=extended) for one in ("locust", "swarmproof"))],
)
def test_writes_that_a_redirect_takes_to_the_real_server_are_not_valid(
    tmp_path: Path, outside: Outside, base: str
) -> None:
    real = outside()
    app = target("app", "--redirect-to", f"http://127.0.0.1:{real}")
    verdict = run(tmp_path, [app], task=WRITE.format(""), before=LEDGER.format(""), base=base)
    assert "real" in served(tmp_path)
    assert (verdict.check("ledger notes").verdict, verdict.check("targets").verdict) == ("valid", "unknown")
    assert f"127.0.0.1:{real}" in verdict.summary


@extended
def test_writes_beside_the_target_are_not_valid_but_a_login_there_is(tmp_path: Path, outside: Outside) -> None:
    real, there = outside(), "REAL + "
    verdict = run(
        tmp_path, [target("app")], task=f"{GET}\n        {WRITE.format(there)}", before=LEDGER.format(there), real=real
    )
    assert (verdict.check("ledger notes").verdict, verdict.check("targets").verdict) == ("valid", "unknown")
    task = 'with notes.write() as ref: self.client.post(REAL); self.client.post("/", data=str(ref))'
    assert_reached(tmp_path, run(tmp_path, [target("app")], task=task, before=LEDGER.format(""), real=real), "app")


@extended
@pytest.mark.parametrize("how", ["--reset", "--keep-alive"])
def test_a_gateway_outside_the_plan_may_carry_the_load(tmp_path: Path, outside: Outside, how: str) -> None:
    (port,) = free_ports(1)
    host = f"http://127.0.0.1:{outside(how, '--pass-to', str(port))}"
    verdict = run(tmp_path, [target("app", how, port=port)], task=WRITE.format(""), before=LEDGER.format(""), host=host)
    assert_reached(tmp_path, verdict, "app")


@extended
@pytest.mark.parametrize(("workers", "how"), [(0, "--reset"), (2, "--keep-alive")])
def test_idle_traffic_is_not_load(tmp_path: Path, outside: Outside, how: str, workers: int) -> None:
    targets = [target("front", how, "--ping", "{app.port}"), target("app", how, before="true")]
    verdict = run(tmp_path, targets, kill("app"), host=f"http://localhost:{outside()}", workers=workers)
    assert_missed(tmp_path, verdict, "front", "app")


@extended
@needs_curl
@pytest.mark.parametrize("is_aimed", [True, False])
def test_a_client_outside_python_is_seen(tmp_path: Path, outside: Outside, is_aimed: bool) -> None:
    task = CURL.format("self.host" if is_aimed else "REAL")
    verdict = run(tmp_path, [target("app")], kill("app"), task=task, real=outside())
    (assert_reached if is_aimed else assert_missed)(tmp_path, verdict, "app")


@extended
@pytest.mark.parametrize(
    ("options", "task"),
    [
        (["--udp"], "with self.timed(): socket.socket(type=2).sendto(b'x', ('127.0.0.1', int(os.environ['PORT'])))"),
        (
            ["--unix", "app.sock"],
            "with self.timed(): s = socket.socket(1); s.connect('app.sock'); s.send(b'GET /\\n\\n'); s.recv(99)",
        ),
        (["--host", "::1"], "self.client.get('http://[::1]:' + os.environ['PORT'])"),
        (["--host", "::"], "self.client.get('http://localhost:' + os.environ['PORT'])"),
    ],
    ids=["udp", "unix", "ipv6", "both"],
)
def test_other_kinds_of_socket_reach_the_target(
    tmp_path: Path, outside: Outside, options: list[str], task: str
) -> None:
    app = target("app", *options, ready="running")
    task = f"{GET_REAL}\n        {task}"
    assert_reached(tmp_path, run(tmp_path, [app], task=task, real=outside(), env={"PORT": "{app.port}"}), "app")


@extended
def test_a_unix_socket_between_services_is_not_checked(tmp_path: Path) -> None:
    targets = [target("front", "--pass-to", "app.sock"), target("app", "--unix", "app.sock")]
    verdict = run(tmp_path, targets, kill("app"))
    assert (verdict.exit_code, served(tmp_path)) == (0, {"front", "app"})
    assert verdict.check("targets").evidence["undecided"] == ["app"]
    assert len(verdict.check("targets").not_checked) == 1


@extended
def test_a_standby_instance_and_a_worker_may_be_killed(tmp_path: Path) -> None:
    worker = {"kind": "command", "name": "worker", "command": "sleep 100"}
    verdict = run(tmp_path, [target("app", instances=2), worker], kill("app2"), kill("worker"), host="{app1.url}")
    assert (verdict.exit_code, served(tmp_path)) == (0, {"app1"})
    assert ["app2" in one for one in verdict.check("targets").not_checked] == [True]


@extended
@pytest.mark.parametrize("is_aimed", [True, False])
def test_a_link_proxy_counts_as_its_target(tmp_path: Path, outside: Outside, is_aimed: bool) -> None:
    targets = [target("front", "--pass-to", "{app.port}"), target("app")]
    faults = [
        {"kind": "link", "toxics": ["latency=20ms"], "target": name, "after_operations": BASELINE, "for": "1s"}
        for name in ("front", "app")
    ]
    if is_aimed:
        verdict = run(tmp_path, targets, *faults)
        assert_reached(tmp_path, verdict, "front", "app")
        assert not verdict.check("targets").not_checked
    else:
        assert_missed(tmp_path, run(tmp_path, targets, *faults, task=GET_REAL, real=outside()), "front", "app")


@extended
def test_a_system_without_socket_tables_accuses_nobody(tmp_path: Path, outside: Outside) -> None:
    folders = [str(Path(__file__).parents[1] / "without_linux"), os.environ.get("PYTHONPATH", "")]
    without = {"PYTHONPATH": os.pathsep.join(filter(None, folders))}
    assert_reached(tmp_path, run(tmp_path, [target("app")], environment=without), "app")
    verdict = run(tmp_path, [target("app")], task=GET_REAL, real=outside(), environment=without)
    check = verdict.check("targets")
    assert (verdict.exit_code, check.evidence["undecided"], len(check.not_checked)) == (0, ["app"], 2)


@extended
def test_a_login_at_the_target_is_no_load_for_its_fault(tmp_path: Path, outside: Outside) -> None:
    task = f'self.is_in = getattr(self, "is_in", None) or {GET}\n        {GET_REAL}'
    fault = kill("app") | {"after_operations": 2 * BASELINE}
    verdict = run(tmp_path, [target("app")], fault, task=task, real=outside())
    assert len((tmp_path / "app.requests").read_text().splitlines()) == 2
    assert (verdict.exit_code, verdict.check("targets").verdict) == (2, "unknown")


@extended
@pytest.mark.parametrize("is_aimed", [False, True])
def test_writes_through_a_proxy_must_reach_the_target(tmp_path: Path, outside: Outside, is_aimed: bool) -> None:
    front = target("front", "--reset", "--pass-to", "{app.port}" if is_aimed else str(outside()))
    verdict = run(tmp_path, [front, target("app")], task=WRITE.format(""), before=LEDGER.format(""))
    assert ("app" in served(tmp_path), verdict.exit_code) == (is_aimed, 0 if is_aimed else 2)


@extended
def test_the_probes_after_a_fault_are_no_load_for_a_cluster(tmp_path: Path) -> None:
    store = {"kind": "postgres", "nodes": 1}
    fault = {"kind": "kill", "target": "leader of postgres", "after_operations": BASELINE, "restart_after": "0.5s"}
    verdict = run(tmp_path, [store, target("app", env={"DB": "{postgres.url}"})], fault)
    assert_missed(tmp_path, verdict, "postgres")


@extended
def test_the_port_of_a_server_that_exited_before_it_listened_is_not_outside_the_plan(tmp_path: Path) -> None:
    script = "echo up; until [ -e loaded ]; do sleep 0.1; done"
    app = {"kind": "command", "name": "app", "command": ["sh", "-c", script], "ready": "log:up"}
    host = f"http://127.0.0.1:{free_ports(1)[0]}"
    verdict = run(tmp_path, [app], task=GET + '; open("loaded", "w").close()', host=host, aborts=True)
    assert verdict.exit_code != 0
    assert verdict.check("targets").evidence["other_destinations"] == []


#: A sitecustomize.py that takes a part of sock_diag away.
WITHOUT = """
from swarmproof.targets.runtime.sockets.socket_tables import SocketTables
def fail(self): raise OSError(2, "No such file or directory")
SocketTables.{} = fail
"""


@pytest.mark.extended
@pytest.mark.parametrize("lacking", ["udp", "__init__"])
@pytest.mark.parametrize("misses", [True, False])
def test_a_missed_target_is_noticed_without_some_socket_tables(
    tmp_path: Path, outside: Outside, lacking: str, misses: bool
) -> None:
    (site := tmp_path / "site").mkdir()
    (site / "sitecustomize.py").write_text(WITHOUT.format(lacking))
    keys = {"task": GET_REAL, "real": outside()} if misses else {}
    verdict = run(tmp_path, [target("app")], kill("app"), environment={"PYTHONPATH": str(site)}, **keys)
    check = verdict.check("targets")
    assert ("app" in served(tmp_path), check.verdict) == (not misses, "unknown" if misses else "valid")
    assert check.evidence["unreached"] == ["app"] * (misses and lacking == "udp")
