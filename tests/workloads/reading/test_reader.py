"""What readers may return, when polling ends, and how one page is told from a loss."""

import itertools
import random
import uuid
from collections import Counter
from contextlib import suppress
from types import SimpleNamespace
from unittest.mock import Mock

import gevent
import pytest

from swarmproof.records.histories.events import EventLog, read_events
from swarmproof.records.histories.ledgers import LedgerLog
from swarmproof.records.run_directory import RunDirectory
from swarmproof.workloads.ledger.readers import proof, reading
from swarmproof.workloads.ledger.readers import reader as reader_module
from swarmproof.workloads.ledger.readers.read_client import BrokenReader, ReadError
from swarmproof.workloads.ledger.readers.read_pages import Sample, suspected_truncation
from swarmproof.workloads.ledger.readers.read_series import ReadSeries
from swarmproof.workloads.ledger.readers.read_writes import Write, histories_of
from swarmproof.workloads.ledger.readers.reader import Snapshot, unwritten_key
from tests.workloads.reading.readers import SECOND, reader_with

WRITES = [Write(f"r{number:03}", None, "ok", number * SECOND) for number in range(120)]
REFS = [write.ref for write in WRITES]


def test_list_keeps_repetitions_and_ignores_foreign_rows():
    snapshot = reader_with(read=lambda _: ["r001", b"r001", None, 7, uuid.uuid4(), "r002"]).read(WRITES)
    assert (snapshot.found, snapshot.shows_duplicates) == ({"r001": 2, "r002": 1}, True)
    assert not reader_with(read=lambda _: set(REFS)).read(WRITES).shows_duplicates


@pytest.mark.parametrize(
    "result", [None, 3, "r001", {"all": REFS}, [{"ref": "r"}], [("r",)], itertools.cycle(REFS[:2])]
)
def test_unusable_list(result):
    with pytest.raises(BrokenReader):
        reader_with(read=lambda _: result).read(WRITES)


@pytest.mark.parametrize("result", [True, 404, "not found", {}, []])
def test_unusable_lookup(result):
    with pytest.raises(BrokenReader):
        reader_with(lookup=lambda *_: result).read(WRITES)


@pytest.mark.extended
def test_a_slow_list_is_read_while_it_shows_further_writes(monkeypatch):
    monkeypatch.setattr(reader_module, "READ_S", 0.5)

    def slowly(rows):
        for row in rows:
            gevent.sleep(0.02)
            yield row

    assert set(reader_with(read=lambda _: slowly(REFS)).read(WRITES).found) == set(REFS)
    with pytest.raises(ReadError):
        reader_with(read=lambda _: slowly(REFS[:2] * 200)).read(WRITES)


def test_returned_id_is_no_count():
    writes = [write._replace(server_id=str(number)) for number, write in enumerate(WRITES[:3], 1)]
    for answers, copies in [({"1": 1, "2": 2, "3": 3}, 1), ({"1": 1, "2": 2, "3": 1}, 2)]:
        assert reader_with(lookup=lambda _, key, known=answers: known.get(key)).read(writes).found["2"] == copies


