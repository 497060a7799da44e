"""The steps of a command share one store, unless that could hide damage or later records."""

from pathlib import Path
from unittest.mock import Mock

import pytest

from benchmarks.long_run import generate
from swarmproof.core.redaction.known import forget, remember_secret
from swarmproof.records.exports import write_exports
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.latency.loader import LatencyLoader
from swarmproof.records.run_directory import RunDirectory, RunDirectoryError
from swarmproof.records.storage.salvage import SalvagedRun
from swarmproof.report.conclusion import conclude
from swarmproof.report.outcome import check_path
from swarmproof.report.text.printer import Printer


@pytest.fixture
def run(tmp_path: Path) -> RunDirectory:
    generate(tmp_path, 70, 20, workers=2)
    return RunDirectory(tmp_path)


def test_the_end_of_a_run_and_a_check_each_load_once(run: RunDirectory, monkeypatch: pytest.MonkeyPatch) -> None:
    load, loader = Mock(wraps=LatencyStore.load), LatencyLoader()
    monkeypatch.setattr(LatencyStore, "load", load)
    assert conclude(run, Printer(), loader=loader).contents.outages
    write_exports(run, loader=loader)
    assert load.call_count == 1
    check_path(run.path, Printer())
    assert load.call_count == 2


def test_a_file_that_grows_or_becomes_untrusted_is_noticed(run: RunDirectory) -> None:
    path, loader = run.latency_dir / "worker-1.msgpack", LatencyLoader()
    whole = path.read_bytes()
    path.write_bytes(whole[: len(whole) // 2])
    assert sum(loader.load(run).outcomes()) < 1_400
    path.write_bytes(whole)
    assert sum(loader.load(run).outcomes()) == 1_400
    salvaged = SalvagedRun(run.path)
    salvaged.untrusted.add(path)
    assert sum(loader.load(salvaged).outcomes()) == 700


def test_each_step_learns_of_damage(run: RunDirectory) -> None:
    path, loader = run.latency_dir / "worker-1.msgpack", LatencyLoader()
    path.write_bytes(path.read_bytes() + b"\x01")
    for salvaged in (SalvagedRun(run.path), SalvagedRun(run.path)):
        loader.load(salvaged)
        assert list(salvaged.damage) == ["latency/worker-1.msgpack"]
    with pytest.raises(RunDirectoryError):
        loader.load(run)


@pytest.mark.parametrize(("change", "loads"), [("none", 1), ("file", 2), ("secret", 2)])
def test_a_preloaded_store_is_used_unless_it_is_out_of_date(run, monkeypatch, change, loads) -> None:
    load, loader = Mock(wraps=LatencyStore.load), LatencyLoader()
    monkeypatch.setattr(LatencyStore, "load", load)
    loader.preload(run)
    assert load.call_count == 1
    if change == "file":
        (run.latency_dir / "worker-1.msgpack").unlink()
    elif change == "secret":
        remember_secret("kq7Zr2xW9pLm4Tv8")
    try:
        loader.load(run)
    finally:
        forget()
    assert load.call_count == loads
