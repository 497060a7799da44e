"""A generator that is a little late all the time, on a simulated clock. The truth is what the server was made to do."""

from contextlib import closing
from itertools import permutations

import pytest

from swarmproof.judge.checks.performance.doubts import Outcome
from swarmproof.load.control.abort_thresholds import AbortWatch
from swarmproof.load.tracking.own_lateness import OwnLateness
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.measurements.evidence import Evidence
from swarmproof.records.measurements.generator_stalls import Lateness
from swarmproof.records.measurements.latency import LatencyLog
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.comparison.doubts import ComparedLimit
from swarmproof.report.comparison.gate import judge_changes, read_change
from swarmproof.report.comparison.stalled_runs import LATENESS_ERROR, lateness_in
from swarmproof.report.reading import read_contents
from swarmproof.report.topics.generator import keeping_up_text, lateness_text
from tests.judge.limits.stalls.simulation import Stalling, held


class Late(Stalling):
    """Each request waits `waited_s` for a user or connection, up to `late_s` for the generator, and takes `took_s`."""

    def __init__(self, *, took_s=0.0005, late_s=0.008, waited_s=0.0, is_recorded=True, connects=False):
        super().__init__(0, end_s=10)
        self.lateness = Lateness()
        for due_s in (number / 100 for number in range(980)):
            own_s = self.rng.uniform(0, late_s)
            free_ns, call_ns = self.ns(due_s + waited_s), self.ns(due_s + waited_s + own_s)
            self.recorder.record("GET /", self.ns(due_s), call_ns, call_ns + int(took_s * 1e9))
            if is_recorded:
                self.lateness.note(call_ns // 10**9, int(own_s * 1e6))
                waits = self.lateness.connecting_us[""] if connects else self.lateness.waited_us
                waits[free_ns // 10**9] += int(waited_s * 1e6)

    def case(self, *limits):
        case = super().case(*limits)
        case.latency.evidence.add({"lateness": self.lateness.take()})
        return case

    def stored(self, folder, server=None):
        run, delta = RunDirectory(folder), self.recorder.take()
        run.prepare()
        with closing(LatencyLog(run.latency_dir / "worker.msgpack", "worker")) as log:
            log.append(delta | {"evidence": {"lateness": self.lateness.take()}})
        run.write_json("run.json", {"load": self.load | {"clock": delta["clock"]}})
        contents = read_contents(run)
        if server:
            contents.latency.evidence.load.classes["Caller"].addresses.add(server)
        return contents


@pytest.mark.parametrize(
    ("world", "expected"),
    [
        ({}, None),
        ({"late_s": 0.0002}, True),
        ({"took_s": 0.003}, False),
        ({"waited_s": 0.003}, False),
        ({"waited_s": 0.003, "connects": True}, False),
        ({"is_recorded": False}, False),
    ],
)
def test_only_a_miss_that_lateness_explains_is_undecided(world, expected):
    limits = ["p50<2ms", "mean<2ms", "p99{GET /}<2ms", "p90{*}<2ms", "p95 over 3s<2ms", "max<2.5ms"]
    assert held(Late(**world).case(*limits)) == [expected] * len(limits)


def test_lateness_explains_no_wait_that_is_longer_than_itself():
    world = Late()
    world.recorder.record("GET /", world.ns(5), world.ns(5.3), world.ns(5.301))  # for a connection
    assert held(world.case("max<100ms")) == [False]


@pytest.mark.parametrize(("took_s", "aborts"), [(0.0005, False), (0.003, True)])
def test_lateness_aborts_no_run(took_s, aborts):
    world = Late(took_s=took_s)
    store = world.case("p50<2ms abort").latency
    assert bool(AbortWatch(world.facts).missed(store, world.ns(8), world.ns(0), has_workers=False)) == aborts


@pytest.mark.parametrize(
    ("world", "is_said"),
    [({}, True), ({"late_s": 0.0004}, False), ({"took_s": 0.05}, False), ({"waited_s": 0.05}, False)],
)
def test_lateness_is_named_only_if_it_is_a_large_part_of_the_times(world, is_said):
    case = Late(**world).case()
    assert bool(lateness_text(case.latency)) == is_said
    load = case.info.load | LoadInfo(hub_lag_p99_s=0.008)
    assert ("% of the p50 of GET /" in keeping_up_text(load, case.latency, has_sent_all=True)) == is_said


@pytest.mark.parametrize(
    ("base", "run", "expected"),
    [
        ({}, {}, "kept"),
        ({}, {"late_s": 0.02}, "unknown"),
        ({"late_s": 0.0001}, {"took_s": 0.0008}, "unknown"),
        ({}, {"took_s": 0.003}, "FAILED"),
        ({}, {"late_s": 0.02, "took_s": 0.003}, "FAILED"),
        ({}, {"late_s": 0.002, "took_s": 0.003}, "unknown"),
        ({}, {"late_s": 0.002}, "kept"),
    ],
)
def test_lateness_decides_no_comparison(tmp_path, base, run, expected):
    runs = Late(**base).stored(tmp_path / "base"), Late(**run).stored(tmp_path / "run")
    assert [found.outcome for found in judge_changes([read_change("p50 > +20%")], *runs)] == [expected]


def test_the_lateness_of_one_side_decides_as_that_of_both_does(tmp_path):
    worlds = [Late(late_s=late_s, took_s=took_s) for late_s in (0.0001, 0.002, 0.008) for took_s in (0.0005, 0.003)]
    runs = [world.stored(tmp_path / str(number)) for number, world in enumerate(worlds)]
    change, outcomes = read_change("p50 > +20%"), set()
    for base, run in permutations(runs, 2):
        (found,) = judge_changes([change], base, run)
        later_s = lateness_in(run.latency, change.statistic, None, found.run)
        later_s -= lateness_in(base.latency, change.statistic, None, found.base)
        punctual = found.base + min(later_s, 0), found.run - max(later_s, 0) * (1 + LATENESS_ERROR)
        is_overturned = change.exceeded(*punctual) != change.exceeded(found.base, found.run)
        standing = Outcome.MISSED if change.exceeded(found.base, found.run) else Outcome.MET
        reading = ComparedLimit(standing, found.run, (change, base, run), None, found.base, False)
        assert bool(reading.why_lateness_matters()) == is_overturned
        outcomes.add((standing, is_overturned))
    assert len(outcomes) == 4


@pytest.mark.parametrize(
    ("server", "run", "outcome"),
    [
        ("127.0.0.1:80", {"late_s": 0.008, "took_s": 0.006}, "unknown"),
        ("10.0.0.1:80", {"late_s": 0.008, "took_s": 0.006}, "FAILED"),
        ("127.0.0.1:80", {"late_s": 0.002, "took_s": 0.006}, "FAILED"),
        ("127.0.0.1:80", {"late_s": 0.02, "took_s": 0.09}, "FAILED"),
    ],
    ids=["busier", "remote server", "equally busy", "far slower"],
)
def test_a_busier_machine_explains_only_a_local_server_that_is_a_little_slower(tmp_path, server, run, outcome):
    runs = Late(late_s=0.002).stored(tmp_path / "base", server), Late(**run).stored(tmp_path / "run", server)
    assert [found.outcome for found in judge_changes([read_change("p50 > +20%")], *runs)] == [outcome]


def test_the_wait_for_a_free_user_leaves_out_when_the_process_was_late(monkeypatch):
    monkeypatch.setattr(recorder, "evidence", Evidence())
    own, ms = OwnLateness(), 1_000_000
    for since_ms, now_ms in ((5, 15), (32, 34), (30, 40), (38, 45)):
        own.note(since_ms * ms, now_ms * ms)
    own.note_wait(10 * ms, 50 * ms, arrivals=2)
    assert recorder.evidence.lateness.take() == {"longest_us": {0: 10_000}, "waited_us": {0: 2 * 20_000}}
