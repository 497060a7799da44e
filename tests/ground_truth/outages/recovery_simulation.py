"""A kill under many loads, with the product's ending and judge. The truth is what the server does after its restart.

`python -m tests.ground_truth.outages.recovery_simulation tuning|validation FIRST_SEED SEEDS` prints the figures.
"""

import math
import statistics
import sys
from collections import Counter, deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from random import Random
from typing import Final, NamedTuple

from swarmproof.judge.assessment import Assessment
from swarmproof.judge.case import Case
from swarmproof.judge.history import read_history
from swarmproof.judge.outages.ending import MAX_CLOSING_S, MIN_CLOSING_S, awaited
from swarmproof.judge.outages.subjects import Requests
from swarmproof.records.measurements.latency import FAILED, OK, LatencyStore
from swarmproof.records.run.run_info import RunInfo
from tests.ground_truth.outages.outage_simulation import World, checked

FAULT_S, HEAL_S, DEADLINE_S = 12, 15, 25
#: The load goes on for so long after the requests on which it was decided to end it.
STOPPING_S = 1.5
HORIZON_S = DEADLINE_S + MAX_CLOSING_S + 10
READ, WRITE = "GET /", "POST /orders"
FOREVER = 1e6

#: The next name, by the time and the number of the user's earlier requests.
Script = Callable[[Random, float, int], str]
#: What a request meets, by the seconds since the heal and its name. True fails it, and a float holds it for so long.
Server = Callable[[Random, float, str], bool | float]


class Request(NamedTuple):
    name: str
    sent_s: float
    ended_s: float
    is_ok: bool


def mixed(reads: float = 1, pages: int = 1) -> Script:
    names = [WRITE, READ, *(f"GET /{letter}" for letter in "abcdefghijklmnopqrstuvwxyz"[: pages - 1])]
    return lambda rng, *_: rng.choices(names, [1, *(reads / rank for rank in range(1, pages + 1))])[0]


def in_turn(*names: str) -> Script:
    return lambda _rng, _at_s, sent: names[sent % len(names)]


def after_login(script: Script) -> Script:
    return lambda rng, at_s, sent: script(rng, at_s, sent) if sent else "POST /login"


def in_phases(change_s: float) -> Script:
    return lambda rng, at_s, _: rng.choice([WRITE, "GET /early" if at_s < change_s else "GET /late"])


class Load(NamedTuple):
    users: int
    think_s: float
    script: Script = mixed()
    #: The share of failures that the names which start with `flaky_names` always have.
    flaky: float = 0
    flaky_names: str = ""
    takes_s: float = 0.01
    timeout_s: float = math.inf
    ramp_s: float = 1
    #: Requests arrive at random, and do not wait for each other.
    is_open: bool = False

    def requests(self, server: Server, rng: Random) -> Iterator[Request]:
        for _ in range(self.users):
            at_s, sent = rng.uniform(0, self.ramp_s), 0
            while at_s < HORIZON_S:
                name = self.script(rng, at_s, sent)
                fate = at_s >= FAULT_S and server(rng, at_s - HEAL_S, name)
                took_s = self.takes_s * rng.lognormvariate(0, 0.3) + (0 if fate is True else fate)
                is_unlucky = name.startswith(self.flaky_names) and rng.random() < self.flaky
                ended_s = at_s + min(took_s, self.timeout_s)
                yield Request(name, at_s, ended_s, not (fate is True or is_unlucky or took_s > self.timeout_s))
                think_s = self.think_s * (rng.expovariate(1) if self.is_open else rng.uniform(0.5, 1.5))
                at_s, sent = (at_s if self.is_open else ended_s) + think_s, sent + 1


def back_after(seconds: float) -> Server:
    return lambda _rng, since_s, _: since_s < seconds


def holds_until(seconds: float) -> Server:
    return lambda _rng, since_s, _: max(seconds - since_s, 0.0)


def fails(share: float, names: str = "", from_s: float = 0, until_s: float = FOREVER) -> Server:
    return lambda rng, since_s, name: (
        since_s < 0 or (from_s <= since_s < until_s and name.startswith(names) and rng.random() < share)
    )


