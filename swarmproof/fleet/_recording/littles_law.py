"""Checks closed-loop load against Little's law, users = rate x (response time + think time), while users are constant.

A shortfall is time lost in the generator: stock Locust with 1000 busy users shows 3 ms where the law gives 30.
"""

from typing import Any, Final

import numpy as np

from swarmproof.own_options import own_option
from swarmproof.records.histogram import Histogram
from swarmproof.records.recorder import recorder
from swarmproof.report.generator import cross_check

#: Responses and think times fill the users' time up to this, and to what may be cut off at both ends.
WITHIN: Final = 0.02

#: Requests for each user below which too much of the time is such ends.
LEAST_CYCLES: Final = 50

_CONNECT: Final = " connect"  # part of the request that it was made for
_RESPONSE: Final = 1
_US_PER_NS: Final = 1e-3


class LittlesLaw:
    """One process's seconds, or those of all of them. All sums in microseconds; a lane is a place for one request."""

    def __init__(self) -> None:
        self.start()

    def start(self) -> None:
        #: Lane time, response time, think time, observed time, and the number of requests.
        self._sums = np.zeros(5)
        self._users = 0
        self._since_ns = 0
        self._think_ns = 0
        self._processes = {""}
        self._gathered = (0, 0)
        self._waited = (0, 0)

    def gather(self, delta: dict[str, Any]) -> None:
        """What the recorder has given away since the last time."""
        count, response_us = self._gathered
        for operation, seconds in delta["operations"].items():
            if not operation.endswith(_CONNECT) and operation not in recorder.unasked:
                for (ok, failed, unknown, _), response, _service in seconds.values():
                    count += ok + failed + unknown
                    response_us += response[4]  # the sum of a packed histogram
        self._gathered = count, response_us
        waits = [waited for seconds in delta.get("waits", {}).values() for waited, _service in seconds.values()]
        count, waited_us = self._waited
        count += sum(Histogram.unpack(waited).total for waited in waits)
        self._waited = count, waited_us + sum(waited[4] for waited in waits)

    def look(self, users: int, lanes: int, think_ns: int, now_ns: int) -> None:
        """Once a second, after `gather`. `think_ns`: since the run began. Without users since they were told to stop,
        which is then `now_ns`."""
        if users and users == self._users:
            spent_us = (now_ns - self._since_ns) * _US_PER_NS
            count, response_us = self._gathered
            self._sums += lanes * spent_us, response_us, (think_ns - self._think_ns) * _US_PER_NS, spent_us, count
        # Requests that were still unanswered when their users were stopped: they filled the seconds before this one.
        waiting, waited_us = self._waited
        self._sums[_RESPONSE] += max(0.0, waited_us - waiting * (now_ns - self._since_ns) * _US_PER_NS)
        self._gathered = self._waited = (0, 0)
        self._users, self._think_ns = users, think_ns
        if users:
            self._since_ns = now_ns

    def take(self) -> list[float]:
        """What was added up since the last `take`, for the master."""
        taken, self._sums = self._sums, np.zeros(5)
        return list(taken.tolist())

    def add(self, process: str, taken: list[float]) -> None:
        """What another process took. Errors: ValueError, TypeError when it is not that."""
        self._sums += np.reshape([float(number) for number in taken], 5)
        self._processes = (self._processes | {process}) - {""}

    def facts(self) -> dict[str, Any]:
        """{"little": ...} for run.json, {} when there was nothing to look at."""
        lanes_us, response_us, think_us, watched_us, count = self._sums.tolist()
        if not count or not lanes_us:
            return {}
        seconds = watched_us / 1e6 / len(self._processes)
        lanes = lanes_us / 1e6 / seconds
        rate = count / seconds
        response_ms, think_ms = (total / count / 1e3 for total in (response_us, think_us))
        found = rate * (response_ms + think_ms) / 1e3
        cycles = count / lanes
        # Half a request of each user is cut off at either end on average, and they need not be equally long.
        holds = abs(found / lanes - 1) <= WITHIN + 1 / cycles if cycles >= LEAST_CYCLES else None
        little = {
            "holds": holds,
            "lanes": round(lanes, 3),
            "found": round(found, 3),
            "rate": round(rate, 3),
            "response_ms": round(response_ms, 6),
            "think_ms": round(think_ms, 6),
            "seconds": round(seconds, 3),
        }
        return {"little": {**little, "text": cross_check(little)}}


def applies(environment: Any, rate: str) -> bool:
    """In closed load (`rate` is ""), and where all users are those whose every request is recorded."""
    return not rate and all(hasattr(user_class, "client_class") for user_class in environment.user_classes)


def lanes_of(environment: Any, users: int) -> int:
    return users * int(own_option(environment.parsed_options, "depth", 1) or 1)
