"""Graceful deletion and eviction of pods. Each ends when the old pod is gone and its replacement is ready."""

import time
from collections.abc import Sequence
from typing import Final, cast

from swarmproof.faults.fault import EndedEarly, Fault, Injection, NoEffect, names_of
from swarmproof.faults.recipes import ALL_DOWN, Hold, Recipe
from swarmproof.records.periods import show_s
from swarmproof.systems.kubernetes.member import PodMember
from swarmproof.systems.kubernetes.pod import Pod
from swarmproof.targets.base import Member
from swarmproof.targets.kubernetes_api import ApiError
from swarmproof.targets.stores.systems import PODS

#: A budget's status lags behind its pods, so a refusal is final only after this long.
_BUDGET_LAG_S: Final = 2.0
_AGAIN_S: Final = 0.5


class Delete(Fault):
    """The fault `term` for pods."""

    name = "term"
    recipes: Sequence[Recipe] = (
        Recipe("{main}", Hold.NONE, rank=30),
        Recipe("{several}", Hold.NONE, optional=ALL_DOWN, rank=515),
    )
    heal_word = "restart"
    is_instant = is_deadly = is_shutdown = dates_from_injection = True
    effect_within_s = 10.0
    _done = "deleted"

    def inject(self, injection: Injection) -> None:
        for member in _members(injection):
            self._remove(injection, member)

    def evidence(self, injection: Injection) -> Sequence[str | None]:
        return [
            f"pod {pod.name} was {self._done}" if pod.is_terminating else None for pod in _removed(injection).values()
        ]

    def follow(self, injection: Injection) -> None:
        """Requests are dropped when the old pod exits or the new one starts, so both must happen under load."""
        injection.memory["is_followed"] = True
        for member, old in _removed(injection).items():
            new = member.wait_until_replaced(old, injection.is_abandoned)
            if injection.is_abandoned():
                return
            exit_s = _since_removal_s(old, max((one.at_ns for one in old.exits.values()), default=0) or old.gone_ns)
            injection.figures["exit_s"] = max(exit_s, injection.figures.get("exit_s") or 0.0)
            then = f"{member.workload.name} was scaled down"
            if new is not None:
                then = f"{new.name} was ready after {show_s(_since_removal_s(old, new.ready_ns))}"
            injection.report(f"{old.name} {old.describe_end()}, and {then}")
        if injection.healing.is_set():
            grace_s = max(old.grace_s for old in _removed(injection).values())
            raise EndedEarly(
                "the load ended, or the fault was healed, before the replacement was complete; "
                f"the grace period is {grace_s:g} s"
            )

    def heal_one(self, injection: Injection, member: Member) -> None:
        """If it could not remove all its pods, the others must still be back for the final reads."""
        if isinstance(member, PodMember) and member in _removed(injection) and "is_followed" not in injection.memory:
            member.wait_until_replaced(_removed(injection)[member], injection.is_abandoned)

    def healed(self, members: Sequence[Member]) -> str:
        return ""

    def _remove(self, injection: Injection, member: PodMember) -> None:
        if (pod := member.pod) is None:
            raise NoEffect(f"{member.name} had no pod: {member.workload.why_unavailable() or 'it was scaled down'}")
        pod.removed_ns = time.monotonic_ns()
        try:
            self._request(member, pod)
        except BaseException:
            pod.removed_ns = 0
            raise
        pod.removed_ns = member.workload.namespace.last_sent_ns
        injection.postponed_to_ns = injection.postponed_to_ns or pod.removed_ns
        _removed(injection)[member] = pod

    def _request(self, member: PodMember, pod: Pod) -> None:
        if member.workload.namespace.delete("pods", pod.name, uid=pod.uid) is None:
            raise NoEffect(f"pod {pod.name} was already gone")


class _OverBudget(NoEffect):
    pass


class Evict(Delete):
    """Several pods are evicted as by `kubectl drain`: each as soon as the disruption budget allows."""

    name = "evict"
    summary = "evicts a Kubernetes pod, as a drain of its node does; a PodDisruptionBudget may refuse that"
    is_shutdown = False  # results do not name it as the cause of a loss
    recipes = (Recipe("{main}", Hold.NONE, optional="a PodDisruptionBudget may refuse it", rank=517),)
    requires = (PODS,)
    _done = "evicted"

    def inject(self, injection: Injection) -> None:
        first, *others = _members(injection)
        self._evict(injection, first, _BUDGET_LAG_S)
        injection.memory["others"] = others

    def follow(self, injection: Injection) -> None:
        others: list[PodMember] = injection.memory["others"]
        for done, member in enumerate(others):
            try:
                waited_s = self._evict(injection, member, member.workload.ready_within_s)
            except NoEffect as error:
                raise NoEffect(f"the eviction stopped before {names_of(others[done:])}: {error}") from error
            delay = f", after its PodDisruptionBudget had refused for {show_s(round(waited_s, 1))}" if waited_s else ""
            injection.report(f"pod {_removed(injection)[member].name} was evicted{delay}")
        super().follow(injection)

    def _evict(self, injection: Injection, member: PodMember, within_s: float) -> float:
        """Return for how long it was refused."""
        began, waited_s = time.monotonic(), 0.0
        while True:
            try:
                self._remove(injection, member)
            except _OverBudget:
                if waited_s > within_s or injection.healing.wait(_AGAIN_S):
                    raise
                waited_s = time.monotonic() - began
            else:
                return waited_s

    def _request(self, member: PodMember, pod: Pod) -> None:
        eviction = {
            "apiVersion": "policy/v1",
            "kind": "Eviction",
            "metadata": {"name": pod.name},
            "deleteOptions": {"preconditions": {"uid": pod.uid}},
        }
        try:
            member.workload.namespace.create("pods", eviction, below=(pod.name, "eviction"))
        except ApiError as error:
            if error.is_over_budget:
                raise _OverBudget(f"a PodDisruptionBudget refused the eviction of pod {pod.name}") from error
            raise


def _members(injection: Injection) -> Sequence[PodMember]:
    return cast(Sequence[PodMember], injection.members)


def _removed(injection: Injection) -> dict[PodMember, Pod]:
    removed: dict[PodMember, Pod] = injection.memory.setdefault("removed", {})
    return removed


def _since_removal_s(pod: Pod, until_ns: int | None) -> float:
    return round(max((until_ns or 0) - pod.removed_ns, 0) / 1e9, 2)
