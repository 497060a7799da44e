"""Commands of the user's own as faults: what they did is looked at, undone, and nothing of them stays."""

import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from swarmproof.faults import command_runner
from swarmproof.faults.command_runner import Commands
from swarmproof.faults.kinds.commands import UserCommand
from swarmproof.faults.schedule import FaultMistake, build_schedule, parse_fault
from swarmproof.faults.scheduling.engine import FaultEngine
from swarmproof.records.run.faults import FaultRecord, read_faults
from swarmproof.records.run_directory import RunDirectory
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.schema import parse_plan
from swarmproof.targets.references import Fields
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.shell import expand_for_shell
from tests.faults.kinds.deploy_plans import plan
from tests.faults.kinds.deploy_runs import Run
from tests.support.console import assert_exit
from tests.support.processes import Process, ServerProcess, wait_until
from tests.support.programs import swarmproof

Strike = Callable[[str], FaultRecord]
LOAD = '[load]\nlocustfile = "envelope"\n'


@pytest.fixture
def strike(tmp_path: Path) -> Iterator[Strike]:
    """Carries out the commands of a [[fault]] table in `tmp_path`, until they are healed."""
    records: dict[int, FaultRecord] = {}
    with Guard() as guard:

        def carry_out(keys: str) -> FaultRecord:
            plan = parse_plan(f'{LOAD}[[fault]]\nkind = "command"\nat = "0s"\nfor = "0s"\n{keys}\n', "plan")
            engine = FaultEngine(
                [],
                seed=1,
                write=lambda record: records.update({record.id: record}),
                say=lambda text: None,
                commands=Commands(guard, tmp_path / "nodes", tmp_path),
            )
            engine.begin(build_schedule(plan.faults(), 1, 60.0), time.monotonic_ns())
            wait_until(lambda: 1 in records and records[1].healed_ns is not None and not engine.active(), "the fault")
            engine.end_load()
            return records[1]

        yield carry_out


def test_a_command_with_a_check_is_seen_and_undone(strike: Strike, tmp_path: Path) -> None:
    record = strike('target = "n1"\ncommand = "touch down"\ncheck = "test -e down"\nheal = "rm down"')
    assert (record.took_effect, record.was_checked, record.error) == (True, True, "")
    assert (record.chosen, record.how) == ("n1", "`touch down`")
    assert record.observed == "`test -e down` confirmed the effect; healed by `rm down`"
    assert not (tmp_path / "down").exists()


def test_without_a_check_the_record_says_that_nobody_looked(strike: Strike) -> None:
    record = strike('command = "true"')
    assert (record.took_effect, record.was_checked, record.chosen) == (True, False, "system")
    assert "not verified" in record.observed


@pytest.mark.further
def test_an_effect_may_come_late_but_not_never(strike: Strike, monkeypatch: pytest.MonkeyPatch) -> None:
    late = strike('command = "(sleep 0.3; touch down) &"\ncheck = "test -e down"')
    assert late.took_effect, late
    assert late.effect_ns == late.requested_ns, "it may have struck at any time since"
    monkeypatch.setattr(UserCommand, "effect_within_s", 0.5)
    never = strike('command = "true"\ncheck = "echo it runs; exit 3"')
    assert not never.took_effect
    assert "no effect was seen on system: `echo it runs; exit 3` exited with code 3; its output: it runs" in never.error


@pytest.mark.further
def test_a_command_that_fails_says_why_and_is_undone(strike: Strike, tmp_path: Path) -> None:
    record = strike('command = "echo no route to n1 >&2; exit 7"\nheal = "touch healed"')
    assert not record.took_effect
    assert record.error == "`echo no route to n1 >&2; exit 7` exited with code 7; its output: no route to n1"
    assert (tmp_path / "healed").exists()


