"""What a master merges during the run gives the same results as adding up its workers' files afterwards."""

import contextlib
import random
import zlib
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import msgpack
import numpy as np
import pytest

from swarmproof.core.units import NS_PER_S
from swarmproof.judge.outages.incidents import find_incidents
from swarmproof.judge.outages.subjects import Requests
from swarmproof.load.fleet.distributed.record_transfer import Shipper
from swarmproof.records.integrity.damage import open_salvaged
from swarmproof.records.integrity.file_list import write_file_list
from swarmproof.records.measurements.bursts import Ending
from swarmproof.records.measurements.distribution import Distribution
from swarmproof.records.measurements.evidence import USERS_QUIET, Evidence, Place
from swarmproof.records.measurements.latency import (
    FAILED,
    NO_RESPONSE,
    OK,
    RESPONSE,
    SERVICE,
    UNKNOWN,
    Delta,
    LatencyLog,
    LatencyRecorder,
    LatencyStore,
)
from swarmproof.records.measurements.latency.merged_file import MERGED_LATENCY, MergedLatency, read_batches
from swarmproof.records.measurements.latency.tail import LatencyTail
from swarmproof.records.measurements.latency_recorder import Extent
from swarmproof.records.measurements.metrics import COMPLETE, METRIC
from swarmproof.records.merging import sums
from swarmproof.records.merging.digest import DigestBuilder
from swarmproof.records.merging.merger import Merger
from swarmproof.records.run.run_info import read_run_info
from swarmproof.records.run_directory import RUN_JSON, RunDirectory, RunDirectoryError

START_S, WARM_S, OUTAGE_S = 5000, 2, 7.3
CLOCK = [START_S * NS_PER_S, 1_800_000_000 * NS_PER_S]
NAMES = ("GET /a", "GET /b", "POST /c")


