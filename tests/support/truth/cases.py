"""The end-to-end cases: every pair of user class, place of the target, way of running and way of ending."""

import itertools
from collections.abc import Iterator
from typing import NamedTuple

from tests.support.truth import store
from tests.support.truth.entries import CLUSTER, COMMAND, NO_LOST_WRITES, SERVER, TARGET_KINDS, WORKLOADS

#: Classes of users.py.
STORE_USER = "Store"
USERS = (STORE_USER, "StockHttp", "StockFastHttp", "FastHttp", "Framed", "WebSocket")

#: The product did not start the server, and reaches it only by a command fault.
EXTERNAL = "external"
PLACES = (EXTERNAL, COMMAND, SERVER, CLUSTER)

#: `swarmproof run`: alone, with --workers, with --expect-workers, with --web. Then `locust -f`: alone, as a master.
RUN, WORKERS, REMOTE, WEB, LOCUST, MASTER = WAYS = ("run", "workers", "remote", "web", "locust", "master")
WITHOUT_PLAN = (LOCUST, MASTER)

#: The run time is over; Ctrl-C; the Stop button or `swarmproof down`; Ctrl-C before the recovery deadline.
TIME, CTRL_C, STOP, EARLY = ENDINGS = ("time", "interrupt", "stop", "early")


class Case(NamedTuple):
    user: str
    target: str
    way: str
    ending: str
    behaviour: str
    workload: str = "keys"
    claim: str | None = None

    @property
    def factors(self) -> tuple[str, ...]:
        return self.user, TARGET_KINDS.get(self.target, EXTERNAL), self.way, self.ending

    def __str__(self) -> str:
        return "-".join(filter(None, self if self.user == STORE_USER else (*self[:5], self.claim))).replace(" ", "_")


#: Without a plan there is no target, no supervisor to stop, and no recovery deadline.
POSSIBLE = [
    (user, place, way, ending)
    for user, place, way, ending in itertools.product(USERS, PLACES, WAYS, ENDINGS)
    if way not in WITHOUT_PLAN or (place == EXTERNAL and ending in (TIME, CTRL_C))
]


def pairs(*rows: tuple[str, ...]) -> set[tuple[str, str]]:
    return {pair for row in rows for pair in itertools.combinations(row, 2)}


#: These run in CI.
SAMPLE = [
    Case(STORE_USER, "raft", RUN, TIME, store.LOSES),
    Case("StockHttp", "envelope", WEB, STOP, store.FAILS_WRITES),
    Case("StockFastHttp", COMMAND, WORKERS, CTRL_C, store.HANGS),
    Case(STORE_USER, EXTERNAL, MASTER, CTRL_C, store.LAGS, "set", NO_LOST_WRITES),
    Case(STORE_USER, EXTERNAL, LOCUST, CTRL_C, store.LOSES),
]


def _pairwise() -> Iterator[Case]:
    """Greedy: always the combination with the most pairs that are not covered yet."""
    missing = pairs(*POSSIBLE) - pairs(*(case.factors for case in SAMPLE))
    servers = itertools.cycle(kind for kind, place in TARGET_KINDS.items() if place == SERVER)
    visible = store.HANGS, store.HEALTHY, store.FAILS_WRITES, store.NEVER_RECOVERS  # without a history
    behaviours = {user: itertools.cycle(visible) for user in USERS}
    behaviours[STORE_USER] = itertools.cycle((store.LOSES, store.HEALTHY, store.DUPLICATES))
    while missing:
        user, place, way, ending = row = max(POSSIBLE, key=lambda row: len(pairs(row) & missing))
        missing -= pairs(row)
        target = next(servers) if place == SERVER else "raft" if place == CLUSTER else place
        has_nothing_to_find = way in WITHOUT_PLAN and user != STORE_USER
        yield Case(user, target, way, ending, store.HEALTHY if has_nothing_to_find else next(behaviours[user]))


PAIRWISE = list(_pairwise())
OTHER_KINDS = [
    Case("StockHttp", kind, RUN, CTRL_C, store.FAILS_WRITES)
    for kind in TARGET_KINDS
    if kind not in {case.target for case in (*SAMPLE, *PAIRWISE)}
]
#: The product's own workloads, which the offline matrix only imitates.
OF_STORES = [
    *(
        Case(STORE_USER, COMMAND, RUN, CTRL_C, behaviour)
        for behaviour in (store.HEALTHY, store.STALE, *store.UNAVAILABLE)
    ),
    *(
        Case(STORE_USER, COMMAND, RUN, CTRL_C, behaviour, name, NO_LOST_WRITES if entry.decides else None)
        for name, entry in WORKLOADS.items()
        for behaviour in (store.LOSES, store.LAGS)
    ),
]
CASES = list(dict.fromkeys([*SAMPLE, *PAIRWISE, *OF_STORES, *OTHER_KINDS]))
