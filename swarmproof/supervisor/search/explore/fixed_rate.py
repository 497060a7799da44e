"""Turns the users of `explore`'s baseline into fixed rates.

Users that wait for replies send less when the system is slow, which lets it recover. Real traffic may not.
"""

import math
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Final

from swarmproof.judge.outages.affected import Clients
from swarmproof.records.loads.load import DEFAULT_MAX_USERS, LoadError
from swarmproof.records.loads.resolution import DeclaredClass, LoadOptions, resolve
from swarmproof.records.measurements.evidence import OTHERS
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.load_account import ClassAccount
from swarmproof.records.measurements.roles import Role
from swarmproof.records.run.run_info import RunInfo
from swarmproof.supervisor.plan.outside import remote_hosts
from swarmproof.supervisor.search.capacity.loads import plan_option
from swarmproof.supervisor.search.variants import BasePlan

SPIKE_FACTOR: Final = 3
#: Users that spend more of their time in requests may be at the limit of the system or the generator, where no
#: backlog could ever shrink. Their rate is lowered so far that a spike reaches half of it.
_BUSY_SHARE: Final = 0.5
_BUSY_SHARE_WITHOUT_THINK_TIME: Final = 0.1
#: With fewer, a hiccup of some milliseconds would occupy all of them.
_MIN_USERS: Final = 50
#: The other classes get enough users to keep their rate while each task waits for so long.
_LONGEST_WAIT_S: Final = 15


@dataclass(frozen=True)
class FixedRates:
    """It is empty if every class has a rate already, or cannot follow one."""

    #: By class, the tasks per second and the limit of users.
    classes: Mapping[str, tuple[float, int]] = field(default_factory=dict)
    #: The users of `-u` that remain for the other classes.
    other_users: int = 0

    def load_of(self, base: BasePlan) -> dict[str, Any]:
        """Return the changes to the plan's `[load]`."""
        if not self.classes:
            return {}
        loads = base.plan.load.class_loads
        for name, (rate, users) in self.classes.items():
            loads[name] = loads.get(name, {}) | {"rate": float(f"{rate:.3g}"), "users": users}
        return {"classes": loads, "users": self.other_users or None}

    def in_whole_sequences(self, latency: LatencyStore) -> FixedRates:
        """Correct the rates by a run with them: an arrival starts a whole sequence, and the baseline counted steps."""
        classes = {}
        for name, (rate, users) in self.classes.items():
            account = latency.evidence.load.classes[name]
            steps = round(account.tasks.total() / max(account.task_starts.total(), 1), 1)
            classes[name] = rate / max(steps, 1), users
        return replace(self, classes=classes)


def why_not_own(base: BasePlan, info: RunInfo, latency: LatencyStore) -> str:
    """Return why a higher load could reach something that the plan has not started; "" if nothing shows that."""
    clients = Clients(info.to_json(), ())
    others = [name for name in latency.evidence.destinations if name != OTHERS and not clients.is_target(name)]
    others += [table.name or table.kind for table in base.plan.target if table.outside_address]
    for table in base.values.get("target", ()):
        if table.get("kind") == "kubernetes":
            others += filter(None, [table.get("namespace"), *table.get("external", ())])
    others += remote_hosts(base.plan)
    return f"a higher load could reach {others[0]}, which the plan does not start" if others else ""


def fixed_rates(base: BasePlan, info: RunInfo, latency: LatencyStore) -> FixedRates:
    """Return the rates for the classes of a run without faults."""
    classes, other_users = {}, 0
    awaited = {name for group in info.load.profile.groups for name in group.awaited}  # these must keep their end
    for name, account in latency.evidence.load.classes.items():
        group, users = info.load.profile.group_of(name), max(account.running.values(), default=0)
        if group is None or not users:
            continue
        sends = any(latency.evidence.role_of(request) is Role.REQUEST for request in account.requests)
        listens = any(latency.evidence.role_of(request) is Role.PUSH for request in account.requests)
        is_loop = sends and not listens and account.tasks.total() and not (group.rate or group.iterations)
        if is_loop and name not in awaited and _can_have_rate(base, name):
            classes[name] = _rate_of(account, users, latency)
        elif group.is_common:
            other_users += users
    return FixedRates(classes, other_users)


def _can_have_rate(base: BasePlan, name: str) -> bool:
    resolved, depth = base.resolved, str(plan_option(base.plan, "depth"))
    if resolved.import_error or resolved.shapes:
        return False
    users = [user for user in map(DeclaredClass.from_json, resolved.defines.declared) if user.name == name]
    overrides = {name: {"rate": 1, "users": 1}}
    try:
        resolve(
            users,
            LoadOptions(
                engine=base.plan.load.engine, depth=int(depth) if depth.isdecimal() else 1, overrides=overrides
            ),
        )
    except LoadError:
        return False
    return users[0].follows_rate


def _rate_of(account: ClassAccount, users: int, latency: LatencyStore) -> tuple[float, int]:
    span, tasks = latency.span(), account.tasks.total()
    user_s = account.running.total() / len(account.running) * (span.end_s - span.begin_s)
    # On average, each user was halfway through its last task and think time. A think time can also outlast the run.
    rate = users / max(user_s / max(tasks - users / 2, 1), account.think_s / tasks)
    in_requests_s = sum(
        sum(counts) * times.sum_us / 1e6 / times.total
        for name, counts in account.requests.items()
        if (times := latency.histogram(name)).total
    )
    if in_requests_s > user_s * (_BUSY_SHARE if account.think_s else _BUSY_SHARE_WITHOUT_THINK_TIME):
        return rate / (2 * SPIKE_FACTOR), max(SPIKE_FACTOR * users, _MIN_USERS)
    return rate, max(SPIKE_FACTOR * users, min(math.ceil(SPIKE_FACTOR * rate * _LONGEST_WAIT_S), DEFAULT_MAX_USERS))