@pytest.mark.extended
def test_a_command_that_does_not_end_is_ended_with_all_that_it_started(
    strike: Strike, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(command_runner, "ENDS_WITHIN_S", 2.0)
    record = strike('command = "setsid sleep 300 & echo $! > pid; wait"')
    assert "did not finish within 2" in record.error
    assert not Path(f"/proc/{(tmp_path / 'pid').read_text().strip()}").exists()


def test_a_command_that_kills_its_shells_is_not_waited_for(strike: Strike) -> None:
    began = time.monotonic()
    record = strike("command = 'kill -9 $PPID $$'")
    assert record.error.startswith("`kill -9 $PPID $$` was killed")
    assert time.monotonic() - began < command_runner.ENDS_WITHIN_S / 2


@pytest.mark.further
def test_what_a_command_leaves_in_the_background_ends_with_the_fault(strike: Strike, tmp_path: Path) -> None:
    record = strike('command = "sleep 300 & echo $! > pid"\ncheck = "kill -0 $(cat pid)"')
    assert record.took_effect, "it was still there when the command had ended"
    assert not Path(f"/proc/{(tmp_path / 'pid').read_text().strip()}").exists()


@pytest.mark.further
def test_a_server_that_is_started_to_heal_stays(strike: Strike, tmp_path: Path) -> None:
    strike('command = "true"\nheal = "setsid sleep 300 & echo $! > pid"')
    pid = int((tmp_path / "pid").read_text())
    assert Path(f"/proc/{pid}/stat").read_text().split()[2] != "Z"
    os.kill(pid, signal.SIGKILL)


def test_a_command_stands_in_a_plan_and_nowhere_else() -> None:
    engine = FaultEngine([], seed=1, write=lambda record: None, say=lambda text: None)
    (spec,) = parse_plan(f'{LOAD}[[fault]]\nkind = "command"\nat = "1s"\ncommand = "true"\n', "plan").faults()
    with pytest.raises(FaultMistake, match="plan file"):
        engine.inject_spec(spec)
    with pytest.raises(FaultMistake, match="plan file"):
        parse_fault("command system command=true @0s")


@pytest.mark.parametrize(
    ("keys", "words"),
    [
        ('kind = "command"', "command needs command"),
        ('kind = "command"\ncommand = " "', "it is empty"),
        ('kind = "command"\ncommand = "true"\ntarget = "leader"', "target 'leader'"),
        ('kind = "kill"', "lacks the key 'target'"),
        ('kind = "kill"\ntarget = "x"\nheal = "true"', "kill has no option 'heal'"),
    ],
)
def test_a_mistake_is_a_sentence(keys: str, words: str) -> None:
    with pytest.raises(PlanError, match=words):
        parse_plan(f'{LOAD}[[fault]]\nat = "1s"\n{keys}\n', "plan")


@pytest.mark.parametrize("form", ["<{db.url}>", '"<{db.url}>"', "'<{db.url}>'"])
@pytest.mark.parametrize("value", ["http://a:1", "a b'c\"d $(echo e) `echo f` $HOME \\ * ;&|"])
def test_a_reference_reaches_the_program_unchanged(form: str, value: str) -> None:
    text = f"printf %s {form.replace('<', '[').replace('>', ']')}"
    command = expand_for_shell(text, {"db": Fields({"url": value})})
    assert subprocess.run(["sh", "-c", command], capture_output=True, text=True, check=True).stdout == f"[{value}]"


@pytest.mark.parametrize(
    "command",
    [
        "echo ${HOME} ${app.url} {a,b} {} {port} {x:5} | awk '{print $1}'",
        "docker inspect -f {{.State.Pid}} x; kubectl get -o jsonpath={.spec.host} x",
        "python -c \"r = get(); print(f'{r.url}')\"",
    ],
)
def test_other_braces_stay(command: str) -> None:
    parse_plan(plan(f'command = """{command} """', kind="command"), "plan")
    assert expand_for_shell(command, {"app": Fields({"url": "x"})}) == command


@pytest.mark.parametrize("key", ["command", "check", "heal"])
@pytest.mark.parametrize("text", ["curl {ap.url}", "curl {app1.ulr}", "web={web.url} x"])
def test_an_unknown_reference_is_refused(key: str, text: str) -> None:
    keys = {"command": "true", key: text}
    with pytest.raises(PlanError, match="unknown reference"):
        parse_plan(plan("\n".join(f'{name} = "{one}"' for name, one in keys.items()), kind="command"), "plan")


@pytest.mark.further
def test_a_one_off_command_ends_with_what_it_left_in_the_background(tmp_path: Path) -> None:
    keys = 'kind = "command"\nat = "0s"\ncommand = "(sleep 0.3; touch done) &"'
    records: list[FaultRecord] = []
    with Guard() as guard:
        engine = FaultEngine([], seed=1, write=records.append, say=print, commands=Commands(guard, tmp_path, tmp_path))
        engine.begin(build_schedule(parse_plan(f"{LOAD}[[fault]]\n{keys}", "plan").faults(), 1, 60.0), 0)
        wait_until(lambda: records and records[-1].healed_ns, "the end of the command")
        assert (tmp_path / "done").exists()
        engine.end_load()


@pytest.mark.extended
@pytest.mark.parametrize(("how", "code"), [("add", 0), ("rename", 1)])
def test_requests_after_a_one_off_command_are_checked(tmp_path: Path, how: str, code: int) -> None:
    keys = f'''command = "{sys.executable} versioned_app.py migrate . {how}; echo {{app1.url}} > url"
check = "grep -x '{{app1.url}}' url"'''
    run = Run(tmp_path, plan(keys, kind="command", more="[evidence]\nrecovery_within_s = 2"))
    assert run.code == code, run.output
    assert (run.served[-1].status == 500) == bool(code)
    assert (tmp_path / "url").read_text().split(":")[-1].strip() in {one.instance.split(":")[1] for one in run.served}


SUPERVISOR = """
import sys, time
from pathlib import Path
from swarmproof.targets.runtime.guard import Guard
guard = Guard()
guard.run_when_killed("touch healed", Path(sys.argv[1]))
guard.run_when_killed("touch twice", Path(sys.argv[1]))
guard.run_when_killed("touch twice", Path(sys.argv[1]), wanted=False)
print("ready", flush=True)
time.sleep(300)
"""


@pytest.mark.further
def test_what_is_not_healed_when_the_supervisor_is_killed_is_healed_then(tmp_path: Path) -> None:
    supervisor = Process([sys.executable, "-c", SUPERVISOR, str(tmp_path)])
    try:
        supervisor.read_line()
        os.kill(supervisor.pid, signal.SIGKILL)
        wait_until((tmp_path / "healed").exists, "the healing")
        assert not (tmp_path / "twice").exists()
    finally:
        supervisor.close()


@pytest.mark.extended
def test_a_run_against_a_server_that_runs_already(tmp_path: Path) -> None:
    with ServerProcess("envelope") as server:
        (tmp_path / "plan.toml").write_text(
            f'[load]\nlocustfile = "envelope"\nhost = "tcp://127.0.0.1:{server.port}"\nusers = 3\nrun_time = "9s"\n'
            "rate = 100\n"
            f'[[fault]]\nkind = "command"\nat = "2s"\nfor = "500ms"\ncommand = "kill -STOP {server.pid}"\n'
            f'check = "grep -q stopped /proc/{server.pid}/status"\nheal = "kill -CONT {server.pid}"\n'
        )
        done = swarmproof("run", "plan.toml", directory=tmp_path)
        assert_exit(done, 0)
        assert "1 of 1 faults took effect" in done.stdout
        run = RunDirectory(tmp_path / "runs" / "latest")
        (record,) = read_faults(run)
        assert record.took_effect
        (row,) = run.file("outages.csv").read_text().splitlines()[1:]
        assert "seconds" in row.split(","), "the clients felt it"
