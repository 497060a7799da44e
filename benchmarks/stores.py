"""What the stores of docs/guides/stores.md lose in a failover, and what the setting costs that prevents it.

    python -m benchmarks.stores [--cost] [--runs N] [SYSTEM ...]

`--cost`: both settings of a system run at the same time without faults. Four users write and read as fast as they can,
for a quarter of a second here and then there. The table has the medians of these slices, and for
the safe setting those of its ratios to the slice before.
`--runs N`: both built-in plans N times, each time with another seed; the verdicts are counted, and what was lost.
Whoever is interrupted still shows the table of what is complete.
"""

import argparse
import contextlib
import itertools
import signal
import statistics
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from swarmproof import CheckResult, PlanError, RunError, run_plan
from swarmproof.supervisor.building import build_targets
from swarmproof.supervisor.plan.built_in import built_in_plans
from swarmproof.supervisor.plan.schema import Plan, load_plan
from swarmproof.supervisor.services import start_all, stop_all
from swarmproof.targets.base import Context, Target
from swarmproof.targets.cluster import ClusterTarget
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.stores.address import parse_store_host
from swarmproof.targets.stores.asyncio_store import LoneAsyncioStore, is_asyncio
from swarmproof.targets.stores.schemes import store_class
from swarmproof.targets.stores.store import Node, Store

# Few enough that the store is measured and not the load generator.
USERS = 4
# Of each user.
KEYS = 100
VALUE = "v" * 100
ANSWER_WITHIN_S = 5.0
WRITE, READ, SEND = "write", "read", "send"
#: What is lost, or stale, in a failover.
AT_RISK = {WRITE: "writes", READ: "reads", SEND: "messages"}
# Longer than any built-in plan with its start and its judgement, on a busy machine.
RUN_WITHIN_S = 240.0


class Setting(NamedTuple):
    """One side of a pair."""

    plan: str
    text: str


class Pair(NamedTuple):
    """The setting that a system's users have, and the safe one."""

    system: str
    #: The operation that the safe setting makes slower.
    operation: str
    usual: Setting
    safe: Setting


PAIRS = (
    Pair(
        "PostgreSQL",
        WRITE,
        Setting("postgres-async", "as installed"),
        Setting("postgres-sync", "`synchronous_standby_names = 'ANY 1 (n1,n2,n3)'`"),
    ),
    Pair(
        "Patroni",
        WRITE,
        Setting("patroni-async", "as installed"),
        Setting("patroni-sync", "`synchronous_mode`"),
    ),
    Pair(
        "Redis",
        WRITE,
        Setting("redis-sentinel", "as installed"),
        Setting("redis-sentinel-wait", "`WAIT 1` after each write"),
    ),
    Pair(
        "ZooKeeper",
        READ,
        Setting("zookeeper-reads", "any server answers reads"),
        Setting("zookeeper-sync-reads", "`sync` before each read"),
    ),
    Pair(
        "NATS",
        READ,
        Setting("nats-direct-reads", "any replica answers reads"),
        Setting("nats-leader-reads", "the leader answers reads"),
    ),
    Pair(
        "Galera",
        WRITE,
        Setting("galera-updates", "`REPEATABLE READ`"),
        Setting("galera-safe", "`innodb_snapshot_isolation`, `wsrep_sync_wait = 15`"),
    ),
    Pair(
        "RabbitMQ",
        SEND,
        Setting("rabbitmq-mirrored", "mirrored queues"),
        Setting("rabbitmq-quorum", "quorum queues"),
    ),
)


class Slice(NamedTuple):
    """A few seconds of load on one setting."""

    p50_ms: float
    rate: float


class Outcome(NamedTuple):
    """One run of a plan: its verdict, and how many writes were lost or reads stale."""

    verdict: str
    lost: int


class Measured:
    """What there is so far, by plan."""

    def __init__(self) -> None:
        self.slices: dict[str, list[Slice]] = defaultdict(list)
        self.outcomes: dict[str, list[Outcome]] = defaultdict(list)


# -- the cost --------------------------------------------------------------------------------------------------------