class Fleet:
    """Records a seeded load with an outage. Odd seeds give each worker another clock."""

    def __init__(self, folder: Path, seed: int, *, seconds: int = 16, lost_share: float = 0.0) -> None:
        self.run, self.requests = RunDirectory.create(folder, "fleet"), 0
        self._random, self._seconds = random.Random(seed), seconds
        self._rate, self._outage = self._random.choice((6, 20, 60)), ("refuses", "hangs", "times out")[seed % 3]
        self._back_s = OUTAGE_S + self._random.uniform(2, 4)
        times_s = {"start_ns": 0, "warm_up_end_ns": WARM_S, "end_ns": seconds}
        load = {key: (START_S + at_s) * NS_PER_S for key, at_s in times_s.items()}
        self.run.write_json(RUN_JSON, {"load": load | {"clock": CLOCK}})
        self.live = LatencyStore(CLOCK)
        offsets_ns = [seed % 2 * self._random.randrange(-(10**12), 10**12) for _ in range(5)]
        workers = [self._reports(number, offset_ns) for number, offset_ns in enumerate(offsets_ns)]
        with contextlib.closing(
            Merger(self.run, CLOCK, self.live.add, lambda error: pytest.fail(repr(error)))
        ) as merger:
            for reports in zip(*workers, strict=True):
                for report in filter(None, reports):
                    for digest in report["digests"] if self._random.random() >= lost_share else ():
                        merger.add(report["process"], digest)
                merger.merge()

    def _reports(self, number: int, offset_ns: int) -> Iterator[dict[str, Any] | None]:
        shipper = Shipper(process := f"worker-{number}")
        with contextlib.closing(LatencyLog(self.run.latency_dir / f"{process}.msgpack", process)) as log:
            for second in range(self._seconds):
                delta = self._delta(second, offset_ns)
                private = {"examples": ["a private reply"], "slowest": ["a private request"]}
                shipper.add(delta | {"extent": log.append(delta)} | private)
                is_due = (second + number) % 3 == 0 or second == self._seconds - 1
                yield msgpack.unpackb(msgpack.packb(shipper.take()), strict_map_key=False) if is_due else None

    def _delta(self, second: int, offset_ns: int) -> Delta:
        recorder, evidence, chance = LatencyRecorder(), Evidence(), self._random.random
        for at_s in sorted(second + chance() for _ in range(self._rate)):
            name, sent_ns = self._random.choice(NAMES), int((START_S + at_s) * NS_PER_S) + offset_ns
            took_s, outcome = self._answer(name, at_s)
            ended_ns = sent_ns + int(took_s * NS_PER_S)
            if name == NAMES[2] and chance() < 0.1:
                recorder.record_untimed(name, ended_ns, outcome)
            else:
                recorder.record(name, sent_ns - int(chance() * 1e6), sent_ns, ended_ns, outcome)
                if name == NAMES[2] and outcome == OK and chance() < 0.03:
                    recorder.fail_afterwards(name, ended_ns, ended_ns + 10**8)
            if outcome == FAILED:
                recorder.record_refused(name, ended_ns)
            evidence.load.classes["User"].count_request(name, outcome)
            self.requests += 1
        if second == self._seconds - 1:
            recorder.cancelled("GET /never", sent_ns - 3 * NS_PER_S, sent_ns - 3 * NS_PER_S, sent_ns)
            recorder.listeners.record("GET /clean-up", 0, 0, 1000)
            evidence.add_raised(Place(False, "KeyError", "mine.py:3", "User.buy"), "id", sent_ns // NS_PER_S)
            self.requests += 2
        evidence.activity[USERS_QUIET][sent_ns // NS_PER_S] += 1
        values = [[sent_ns // NS_PER_S, Distribution.of(np.array([float(second)])).pack()]]
        return recorder.take() | {
            "clock": [CLOCK[0] + offset_ns, CLOCK[1]],
            "warm_up": second < WARM_S,
            "evidence": evidence.take(),
            "metrics": {"series": [["size", "", METRIC, COMPLETE, values], ["unused", "", METRIC, COMPLETE, []]]},
        }

    def _answer(self, name: str, at_s: float) -> tuple[float, int]:
        took_s = 0.01 * self._random.lognormvariate(0, 1)
        if OUTAGE_S <= at_s < self._back_s:
            answers = {"refuses": (0.001, FAILED), "hangs": (self._back_s - at_s + took_s, OK)}
            return answers.get(self._outage, (1.5, UNKNOWN))
        is_unlucky = name != NAMES[0] and self._random.random() < 0.05
        return took_s, self._random.choice((FAILED, UNKNOWN, NO_RESPONSE)) if is_unlucky else OK

    def merged_bytes(self) -> int:
        coverage = MergedLatency(self.run, CLOCK, list(self.run.latency_dir.iterdir())).coverage.values()
        return sum(covered.end - sum(end - begin for begin, end in covered.gaps) for covered in coverage)

    def from_files(self) -> LatencyStore:
        self.run.file(MERGED_LATENCY).unlink(missing_ok=True)
        return LatencyStore.load(self.run)


def requests_of(store: LatencyStore) -> Iterator[object]:
    for name in store.operations():
        for kind in (RESPONSE, SERVICE):
            yield name, store.histogram(name, kind).pack()
            yield [(at_s, times.pack(), outcomes) for at_s, times, outcomes in store.by_second(name, kind)]
        yield store.waited(name).pack()[:2], list(store.counts_by_second(name)), store.untimed(name, 0, START_S + 9)
        quick = (Ending.SUCCEEDED, Ending.UNTIMED)
        yield sorted(b for b in store.bursts(name) if b.ending not in quick or b.first_sent_s < b.first_ended_s)
        yield sum(burst.requests for burst in store.bursts(name))


def contents_of(store: LatencyStore) -> list[object]:
    evidence, metrics = store.evidence, store.metrics
    return [
        *requests_of(store),
        *requests_of(store.measured()),
        *(store.span(), store.by_process, store.without_response, store.unanswered(), store.listeners.outcomes()),
        store.refused.by_second(),
        *(evidence.raised, evidence.activity, evidence.load.classes),
        *(metrics.values("size", [(0, START_S + 9)]).complete.pack(), metrics.get("unused") is None),
    ]


def outages_of(store: LatencyStore, run: RunDirectory) -> list[Any]:
    return find_incidents(Requests(store, read_run_info(run)))


@pytest.mark.parametrize(
    "seed", [*range(3), *(pytest.param(seed, marks=pytest.mark.extended) for seed in range(3, 12))]
)
def test_histograms_and_outages_equal_those_of_the_files(
    tmp_path: Path, seed: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(sums, "_CELLS_PER_VALUE", 0 if seed % 4 else 10**9)  # both ways of counting
    fleet = Fleet(tmp_path, seed)
    assert fleet.merged_bytes() == sum(path.stat().st_size for path in fleet.run.latency_dir.iterdir())
    assert b"private" not in fleet.run.file(MERGED_LATENCY).read_bytes()
    merged, files = LatencyStore.load(fleet.run), fleet.from_files()
    assert merged.by_process.total() == fleet.requests
    assert contents_of(merged) == contents_of(files)
    assert outages_of(merged, fleet.run) == outages_of(files, fleet.run) != []


def test_the_live_figures_and_a_reader_during_the_run_have_the_same(tmp_path: Path) -> None:
    fleet = Fleet(tmp_path, 1, seconds=6)
    path, tail = fleet.run.file(MERGED_LATENCY), LatencyTail(fleet.run, CLOCK[0], reads_sums=True)
    data = path.read_bytes()
    for size in (5, len(data) // 2, len(data), len(data)):
        path.write_bytes(data[:size])
        tail.read_new()
    assert list(requests_of(tail.store)) == list(requests_of(fleet.live)) == list(requests_of(fleet.from_files()))


def test_lost_reports_and_a_killed_master_leave_the_rest_to_the_files(tmp_path: Path) -> None:
    fleet = Fleet(tmp_path, 1, lost_share=0.3)
    cut(fleet.run.file(MERGED_LATENCY))
    assert fleet.merged_bytes()
    merged = LatencyStore.load(fleet.run)
    assert merged.by_process.total() == fleet.requests
    assert contents_of(merged) == contents_of(fleet.from_files())


@pytest.mark.parametrize("damaged", [b"", b"no zlib", zlib.compress(b"\x94"), zlib.compress(b"\x90")])
def test_a_damaged_digest_is_left_to_the_files(tmp_path: Path, damaged: bytes) -> None:
    run, added = RunDirectory.create(tmp_path, "fleet"), list[Delta]()
    digest = DigestBuilder(LatencyRecorder().take(), Extent()).pack()
    with contextlib.closing(Merger(run, CLOCK, added.append, lambda _: None)) as merger:
        for sent in (digest | {"compressed": damaged}, digest):
            merger.add("worker", sent)
            merger.merge()
    assert len(added) == len(list(read_batches(run, CLOCK))) == 1


def cut(path: Path) -> None:
    path.write_bytes(path.read_bytes()[: path.stat().st_size * 2 // 3])


def rename_a_request(path: Path) -> None:
    path.write_bytes(path.read_bytes().replace(b"GET /a", b"GET /z"))


def repeat(path: Path) -> None:
    records = msgpack.Unpacker()
    records.feed(data := path.read_bytes())
    records.skip()
    path.write_bytes(data + data[records.tell() :])


@pytest.mark.parametrize("name", [MERGED_LATENCY, "latency/worker-1.msgpack"])
@pytest.mark.parametrize("damage", [cut, rename_a_request, repeat, Path.unlink])
def test_the_sums_never_hide_damage(tmp_path: Path, name: str, damage: Callable[[Path], None]) -> None:
    fleet = Fleet(tmp_path, 1, seconds=4)
    write_file_list(fleet.run)
    damage(fleet.run.file(name))
    assert open_salvaged(fleet.run)[0].damage.keys() == {name}
    assert contents_of(LatencyStore.load(fleet.run)) == contents_of(fleet.from_files())


def test_a_newer_format_is_refused(tmp_path: Path) -> None:
    run = RunDirectory.create(tmp_path, "newer")
    run.file(MERGED_LATENCY).write_bytes(msgpack.packb(["swarmproof-merged-latency", 2]))
    with pytest.raises(RunDirectoryError, match="format 2"):
        LatencyStore.load(run)
