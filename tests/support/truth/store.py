"""A store that misbehaves on demand and logs what it really did. It has no sockets and no clock.

Each key holds a list of values. Clients read it as a list, a set, a sum or, by its last value, a register. A request is
a list of steps [verb, key, value] and is atomic. The store is correct until its first outage ends (`resume`).
"""

from collections import defaultdict
from collections.abc import Callable
from typing import Any, NamedTuple

HEALTHY = "healthy"
LOSES = "loses"  # forgets its last writes, as after an asynchronous failover
DUPLICATES = "duplicates"  # applies the next writes twice, or grants a fencing token twice
STALE = "stale"  # serves the next reads from a snapshot, also to the client that wrote
LAGS = "lags"  # node 2 is behind by LAG_NS, and loses nothing
HANGS = "hangs"
FAILS_WRITES = "fails-writes"
NEVER_RECOVERS = "never-recovers"
UNAVAILABLE = (HANGS, FAILS_WRITES, NEVER_RECOVERS)
BEHAVIOURS = (HEALTHY, LOSES, DUPLICATES, STALE, LAGS, *UNAVAILABLE)

OK, REFUSED, HUNG = "ok", "refused", "hung"

FORGOTTEN_REQUESTS = 17
DUPLICATED_REQUESTS = 11
STALE_NS = 1_500_000_000
LAG_NS = 2_000_000_000
LEASE_NS = 200_000_000


class Write(NamedTuple):
    request: int
    step: int
    at_ns: int
    value: Any


class Store:
    def __init__(self, behaviour: str, log: Callable[[dict[str, Any]], object]) -> None:
        assert behaviour in BEHAVIOURS, behaviour
        self._planned, self._behaviour = behaviour, HEALTHY
        self._log = log
        self._data: dict[str, list[Write]] = defaultdict(list)
        self._leases: dict[str, tuple[int, int]] = {}
        self._fences: dict[str, int] = defaultdict(int)
        self._requests = self._duplicated = self._resumed_ns = 0
        self._is_down = False

    def interrupt(self, now_ns: int) -> None:
        """The outage begins: every request is refused."""
        self._is_down = True
        self._log({"event": "interrupt", "at_ns": now_ns})

    def resume(self, now_ns: int) -> None:
        """The outage ends and the misbehaviour begins."""
        if self._resumed_ns:
            return
        self._is_down, self._behaviour, self._resumed_ns = False, self._planned, now_ns
        forgotten = []
        if self._behaviour == LOSES:
            last = sorted({write.request for writes in self._data.values() for write in writes})[-FORGOTTEN_REQUESTS:]
            for writes in self._data.values():
                forgotten += [[write.request, write.step] for write in writes if write.request in last]
                writes[:] = [write for write in writes if write.request not in last]
        self._log({"event": "resume", "at_ns": now_ns, "forgotten": forgotten})

    def repair(self, now_ns: int) -> None:
        """Serve requests again."""
        if self._behaviour in UNAVAILABLE:
            self._behaviour = HEALTHY
        self._log({"event": "repair", "at_ns": now_ns})

    def handle(self, now_ns: int, client: int, node: int, name: str, steps: list[list[Any]]) -> tuple[str, list[Any]]:
        """The outcome, and a result for each step. `name` is only for the log."""
        self._requests += 1
        only_reads = all(verb == "r" for verb, _, _ in steps)
        entry = {"event": "request", "id": self._requests, "at_ns": now_ns, "client": client, "node": node}
        entry |= {"name": name, "steps": steps, "outcome": self._outcome(only_reads), "missed": [], "twice": False}
        results = []
        if entry["outcome"] == OK and only_reads:
            horizon_ns = self._horizon_ns(now_ns, node)
            for _, key, _ in steps:
                results.append([write.value for write in self._data[key] if write.at_ns <= horizon_ns])
                entry["missed"] += [write.request for write in self._data[key] if write.at_ns > horizon_ns]
        elif entry["outcome"] == OK:
            entry["twice"] = self._behaviour == DUPLICATES and self._duplicated < DUPLICATED_REQUESTS
            self._duplicated += entry["twice"]
            for place, (verb, key, value) in enumerate(steps):
                results.append(self._apply(verb, key, Write(self._requests, place, now_ns, value), entry["twice"]))
        self._log({**entry, "results": results})
        return entry["outcome"], results

    def _outcome(self, only_reads: bool) -> str:
        if self._is_down or self._behaviour == NEVER_RECOVERS or (self._behaviour == FAILS_WRITES and not only_reads):
            return REFUSED
        return HUNG if self._behaviour == HANGS else OK

    def _horizon_ns(self, now_ns: int, node: int) -> int:
        if self._behaviour == STALE and now_ns < self._resumed_ns + STALE_NS:
            return self._resumed_ns
        if self._behaviour == LAGS and node == 2:
            return max(self._resumed_ns, now_ns - LAG_NS)
        return now_ns

    def _apply(self, verb: str, key: str, write: Write, twice: bool) -> Any:
        writes = self._data[key]
        match verb:
            case "r":
                return [one.value for one in writes]
            case "append" | "w":
                writes += [write] * (2 if twice else 1)
            case "take":
                return writes.pop(0).value if writes else None
            case "acquire":
                if self._leases.get(key, (0, 0))[1] > write.at_ns:
                    return None
                if not (twice and writes):
                    writes.append(write)
                self._leases[key] = len(writes), write.at_ns + LEASE_NS
                return len(writes)
            case "release":
                if self._leases.get(key, (0, 0))[0] == write.value:
                    del self._leases[key]
            case "fence":
                self._fences[key] = max(self._fences[key], write.value)
                return self._fences[key] == write.value
            case _:
                raise ValueError(f"unknown verb {verb!r}")
        return None
