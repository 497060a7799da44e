"""Keeps waits for rows out of the response times under a rate of requests, whose arrivals all its users share.

While some users wait for rows, the others must send all arrivals, and fall behind although the server is as quick as
ever. Their ordinary requests in that time therefore make no later one late, and the check `load` counts the backlog as
missing load. A request that is far slower than usual still does, because a free user would have met that stall too.
"""

from swarmproof.records.measurements.metric_store import HUNG_FACTOR


class RowShortage:
    """A clock that runs while any user of the rate waits for a row in this process."""

    def __init__(self) -> None:
        self.has_occurred = False
        self._waiting = self._since_ns = self._total_ns = 0

    def add_waiting(self, users: int, now_ns: int) -> None:
        self._total_ns, self._since_ns = self.read_ns(now_ns), now_ns
        self._waiting += users
        self.has_occurred = True

    def read_ns(self, now_ns: int) -> int:
        return self._total_ns + (now_ns - self._since_ns if self._waiting else 0)


class ExtraWork:
    """The time in which one lane sends for users that wait for rows."""

    __slots__ = ("_count", "_reading_ns", "_sent_ns", "_shortage", "_sum_ns")

    def __init__(self, shortage: RowShortage) -> None:
        self._shortage = shortage
        self._sent_ns = self._reading_ns = self._count = self._sum_ns = 0

    def next_request(self, now_ns: int, returned_ns: int) -> int:
        """Note that a request begins. Return the excused part of the previous one, which ended at `returned_ns`."""
        reading_ns, excused_ns = self._shortage.read_ns(now_ns), 0
        if 0 < self._sent_ns < returned_ns:
            took_ns, usual_ns = returned_ns - self._sent_ns, self._sum_ns // max(self._count, 1)
            excused_ns = min(took_ns, reading_ns - self._reading_ns, HUNG_FACTOR * usual_ns)
            self._count, self._sum_ns = self._count + 1, self._sum_ns + took_ns
        self._sent_ns, self._reading_ns = now_ns, reading_ns
        return excused_ns
