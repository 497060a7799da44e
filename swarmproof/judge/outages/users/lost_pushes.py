"""Finds the listeners whose regular pushes ceased for good. The timeline of a name hides them while others get it."""

from collections import defaultdict
from collections.abc import Iterator
from typing import NamedTuple

from swarmproof.core.yielding import interruptible
from swarmproof.judge.outages.detection import RELAPSE_S
from swarmproof.judge.outages.request_timeline import Timeline
from swarmproof.judge.outages.subjects import Requests
from swarmproof.judge.outages.users.background import ordinary_pause_s
from swarmproof.records.service.interruptions import Interruption, InterruptionEnd, InterruptionKind
from swarmproof.records.service.routes import route_of


class LostPushes(NamedTuple):
    """`name` is one of the route's, and `present` counts all users of their classes. Times are monotonic seconds."""

    name: str
    users: int
    present: int
    since_s: float
    until_s: float


def lost_pushes(requests: Requests) -> Iterator[LostPushes]:
    """Yield one for each route on which users were still waiting, for far longer than in any pause that ended."""
    evidence = requests.latency.evidence
    routes: dict[str, list[Interruption]] = defaultdict(list)
    for row in interruptible(requests.interruptions):
        if row.kind is InterruptionKind.PUSH and evidence.load.is_attributed(row.class_name):
            routes[route_of(row.name)].append(row)
    for rows in routes.values():
        ended_s = [row.last_s - row.first_s for row in rows if row.ending is InterruptionEnd.SERVED]
        line = Timeline(requests.latency, sorted({row.name for row in rows}))
        least_s = max(RELAPSE_S, ordinary_pause_s(ended_s, line, [(None, None)]))
        lost = [
            row
            for row in rows
            if row.is_waiting and row.last_s - row.first_s - evidence.stalls.delay_s(row.first_s, row.last_s) > least_s
        ]
        if users := sum(row.users for row in lost):
            classes = {row.class_name for row in lost}
            accounts = (account for name, account in evidence.load.classes.items() if name in classes)
            present = sum(max(account.running.values(), default=0) for account in accounts)
            period = min(row.first_s for row in lost), max(row.end_s for row in lost)
            yield LostPushes(lost[0].name, users, max(present, users), *period)