@contextlib.contextmanager
def both_running(pair: Pair, folder: Path) -> Iterator[list[tuple[Setting, Plan, Target]]]:
    """Both settings as their plans start them. Errors: TargetError."""
    with Guard() as guard:
        targets: list[Target] = []
        sides: list[tuple[Setting, Plan, Target]] = []
        for setting in (pair.usual, pair.safe):
            _, plan, _ = load_plan(setting.plan)
            own = build_targets(plan.target, Context(guard, folder / setting.plan))
            targets.extend(own)
            sides.append((setting, plan, own[0]))
        start_all(targets, say)
        try:
            yield sides
        finally:
            for problem in stop_all(targets):
                say(problem)


class Users:
    """A few clients of one setting, each with a connection of the store's own client library."""

    def __init__(self, plan: Plan, target: Target, operation: str) -> None:
        assert isinstance(target, ClusterTarget)
        self._operation = operation
        host, login = parse_store_host(target.address)
        kind = store_class(host.scheme)
        leader = target.wait_for_leader().node
        self._stores: list[Store] = []
        for user in range(USERS):
            number = leader if plan.load.options.get("reads") == "leader" else user % len(host.addresses) + 1
            store = kind()
            vars(store).update(
                {name: plan.load.options[name] for name in kind.load_options if name in plan.load.options}
            )
            if is_asyncio(kind):
                store = LoneAsyncioStore(store)
            address, port = host.addresses[number - 1]
            store.connection = store.connect(
                Node(number, address, port, ANSWER_WITHIN_S, login.user, login.password, host.path.lstrip("/"))
            )
            store.prepare()
            self._stores.append(store)

    def load(self, seconds: float) -> Slice:
        """Each does one operation after the other, writes (or sends) and reads in turns. Errors: the library's."""
        end = time.perf_counter() + seconds
        with ThreadPoolExecutor(USERS) as pool:
            found = list(pool.map(lambda user: self._work(user, end), range(USERS)))
        taken = [time_s for times in found for time_s in times[self._operation]]
        if not taken:
            raise ValueError(f"no {self._operation} was answered within {seconds:g} s; give more --seconds")
        operations = sum(len(times) for one in found for times in one.values())
        return Slice(statistics.median(taken) * 1e3, operations / seconds)

    def _work(self, user: int, end: float) -> dict[str, list[float]]:
        store, has_queues = self._stores[user], self._operation == SEND
        write, read = (store.send, store.receive) if has_queues else (store.put, store.get)
        writes, reads = list[float](), list[float]()
        for number in itertools.count():
            key = f"bench-{user}" if has_queues else f"bench-{user}-{number % KEYS}"
            began = time.perf_counter()
            write(key, VALUE)
            written = time.perf_counter()
            read(key)
            done = time.perf_counter()
            if done > end:
                return {SEND if has_queues else WRITE: writes, READ: reads}
            writes.append(written - began)
            reads.append(done - written)
        raise AssertionError("it counts for ever")

    def close(self) -> None:
        for store in self._stores:
            store.disconnect()


def measure_cost(pair: Pair, rounds: int, seconds: float, measured: Measured, folder: Path) -> None:
    """Load both in turns; the first slice of each warms up."""
    with both_running(pair, folder) as sides:
        users = [Users(plan, target, pair.operation) for _, plan, target in sides]
        for side in users:
            side.load(seconds)
        for _ in range(rounds):
            found = [side.load(seconds) for side in users]
            for (setting, _, _), one in zip(sides, found, strict=True):
                measured.slices[setting.plan].append(one)
        for side in users:
            side.close()


# -- the losses ------------------------------------------------------------------------------------------------------


def outcome_of(verdict: str, checks: Mapping[str, CheckResult]) -> Outcome:
    """Counts lost writes and messages, or stale reads if nothing was lost and linearizability is claimed."""
    counters = {"durability": "lost_writes", "queue": "lost_messages"}
    lost = sum(checks[name].evidence.get(counter, 0) for name, counter in counters.items() if name in checks)
    reads = checks.get("linearizability")
    if not lost and reads and reads.verdict == "invalid":
        lost = reads.evidence.get("stale_reads", 0)
    return Outcome(verdict, lost)


# -- both ------------------------------------------------------------------------------------------------------------


