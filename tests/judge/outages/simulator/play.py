"""Runs a scenario, lets the product end its load, and judges it."""

from collections.abc import Callable
from functools import cached_property, partial
from typing import Any, NamedTuple

from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.limit_language.limits import limit_table, split_limit
from swarmproof.judge.outages.ending import MIN_CLOSING_S, awaited
from swarmproof.judge.outages.recovery import RecoveryTime
from swarmproof.judge.outages.subjects import Requests
from swarmproof.records.loads.resolution import DeclaredClass, LoadOptions, resolve
from swarmproof.records.run.run_info import RunInfo
from tests.judge.outages.simulator.follower import FollowingLedger
from tests.judge.outages.simulator.scenario import Load, Scenario
from tests.judge.outages.simulator.scripts import System, UserClass
from tests.judge.outages.simulator.server import RunningServer
from tests.judge.outages.simulator.streams import recording_streams
from tests.judge.outages.simulator.truth import Truth, truth_of
from tests.judge.outages.simulator.world import World, checked

#: The load goes on for so long after the requests on which it was decided to end it.
STOPPING_S = 1.5
CLASSES = ("Shopper", "Admin", "Guest")


class Result(NamedTuple):
    """What the product said about recovery, without its wording."""

    verdict: str
    #: Of the findings and observations, each with its effect.
    kinds: tuple[str, ...]
    at_least_s: float | None
    after_s: float | None
    #: Whether each of the scenario's limits holds; None if that is unknown.
    limits: tuple[bool | None, ...]
    #: For each fault, the users that were affected, served again and never served again.
    users: tuple[tuple[int, int, int], ...]
    end_s: float


class Run:
    """A scenario that has been played. `case` has the records for any further check."""

    def __init__(
        self, scenario: Scenario, world: World, server: RunningServer, is_decided: bool, ledger: FollowingLedger | None
    ) -> None:
        self.scenario, self.world, self.log, self.case = scenario, world, server.log, world.case()
        #: Whether the product ended the load because it had enough evidence.
        self.is_decided, self.ledger = is_decided, ledger

    @cached_property
    def truth(self) -> Truth:
        return truth_of(self.scenario, self.log, self.world.end_s)

    @cached_property
    def check(self):
        return checked(self.case)

    @cached_property
    def result(self) -> Result:
        checks, recovery = [self.check], RecoveryTime.of(self.check.evidence)
        at_least_s, after_s = recovery.at_least_s, recovery.after_s
        if self.ledger:
            checks += self.ledger.checks()
            at_least_s, after_s = self.ledger.with_catching_up(at_least_s, after_s)
        limits = thresholds.assess(self.case).evidence["results"] if self.scenario.limits else ()
        findings = (finding for check in checks for finding in check.findings if finding.kind != self.check.name)
        rulings = (ruling for check in checks for ruling in check.rulings)
        verdicts = {check.verdict for check in checks}
        return Result(
            next((verdict for verdict in ("invalid", "unknown") if verdict in verdicts), "valid"),
            tuple(sorted({f"{found.kind}: {found.effect}" for found in (*findings, *rulings)})),
            at_least_s and round(at_least_s, 2),
            after_s and round(after_s, 2),
            tuple(limit["holds"] for limit in limits),
            tuple((users.affected, users.served_again, users.unserved) for users in recovery.users),
            round(self.world.end_s, 1),
        )


def play(scenario: Scenario, run_until_decided: Callable[[World, Scenario], bool] | None = None) -> Run:
    """`run_until_decided` ends a load without a run time, in place of the product."""
    world, server = World(scenario.seed), RunningServer(scenario)
    world.stalls, world.has_bursts = sorted(scenario.stalls), scenario.has_bursts
    for fault in scenario.injected:
        world.fault(fault.kind, fault.at_s, fault.healed_s)
    world.facts |= {
        "evidence": {"recovery_within_s": scenario.within_s},
        "thresholds": limit_table(map(split_limit, scenario.limits)),
        "tolerate": list(scenario.tolerate),
    }
    loads = dict(zip(CLASSES, scenario.loads, strict=False))
    profile = resolve([DeclaredClass(name=name, load=_declared(load)) for name, load in loads.items()], LoadOptions())
    world.load |= {
        "users": sum(load.users for load in scenario.loads),
        "profile": profile.to_json() | {"fresh_classes": [name for name, load in loads.items() if load.has_visitors]},
    }
    if scenario.warm_up_s:
        world.load["warm_up_end_ns"] = world.ns(scenario.warm_up_s)
    del world.load["end_ns"]
    ledger = FollowingLedger(world, server, scenario.follower) if scenario.follower else None
    system = System(server, scenario.faults, ledger.note_write if ledger else None)
    for name, load in loads.items():
        UserClass(world, name, load, system, profile.group_of(name))
    world.start(world.reports(), world.rng.random())
    run_until_decided = run_until_decided or partial(_run_until_decided, ledger=ledger)
    with recording_streams(world):
        is_decided = not scenario.run_time_s and run_until_decided(world, scenario)
        world.stop_at(scenario.run_time_s or world.now_s + STOPPING_S, scenario.stop_timeout_s)
    if ledger:
        ledger.read_finally()
    world.load["outcomes"] = {group.name: _outcome(group.end_s, world.end_s) for group in profile.class_groups}
    return Run(scenario, world, server, is_decided, ledger)


def _declared(load: Load) -> dict[str, Any] | None:
    if load.rate:
        return {"rate": load.rate, "users": load.users}
    return {"users": load.stages} if load.stages else None


def _outcome(done_s: float | None, end_s: float) -> dict[str, Any]:
    is_done = done_s is not None and done_s <= end_s
    return {"done_s": done_s, "ending": "complete"} if is_done else {"done_s": end_s, "ending": "run time"}


def _run_until_decided(world: World, scenario: Scenario, ledger: FollowingLedger | None) -> bool:
    """Return False if the product gave up. A real run asks every second; to save time, the pauses double here."""
    deadline_s = scenario.deadline_s
    info, at_s = RunInfo.from_json(world.facts), deadline_s + 0.1
    while True:
        world.run_until(at_s)
        wait = awaited(Requests(world.latencies(), info, world.start_s + at_s), world.faults)
        if wait is None or wait.is_capped:
            if not (ledger and ledger.is_awaited(info)):
                return wait is None
            at_s += 2
            continue
        pause_s = max(2, abs(at_s - 0.1 - deadline_s - MIN_CLOSING_S))
        at_s = min(at_s + pause_s, wait.until_s - world.start_s + 0.1)
