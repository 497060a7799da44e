"""A simulated run as plain data. Times are seconds since the start of the load.

A new field needs a default that changes nothing, so that stored scenarios keep their meaning.
"""

import math
from enum import StrEnum, auto
from typing import Any, NamedTuple

READ, WRITE, LOGIN = "GET /", "POST /orders", "POST /login"
#: The `Server` treats these names specially.
POLL, EXPORT, STREAM = "GET /poll", "GET /export", "GET /events"
#: Names in the server's log that no user sends: an event of a stream, a job of the follower, and a read of its results.
EVENT, JOB, JOB_READ = f"{STREAM} data", "job", "read of jobs"
SPIKE, ROLLING = "spike", "rolling-kill"


class Load(NamedTuple):
    """One class of users."""

    #: With a rate, the most that it may use.
    users: int = 5
    #: The least and the longest think time.
    think_s: tuple[float, float] = (0.5, 1.5)
    #: A task sends one of them. "{id}" becomes a number, and "{phase}" changes at `phase_s`.
    names: tuple[str, ...] = (READ, WRITE)
    #: Without weights, the names take turns.
    weights: tuple[float, ...] = ()
    phase_s: float = 0
    #: Tasks a second, or the stages of the users, as for the product's `Load`: "5 for 12s, 40 for 5s, 5".
    rate: str = ""
    stages: str = ""
    ramp_s: float = 1
    timeout_s: float = math.inf
    retries: int = 0
    logs_in: bool = False
    #: Each task is a visit, with a new session.
    has_visitors: bool = False
    #: What a user does after a failure: "stop", "idle", "block" or, by default, go on.
    after_failure: str = ""
    #: The script calls a request without a response a success.
    is_lenient: bool = False
    #: If set, the users listen to a push of this interval, and send one of `names`, if any, after each.
    push_s: float = 0
    has_random_pushes: bool = False
    has_greeting: bool = False
    #: False if the requests cannot be attributed to users, as with a shared thread or in an old run.
    is_followed: bool = True


class Server(NamedTuple):
    """How the server behaves at all times."""

    #: The median service time, and the deviation of its logarithm.
    takes_s: float = 0.01
    spread: float = 0.3
    #: The share of failures of the names that start with `flaky_names`.
    flaky: float = 0
    flaky_names: str = ""
    #: If set, requests queue for so many workers, which also serve those whose client has given up.
    workers: int = 0
    #: It rejects a request that would wait for longer in the queue.
    sheds_after_s: float = math.inf
    #: It rejects the requests beyond so many in each window of `limit_window_s`.
    limit: float = math.inf
    limit_window_s: float = 1
    #: Where a successful POST leads.
    leads_to: str = ""
    #: It holds a POLL until there is news, which comes at random with a mean interval, or for at most `poll_s`.
    poll_s: float = 0
    news_s: float = math.inf
    #: What an EXPORT takes beyond the service time.
    export_s: float = 0
    #: The gap between the events of a STREAM, and their number. It fills longer gaps with heartbeats, if it has any.
    event_s: float = 1
    events: float = math.inf
    has_heartbeats: bool = False
    #: Each stored WRITE makes every later READ so much slower.
    grows_s: float = 0
    #: From then on it rightly rejects the users' tokens, which they never renew.
    tokens_expire_s: float = math.inf


class Follower(NamedTuple):
    """A worker that does one JOB for each acknowledged WRITE, in order, and the ledger that follows its results."""

    takes_s: float = 0.05
    #: A result can be read so long after its job, or only at the next multiple of `batch_s`.
    lag_s: float = 0
    batch_s: float = 0
    #: The ledger's `within`.
    within_s: float = 15
    #: Reads of the results fail while it is further behind than this.
    unreadable_after_s: float = math.inf


class Effect(StrEnum):
    #: The process is gone, with its connections and its queue.
    REFUSE = auto()
    FAIL = auto()
    #: No reply until the harm ends.
    HOLD = auto()
    SLOW = auto()
    #: To the login page.
    REDIRECT = auto()
    #: No pushes.
    MUTE = auto()


class Harm(NamedTuple):
    """What the server does wrong in one period."""

    effect: Effect
    begin_s: float
    end_s: float = math.inf
    #: It meets this share of the requests at random, or each so-manyth one.
    share: float = 1
    every: int = 1
    #: It meets only the names with this prefix, and only the first so many sessions.
    names: str = ""
    sessions: float = math.inf
    #: What SLOW adds to the service time.
    delay_s: float = 0
    #: If set, it comes in waves: the length of one, and that of the gap after it.
    waves_s: tuple[float, ...] = ()


class Fault(NamedTuple):
    at_s: float
    healed_s: float | None
    kind: str = "kill"
    #: If not, it has no record, and only the truth knows it: a spike in the stages, or somebody else's failover.
    is_injected: bool = True
    #: An injected spike multiplies the rates by this.
    factor: int = 1


class Scenario(NamedTuple):
    loads: tuple[Load, ...] = (Load(),)
    server: Server = Server()
    faults: tuple[Fault, ...] = ()
    harms: tuple[Harm, ...] = ()
    #: The periods in which the generator does not run.
    stalls: tuple[tuple[float, float], ...] = ()
    #: Without one, the product ends the load.
    run_time_s: float = 0
    within_s: float = 10
    warm_up_s: float = 0
    #: Such as "recovery<5s".
    limits: tuple[str, ...] = ()
    tolerate: tuple[str, ...] = ()
    #: False for the records of release 0.2.0.
    has_bursts: bool = True
    seed: int = 0
    #: For so long after the end of the load, a running task may go on.
    stop_timeout_s: float = 0
    follower: Follower | None = None
    #: For the truth, no shorter delay is plainly a harm.
    plain_delay_s: float = 2.0

    @property
    def injected(self) -> tuple[Fault, ...]:
        return tuple(fault for fault in self.faults if fault.is_injected)

    @property
    def is_announced(self) -> bool:
        """Whether the judge can know of a fault or a spike."""
        return any(fault.is_injected or fault.kind == SPIKE for fault in self.faults)

    @property
    def deadline_s(self) -> float:
        """That of the last fault."""
        return max(fault.healed_s or fault.at_s for fault in self.faults) + self.within_s


def to_plain(value: Any) -> Any:
    """Return JSON data, without the fields that have their defaults."""
    if hasattr(value, "_asdict"):
        defaults = value._field_defaults
        return {name: to_plain(item) for name, item in value._asdict().items() if item != defaults.get(name, ...)}
    return list(map(to_plain, value)) if isinstance(value, tuple) else value


def from_plain(plain: Any, kind: Any = Scenario) -> Any:
    kinds = {"loads": Load, "server": Server, "follower": Follower, "faults": Fault, "harms": Harm, "effect": Effect}
    if isinstance(plain, dict):
        return kind(**{name: from_plain(item, kinds.get(name)) for name, item in plain.items()})
    if isinstance(plain, list):
        return tuple(from_plain(item, kind) for item in plain)
    return kind(plain) if kind else plain
