"""Checks closed-loop load against Little's law, users = rate x (response time + think time), while users are constant.

A shortfall is time lost in the generator: stock Locust with 1000 busy users shows 3 ms where the law gives 30.
"""

from typing import TYPE_CHECKING, Any, Final

from swarmproof.core.units import NS_PER_US
from swarmproof.load.options.own import own_option
from swarmproof.load.options.profiles import profile_of
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.measurements.histogram import Histogram
from swarmproof.records.measurements.roles import Role
from swarmproof.records.run.load_info import CrossCheck, LoadInfo
lazy from swarmproof.judge.checks.delivery.cross_check import cross_check_text

if TYPE_CHECKING:
    from locust.env import Environment

#: The relative tolerance. An allowance for requests cut off at the start and the end is added to it.
WITHIN: Final = 0.02

#: With fewer requests per lane, the cut-off requests matter too much and the check is undecided.
LEAST_CYCLES: Final = 50

_RESPONSE: Final = 1


class LittlesLaw:
    """Sums the terms of Little's law, in microseconds, for one process or, with `add`, for all workers.

    A lane holds one request in flight; a user has `--depth` lanes.
    """

    def __init__(self) -> None:
        self.start()

    def start(self) -> None:
        #: Lane time, response time, think time, observed time, and the number of requests.
        self._sums = [0.0] * 5
        self._users = 0
        self._since_ns = 0
        self._think_ns = 0
        self._workers: set[str] = set()
        self._gathered = (0, 0)
        self._waited = (0, 0)

    def gather(self, delta: dict[str, Any]) -> None:
        """Count the requests and response times in a delta from the recorder."""
        count, response_us = self._gathered
        evidence = recorder.evidence
        for operation, seconds in delta["operations"].items():
            # Connecting is part of the request that needed it, and pushes fill no user's time.
            if evidence.role_of(operation) is Role.REQUEST and not evidence.is_connection_attempt(operation):
                for (ok, failed, unknown, _), response, _service in seconds.values():
                    count += ok + failed + unknown
                    response_us += response[4]  # the sum of a packed histogram
        self._gathered = count, response_us
        waits = [waited for seconds in delta.get("waits", {}).values() for waited, _service in seconds.values()]
        count, waited_us = self._waited
        count += sum(Histogram.unpack(waited).total for waited in waits)
        self._waited = count, waited_us + sum(waited[4] for waited in waits)

    def look(self, users: int, lanes: int, think_ns: int, now_ns: int) -> None:
        """Add the gathered requests to the sums if the number of users is unchanged. Call it once a second.

        `think_ns` is the total think time since the run began. Once the users have been told to stop, pass 0 for
        `users` and the time of the stop for `now_ns`.
        """
        if users and users == self._users and not recorder.has_background_calls:
            spent_us = (now_ns - self._since_ns) / NS_PER_US
            count, response_us = self._gathered
            self._add_sums([lanes * spent_us, response_us, (think_ns - self._think_ns) / NS_PER_US, spent_us, count])
        # Requests that were unanswered when their users stopped also occupied their lanes in earlier seconds.
        waiting, waited_us = self._waited
        self._sums[_RESPONSE] += max(0.0, waited_us - waiting * (now_ns - self._since_ns) / NS_PER_US)
        self._gathered = self._waited = (0, 0)
        self._users, self._think_ns = users, think_ns
        if users:
            self._since_ns = now_ns

    def take(self) -> list[float]:
        """Return and reset the sums, for a worker's report to the master."""
        taken, self._sums = self._sums, [0.0] * 5
        return taken

    def add(self, process: str, taken: list[float]) -> None:
        """Add a worker's result of `take`. Raises ValueError or TypeError if it is malformed."""
        self._add_sums(taken)
        self._workers.add(process)

    def _add_sums(self, sums: list[float]) -> None:
        self._sums = [total + more for total, more in zip(self._sums, sums, strict=True)]

    def facts(self) -> dict[str, Any]:
        """Return the `little` entry of run.json, or {} if no request ended while the users were constant."""
        lanes_us, response_us, think_us, watched_us, count = self._sums
        if not count or not lanes_us:
            return {}
        seconds = watched_us / 1e6 / max(1, len(self._workers))
        lanes = lanes_us / 1e6 / seconds
        rate = count / seconds
        response_ms, think_ms = (total / count / 1e3 for total in (response_us, think_us))
        found = rate * (response_ms + think_ms) / 1e3
        cycles = count / lanes
        # Half a request of each user is cut off at either end on average, and they need not be equally long.
        holds = abs(found / lanes - 1) <= WITHIN + 1 / cycles if cycles >= LEAST_CYCLES else None
        little = CrossCheck(
            holds=holds,
            lanes=round(lanes, 3),
            found=round(found, 3),
            rate=round(rate, 3),
            response_ms=round(response_ms, 6),
            think_ms=round(think_ms, 6),
            seconds=round(seconds, 3),
        )
        return LoadInfo(little=little | CrossCheck(text=cross_check_text(little))).to_json()


def applies(environment: Environment, rate: str) -> bool:
    """Whether the check applies: the load is closed-loop (`rate` is "") and all users have swarmproof's clients."""
    profile = profile_of(environment)
    is_plain = not (rate or profile.is_scheduled or profile.fresh_classes)  # no pace sees their waits between tasks
    return is_plain and all(hasattr(user_class, "client_class") for user_class in environment.user_classes)


def lanes_of(environment: Environment, users: int) -> int:
    """Return how many requests this many users can have in flight."""
    return users * int(own_option(environment.parsed_options, "depth", 1) or 1)