def hangs(share: float, names: str = "", from_s: float = 0) -> Server:
    return lambda rng, since_s, name: (
        since_s < 0 or (since_s >= from_s and name.startswith(names) and rng.random() < share and FOREVER)
    )


def loses_replica(of: int, until_s: float = FOREVER) -> Server:
    return lambda rng, since_s, _: since_s < until_s and rng.randrange(of) == 0


def flaps(up_s: float, down_s: float) -> Server:
    return lambda _rng, since_s, _: since_s < 0 or since_s % (up_s + down_s) >= up_s


class Cases(NamedTuple):
    """Every load meets every server."""

    loads: dict[str, Load]
    healthy: dict[str, Server]
    broken: dict[str, Server]


TUNING = Cases(
    {
        "busy": Load(5, 0.5),
        "rare write": Load(6, 1, mixed(30)),
        "sparse": Load(3, 6),
        "flaky": Load(4, 0.5, flaky=0.1),
        "flaky and sparse": Load(3, 6, mixed(3, 2), flaky=0.05),
        "one flaky page": Load(5, 1, mixed(2, 3), flaky=0.2, flaky_names="GET /a"),
        "slow": Load(3, 0.5, takes_s=2),
        "login": Load(5, 1, after_login(mixed())),
        "phases": Load(5, 1, in_phases(20)),
        "sequence": Load(4, 2, in_turn(READ, "GET /cart", WRITE, "GET /receipt")),
        "open": Load(1, 0.2, is_open=True),
        "many pages, timeouts": Load(6, 1, mixed(2, 8), flaky=0.01, timeout_s=5),
    },
    {
        "back at once": back_after(0.5),
        "back after 8 s": back_after(8),
        "holds requests": holds_until(3),
        "warms up": fails(0.4, until_s=6),
        "a replica returns": loses_replica(3, until_s=2),
    },
    {
        "dead": fails(1),
        "late": back_after(18),
        "writes fail": fails(1, WRITE),
        "writes hang": hangs(1, WRITE),
        "20% fail": fails(0.2),
        "50% fail": fails(0.5),
        "70% of writes fail": fails(0.7, WRITE),
        "one of three replicas is dead": loses_replica(3),
        "a third hangs": hangs(1 / 3),
        "relapse": fails(1, from_s=6),
        "flaps": flaps(6, 3),
    },
)

#: Written after the rules had been tuned, to be run with `VALIDATION_SEEDS`. Do not tune on them.
VALIDATION: Final = Cases(
    {
        "busy shop": Load(12, 1, mixed(3, 3)),
        "one user": Load(1, 0.7, after_login(mixed(2))),
        "slow ramp with logins": Load(8, 2, after_login(mixed(2, 2)), ramp_s=8),
        "rare write": Load(5, 1.2, mixed(20)),
        "sparse": Load(4, 7, in_turn(READ, WRITE)),
        "slightly flaky": Load(6, 1, flaky=0.03),
        "very flaky": Load(6, 0.8, flaky=0.15),
        "flaky and sparse": Load(4, 5, mixed(2), flaky=0.08),
        "flaky writes": Load(6, 1, mixed(2), flaky=0.06, flaky_names=WRITE),
        "slow, timeouts": Load(6, 1, takes_s=1.2, timeout_s=8),
        "an earlier phase": Load(4, 1, in_phases(7)),
        "checkout": Load(6, 1.5, after_login(in_turn(READ, "GET /item", "PUT /cart", WRITE, "GET /receipt"))),
        "open, timeouts": Load(1, 0.15, mixed(3), timeout_s=3, is_open=True),
        "open and sparse": Load(1, 1, is_open=True),
    },
    {
        "back after 2 s": back_after(2),
        "back after 6 s": back_after(6),
        "back after 9 s": back_after(9),
        "holds requests": holds_until(7),
        "writes come back later": fails(1, WRITE, until_s=5),
        "warms up": fails(0.6, until_s=4),
        "a replica returns": loses_replica(2, until_s=5),
    },
    {
        "late": back_after(15),
        "holds requests too long": holds_until(21),
        "reads fail": fails(1, "GET"),
        "writes hang": hangs(1, WRITE, from_s=2),
        "20% fail": fails(0.2),
        "40% fail": fails(0.4),
        "70% fail": fails(0.7),
        "half of the writes fail": fails(0.5, WRITE),
        "one of three replicas is dead": loses_replica(3),
        "a quarter hangs": hangs(0.25),
        "relapse after the deadline": fails(1, from_s=12),
        "partial relapse": fails(0.5, from_s=8),
        "flaps quickly": flaps(3, 2),
        "flaps slowly": flaps(11, 4),
    },
)
VALIDATION_SEEDS: Final = range(1000, 1004)


