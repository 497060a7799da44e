"""The faults `kill` and `pause` for pods. They act on all containers of a pod, and end when it is ready again."""

import math
import time
from collections.abc import Sequence
from typing import TYPE_CHECKING, Final, NamedTuple, cast

from swarmproof.faults.fault import Fault, Injection, NoEffect
from swarmproof.faults.recipes import ALL_DOWN, Hold, Recipe
from swarmproof.records.periods import show_s
from swarmproof.systems.kubernetes.agent.processes import PodProcesses, running_containers
from swarmproof.systems.kubernetes.member import PodMember
from swarmproof.systems.kubernetes.monitoring import delays
from swarmproof.systems.kubernetes.pod import Pod
from swarmproof.targets.base import Member
from swarmproof.targets.runtime.errors import TargetError

if TYPE_CHECKING:
    from swarmproof.systems.kubernetes.target import WorkloadTarget

_LOOK_EVERY_S: Final = 0.5
_KILLED: Final = 137  # 128 + SIGKILL


class _InPod(Fault):
    def before_injection(self, injection: Injection) -> None:
        for member in _members(injection):
            _processes(injection, member).prepare(_running_pod(member).body)

    def _wait_until_ready(self, injection: Injection, member: PodMember, since_ns: int) -> None:
        """A pod may still be shown as ready after its exit, so its restart must have been seen first."""
        back_off_s = delays.back_off_s(member.pod) if member.pod else 0.0

        def is_back() -> bool:
            if (pod := member.pod) is None:
                return member.workload.is_available()  # it was scaled down
            if any(one["state"].get("waiting", {}).get("reason") == "CrashLoopBackOff" for one in pod.statuses):
                injection.memory.setdefault("backed off", set()).add(member)
            return pod.is_ready and pod.ready_ns >= since_ns

        member.workload.wait_until(is_back, injection.is_abandoned, member.workload.ready_within_s + back_off_s)


class _Victim(NamedTuple):
    pod: Pod
    containers: Sequence[str]
    killed_ns: int


class Kill(_InPod):
    name = "kill"
    recipes = (Recipe("{main}", Hold.NONE, rank=10), Recipe("{several}", Hold.NONE, optional=ALL_DOWN, rank=510))
    is_instant = is_deadly = is_crash = dates_from_injection = True
    effect_within_s = 15.0

    def inject(self, injection: Injection) -> None:
        for member in _members(injection):
            pod = _running_pod(member)
            names = list(running_containers(pod.body).values())
            _victims(injection)[member] = _Victim(pod, names, time.monotonic_ns())
            pod.expected_exits.update(names)
            _processes(injection, member).kill(pod.body)

    def evidence(self, injection: Injection) -> Sequence[str | None]:
        return [
            f"{member.name} was killed: the kubelet reports exit code {_KILLED} (pod {victim.pod.name})"
            if _has_died(victim)
            else None
            for member, victim in _victims(injection).items()
        ]

    def end(self, injection: Injection) -> str:
        for victim in _victims(injection).values():  # a later crash is not ours
            victim.pod.expected_exits.difference_update(victim.containers)
        return ""

    def heal_one(self, injection: Injection, member: Member) -> None:
        if (
            not isinstance(member, PodMember)
            or not (victim := _victims(injection).get(member))
            or not _has_died(victim)
        ):
            return
        self._wait_until_ready(injection, member, victim.killed_ns)
        if (pod := member.pod) and not injection.is_abandoned():
            away_s = round((pod.started_ns - victim.killed_ns) / 1e9, 2)
            injection.figures["away_s"] = max(away_s, injection.figures.get("away_s") or 0.0)
            why = " (the kubelet's back-off)" if member in injection.memory.get("backed off", ()) else ""
            ready = show_s(round((pod.ready_ns - victim.killed_ns) / 1e9, 2))
            injection.report(f"{member.name} was restarted after {show_s(away_s)}{why}, and was ready after {ready}")

    def healed(self, members: Sequence[Member]) -> str:
        return ""


class Pause(_InPod):
    name = "pause"
    recipes = (Recipe("{main}", rank=20),)
    effect_within_s = 5.0

    def inject(self, injection: Injection) -> None:
        for member in _members(injection):
            _processes(injection, member).pause(_running_pod(member).body)
            member.process.is_paused = True
        injection.in_force_ns = time.monotonic_ns()

    def evidence(self, injection: Injection) -> Sequence[str | None]:
        return [
            f"{member.name} is paused (its processes are stopped)"
            if _processes(injection, member).is_paused()
            else None
            for member in _members(injection)
        ]

    def follow(self, injection: Injection) -> None:
        """End the fault once nothing is paused any more. Otherwise the rest of its time would excuse failures."""
        end_s = (injection.in_force_ns or 0) / 1e9 + (injection.heal_after_s or math.inf)
        injection.is_held = injection.heal_after_s is None
        while time.monotonic() + _LOOK_EVERY_S < end_s and not injection.healing.wait(_LOOK_EVERY_S):
            for member in _members(injection):
                member.process.is_paused &= _processes(injection, member).is_paused(any)
            if not any(member.process.is_paused for member in _members(injection)):
                injection.healing.set()

    def end(self, injection: Injection) -> str:
        """All are resumed before the slower search for the reason why a pause had ended early."""
        members, problems = _members(injection), []
        for member in members:
            _processes(injection, member).resume()
            member.process.is_paused = False
        for member in members if not injection.is_abandoned() else ():
            try:
                if how := _processes(injection, member).interruption():
                    injection.report(f"the pause of {member.name} {how}")
            except TargetError as error:
                problems.append(f"the pause of {member.name} {error}")
        if problems:
            raise TargetError("; ".join(problems))
        return ""

    def heal_one(self, injection: Injection, member: Member) -> None:
        self._wait_until_ready(injection, cast(PodMember, member), 0)


def _members(injection: Injection) -> Sequence[PodMember]:
    return cast(Sequence[PodMember], injection.members)


def _processes(injection: Injection, member: PodMember) -> PodProcesses:
    target = next(one for one in injection.targets if member in one.members)
    return cast("WorkloadTarget", target).stack.agents.processes_of(member)


def _running_pod(member: PodMember) -> Pod:
    if (pod := member.pod) is None:
        raise NoEffect(f"{member.name} had no pod: {member.workload.why_unavailable() or 'it was scaled down'}")
    if not running_containers(pod.body):
        raise NoEffect(f"{member.name} was not running: {pod.why_not_ready()}")
    return pod


def _victims(injection: Injection) -> dict[PodMember, _Victim]:
    victims: dict[PodMember, _Victim] = injection.memory.setdefault("victims", {})
    return victims


def _has_died(victim: _Victim) -> bool:
    exits = [victim.pod.exits.get(name) for name in victim.containers]
    ours = [one for one in exits if one and one.at_ns >= victim.killed_ns]
    # One container may exit by itself when it loses another, just before its own turn.
    return len(ours) == len(exits) and any(one.code == _KILLED for one in ours)
