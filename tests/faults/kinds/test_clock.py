"""A wrong clock: programs see it, the machine does not, and timeouts run on."""

import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

import pytest

from swarmproof.faults.kinds.clock import read_drift, read_jump_s
from swarmproof.faults.schedule import FaultMistake, FaultSpec
from swarmproof.records.run_directory import RunDirectory
from swarmproof.supervisor.building import build_targets
from swarmproof.systems.command.target import CommandTarget
from swarmproof.systems.etcd.config import EtcdTable
from swarmproof.systems.redis.target import RedisTarget
from swarmproof.systems.zookeeper.target import ZooKeeperTarget
from swarmproof.targets.base import Context, Target
from swarmproof.targets.clocks import clock_library
from swarmproof.targets.runtime.errors import TargetError, TargetNotStarted
from swarmproof.targets.runtime.guard import Guard
from tests.faults.conftest import Harness
from tests.support.components import require, require_clocks, require_zookeeper
from tests.support.processes import wait_until

HOUR_S = 3600
IN_PYTHON = [
    sys.executable,
    "-uc",
    "import time\nwhile True: print(round(time.time()), round(time.monotonic())); time.sleep(0.1)",
]
IN_C = ["sh", "-c", "while sleep 0.1; do date +%s; done"]


def clock(target: str, *options: tuple[str, str]) -> FaultSpec:
    return FaultSpec("clock", target, at_s=0.0, options=options)


@pytest.fixture
def around(guard: Guard, run: RunDirectory) -> Context:
    require_clocks()
    return Context(guard, run.nodes_dir, clock=True)


def wrong_by_s(target: Target) -> float:
    """What the last line of its log says, compared with the machine's clock."""
    lines = target.members[0].process.last_lines(2)
    return int(lines[0].split()[0]) - time.time() if len(lines) == 2 else 0.0


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("command", [IN_PYTHON, IN_C], ids=["python", "c"])
def test_a_clock_jumps_and_is_right_again(around: Context, harness: Callable[..., Harness], command: list[str]) -> None:
    target = CommandTarget(command, around, name="teller", ready=r"log:\d")
    target.start()
    assert abs(wrong_by_s(target)) < HOUR_S / 2
    seen = harness(target)
    record = seen.engine.inject_spec(clock("teller", ("jump", "-1h")))
    assert record.took_effect, record.error
    assert record.observed == "the clock of teller is 60 min behind"
    wait_until(lambda: wrong_by_s(target) < -HOUR_S / 2, "the program to see it")
    if command is IN_PYTHON:
        said = target.members[0].process.last_lines(2)[0].split()[1]
        assert abs(int(said) - time.monotonic()) < HOUR_S / 2, "the monotonic clock is not concerned"
    seen.engine.heal("teller")
    wait_until(lambda: abs(wrong_by_s(target)) < HOUR_S / 2, "the clock to be right again")
    target.members[0].process.signal(signal.SIGKILL, ends_it=True)
    target.stop()


@pytest.mark.extended
def test_a_clock_drifts(around: Context, harness: Callable[..., Harness]) -> None:
    target = CommandTarget(IN_PYTHON, around, name="teller", ready=r"log:\d")
    target.start()
    seen = harness(target)
    record = seen.engine.inject_spec(clock("teller", ("jump", "1h"), ("drift", "100%")))
    assert record.observed == "the clock of teller is 60 min ahead and gains 1000 ms a second"
    wait_until(lambda: wrong_by_s(target) > HOUR_S + 3, "the clock to have gained some seconds")
    target.stop()


@pytest.mark.further
def test_nobody_who_asks_for_the_time_means_no_effect(
    around: Context, harness: Callable[..., Harness], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("swarmproof.faults.kinds.clock.Clock.effect_within_s", 1.5)
    idle = [sys.executable, "-uc", "import signal; print('ready'); signal.pause()"]
    target = CommandTarget(idle, around, name="idle", ready="log:ready")
    target.start()
    record = harness(target).engine.inject("clock", "idle")
    assert not record.took_effect
    assert record.error == "no effect was seen on idle within 1.5 s"
    target.stop()


@pytest.mark.further
def test_redis_tells_the_wrong_time(around: Context, harness: Callable[..., Harness]) -> None:
    require("redis-server")
    target = RedisTarget(1, around)
    target.start()
    try:
        ask = ["redis-cli", "-p", str(target.members[0].port), "time"]
        record = harness(target).engine.inject_spec(clock("n1", ("jump", "1h")))
        assert record.took_effect, record.error
        said = subprocess.run(ask, capture_output=True, text=True, check=True).stdout
        assert int(said.split()[0]) - time.time() > HOUR_S / 2
    finally:
        target.stop()


@pytest.mark.stores
def test_java_tells_the_wrong_time(around: Context, harness: Callable[..., Harness]) -> None:
    require_zookeeper()
    from kazoo.client import KazooClient

    target = ZooKeeperTarget(1, around)
    target.start()
    client = KazooClient(f"127.0.0.1:{target.members[0].port}")
    try:
        client.start()
        record = harness(target).engine.inject_spec(clock("n1", ("jump", "1h")))
        assert record.took_effect, record.error
        client.create("/made", b"")
        assert client.exists("/made").created - time.time() > HOUR_S / 2
    finally:
        client.stop()
        client.close()
        target.stop()


def test_programs_that_ask_the_kernel_are_refused_before_anything_starts(around: Context, tmp_path: Path) -> None:
    in_go = r"is written in Go, and does not read the time through the C library"
    with pytest.raises(TargetNotStarted, match=r"etcd .*clock"):
        build_targets([EtcdTable(kind="etcd", clock=True)], around)
    with pytest.raises(TargetNotStarted, match=in_go):
        CommandTarget([require("etcd")], around, name="mine", ready="tcp")
    source, program = tmp_path / "static.c", tmp_path / "static"
    source.write_text("int main(void) { return 0; }")
    subprocess.run(["cc", "-static", "-o", program, source], check=True)
    with pytest.raises(TargetNotStarted, match="is linked statically, and loads no library"):
        CommandTarget([str(program)], around, name="mine", ready="tcp")


def test_a_clock_of_its_own_is_needed(sleeper: CommandTarget, harness: Callable[..., Harness]) -> None:
    with pytest.raises(FaultMistake, match=r"sleeper.*`clock = true`"):
        harness(sleeper).engine.inject("clock", "sleeper")


def test_without_a_compiler_it_says_what_to_install(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(shutil, "which", lambda program: None)
    clock_library.cache_clear()
    try:
        with pytest.raises(TargetError, match="it needs a C compiler; install gcc"):
            clock_library()
    finally:
        clock_library.cache_clear()


def test_how_a_clock_is_wrong_is_read() -> None:
    assert [read_jump_s(text) for text in ("30s", "+30s", "-1h30m")] == [30, 30, -5400]
    assert [read_drift(text) for text in ("1%", "-10 %", "+100%")] == [0.01, -0.1, 1]
    for wrong in ("", "0s", "-0s", "--1s", "soon", "1000000h"):
        with pytest.raises(ValueError, match=r"\w"):
            read_jump_s(wrong)
    for wrong in ("", "0%", "1", "101%", "--1%"):
        with pytest.raises(ValueError, match=r"\w"):
            read_drift(wrong)