class Run(NamedTuple):
    case: Case
    check: Assessment
    is_decided: bool
    #: When the ending was decided, in seconds after the deadline.
    closing_s: float


def play(requests: Iterable[Request], users: int, seed: int, run_time_s: float = 0, backoff: float = 1) -> Run:
    """Reveal each request when it ends. To save time, the pauses between two questions grow by `backoff`."""
    world = World(seed).kill(FAULT_S, HEAL_S)
    store = LatencyStore(None, world.ns(0))
    pending = deque(sorted(requests, key=lambda request: request.ended_s))

    def advance(to_s: float) -> None:
        while pending and pending[0].ended_s <= to_s:
            name, sent_s, ended_s, is_ok = pending.popleft()
            world.recorder.record(name, world.ns(sent_s), world.ns(sent_s), world.ns(ended_s), OK if is_ok else FAILED)
        store.add(world.recorder.take())
        store.end_ns = world.ns(to_s)
        world.load.update(users=users, end_ns=store.end_ns)

    closing_s, wait = 0.1, None
    while not run_time_s:
        advance(DEADLINE_S + closing_s)
        wait = awaited(Requests(store, RunInfo.from_json(world.facts)), world.faults)
        if wait is None or wait.is_capped:
            break
        closing_s = min(
            closing_s + max(1, (closing_s - MIN_CLOSING_S) * backoff), wait.until_s - world.start_s - DEADLINE_S + 0.1
        )
    end_s = run_time_s or DEADLINE_S + closing_s + STOPPING_S
    for name, sent_s, ended_s, _ in pending:
        if sent_s < end_s < ended_s:
            world.recorder.cancelled(name, world.ns(sent_s), world.ns(sent_s), world.ns(end_s))
    advance(end_s)
    case = Case(read_history(()), faults=world.faults, latency=store, facts=world.facts)
    return Run(case, checked(case), not run_time_s and wait is None, closing_s)


def run(cases: Cases, load: str, server: str, seed: int, run_time_s: float = 0) -> Run:
    requests = cases.loads[load].requests((cases.healthy | cases.broken)[server], Random(f"{load} {server} {seed}"))
    return play(requests, cases.loads[load].users, seed, run_time_s)


class Outcome(NamedTuple):
    load: str
    server: str
    seed: int
    verdict: str
    is_decided: bool
    closing_s: float


def outcomes(cases: Cases, servers: Iterable[str], seeds: Sequence[int]) -> Iterator[Outcome]:
    for server in servers:
        for load in cases.loads:
            for seed in seeds:
                found = run(cases, load, server, seed)
                yield Outcome(load, server, seed, found.check.verdict, found.is_decided, round(found.closing_s))


def print_figures(found: Sequence[Outcome], truth: str) -> None:
    median_s = statistics.median(outcome.closing_s for outcome in found)
    print(f"truly {truth}: {dict(Counter(outcome.verdict for outcome in found))}, median closing window {median_s} s")
    for outcome in found:
        is_honest = truth == "invalid" and outcome.verdict == "unknown" and not outcome.is_decided
        if outcome.verdict != truth and not is_honest:
            print("   ", *outcome, sep=" | ")


if __name__ == "__main__":
    chosen = {"tuning": TUNING, "validation": VALIDATION}[sys.argv[1]]
    numbers = range(int(sys.argv[2]), int(sys.argv[2]) + int(sys.argv[3]))
    print_figures(list(outcomes(chosen, chosen.healthy, numbers)), "valid")
    print_figures(list(outcomes(chosen, chosen.broken, numbers)), "invalid")
