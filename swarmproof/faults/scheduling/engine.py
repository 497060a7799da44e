"""The engine: carries out a schedule and live requests, one decision at a time, and heals everything in the end.

A cluster fault is decided only while the cluster has a leader and every earlier victim of it is back; until then the
engine waits, and the record says so. What was not injected before the end of the load did not take effect.
"""

import itertools
import random
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple

from swarmproof.core.registry import PluginError
from swarmproof.faults.command_runner import Commands
from swarmproof.faults.preconditions import check_live
from swarmproof.faults.schedule import MAX_SCHEDULED, FaultSpec, ScheduledFault, check_spec, refuse_command
from swarmproof.faults.scheduling.probe import Probe
from swarmproof.records.periods import show_s
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run_directory import RunDirectory
from swarmproof.targets.base import Target
from swarmproof.targets.network.links import Network
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.memory import OUT_OF_MEMORY
from swarmproof.targets.runtime.node import Node, State
lazy from swarmproof.faults.catalogue import CATALOGUE
lazy from swarmproof.faults.fault import Fault, Injection
lazy from swarmproof.faults.kinds.outside import OutsideKill
lazy from swarmproof.faults.needs import Wiring
lazy from swarmproof.faults.scheduling.active import ActiveFault
lazy from swarmproof.faults.scheduling.triggers import Moment, NotReached, Resumption
lazy from swarmproof.faults.selection import (
    CLUSTER_SELECTORS,
    Choice,
    NotNow,
    candidates,
    choose,
    hit_by,
    normal_target,
    split_target,
)
lazy from swarmproof.faults.variants import implementation, use_of
lazy from swarmproof.targets.runtime.agent.node import AgentNode

LOOK_AGAIN_S = 0.02
# A live request does not wait for ever for a leader to kill.
LIVE_WAIT_S = 10.0
# Longer than most effects take to be seen or given up, shorter than whoever asked waits for the answer.
EFFECT_WAIT_S = 50.0
# An interrupted run waits this long for the `heal` of plugins, and then stops its targets anyway.
HEAL_BEFORE_SHUTDOWN_S = 15.0
# A schedule counts from 1; live requests come at any time, and must not take a number that it has given away.
FIRST_LIVE_ID = MAX_SCHEDULED + 1
_DOWN = (State.NOT_STARTED, State.EXITED)
LOAD_IS_OVER = "the load is over: faults cannot be injected during the final reads and checks"


class FaultRefused(ValueError):
    """A live request that is not injected, and does not count as a fault; the text is one sentence."""


class FaultProgress(NamedTuple):
    """How far the faults of a load have come."""

    #: Not injected yet: not due, or waiting for a trigger or for their target.
    pending: Sequence[ScheduledFault] = ()
    #: Being injected, waiting for their heal time, or being healed.
    acting: Sequence[tuple[FaultRecord, FaultSpec]] = ()
    #: Without a heal time: they stay until the load ends.
    held: Sequence[FaultRecord] = ()
    healed: Sequence[FaultRecord] = ()


