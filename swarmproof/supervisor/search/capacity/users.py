"""How many users carry an open load, and whether a failed step lacked some.

One user for each request that may wait would be thousands of connections, which many servers cannot hold. So the
number follows the measured service time, and is raised when requests wait for a user.
"""

import math
from collections.abc import Sequence
from typing import Final

from swarmproof.supervisor.plan.schema import Plan
from swarmproof.supervisor.search.capacity.goal import Goal
from swarmproof.supervisor.search.capacity.loads import plan_option
from swarmproof.supervisor.search.capacity.step import CapacityStep

#: Replies may take so many times longer than at the last passing step before all users are busy.
HEADROOM: Final = 4
#: If the system is the bottleneck, at least this share of the users is queued in it.
_QUEUED_SHARE: Final = 0.25


class UserEstimate:
    def __init__(self, plan: Plan, goal: Goal, steps: Sequence[CapacityStep]) -> None:
        self._goal, self._steps, self._fewest = goal, steps, plan.load.users
        depth = str(plan_option(plan, "depth"))
        self._depth = max(1, int(depth)) if depth.isdecimal() else 1
        #: For each request per second, as learnt from steps that had too few.
        self._needed = 0.0
        self._trying = 0.0
        self._more_may_help = True

    def count_for(self, level: float) -> int:
        if not self._goal.by_rate:
            return int(level)
        passed = [step for step in self._steps if step.passed]
        known = max(passed, key=lambda step: step.level) if passed else next(reversed(self._steps), None)
        service_s = known.service_s if known is not None else 0.0
        allowed_s = 1.5 * self._goal.latency_limit.value if self._goal.latency_limit else math.inf
        busy_s = min(HEADROOM * service_s, max(allowed_s, 2 * service_s))
        # A task holds its user for all its requests and pauses.
        busy_s = max(busy_s, 2 * known.task_s + busy_s - 2 * service_s if known is not None else 0.0) / self._depth
        return min(self._goal.max_users, max(self._fewest, math.ceil(level * max(busy_s, self._needed, self._trying))))

    def raise_after(self, step: CapacityStep) -> bool:
        """Whether to repeat the step with more users. Pass both steps to `compare` afterwards."""
        has_room = step.users < self._goal.max_users and not step.lacks_rows
        if not (self._more_may_help and self._has_waited(step) and has_room):
            return False
        self._trying = HEADROOM * step.users / step.level
        return True

    def compare(self, fewer: CapacityStep, more: CapacityStep) -> None:
        self._more_may_help = more.passed or more.throughput_per_s > 1.1 * fewer.throughput_per_s
        if self._more_may_help or (fewer.doubt and not more.doubt):
            fewer.doubt, self._needed = "too few users; repeated with more", self._trying
        self._trying = 0.0

    def blame(self, step: CapacityStep) -> None:
        """Mark a step whose backlog was in the generator while the system had none."""
        is_queued = (
            step.queued_s * (step.requests_per_s or step.throughput_per_s) >= _QUEUED_SHARE * step.users * self._depth
        )
        if step.doubt or is_queued or not self._has_waited(step):
            return
        if step.users == self._goal.max_users:
            step.doubt = f"all {step.users} users were busy; raise --max-users"
        else:
            step.generator = "could not send the requests in time"
            step.doubt = f"the load generator {step.generator}"

    def _has_waited(self, step: CapacityStep) -> bool:
        """Whether overload showed as time before sending, while the system's own time was within the limit."""
        if not self._goal.by_rate or step.estimate is None or not step.service_s:
            return False
        limit = self._goal.latency_limit
        # Only the first request of a task has its wait.
        share = step.throughput_per_s / step.requests_per_s if step.task_s and step.requests_per_s else 1.0
        return step.response_s > (1 + 0.5 * min(share, 1.0)) * step.service_s and (
            limit is None or step.service_s < limit.value
        )
