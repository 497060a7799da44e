"""Kills that take more than one moment: one node after the other, or a second one while the cluster elects."""

import contextlib
import random
import threading
import time
from collections.abc import Sequence
from typing import ClassVar

from swarmproof.faults.fault import Fault, Injection, NoEffect
from swarmproof.faults.kinds.processes import EndsTheProcess
from swarmproof.faults.recipes import MAJORITY_DOWN, Recipe
from swarmproof.faults.selection import Choice, NotNow
from swarmproof.targets.base import Member
from swarmproof.targets.cluster import ClusterMember, ClusterTarget
from swarmproof.targets.runtime.process import KILL_WITHIN_S
from swarmproof.targets.stores.systems import LEADER

LOOK_AGAIN_S = 0.005
BACK_WITHIN_S = 30.0
DEFAULT_DOWN_S = 1.0
# From the leader's death to an election takes at least 300 ms; a watch that has not noticed by then never will.
ELECTION_SEEN_WITHIN_S = 3.0


class RollingKill(EndsTheProcess):
    name = "rolling-kill"
    summary = "SIGKILL for each node in turn, once the previous one has recovered"
    selectors: ClassVar[Sequence[str]] = ("all",)
    has_one_outage = False
    heal_one = Fault.heal_one  # `end` reports the restarts

    def inject(self, injection: Injection) -> None:
        self.inject_one(injection.choice.members[0])

    def evidence(self, injection: Injection) -> Sequence[str | None]:
        return [self.observed(injection.choice.members[0])]

    def end(self, injection: Injection) -> str:
        """The first is down already; it comes back, and then the others go the same way."""
        members = injection.choice.members
        done: list[str] = []
        for member in members:
            if injection.is_abandoned():
                return f"; {len(done)} of {len(members)} were killed in turn"
            if member is not members[0]:
                self.inject_one(member)
                if not member.process.wait_for_exit(KILL_WITHIN_S + member.observation_lag_s):
                    raise NoEffect(f"{member.name} did not exit")
                injection.wait(injection.heal_after_s if injection.heal_after_s is not None else DEFAULT_DOWN_S)
                if injection.is_abandoned():
                    continue
            self.heal(member)
            wait_until_back(injection.choice.cluster, member, injection)
            done.append(member.name)
        return f"; {', '.join(done)} were killed and restarted in turn"


class KillDuringElection(EndsTheProcess):
    name = "kill-election"
    summary = "SIGKILL for the leader, then for a follower during the election"
    recipes = (Recipe("{leader}", optional=MAJORITY_DOWN, rank=540),)
    selectors: ClassVar[Sequence[str]] = ("leader",)
    requires = (LEADER,)
    min_nodes = 2
    effect_within_s = ELECTION_SEEN_WITHIN_S + 2.0

    def widen(self, choice: Choice, rng: random.Random) -> Choice:
        if choice.cluster is None:
            raise NotNow("there was no cluster")
        leader = choice.members[0]
        others = [member for member in choice.cluster.members if member is not leader and member.process.pid]
        if not others:
            raise NotNow("the cluster had no follower")
        second = rng.choice(others)
        return Choice(
            [leader, second], f"{choice.why}; {second.name} chosen at random from the followers", choice.cluster
        )

    def inject(self, injection: Injection) -> None:
        leader, second = injection.choice.members
        self.inject_one(leader)
        threading.Thread(target=self._kill_second, args=(injection, second), daemon=True).start()

    def evidence(self, injection: Injection) -> Sequence[str | None]:
        leader, second = injection.choice.members
        moment = injection.memory.get("moment")
        gone = self.observed(second)
        return [self.observed(leader), f"{gone}, {moment}" if gone and moment else None]

    def _kill_second(self, injection: Injection, second: Member) -> None:
        cluster = injection.choice.cluster
        assert cluster is not None
        deadline = time.monotonic() + ELECTION_SEEN_WITHIN_S
        while time.monotonic() < deadline and not injection.is_abandoned():
            if cluster.leader() is None:
                with contextlib.suppress(NoEffect):
                    self.inject_one(second)
                    injection.memory["moment"] = "during the election"
                return
            time.sleep(LOOK_AGAIN_S)


def wait_until_back(cluster: ClusterTarget | None, member: Member, injection: Injection) -> bool:
    """Whether the node leads or follows again within BACK_WITHIN_S. A running process is not enough."""
    if cluster is None or not cluster.has_leader or cluster.watch is None or not isinstance(member, ClusterMember):
        return True
    began_ns = time.monotonic_ns()
    while time.monotonic_ns() - began_ns < BACK_WITHIN_S * 1e9 and not injection.is_abandoned():
        status = cluster.watch.status(member.node_id, began_ns)
        if status is not None and status.leader_known:
            return True
        time.sleep(LOOK_AGAIN_S)
    return False
