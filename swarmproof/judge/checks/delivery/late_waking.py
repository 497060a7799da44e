"""Finds the user classes that a saturated generator woke so late that they ran too few tasks.

Users run tasks in proportion to the time that is left to them, so the share of their time that they overslept is the
share of their tasks that was lost. Late waking on a machine that is merely busy is not recorded.
"""

import math
from typing import NamedTuple

from swarmproof.core.message import Message
from swarmproof.core.units import US_PER_S
from swarmproof.judge.checks.delivery.deviations import MAX_MISSING_SHARE
from swarmproof.judge.checks.delivery.sizing import advice_on_processes, size_load
from swarmproof.judge.checks.delivery.undelivered import is_tolerated
from swarmproof.judge.kinds import LAG_TOLERANCE
from swarmproof.judge.limit_language.limits import Stretch
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.run_info import RunInfo


class LostTasks(NamedTuple):
    user_class: str
    share: float

    @property
    def text(self) -> str:
        """What the generator did, as a sentence without its subject."""
        return f"had no CPU time to spare, and late waking cost {self.user_class} {self.share:.0%} of its tasks"


def lost_tasks(store: LatencyStore, load: LoadInfo, period: Stretch | None = None) -> LostTasks | None:
    """Return the class that lost most in this period, by default the measured one; None unless that is over a tenth."""
    accounts = {name: account for name, account in store.evidence.load.classes.items() if account.overslept_us}
    if not accounts:
        return None
    # A rate starts its tasks however late their users wake, or else it counts what it could not start.
    with_rate = {name for group in load.rate_groups for name in group.classes if name not in group.unscheduled}
    span = store.measured().span()
    seconds = range(*period or (math.floor(span.begin_s), math.ceil(span.end_s)))
    # The load covers only a part of its first and its last second.
    parts = {at_s: max(min(at_s + 1, span.end_s) - max(at_s, span.begin_s), 0.0) for at_s in seconds}
    found = [
        LostTasks(name, min(sum(account.overslept_us[at_s] for at_s in seconds) / US_PER_S / users_s, 0.99))
        for name, account in accounts.items()
        if name not in with_rate and (users_s := sum(account.running[at_s] * part for at_s, part in parts.items()))
    ]
    return max((one for one in found if one.share > MAX_MISSING_SHARE), key=lambda one: one.share, default=None)


def why_tasks_were_lost(store: LatencyStore, info: RunInfo, period: Stretch | None) -> Message | None:
    """The server was spared those tasks, which helps the limits on all other classes too."""
    if is_tolerated(info, LAG_TOLERANCE, "") or not (lost := lost_tasks(store, info.load, period)):
        return None
    step = advice_on_processes(size_load(info.load, store), info) or "add workers, or lower the load"
    step += f"; to accept the lower load, add --tolerate {LAG_TOLERANCE}"
    return Message(f"the load generator {lost.text}", step)
