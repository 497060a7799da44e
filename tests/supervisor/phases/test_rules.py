"""When a load without a run time ends, second by second on a simulated clock."""

from dataclasses import replace

import pytest

from swarmproof.faults.schedule import ScheduledFault, parse_fault
from swarmproof.faults.scheduling.engine import FaultProgress
from swarmproof.judge.outages.ending import LATE_WATCH_S, MAX_CLOSING_S, MIN_CLOSING_S, Awaited, Wait
from swarmproof.records.clock import read_clock
from swarmproof.records.loads.resolution import DeclaredClass, LoadOptions, resolve
from swarmproof.records.measurements.latency import LatencyLog, LatencyStore
from swarmproof.records.measurements.latency.tail import LatencyTail
from swarmproof.records.rates import last_stage_end_s
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.phases import CAP, DECIDED, PHASES, SCRIPT
from swarmproof.records.run.run_info import EvidenceBounds, RunInfo
from swarmproof.records.run_directory import RunDirectory
from swarmproof.supervisor.phases.rules import INJECTED_WITHIN_S, OVER_WITHIN_S, LoadState, decide

S = 10**9
UNHEALED = FaultRecord(1, "kill", "app", requested_ns=10 * S, took_effect=True, effect_ns=10 * S)
KILL = replace(UNHEALED, healed_ns=15 * S)
HEALED = FaultProgress(healed=[KILL])
NEVER = [ScheduledFault(2, 0, parse_fault("kill app after 1000000000 operations"))]
MORE = Awaited(Wait.REQUESTS, ("GET /",), 25 + MAX_CLOSING_S)


def end_of(faults, lacks_until_s=0, **facts):
    for now_s in range(15, 2000):
        state = LoadState(now_s, 0, **{"info": RunInfo(), "faults": faults, **facts})
        _, ending = decide(state, lambda now_s=now_s: MORE if now_s < lacks_until_s else None)
        if ending.cause:
            assert now_s <= ending.cap_s
            assert bool(ending.awaited) == (ending.cause == CAP)
            return now_s, ending.cause
    return None


@pytest.mark.parametrize(
    ("faults", "facts", "end"),
    [
        (HEALED, {}, (25, DECIDED)),
        (HEALED, {"lacks_until_s": 70}, (70, DECIDED)),
        (HEALED, {"lacks_until_s": 9999}, (25 + MAX_CLOSING_S, CAP)),
        (HEALED, {"lacks_until_s": 9999, "has_users": False}, (25, SCRIPT)),
        (HEALED, {"last_writes": {"orders": 16}}, (25, DECIDED)),
        (HEALED, {"last_writes": {"orders": 16, "refunds": 9}}, (25 + LATE_WATCH_S, CAP)),
        (HEALED, {"services_away": ["worker"]}, (25 + LATE_WATCH_S, CAP)),
        (HEALED, {"spawning_s": 60}, (60 + MIN_CLOSING_S, DECIDED)),
        (FaultProgress(held=[UNHEALED]), {"last_writes": {"orders": 9}}, (20, DECIDED)),
        (FaultProgress(healed=[replace(KILL, took_effect=False)]), {}, (15, DECIDED)),
        (FaultProgress(NEVER), {}, (INJECTED_WITHIN_S, CAP)),
        (FaultProgress(NEVER, healed=[KILL]), {}, (15 + INJECTED_WITHIN_S, CAP)),
        (
            FaultProgress(NEVER, healed=[KILL]),
            {"info": RunInfo(evidence=EvidenceBounds(recovery_within_s=300))},
            (315, CAP),
        ),
        (FaultProgress(acting=[(UNHEALED, parse_fault("kill app @10s restart 5s"))]), {}, (15 + OVER_WITHIN_S, CAP)),
    ],
)
def test_a_load_passes_its_deadline_and_every_wait_ends(faults, facts, end):
    assert end_of(faults, **facts) == end


@pytest.mark.parametrize(("end_s", "ends_s"), [(40, [4, 10, 15, 25, 40]), (20, [4, 10, 15, 20]), (12, [4, 10, 12])])
def test_the_phases_divide_as_much_of_the_load_as_there_was(end_s, ends_s):
    state = LoadState(end_s, 0, RunInfo(load=LoadInfo(warm_up_end_ns=4 * S)), HEALED)
    found = [(phase.name, phase.begin_ns / S, phase.end_ns / S) for phase in state.phases()]
    assert found == list(zip(PHASES, [0, *ends_s], ends_s, strict=False))
    assert state.current_phase().name == found[-1][0]


@pytest.mark.parametrize(
    ("rate", "alone_s", "with_run_time_s"),
    [
        ("30", None, None),
        ("30 for 5s then 10", None, None),
        ("30 for 5s", 5, 5),
        ("0..30 in 2s, 30 for 2s, 30..0 in 2s", 6, 6),
        ("0..30 in 2s", 2, None),
        ("30 for 5s then 0", 5, None),
    ],
)
def test_the_last_stage_of_a_rate_ends_the_load(rate, alone_s, with_run_time_s):
    assert [last_stage_end_s(rate, has_other_end=other) for other in (False, True)] == [alone_s, with_run_time_s]


def test_records_that_arrive_byte_by_byte_are_read_once(tmp_path):
    run = RunDirectory.create(tmp_path, "tail")
    log = LatencyLog(tmp_path / "whole", "worker")
    for second in (7, 9):
        evidence = {"last_writes": {"orders": second}, "idle": {"no host": 1}}
        log.append({"clock": read_clock(), "operations": {}, "evidence": evidence})
    log.close()
    tail = LatencyTail(run, 0)
    with (run.latency_dir / "worker.msgpack").open("wb", buffering=0) as file:
        for byte in (tmp_path / "whole").read_bytes():
            file.write(bytes([byte]))
            tail.read_new()
    for store in (tail.store, LatencyStore.load(run)):
        assert (store.evidence.last_writes, store.evidence.idle) == ({"orders": 9}, {"no host": 2})


@pytest.mark.parametrize(
    ("starts_s", "end"), [({}, (40 + 30 + MAX_CLOSING_S, CAP)), ({"B": 60.0}, (60 + 20 + MIN_CLOSING_S, DECIDED))]
)
def test_the_load_waits_for_a_class_that_starts_after_another(starts_s, end):
    loads = {"A": {"users": "1 for 40s"}, "B": {"users": "1 for 20s, 2", "start": "after A"}}
    profile = resolve([DeclaredClass(name=name, load=load) for name, load in loads.items()], LoadOptions())
    assert end_of(HEALED, info=RunInfo(load=LoadInfo(profile=profile.with_starts(starts_s)))) == end
