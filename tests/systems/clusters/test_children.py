"""Real runs in which a service's worker crashes, freezes or is recycled: the verdict against the parent's own notes."""

import os
import platform
import re
import subprocess
import sys

import pytest

from swarmproof.supervisor.watch.child_watch import WatchedChild, crash_of
from swarmproof.targets.runtime.exit_status import ExitStatus
from swarmproof.targets.runtime.usage import Descendant
from tests.support.real_runs import RealRun
from tests.support.truth.harness import table
from tests.systems.clusters import parent
from tests.systems.clusters.scenario import CODES, SCENARIO

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="child processes are read from /proc")

KILL = table("[[fault]]", kind="kill-child", target="app", at=1)
RESTART = table("[[fault]]", kind="kill", target="app", at=1, for_=0.2)
PAUSE = table("[[fault]]", kind="pause", target="app", at=1, for_=2)
CRASHED, UNREPLACED = ("crashed child", "noted"), ("unreplaced child", "unknown")
MISSING = ("missing child", "noted")
KERNEL = tuple(map(int, re.findall(r"\d+", platform.release())[:2]))
#: Whether only its parent can learn the exit status of a reaped process.
IS_BLIND = KERNEL < (6, 15)


class ParentRun(RealRun):
    def outcome(self, behaviour, fault):
        (self.folder / "scenario.py").write_text(SCENARIO.replace('"/"', '"/load"'))
        command = [sys.executable, parent.__file__, "{port}", *behaviour.split()]
        run_time = 8 if behaviour in ("grows", "pauses") else 5
        (self.folder / "plan.toml").write_text(
            table("[[target]]", kind="command", name="app", command=command, ready="http://127.0.0.1:{port}/")
            + table("[load]", locustfile="scenario.py", users=2, run_time=run_time, host="{app.url}")
            + fault
        )
        self.start("plan.toml", rate=None)
        code = self.finish().returncode
        return code, self.read_json("verdict.json"), " ".join((self.folder / "truth").read_text().split())


def case(behaviour, truth, *found, fault="", is_open=False, mark=pytest.mark.extended):
    """`is_open`: whether the run says that it cannot tell why a child ended."""
    name = "-".join([*behaviour.split(), *fault.split('"')[1:2]])
    return pytest.param(behaviour, fault, (truth, set(found), is_open), id=name, marks=mark)


@pytest.mark.extended
@pytest.mark.parametrize(
    ("behaviour", "fault", "expected"),
    [
        case("freezes", "started stopped", ("frozen child", "unknown"), mark=()),
        case("finishes logs replaces", "started finished started", is_open=IS_BLIND, mark=pytest.mark.extended),
        case("crashes logs replaces", "started crashed started", CRASHED, mark=pytest.mark.extended),
        case("crashes neglects", "started crashed", CRASHED, UNREPLACED, mark=pytest.mark.extended),
        case("crashes", "started crashed", *([MISSING] if IS_BLIND else [CRASHED, UNREPLACED]), is_open=IS_BLIND),
        case("finishes neglects", "started finished", is_open=True),
        case("grows", "started started finished", is_open=IS_BLIND),
        case("pauses", "started stopped continued", ("paused child", "noted")),
        case("works", "started started", UNREPLACED, fault=KILL, mark=pytest.mark.extended),
        case("works replaces", "started started", fault=KILL),
        case("works", "started started", fault=RESTART),
        case("works", "started", fault=PAUSE),
    ],
)
def test_the_verdict_agrees_with_the_fate_of_the_worker(tmp_path, behaviour, fault, expected):
    with ParentRun(tmp_path) as run:
        code, verdict, truth = run.outcome(behaviour, fault)
    found = {(one["kind"], one["effect"]) for one in verdict["observations"] if one["check"] == "services"}
    found.discard(("crashed child", "explained"))  # the victim of `kill-child`
    assert (truth, found, any("child process" in one for one in verdict["not_checked"])) == expected
    is_unknown = any(effect == "unknown" for _, effect in found)
    assert code == CODES["unknown" if is_unknown else "valid"], verdict["summary"]


@pytest.mark.skipif(IS_BLIND, reason="needs Linux 6.15")
@pytest.mark.parametrize("ending", ["exit 0", "exit 3", "kill -9 $$"])
def test_the_status_of_a_reaped_process_is_known_on_a_python_without_pidfd_open(monkeypatch, ending):
    monkeypatch.delattr(os, "pidfd_open", raising=False)
    with subprocess.Popen(["sh", "-c", f"read line; {ending}"], stdin=subprocess.PIPE) as child:
        status = ExitStatus(child.pid)
        assert status.read() is None
    assert os.waitstatus_to_exitcode(status.read()) == child.returncode
    assert ExitStatus(child.pid).read() is None


@pytest.mark.parametrize(
    ("line", "has_crashed"),
    [
        ("[7] [ERROR] Worker (pid:123) exited with code 1", True),
        ("[7] [ERROR] Worker (pid:123) was sent SIGKILL! Perhaps out of memory?", True),
        ("[alert] 7#7: worker process 123 exited on signal 11 (core dumped)", True),
        ("Process 'ForkPoolWorker-2' pid:123 exited with 'exitcode 1'", True),
        ("child 0 (pid 123) exited with status 1, restarting", True),
        ("[123] [INFO] Worker exiting (pid: 123)", False),
        ("[7] [ERROR] Worker (pid:123) was sent SIGTERM!", False),
        ("[notice] 7#7: worker process 123 exited with code 0", False),
        ("[alert] 7#7: worker process 1234 exited on signal 9", False),
    ],
)
def test_a_crash_is_read_from_the_log(line, has_crashed):
    child = WatchedChild(Descendant(123, 0, 0, "worker", "worker", 0, is_stopped=False, wait_status=None), 0, 0)
    assert bool(crash_of(child, [line.encode()])) == has_crashed