def table(pairs: Sequence[Pair], measured: Measured) -> str:
    """Safe and usual side by side, in Markdown; cells without a measurement are empty."""
    lines = [
        "| system | plan | setting | lost or stale | latency | operations/s |",
        "|---|---|---|---|---|---|",
    ]
    for pair in pairs:
        usual, safe = (measured.slices[one.plan] for one in (pair.usual, pair.safe))
        for setting, slices in ((pair.usual, usual), (pair.safe, safe)):
            latency = rate = ""
            if slices and setting is pair.usual:
                latency = f"{pair.operation} {median(slices, 0):.1f} ms"
                rate = f"{median(slices, 1):,.0f}"
            elif slices:
                latency = f"x {ratio(safe, usual, 0):.1f}"
                rate = f"x {ratio(safe, usual, 1):.2f}"
            lost = counted(measured.outcomes[setting.plan], AT_RISK[pair.operation])
            lines.append(f"| {pair.system} | `{setting.plan}` | {setting.text} | {lost} | {latency} | {rate} |")
    return "\n".join(lines)


def median(slices: Sequence[Slice], place: int) -> float:
    return statistics.median(one[place] for one in slices)


def ratio(safe: Sequence[Slice], usual: Sequence[Slice], place: int) -> float:
    """The median of the ratios of neighbours, which the other guests of the machine have disturbed alike."""
    return statistics.median(one[place] / other[place] for one, other in zip(safe, usual, strict=True))


def counted(outcomes: Sequence[Outcome], what: str) -> str:
    """`12 to 40 writes in 4 of 5 runs`, or `nothing in 5 runs`."""
    if not outcomes:
        return ""
    bad = sorted(one.lost for one in outcomes if one.verdict == "invalid")
    unknown = sum(one.verdict == "unknown" for one in outcomes)
    runs = f"{len(outcomes)} run{'s' * (len(outcomes) > 1)}"
    text = f"nothing in {runs}"
    if bad:
        span = f"{bad[0]:,} to {bad[-1]:,}" if bad[0] != bad[-1] else f"{bad[0]:,}"
        text = f"{span} {what} in {len(bad)} of {runs}"
    return text + f", {unknown} without a verdict" * bool(unknown)


def say(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    names = [pair.system.lower() for pair in PAIRS]
    parser.add_argument("systems", nargs="*", metavar="SYSTEM", help=f"{', '.join(names)}; default all")
    parser.add_argument("--cost", action="store_true", help="measure latency and throughput")
    parser.add_argument("--rounds", type=int, default=80, help="slices of each setting (default 80)")
    parser.add_argument("--seconds", type=float, default=0.25, help="of each slice (default 0.25)")
    parser.add_argument("--runs", type=int, default=0, help="of each plan")
    parser.add_argument("--first-seed", type=int, default=1, help="the others follow it (default 1)")
    options = parser.parse_args()
    if unknown := [name for name in options.systems if name not in names]:
        parser.error(f"there is no system {unknown[0]}; there are: {', '.join(names)}")
    if not options.cost and options.runs < 1:
        parser.error("say what to measure: --cost, --runs N, or both")
    pairs = [pair for pair in PAIRS if not options.systems or pair.system.lower() in options.systems]
    assert {one.plan for pair in pairs for one in (pair.usual, pair.safe)} <= set(built_in_plans())

    signal.signal(signal.SIGTERM, signal.default_int_handler)
    measured, code = Measured(), 0
    # Short, and in a folder that everybody may enter: PostgreSQL runs as a user of its own.
    with tempfile.TemporaryDirectory(prefix="stores-") as place:
        folder = Path(place)
        folder.chmod(0o755)
        try:
            for pair in pairs if options.cost else ():
                measure_cost(pair, options.rounds, options.seconds, measured, folder)
            for seed in range(options.first_seed, options.first_seed + options.runs):
                for pair in pairs:
                    for setting in (pair.usual, pair.safe):
                        result = run_plan(setting.plan, seed=seed, out=folder, timeout=RUN_WITHIN_S)
                        outcome = outcome_of(result.verdict, result.checks)
                        measured.outcomes[setting.plan].append(outcome)
                        say(f"{setting.plan}, seed {seed}: {outcome.verdict}, {outcome.lost} lost or stale")
        except KeyboardInterrupt:
            say("interrupted; this is what there is:")
            code = 130
        except (TargetError, ValueError, PlanError, RunError) as error:
            say(str(error))
            code = 3
    print(table(pairs, measured))
    return code


if __name__ == "__main__":
    sys.exit(main())
