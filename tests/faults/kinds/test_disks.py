"""Faults of the disk below any program: it gets real errors, and its log is damaged where its writes are."""

import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from swarmproof.faults.catalogue import CATALOGUE
from swarmproof.faults.kinds.damage import end_of_content
from swarmproof.faults.schedule import parse_fault
from swarmproof.protocols.kv import PUT, KvRequest
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run_directory import RunDirectory
from swarmproof.systems.command.target import CommandTarget
from swarmproof.systems.nats.target import NatsTarget
from swarmproof.targets.base import Context
from swarmproof.targets.runtime.guard import Guard
from tests.faults.conftest import Harness
from tests.support.components import require_disks, require_nats
from tests.support.processes import wait_until

BACK_WITHIN_S = 30.0
# Writes and syncs a number again and again. What it has written stays below zeros, as in the logs of many stores. It
# ends at the first error, and refuses to start on anything but digits.
WRITER = """
import os, time
file = os.open("data/numbers", os.O_RDWR | os.O_CREAT)
before = os.read(file, 1 << 20).rstrip(b"\\0")
if before and not before.isdigit():
    raise SystemExit("this is no number")
os.lseek(file, len(before), os.SEEK_SET)
print("ready", flush=True)
for number in range(100_000):
    if number % 100 == 0:
        os.ftruncate(file, os.lseek(file, 0, os.SEEK_CUR) + 10_000)
    os.write(file, b"%d" % number)
    os.fsync(file)
    time.sleep(0.005)
"""


# Ends at the first error, too, with a page of a memory map that the kernel cannot write then.
MAPPER = """
import mmap, os, time
with open("data/map", "w+b") as file, open("data/other", "wb") as other:
    file.truncate(mmap.PAGESIZE)
    with mmap.mmap(file.fileno(), mmap.PAGESIZE) as memory:
        memory.flush()
        print("ready", flush=True)
        while True:
            memory[0] = (memory[0] + 1) % 256
            os.fsync(other.fileno())
            time.sleep(0.005)
"""


@pytest.fixture
def around(guard: Guard, run: RunDirectory) -> Context:
    require_disks()
    return Context(guard, run.nodes_dir, disk="journal")


@pytest.fixture
def target(around: Context, tmp_path: Path) -> Iterator[CommandTarget]:
    (tmp_path / "data").mkdir()
    command = [sys.executable, "-c", WRITER]
    target = CommandTarget(command, around, name="writer", ready="log:ready", cwd=tmp_path, data="data")
    target.start()
    wait_until(lambda: end_of_content(tmp_path / "data" / "numbers") > 50, "some numbers")
    yield target
    target.stop()


def strike(
    target: CommandTarget, harness: Callable[..., Harness], kind: str, how: str = "", seed: int = 1
) -> FaultRecord:
    """What stands in the record when all is healed."""
    seen = harness(target, seed=seed)
    record = seen.engine.inject_spec(parse_fault(f"{kind} writer {how} @0s for 0.2s"))
    wait_until(lambda: not seen.engine.active(), "the end of the fault")
    return seen.last(record.id)


@pytest.mark.further(keep=1)
@pytest.mark.parametrize(
    ("kind", "error"), [("disk-full", "No space left on device"), ("io-error", "Input/output error")]
)
def test_a_program_that_ends_at_an_error_of_its_disk_is_started_again(
    kind: str, error: str, target: CommandTarget, harness: Callable[..., Harness]
) -> None:
    record = strike(target, harness, kind)
    assert record.took_effect, record.error
    assert record.observed.startswith(f"the disk of writer returned: {error}, in ")
    assert record.observed.endswith("; writer was restarted: it exited with code 1")
    assert error in target.members[0].process.log_path.read_text()


@pytest.mark.further
def test_who_is_started_again_is_not_told_of_old_errors(
    around: Context, tmp_path: Path, harness: Callable[..., Harness]
) -> None:
    (tmp_path / "data").mkdir()
    command = [sys.executable, "-c", MAPPER]
    target = CommandTarget(command, around, name="writer", ready="log:ready", cwd=tmp_path, data="data")
    target.start()
    record = strike(target, harness, "io-error")
    assert record.observed.endswith("writer was restarted: it exited with code 1")
    assert not record.error
    target.stop()


@pytest.mark.further
def test_a_slow_disk_lets_the_program_wait(target: CommandTarget, harness: Callable[..., Harness]) -> None:
    record = strike(target, harness, "slow-fsync", "delay=50ms")
    assert record.observed.startswith("writer waits 50ms more for each fsync, in ")
    assert target.members[0].process.starts == 1


@pytest.mark.extended
def test_the_end_of_a_log_is_before_its_zeros(target: CommandTarget, harness: Callable[..., Harness]) -> None:
    record = strike(target, harness, "log-truncate", "bytes=3")
    before, after = (int(word) for word in record.observed.split() if word.isdigit())
    assert (before - after, before > 50) == (3, True), record.observed
    assert "writer started with it" in record.observed


@pytest.mark.further
def test_a_program_that_refuses_a_flipped_bit_gets_its_log_back(
    target: CommandTarget, harness: Callable[..., Harness]
) -> None:
    for seed in range(8):  # some bits turn a digit into another one
        record = strike(target, harness, "bit-flip", seed=seed)
        assert record.took_effect, record.error
        if "refused" in record.observed:
            break
    assert "writer refused the damaged log (this is no number) and the original was restored" in record.observed


@pytest.mark.further
@pytest.mark.parametrize(
    ("kind", "why"),
    [
        ("disk-full", "no file grew"),
        ("io-error", "nothing was read or written"),
        ("slow-fsync", "nothing was synced"),
    ],
)
def test_a_program_that_leaves_its_disk_alone_is_told(
    kind: str, why: str, around: Context, harness: Callable[..., Harness], monkeypatch: pytest.MonkeyPatch
) -> None:
    place = around.nodes_dir.parent
    (place / "data").mkdir()
    target = CommandTarget("sleep 300", around, name="idle", ready="log:^", cwd=place, data="data")
    target.start()
    monkeypatch.setattr(type(CATALOGUE[kind]), "effect_within_s", 0.1)
    record = harness(target).engine.inject(kind, "idle", 0.1)
    assert record.error == f"no effect was seen on idle: {why} within 0.1 s"
    target.stop()


@pytest.mark.stores
def test_a_replica_that_answers_and_stores_nothing_more_is_started_again(
    around: Context, harness: Callable[..., Harness]
) -> None:
    """As those of NATS do after an error of their disk."""
    require_nats()
    nats = NatsTarget(3, around, settings={"sync_interval": "always"})
    nats.start()
    try:
        seen = harness(nats)
        record = seen.engine.inject_spec(parse_fault("io-error follower @0s for 1s"))
        leader = nats.leader()
        assert leader is not None
        with nats.member_of(leader.node).connect() as connection:
            while seen.engine.active():
                connection.call(KvRequest(PUT, "key", str(time.monotonic_ns())))
        assert seen.last(record.id).observed.endswith("was restarted: it did not recover")
        assert nats.wait_until_all_answer(BACK_WITHIN_S) == []
    finally:
        nats.stop()
