"""A ledger that follows the writes. The product measures its delay, waits for it to catch up, and judges it."""

import math
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from functools import cached_property
from types import SimpleNamespace
from unittest import mock

from swarmproof.faults.scheduling.engine import FaultProgress
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.case import Case
from swarmproof.judge.checks.accounting import Accounting
from swarmproof.judge.checks.availability import backlogs
from swarmproof.judge.checks.availability.recovery_time import Recovery
from swarmproof.judge.weighing import apply_rulings
from swarmproof.records.histories.events import RecordedEvent
from swarmproof.records.histories.ledgers import LEDGER, WRITE, Reading
from swarmproof.records.histories.operations import OK
from swarmproof.records.run.run_info import RunInfo
from swarmproof.supervisor.phases.rules import LoadState, decide
from tests.judge.outages.simulator.scenario import Follower
from tests.judge.outages.simulator.server import RunningServer
from tests.judge.outages.simulator.world import Process, World

LEADER, FOLLOWER = "orders", "mails"
#: The final read is tried for so long.
_FINAL_READ_S = 120


class FollowingLedger:
    def __init__(self, world: World, server: RunningServer, settings: Follower) -> None:
        # These import Locust, which other scenarios can do without.
        from swarmproof.workloads.ledger.readers import delays, read_writes, reader

        self._world, self._server, self._within_s = world, server, settings.within_s
        self._write, self._snapshot = read_writes.Write, reader.Snapshot
        #: By the ref of each write, when it was acknowledged and when its result can be read.
        self._jobs: dict[str, tuple[float, float]] = {}
        self._clock = mock.patch.object(delays, "time", SimpleNamespace(monotonic=lambda: world.start_s + world.now_s))
        self._meter = delays.DelayMeter(
            SimpleNamespace(
                origin=LEADER,
                began_ns=0,
                ledger=SimpleNamespace(lookup=None),
                ignores_ids=False,
                answers=[],
                trace=SimpleNamespace(responses=1),
                read=self._read,
                pages_read=lambda: True,
            )
        )
        world.start(self._measure(), world.rng.random())

    @property
    def delays(self) -> Sequence:
        return self._meter.delays()

    def note_write(self, session: int) -> None:
        now_s, ref = self._world.now_s, str(len(self._jobs))
        self._jobs[ref] = now_s, self._server.queue_job(session, now_s).ended_s
        now_ns = self._world.ns(now_s)
        self._meter.note(RecordedEvent("worker", session, LEDGER, WRITE, LEADER, ref, now_ns, now_ns, OK))

    def _measure(self) -> Process:
        world = self._world
        while True:
            with self._clock:
                self._meter.measure()
            yield self._meter.due_at - world.start_s - world.now_s

    def _read(self, _writes: Sequence, *, is_quiet: bool):
        if not self._server.can_read_jobs(self._world.now_s):
            raise ConnectionError
        return self._results_at(self._world.now_s)

    def _results_at(self, at_s: float):
        return self._snapshot(Counter(ref for ref, (_, done_s) in self._jobs.items() if done_s <= at_s))

    def read_finally(self) -> None:
        """Give the meter the first read that succeeds after the load."""
        world = self._world
        tries_s = (world.now_s + after_s for after_s in range(1, _FINAL_READ_S))
        if (at_s := next(filter(self._server.can_read_jobs, tries_s), math.inf)) < math.inf:
            writes = [self._write(ref, None, OK, world.ns(written_s)) for ref, (written_s, _) in self._jobs.items()]
            self._meter.note_final_read(world.ns(at_s), writes, self._results_at(at_s))

    def is_awaited(self, info: RunInfo) -> bool:
        """Whether the load goes on for it, although the requests have decided."""
        world, delays = self._world, {FOLLOWER: (self._within_s, self.delays)}
        faults = FaultProgress(healed=world.faults)
        state = LoadState(world.start_s + world.now_s, world.start_s, info, faults, delays=delays)
        return not decide(state, lambda: None)[1].cause

    @cached_property
    def _case(self) -> Case:
        """Of the ledger's records, it has only what the check of the backlog reads."""
        case = self._world.case()
        how = Reading(delays=self.delays, allowed_s=self._within_s, delay_problem=self._meter.problem)
        ledgers = {FOLLOWER: SimpleNamespace(read=SimpleNamespace(how=how), read_problem=None)}
        case.events = replace(case.events, packed=ledgers, packed_workload=LEDGER)
        return case

    def checks(self) -> list[Assessment]:
        accounting = Accounting(self._case)
        return [apply_rulings(check, accounting.rule_on(check.observations)) for check in backlogs.assess(self._case)]

    def with_catching_up(self, at_least_s: float | None, after_s: float | None) -> tuple[float | None, float | None]:
        recovery = backlogs.with_catching_up(self._case, Recovery(after_s, at_least_s=at_least_s))
        return recovery.at_least_s, recovery.seconds
