"""What was done with more than single keys: written before it is sent, and read back whatever came of the writer."""

import os
import signal
import subprocess
import sys
from pathlib import Path

import msgpack
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.records.histories.events import (
    LIST_APPEND,
    MAGIC,
    TRANSACTION,
    EventLog,
    RecordedEvent,
    read_events,
)
from swarmproof.records.histories.operations import FAIL, INFO, OK, HistoryError
from swarmproof.records.run_directory import RunDirectory
from swarmproof.workloads.queue import NAME as QUEUE

STEPS = [["append", "k", 1], ["r", "k", None]]

WRITER = """
import signal, sys
from pathlib import Path
from swarmproof.records.histories.events import EventLog
log = EventLog(Path(sys.argv[1]), "w")
log.complete(log.invoke(1, "queue", "send", "q", "a"), "ok")
log.flush()
log.invoke(2, "queue", "send", "q", "b")
print("sent", flush=True)
signal.pause()
"""


def written(run: RunDirectory) -> Path:
    """A file with one event of each outcome."""
    log = EventLog(run.events_dir / "w1.msgpack", "w1")
    transaction = log.invoke(1, LIST_APPEND, TRANSACTION, value=STEPS)
    refused = log.invoke(2, QUEUE, "send", "q", "a")
    log.complete(transaction, OK, value=[["append", "k", 1], ["r", "k", [1]]], node=2, attempts=3)
    log.complete(refused, FAIL, error="full")
    log.invoke(2, QUEUE, "send", "q", "b")
    log.close()
    return run.events_dir / "w1.msgpack"


def test_every_outcome_comes_back(tmp_path: Path) -> None:
    run = RunDirectory.create(tmp_path, "run")
    assert list(read_events(run)) == []
    written(run)
    done, refused, unknown = read_events(run)
    assert (done.process, done.client, done.status, done.told, done.node, done.attempts) == ("w1", 1, OK, True, 2, 3)
    assert done.value == [["append", "k", 1], ["r", "k", [1]]]
    assert done.return_ns is not None
    assert done.return_ns >= done.call_ns
    assert (refused.status, refused.value, refused.told, refused.error) == (FAIL, "a", False, "full")
    assert (unknown.status, unknown.value, unknown.return_ns) == (INFO, "b", None)


def test_short_and_long_forms_mean_the_same(tmp_path: Path) -> None:
    run = RunDirectory.create(tmp_path, "run")
    log = EventLog(run.events_dir / "w.msgpack", "w")
    sent = [(f"q{number // 6}", number % 3 or None, number % 2 == 0) for number in range(1100)] * 2
    for key, node, final in sent:
        log.complete(log.invoke(1, QUEUE, "send", key, "a", node=node, final=final), OK, error="x")
    log.close()
    events = list(read_events(run))
    assert [(event.key, event.node, event.final) for event in events] == sent
    assert {(event.value, event.status, event.told, event.error) for event in events} == {("a", OK, False, "x")}


def test_what_was_under_way_when_its_process_was_killed_is_unknown(tmp_path: Path) -> None:
    run = RunDirectory.create(tmp_path, "run")
    run.events_dir.mkdir()
    command = [sys.executable, "-c", WRITER, str(run.events_dir / "w.msgpack")]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        assert process.stdout.readline() == b"sent\n"
        os.kill(process.pid, signal.SIGKILL)
    assert [(event.value, event.status) for event in read_events(run)] == [("a", OK), ("b", INFO)]


@settings(max_examples=60, deadline=None)
@given(cut=st.integers(0, 10_000))
def test_a_file_that_ends_early_is_read_up_to_there(cut: int, tmp_path_factory: pytest.TempPathFactory) -> None:
    run = RunDirectory.create(tmp_path_factory.mktemp("runs"), "run")
    path = written(run)
    whole = list(read_events(run))
    path.write_bytes(path.read_bytes()[: cut % path.stat().st_size])
    for event in read_events(run):
        alike = [one for one in whole if one.call_ns == event.call_ns and one.client == event.client]
        assert event in alike or event.status == INFO


@pytest.mark.parametrize(
    ("damage", "sentence"),
    [
        (b"\x93\x01\x02\x03", "damaged at byte"),
        (b"\xc1", "damaged at byte"),
        (b"\x01", "damaged at byte"),
        (b"\x9a\x00\x09\x01\x05\xa1x\xc0\xc0\xc0\xc2\x01", "invalid invocation record"),
        (msgpack.packb([2, 9, 1, 77, "a", 1]), "invalid invocation record"),
        (msgpack.packb([4, 1, QUEUE, "send", "other", None, False]), "invalid subject record"),
    ],
)
def test_damage_is_one_sentence(damage: bytes, sentence: str, tmp_path: Path) -> None:
    run = RunDirectory.create(tmp_path, "run")
    path = written(run)
    path.write_bytes(path.read_bytes() + damage)
    with pytest.raises(HistoryError, match=sentence) as error:
        list(read_events(run))
    assert str(error.value).startswith(str(path))


def test_a_file_of_another_kind_or_version_is_refused(tmp_path: Path) -> None:
    run = RunDirectory.create(tmp_path, "run")
    run.events_dir.mkdir()
    for header, sentence in ((["x", 1, "w", 0, 0], "not a swarmproof history"), ([MAGIC, 3, "w", 0, 0], "format 3")):
        (run.events_dir / "w.msgpack").write_bytes(msgpack.packb(header))
        with pytest.raises(HistoryError, match=sentence):
            list(read_events(run))


def test_an_event_is_plain_data(tmp_path: Path) -> None:
    log = EventLog(tmp_path / "events" / "w.msgpack", "w")
    with pytest.raises(TypeError):
        log.invoke(1, QUEUE, "send", "q", object())
    log.close()
    assert RecordedEvent("w", 1, QUEUE, "send", "q", "a", 1).status == INFO
