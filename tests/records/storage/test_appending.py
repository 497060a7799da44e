"""A full disk: each writer leaves whole records only, stops, and leaves a marker that names the error."""

import contextlib
import resource
import shutil
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

import pytest

from swarmproof.core.network.addresses import Host
from swarmproof.load.fleet.distributed.record_transfer import Receiver, Shipper
from swarmproof.load.startup.run_directory import mark
from swarmproof.records.histories.events import EventLog
from swarmproof.records.histories.operations import OperationLog
from swarmproof.records.histories.writers import Writer, record_writer
from swarmproof.records.integrity.damage import open_salvaged
from swarmproof.records.measurements.breakers import BreakerLog
from swarmproof.records.measurements.latency import LatencyLog
from swarmproof.records.measurements.violations import LATE, ViolationLog
from swarmproof.records.run.faults import FaultRecord, append_fault
from swarmproof.records.run.leadership import Leader, append_leader
from swarmproof.records.run.observations import Observation, append_observation
from swarmproof.records.run.progress import ProgressWriter, read_totals
from swarmproof.records.run.resources import Sample, append_samples
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.storage.appending import Appender, stopped_in


@contextlib.contextmanager
def room_for(size_bytes: int) -> Iterator[None]:
    """No file of this process can grow beyond that size."""
    limits = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (size_bytes, limits[1]))
    try:
        yield
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, limits)


#: By file: how to get a function that writes one record.
WRITERS: dict[str, Callable[[RunDirectory, Path], Callable[[], object]]] = {
    "operations/w.msgpack": lambda _, path: partial(OperationLog(path, "w").invoke, 1, "put", "k", "v"),
    "events/w.msgpack": lambda _, path: partial(EventLog(path, "w").invoke, 1, "set", "add", "k", 1),
    "latency/w.msgpack": lambda _, path: partial(LatencyLog(path, "w").append, {"operations": {}, "evidence": {}}),
    "violations/w.jsonl": lambda _, path: partial(ViolationLog(path, "w").add, LATE, "get"),
    "writers/w.jsonl": lambda run, _: partial(record_writer, run, "w", 1, Writer("U", Host("tcp", [], ""), False)),
    "breaker-w.jsonl": lambda run, _: partial(BreakerLog(run, "w").changed, "a:1", "closed", "open", "", 0),
    "faults.jsonl": lambda run, _: partial(append_fault, run, FaultRecord(1, "kill", "db")),
    "leadership.jsonl": lambda run, _: partial(append_leader, run, Leader(1, "db", "n1", 1)),
    "resources.jsonl": lambda run, _: partial(append_samples, run, [Sample(1, 2, {})]),
    "observations.jsonl": lambda run, _: partial(append_observation, run, Observation("kind", "db", "text")),
}


@pytest.fixture
def run(tmp_path: Path) -> RunDirectory:
    return RunDirectory.create(tmp_path, "run")


@pytest.mark.parametrize("name", WRITERS)
def test_a_writer_stops_before_the_record_that_has_no_room(run: RunDirectory, name: str) -> None:
    write = WRITERS[name](run, run.file(name))
    write()
    whole = run.file(name).read_bytes()
    with room_for(len(whole) + 5):
        write()
    write()
    assert run.file(name).read_bytes() == whole
    copy = shutil.copytree(run.path, run.path.with_name("copy"))  # this process knows nothing about that one
    assert stopped_in(copy) == {name: "EFBIG"}


@pytest.mark.parametrize("remove", [Path.unlink, lambda path: path.write_bytes(b"01")], ids=["removed", "shortened"])
def test_a_file_that_loses_records_while_it_is_open_is_marked(run: RunDirectory, remove: Callable) -> None:
    with contextlib.closing(Appender(path := run.file("violations/w.jsonl"))) as file:
        file.write(b"0123")
        remove(path)
        file.write(b"4567")
    assert stopped_in(run.path) == {"violations/w.jsonl": "REMOVED"}


def test_a_run_can_be_moved_while_a_file_is_open(run: RunDirectory) -> None:
    with contextlib.closing(Appender(run.file("events/w.msgpack"))) as file:
        file.write(b"0123")
        moved = run.path.rename(run.path.with_name("moved"))
    assert stopped_in(run.path) == stopped_in(moved) == {}


def test_a_full_disk_is_named(run: RunDirectory) -> None:
    run.file("faults.jsonl").symlink_to("/dev/full")
    append_fault(run, FaultRecord(1, "kill", "db"))
    run.file("faults.jsonl").unlink()
    assert "disk was full" in open_salvaged(run)[0].damage["faults.jsonl"]


def test_progress_goes_on_without_the_line_that_had_no_room(run: RunDirectory) -> None:
    with contextlib.closing(ProgressWriter(run)) as progress:
        with room_for(5):
            progress.write({"count": 1})
        progress.write({"count": 2})
    assert (read_totals(run), stopped_in(run.path)) == ([{"count": 2}], {"progress.jsonl": "EFBIG"})


@pytest.mark.parametrize("recovers", [True, False])
@pytest.mark.parametrize("error", ["EFBIG", "UNRECEIVED"])
def test_a_master_asks_again_for_what_it_lacks_or_says_so(run: RunDirectory, error: str, recovers: bool) -> None:
    receiver, name = Receiver(run), "events/w.msgpack"
    with contextlib.closing(Shipper("w")) as shipper:
        with contextlib.closing(Appender(shipper.local_directory() / name)) as file:
            file.write(b"0123456789")
        report = shipper.take()
        if error == "EFBIG":
            with room_for(4):
                receiver.accept(report)
        receiver.accept(shipper.take())
        if recovers:
            shipper.rewind(receiver.lacking)
            receiver.accept(shipper.take())
            assert run.file(name).read_bytes() == b"0123456789"
    receiver.note_incomplete_files()
    assert stopped_in(run.path) == ({} if recovers else {name: error})


def test_a_late_report_on_the_previous_test_adds_nothing_to_the_next(run: RunDirectory, tmp_path: Path) -> None:
    following = RunDirectory.create(tmp_path, "following")
    mark(following)
    with contextlib.closing(Shipper("w", mark(run))) as shipper:
        (shipper.local_directory() / "breaker-w.jsonl").write_text("{}\n")
        report = shipper.take()
    for directory in (run, following):
        receiver = Receiver(directory)
        receiver.accept(report)
        assert (directory.file("breaker-w.jsonl").exists(), receiver.lacking) == (directory is run, {})
