"""A test whose history will not fit into memory gets a warning while it runs."""

from pathlib import Path

import pytest

from swarmproof.load.control.time_slices import at_once
from swarmproof.load.process.measuring.available_memory import available_bytes
from swarmproof.load.process.measuring.memory_forecast import MemoryForecast
from swarmproof.records.histories.events import EventLog
from swarmproof.records.histories.operations import OperationLog
from swarmproof.records.run_directory import RunDirectory

GB = 10**9
#: Each history has this many operations in its first second, and so ten million after `LONG_S`.
RATE, LONG_S = 8_000, 1_250


@pytest.fixture
def run(tmp_path: Path) -> RunDirectory:
    run = RunDirectory.create(tmp_path, "long")
    run.events_dir.mkdir(exist_ok=True)
    return run


@pytest.mark.parametrize(("keys", "fits"), [(1, False), (1_000, True)])
def test_ten_million_operations_fit_into_a_gigabyte_only_on_many_keys(run: RunDirectory, keys: int, fits: bool) -> None:
    log = OperationLog(run.operations_dir / "worker.msgpack", "worker")
    for number in range(RATE):
        log.complete(log.invoke(0, "put", f"k{number % keys}", f"v{number}"), "ok")
    log.close()
    forecast = MemoryForecast(run)
    at_once(forecast.measure(1.0, RATE))
    shortage = forecast.shortage(LONG_S, GB)
    assert shortage is None if fits else shortage.is_due_to_one_key
    assert forecast.shortage(10 * LONG_S, GB).is_due_to_one_key != fits


@pytest.mark.parametrize(("workload", "key", "measured_gb"), [("ledger", "orders", 6), ("rw-register", None, 28)])
def test_other_histories_must_fit_as_a_whole(
    run: RunDirectory, workload: str, key: str | None, measured_gb: int
) -> None:
    for worker in ("a", "b"):
        log = EventLog(run.events_dir / f"{worker}.msgpack", worker)
        for number in range(RATE // 2):
            log.complete(log.invoke(0, workload, "write", key, f"ref-{number}"), "ok")
        log.close()
    (run.events_dir / "damaged.msgpack").write_bytes(b"\xc1")
    forecast = MemoryForecast(run)
    at_once(forecast.measure(1.0, 0))
    shortage = forecast.shortage(LONG_S, GB)
    assert (shortage.needed_bytes, shortage.fits_s) == pytest.approx((measured_gb * GB, LONG_S / measured_gb), rel=0.2)
    assert forecast.shortage(LONG_S, 2 * measured_gb * GB) is None
    assert forecast.shortage(None, GB) is None
    assert forecast.shortage(None, measured_gb * GB // LONG_S).at_s == 2
    at_once(forecast.measure(3.0, 0))
    assert forecast.shortage(LONG_S, GB) is None, "the writes have ended"


def test_a_load_without_a_history_gets_no_warning(run: RunDirectory) -> None:
    forecast = MemoryForecast(run)
    at_once(forecast.measure(1.0, RATE))
    assert forecast.shortage(LONG_S, 0) is None


@pytest.mark.parametrize(
    ("line", "folder", "limit", "usage", "prefix"),
    [
        ("0::/pod/app", "pod", "memory.max", "memory.current", ""),
        ("4:memory:/docker/outside-the-view", "memory", "memory.limit_in_bytes", "memory.usage_in_bytes", "total_"),
    ],
)
def test_an_enclosing_cgroup_limits_the_memory(
    tmp_path: Path, *, line: str, folder: str, limit: str, usage: str, prefix: str
) -> None:
    assert available_bytes(tmp_path) > 1_000
    for name, text in {
        "proc/self/cgroup": f"1:cpu:/\n{line}",
        "sys/fs/cgroup/pod/app/memory.max": "max",
        f"sys/fs/cgroup/{folder}/{limit}": "1000",
        f"sys/fs/cgroup/{folder}/{usage}": "900",
        f"sys/fs/cgroup/{folder}/memory.stat": f"anon 400\n{prefix}active_file 200\n{prefix}inactive_file 300",
    }.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text + "\n")
    assert available_bytes(tmp_path) == 600
