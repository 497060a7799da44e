"""What really happened, from the store's log alone."""

from collections import Counter
from itertools import pairwise
from typing import Any

LOST = "an acknowledged write is gone"
DUPLICATED = "a write took effect twice"
STALE_READ = "a read missed an acknowledged write"
OWN_WRITE_MISSED = "a client missed its own write"
TOKEN_TWICE = "a fencing token was granted twice"


class Truth:
    """A write is a pair (request, step). Unnamed requests are health checks or final reads."""

    def __init__(self, log: list[dict[str, Any]], end_ns: int) -> None:
        self.end_ns = end_ns
        self.requests = [one for one in log if one.get("name") and one["at_ns"] <= end_ns]
        #: By name and outcome, also after `end_ns`: workers learn of the end later than their master.
        self.counts = Counter((one["name"], one["outcome"]) for one in log if one.get("name"))
        self._served = {one["id"]: one for one in log if one.get("outcome") == "ok"}
        resume = next((one for one in log if one["event"] == "resume"), {"at_ns": end_ns, "forgotten": []})
        self.resumed_ns = resume["at_ns"]
        self.writes = {
            (number, place): (verb, key)
            for number, request in self._served.items()
            for place, (verb, key, _) in enumerate(request["steps"])
            if verb in ("append", "w")
        }
        self.forgotten = {tuple(write) for write in resume["forgotten"]} & set(self.writes)
        self.lost = {write for write in self.forgotten if not self._was_overwritten(write)}
        #: Setting a register twice changes nothing.
        self.duplicated = {
            write for write, (verb, _) in self.writes.items() if verb == "append" and self._served[write[0]]["twice"]
        }

    def _was_overwritten(self, write: tuple[int, int]) -> bool:
        """A register's write would be gone anyway if the next one replaced it without reading it."""
        verb, key = self.writes[write]
        later = [one for one, what in self.writes.items() if what == (verb, key) and one > max(self.forgotten)]
        return verb == "w" and bool(later) and ["r", key, None] not in self._served[later[0][0]]["steps"]

    @property
    def anomalies(self) -> set[str]:
        missed = [(read, self._served[write]) for read in self.requests for write in read["missed"]]
        tokens = Counter(
            (one["steps"][0][1], one["results"][0])
            for one in self._served.values()
            if one["steps"][0][0] == "acquire" and one["results"][0]
        )
        found = {
            LOST: self.lost,
            DUPLICATED: self.duplicated,
            STALE_READ: missed,
            OWN_WRITE_MISSED: any(read["client"] == write["client"] for read, write in missed),
            TOKEN_TWICE: any(count > 1 for count in tokens.values()),
        }
        return {anomaly for anomaly, happened in found.items() if happened}

    @property
    def names(self) -> set[str]:
        return {one["name"] for one in self.requests}

    def times_ns(self, name: str, *outcomes: str) -> list[int]:
        return [one["at_ns"] for one in self.requests if one["name"] == name and one["outcome"] in outcomes]

    @property
    def unrecovered(self) -> set[str]:
        """Request names that were served once and failed after the outage. This store then fails them to the end."""
        return {name for name in self._after_the_outage("refused", "hung") if self.times_ns(name, "ok")}

    @property
    def recovered(self) -> set[str]:
        return self._after_the_outage("ok") - self.unrecovered

    def _after_the_outage(self, *outcomes: str) -> set[str]:
        return {one["name"] for one in self.requests if one["at_ns"] > self.resumed_ns and one["outcome"] in outcomes}

    def outage_s(self, name: str) -> float:
        """The longest time without a success; of a name that never recovered, the time since its first failure."""
        until_ns = self.times_ns(name, "refused", "hung")[0] if name in self.unrecovered else self.end_ns
        served = [at_ns for at_ns in self.times_ns(name, "ok") if at_ns < until_ns]
        return max(later - earlier for earlier, later in pairwise([*served, self.end_ns])) / 1e9