@pytest.mark.parametrize(("prefix", "digits"), [("0x", "9f" * 32), ("0x", "12345abc"), ("sha256:", "9f" * 32)])
def test_unwritten_key_keeps_a_prefix_with_digits(prefix, digits):
    keys = {unwritten_key(prefix + digits) for _ in range(20)}
    assert len(keys) > 10
    assert {len(bytes.fromhex(key.removeprefix(prefix))) for key in keys} == {len(digits) // 2}


def test_unwritten_key_keeps_the_form():
    assert uuid.UUID(unwritten_key(str(uuid.uuid4())))
    assert 10**9 < int(unwritten_key("7")) < 2**31
    assert unwritten_key("ann@example.org").endswith("@example.org")


@pytest.mark.parametrize("status", [401, 404, 429, 503])
def test_swallowed_error_is_no_empty_list(host, status):
    def read(client):
        with suppress(Exception):
            client.get(f"/status/{status}")
        return []

    with pytest.raises(ReadError):
        reader_with(host, read=read).read(WRITES)


def test_hanging_reader_is_interrupted(monkeypatch):
    monkeypatch.setattr(reader_module, "STALL_S", 0.01)
    with pytest.raises(ReadError):
        reader_with(read=lambda _: gevent.sleep(60)).read(WRITES)


@pytest.mark.parametrize(
    ("at", "within_s", "faults_ns", "copies"),
    [
        (lambda now: REFS[: 100 + 10 * now], None, [], 120),
        (lambda now: REFS if now > 10 else 1 / 0, None, [], 120),
        (lambda now: REFS[:now], 40, [], 41),
        (lambda now: REFS + REFS[: now // 30], 40, [0], 121),
    ],
    ids=["queued", "recovering", "too late", "late duplicate"],
)
def test_polling(monkeypatch, at, within_s, faults_ns, copies):
    now = 0
    monkeypatch.setattr(reading, "time", SimpleNamespace(monotonic=lambda: now))
    reader = reader_with(read=lambda _: at(now), within_s=within_s)
    reader.is_proved = True
    read = reading.FinalRead(reader, WRITES, None, faults_ns)
    while not read.is_settled and (now := now + 1) < 100:
        read.poll()
    assert (read.is_settled, read.error, read.snapshot.found.total()) == (True, "", copies)


@pytest.mark.parametrize("is_stale", [False, True])
def test_many_lookups_reveal_a_stale_instance(monkeypatch, is_stale):
    now, rng = 0, random.Random(1)
    monkeypatch.setattr(reading, "time", SimpleNamespace(monotonic=lambda: now))
    writes = [Write(f"r{number:04}", None, "ok", number) for number in range(1000)]
    rows = {write.ref for write in writes}

    def lookup(_, key):
        return key in rows and not (is_stale and key > "r0950" and rng.random() < 1 / 3)

    read = reading.FinalRead(reader_with(lookup=lookup), writes, None, [])
    while not read.is_settled and (now := now + 1) < 100:
        read.poll()
    assert (read.snapshot.found.total(), bool(read._series.vanished)) == (1000, is_stale)


@pytest.mark.parametrize(
    ("reads", "vanished"),
    [
        ([(REFS, 5), (REFS[:9] + REFS[10:], 4), (REFS, 4)], 0),
        ([(REFS, 5), (REFS + REFS[9:10], 6), (REFS, 7)], 0),
        ([(REFS, 5), (REFS[:-1], 0), (REFS, 5), (REFS[:-1], 0), (REFS, 5)], 1),
        ([(REFS, 5), (REFS[:60], 2), (REFS, 9)], 60),
    ],
    ids=["a deletion shifts the pages", "an insertion shifts them", "stale by one", "stale among other writers"],
)
def test_shifting_pages_are_no_disagreement(reads, vanished):
    series = ReadSeries()
    for refs, foreign_rows in reads:
        series.add(Snapshot(Counter(refs), foreign_rows=foreign_rows), pages=3)
    assert (len(series.vanished), series.unsteady) == (vanished, set())


@pytest.mark.parametrize(("later", "missing", "reads"), [(REFS, 0, 1), (REFS[:50], 70, 3)], ids=["stale", "lost"])
def test_a_loss_at_the_deadline_is_confirmed_after_an_earlier_disagreement(later, missing, reads):
    answers = itertools.chain([REFS + REFS[:1], *[REFS] * 5, REFS[:50]], itertools.repeat(later))
    read = reading.FinalRead(reader_with(read=lambda _: next(answers), within_s=60), WRITES, None, [])
    for _ in range(6):
        read.poll()
    read._deadline = 0
    for _ in range(1 + reads):
        assert not read.is_closed
        read.poll()
    assert (read.is_settled, read._missing) == (True, missing)


def test_history_is_not_read_again_while_a_proved_list_is_sampled(tmp_path, monkeypatch):
    run, reader, searches = RunDirectory(tmp_path), reader_with(read=lambda _: REFS), []
    log = LedgerLog(EventLog(run.events_dir / "local.msgpack", "local"), "orders")
    log.end_write(log.begin_write(1, REFS[0]), REFS[0], "ok")
    log.log.flush()
    monkeypatch.setattr(proof, "histories_of", lambda *given: searches.append(given[1]) or histories_of(*given))
    phase = Mock(run=run, environment=SimpleNamespace(parsed_options=None), load_has_ended=False)
    proving = proof.Proof(phase, [reader], log.log)
    with gevent.Timeout(60):
        while len(reader.samples) < 2:
            gevent.sleep(0.05)
    proving.stop()
    log.log.close()
    assert (reader.is_proved, searches) == (True, [{"orders"}])


@pytest.mark.parametrize(("old", "status"), [("other", "ok"), (REFS[0], "fail")])
def test_old_row_cannot_stand_for_a_write(tmp_path, old, status):
    rows, run = [old], RunDirectory(tmp_path)
    reader = reader_with(read=lambda _: rows)
    reader.read_baseline(float("inf"))
    rows += REFS
    read = reading.FinalRead(reader, WRITES, None, [])
    read.poll()
    log = LedgerLog(EventLog(run.events_dir / "reads.msgpack", "reads"), "orders")
    read.record(log, log.begin_read())
    log.log.close()
    assert [event.status for event in read_events(run) if event.what == "read"] == [status]


@pytest.mark.parametrize(
    ("found", "evidence", "is_page"),
    [
        (REFS[:50], {}, True),
        (REFS[-100:], {}, True),
        (REFS[:37], {"next_page": "a link"}, True),
        (REFS[-37:], {"samples": [Sample(60 * SECOND, 37, REFS[23:60])]}, True),
        (REFS[:40] + REFS[60:], {}, False),
        (REFS[-37:], {}, True),
        (REFS[-100:], {"samples": [Sample(30 * SECOND, 10, REFS[20:30])]}, False),
        ([], {}, False),
        (REFS[:10], {"faults_ns": [9 * SECOND + 1]}, False),
        (REFS[-10:], {"faults_ns": [109 * SECOND + 1]}, False),
        (REFS[:10], {"faults_ns": [50 * SECOND]}, True),
        (REFS[:10], {"most_rows": 11}, False),
        (REFS[:10], {"is_whole": True}, False),
    ],
    ids=[
        *("first", "newest", "announced", "constant size", "gap", "newest, any size", "wiped", "all gone"),
        *("ten before a fault", "ten after a fault", "ten, unrelated fault", "ten, once longer", "ten, last page"),
    ],
)
def test_page_or_loss(found, evidence, is_page):
    assert bool(suspected_truncation(WRITES, found, len(found), **evidence)) == is_page