class FaultEngine:
    """One per run. `write` stores a record (again each time it changes), `say` prints a line."""

    def __init__(
        self,
        targets: Sequence[Target],
        *,
        seed: int,
        write: Callable[[FaultRecord], None],
        say: Callable[[str], None],
        probes: Mapping[str, Probe] | None = None,
        link_control: Network | None = None,
        operations: Callable[[], int] = lambda: 0,
        commands: Commands | None = None,
        successes: Callable[[], int] = lambda: 0,
        wiring: Mapping[str, Wiring] | None = None,
        run: RunDirectory | None = None,
    ) -> None:
        """`operations` counts the load's operations so far. `wiring` says how the plan connects the targets."""
        self._targets = targets
        self._seed = seed
        self._write = write
        self._say = say
        self._probes = probes or {}
        self._link_control = link_control
        self._operations = operations
        self._successes = successes
        self._commands = commands
        self._wiring = wiring
        self._run = run
        self._lock = threading.Lock()
        self._deciding = threading.Lock()
        self._active: list[ActiveFault] = []
        self._pending: dict[int, ScheduledFault] = {}
        self._started: list[tuple[FaultRecord, FaultSpec]] = []
        self._live_ids = itertools.count(FIRST_LIVE_ID)
        self._ending = threading.Event()
        self._load_start_ns: int | None = None
        #: Returns why scheduled faults must wait, or "".
        self.hold: Callable[[], str] = str
        self._held_until_ns = 0
        self._scheduler: threading.Thread | None = None
        self._waiting: list[threading.Thread] = []

    def begin(self, schedule: Sequence[ScheduledFault], load_start_ns: int) -> None:
        """Carry out `schedule` from now on; its times count from `load_start_ns` (monotonic)."""
        self._load_start_ns = load_start_ns
        self._pending = {fault.id: fault for fault in schedule}
        for node in (member.process for target in self._targets for member in target.members):
            if isinstance(node, AgentNode):
                node.on_outside_stop = self._record_outside_stop
        self._scheduler = threading.Thread(target=self._follow, args=(list(schedule),), name="faults", daemon=True)
        self._scheduler.start()

    def inject(self, kind: str, target: str, heal_after_s: float | None = None) -> FaultRecord:
        """Carry out one fault now; gives its record when its effect was seen. Errors: see `inject_spec`."""
        return self.inject_spec(FaultSpec(kind, normal_target(target), at_s=0.0, heal_after_s=heal_after_s))

    def inject_spec(self, spec: FaultSpec) -> FaultRecord:
        """As `inject`, with options and toxics.

        Errors, all without a record: FaultMistake and NoSuchTarget when it can never be done here, FaultRefused when
        it cannot be done now. If only the fault itself could find that out, its record `is_withdrawn`.
        """
        check_spec(spec)
        refuse_command(spec.kind, spec.options)
        check_live(spec, self._targets, self._link_control, self._wiring)
        if spec.is_spike and (why := self._why_no_spike()):
            raise FaultRefused(f"{spec.what} was not injected: {why}")
        number = next(self._live_ids)
        record = FaultRecord(number, spec.kind, spec.target, requested_ns=time.monotonic_ns(), how=spec.how)
        active = self._start_when_allowed(record, spec, is_live=True)
        if active is None:
            raise FaultRefused(f"{spec.kind} {spec.target} was not injected: {record.error}")
        active.effect_seen.wait(EFFECT_WAIT_S)
        return record

    def _record_outside_stop(self, node: Node) -> bool:
        """Treat a node whose container was stopped as the victim of a kill. Returns False after the load."""
        spec = FaultSpec(OutsideKill.name, node.name, at_s=0.0, heal_after_s=None)
        with self._deciding:
            if self._ending.is_set():
                return False
            record = FaultRecord(next(self._live_ids), spec.kind, spec.target, requested_ns=time.monotonic_ns())
            record.why = "its container was stopped from outside the run"
            rng = random.Random(record.id)
            self._start(record, spec, choose(self._targets, spec.selection, rng), rng, OutsideKill())
        return True

    def heal(self, name: str | None = None) -> list[str]:
        """Heal all active faults, or those of one process; waits, and gives the names of what was healed."""
        healed = [
            active
            for active in self._unfinished()
            if name in (None, active.record.chosen) or name in {m.name for m in active.choice.members}
        ]
        for active in healed:
            active.heal_now()
        for active in healed:
            active.done.wait()
        return [active.record.chosen for active in healed if not active.record.is_withdrawn]

    def begin_healing(self) -> None:
        """The load is over: inject nothing more, and heal all faults in the background. Idempotent."""
        with self._deciding:  # what was decided before is among those to be healed
            self._ending.set()
        for active in self._unfinished():
            active.heal_now()

    def end_load(self) -> None:
        """Like `begin_healing`, but return only when everything is healed."""
        self.begin_healing()
        if self._scheduler is not None:
            self._scheduler.join()
        for waiting in self._waiting:
            waiting.join()
        self.heal()

    def abandon(self) -> None:
        """The targets are about to be stopped: restart nothing, and wait only for heals that stopping cannot do."""
        with self._deciding:  # a fault that is being started is among the abandoned
            self._ending.set()
        abandoned = self._unfinished()
        for active in abandoned:
            active.abandon()
        deadline = time.monotonic() + HEAL_BEFORE_SHUTDOWN_S
        for active in abandoned:
            kind, fault = active.record.kind, active.fault
            if not fault.hits_members:  # nobody else will heal what is not ours
                active.done.wait()
            elif fault.heals_before_shutdown and not active.done.wait(max(deadline - time.monotonic(), 0)):
                self._say(
                    f"{CATALOGUE.plugin(kind) or kind}: the fault was not healed within {HEAL_BEFORE_SHUTDOWN_S:g} s"
                )

    def active(self) -> list[FaultRecord]:
        """The records of faults that are not healed yet."""
        return [active.record for active in self._unfinished()]

    def progress(self) -> FaultProgress:
        with self._lock:
            unhealed = [active for active in self._active if not (active.record.healed_ns or active.done.is_set())]
            is_held = {active.record.id: active.is_held for active in unhealed}
            started = [(record, spec) for record, spec in self._started if not record.is_withdrawn]
            return FaultProgress(
                list(self._pending.values()),
                [(record, spec) for record, spec in started if is_held.get(record.id) is False],
                [record for record, _ in started if is_held.get(record.id)],
                [record for record, _ in started if record.id not in is_held],
            )

    def explains_death(self, child: Node) -> bool:
        """Whether an active fault accounts for the end of this process."""
        members = [member for target in self._targets for member in target.members if member.process is child]
        return any(active.explains_death(member) for member in members for active in self._unfinished())

    # The schedule.

    def _follow(self, schedule: list[ScheduledFault]) -> None:
        assert self._load_start_ns is not None
        delay_s = 0.0
        for planned in schedule:
            planned_ns = self._load_start_ns + int(planned.due_s * 1e9)
            if delay_s and self._catches_up(planned_ns):
                delay_s = 0.0
            scheduled = planned._replace(due_s=planned.due_s + delay_s)
            with self._lock:
                self._pending[scheduled.id] = scheduled
            due_ns = self._load_start_ns + int(scheduled.due_s * 1e9)
            spec = scheduled.spec
            record = FaultRecord(
                scheduled.id, spec.kind, spec.target, requested_ns=due_ns, elapsed_s=scheduled.due_s, how=spec.how
            )
            if self._ends_before(due_ns):
                record.error = f"the load ended before it was due at {show_s(scheduled.due_s)}"
                self._write(record)
                continue
            if scheduled.spec.is_conditional:  # it must not keep the others waiting
                thread = threading.Thread(
                    target=self._carry_out, args=(record, scheduled.spec), name=f"await-{record.id}", daemon=True
                )
                try:
                    thread.start()
                    self._waiting.append(thread)
                except RuntimeError, MemoryError:
                    record.error = OUT_OF_MEMORY
                    self._write(record)
            else:
                self._carry_out(record, scheduled.spec)
                # Faults that the plan keeps apart must not all be injected at the moment when `hold` releases them.
                delay_s = max(delay_s, round((self._held_until_ns - planned_ns) / 1e9, 3))

    def _ends_before(self, due_ns: int) -> bool:
        """Wait until that time, and return whether the load ended first."""
        return self._ending.wait(max((due_ns - time.monotonic_ns()) / 1e9, 0.0))

    def _catches_up(self, planned_ns: int) -> bool:
        """Wait for a fault's planned time, and return whether the delayed faults before it are over by then."""
        return time.monotonic_ns() < planned_ns and not self._ends_before(planned_ns) and not self._unfinished()

    def _carry_out(self, record: FaultRecord, spec: FaultSpec) -> None:
        try:
            met = Moment(spec, self._targets, self._operations).wait(self._ending)
        except NotReached as error:
            record.error = str(error)
        else:
            if self._start_when_allowed(record, spec, met) is not None:
                return
        with self._lock:
            self._pending.pop(record.id, None)
        self._write(record)
        self._say_when(f"{record.kind} {record.target}: not injected, {record.error}")

    def _start_when_allowed(
        self, record: FaultRecord, spec: FaultSpec, met: str = "", *, is_live: bool = False
    ) -> ActiveFault | None:
        """Choose the nodes and inject as soon as that is allowed; None if it never was (the record says why)."""
        rng = random.Random(f"{self._seed}/victim/{record.id}")
        try:
            for target in self._targets:
                target.permit_fault(use_of(spec, self._hit_by(spec)))
        except TargetError as error:
            record.error = str(error)
            return None
        began = time.monotonic()
        reasons: list[str] = []
        resumption = Resumption(self._successes)
        is_planned_kill = self._fault_for(spec).is_deadly and not is_live
        while True:
            with self._deciding:  # a live request and the schedule must not each take half of a quorum
                is_over = self._ending.is_set()
                refused = self._in_the_way_of(spec.selection) if is_live and not spec.is_spike else ""
                try:
                    choice = self._choose(spec, rng)
                    reason = ("" if is_live else self._why_held()) or self._not_yet(record.target, choice)
                    if is_planned_kill and reasons and not reason and resumption.is_pending(choice.cluster):
                        reason = "no request had succeeded again"
                except NotNow as error:
                    reason = str(error)
                except PluginError as error:
                    record.error = str(error)
                    return None
                if not (reason or refused or is_over):
                    record.why = choice.why + (f"; {met}" if met else "")
                    if reasons:
                        record.why += f"; waited {show_s(time.monotonic() - began)} because {', then '.join(reasons)}"
                    return self._start(record, spec, choice, rng, self._fault_for(spec), is_live=is_live)
            if refused or (is_over and not reason):
                record.error = refused or LOAD_IS_OVER
                return None
            if reason not in reasons:
                reasons.append(reason)
            if is_over or (is_live and time.monotonic() - began > LIVE_WAIT_S):
                record.error = f"waited {show_s(time.monotonic() - began)} without success because {reason}"
                return None
            self._ending.wait(LOOK_AGAIN_S)

    def _why_held(self) -> str:
        if reason := self.hold():
            if not self._held_until_ns:
                self._say(f"faults are delayed because {reason}")
            self._held_until_ns = time.monotonic_ns()
        return reason

    def _hit_by(self, spec: FaultSpec) -> Sequence[Target]:
        return hit_by(spec.selection, self._targets) if CATALOGUE[spec.kind].hits_members else ()

    def _fault_for(self, spec: FaultSpec) -> Fault:
        return implementation(spec.kind, self._hit_by(spec))

    def _choose(self, spec: FaultSpec, rng: random.Random) -> Choice:
        fault = self._fault_for(spec)
        if spec.is_spike:
            if why := self._why_no_spike():
                raise NotNow(why)
            return Choice((), "a spike acts on the whole load", None)
        if not fault.hits_members:
            return Choice((), "the plan specifies the command", None)
        choice = choose(self._targets, spec.selection, rng)
        with CATALOGUE.blaming(spec.kind, passing=(NotNow,)):
            return fault.widen(choice, rng)

    def _why_no_spike(self) -> str:
        """The factors of two spikes would multiply."""
        if self._load_start_ns is None:
            return "there is no load to multiply"
        return "another spike was active" if any(record.traits.is_spike for record in self.active()) else ""

    def _in_the_way_of(self, target: str) -> str:
        """Why a live fault on `target` is not even waited for; "" for nothing.

        A second request for the same node is probably a duplicate, and a node that is down cannot be hit.
        """
        if self._ending.is_set():
            return LOAD_IS_OVER
        members = candidates(self._targets, target)
        for active in self._unfinished():
            if active.silences and any(member in members for member in active.choice.members):
                victims = ", ".join(member.name for member in active.choice.members)
                return f"{active.record.kind} {victims} is active; wait until it is healed, or heal it"
        down = sorted(member.name for member in members if member.process.state in _DOWN and not member.is_external)
        return f"{', '.join(down)} is not running" if down else ""

    def _not_yet(self, target: str, choice: Choice) -> str:
        """Why the chosen nodes must not get a fault yet; empty if they may."""
        down = {member.name for active in self._unfinished() if active.silences for member in active.choice.members}
        members = choice.members
        of_the_cluster = split_target(target)[0] in CLUSTER_SELECTORS
        if of_the_cluster and choice.cluster is not None:
            members = choice.cluster.members  # a quorum is not to be lost by two faults that each would leave one
        waiting_for = [
            member.name for member in members if member.name in down or (of_the_cluster and member.process.pid is None)
        ]
        return f"{', '.join(waiting_for)} had not recovered yet" if waiting_for else ""

    def _start(
        self,
        record: FaultRecord,
        spec: FaultSpec,
        choice: Choice,
        rng: random.Random,
        fault: Fault,
        *,
        is_live: bool = False,
    ) -> ActiveFault:
        injection = Injection(
            record.id,
            choice,
            dict(spec.options),
            spec.toxics,
            spec.links,
            spec.heal_after_s,
            rng,
            self._link_control,
            self._targets,
            record.target,
            self._commands,
        )
        injection.run = self._run
        active = ActiveFault(
            record,
            fault,
            injection,
            load_start_ns=self._load_start_ns,
            probe=self._probes.get(choice.cluster.name) if choice.cluster is not None else None,
            write=self._write,
            say=self._say_when,
            is_live=is_live,
        )
        with self._lock:
            self._active.append(active)
            self._started.append((record, spec))
            self._pending.pop(record.id, None)
        active.start()
        return active

    def _say_when(self, text: str) -> None:
        """With the seconds since the load began, when there is one."""
        if self._load_start_ns is not None:
            text = f"{(time.monotonic_ns() - self._load_start_ns) / 1e9:6.1f} s  {text}"
        self._say(text)

    def _unfinished(self) -> list[ActiveFault]:
        with self._lock:
            self._active = [active for active in self._active if not active.done.is_set()]
            return list(self._active)
