"""Exact moments of an outage, where the users' operations are recorded one by one."""

from collections.abc import Collection
from typing import Final

import numpy as np
import numpy.typing as npt

from swarmproof.outages.phases import NS_PER_S, Ints
from swarmproof.outages.timeline import STALLED_US
from swarmproof.records.faults import FaultRecord

#: No success for this long is a gap. Replies that were sent before a fault arrive within the same time.
GAP_NS: Final = NS_PER_S // 10

Bools = npt.NDArray[np.bool_]


class Exact:
    """Columns over the users' operations. `types`: their request types, such as "kv" and "queue"."""

    def __init__(self, types: Collection[str], call: Ints, ret: Ints, is_ok: Bools, is_write: Bools) -> None:
        self._types = types
        self._successes = np.sort(ret[is_ok])
        self._acknowledged = np.sort(ret[is_ok & is_write])
        self._failures = np.sort(call[~is_ok])

    def covers(self, name: str) -> bool:
        return name.partition(" ")[0] in self._types

    def first_write_ns(self, fault: FaultRecord) -> int | None:
        """The end of the longest gap between acknowledged writes that began while the fault was being injected."""
        exited_ns = fault.requested_ns + int((fault.figures.get("exit_s") or 0) * NS_PER_S)
        return self.writes_resumed_ns(fault.requested_ns, max(fault.effect_ns or 0, exited_ns) + GAP_NS)

    def writes_resumed_ns(self, begin_ns: int, end_ns: int) -> int | None:
        """The end of the longest gap between acknowledged writes that began in this period."""
        begin, end = np.searchsorted(self._acknowledged, (begin_ns, end_ns))
        if end == len(self._acknowledged):
            return None
        times = self._acknowledged[begin : end + 1]
        return int(times[np.diff(times, prepend=begin_ns).argmax()])

    def successes_s(self, name: str, begin_s: float, end_s: float) -> list[float]:
        """The successes that show `name` to work: only writes, unless it is a read or nothing is ever written."""
        reads = name.partition(" ")[2] in ("get", "read") or not len(self._acknowledged)
        column = self._successes if reads else self._acknowledged
        return [at_ns / NS_PER_S for at_ns in _within(column, int(begin_s * NS_PER_S), int(end_s * NS_PER_S)).tolist()]

    def failing_s(self, name: str, begin_s: float, end_s: float, luck: float) -> list[tuple[float, float]]:
        """The series of failures in this period, each extended to the successes on either side.

        A series ends at a run of successes that lasts as long as a stall and is less likely than `luck`.
        """
        failed = _within(self._failures, int(begin_s * NS_PER_S), int(end_s * NS_PER_S)) / NS_PER_S
        if not len(failed):
            return [(begin_s, end_s)]
        good = np.array([begin_s, *self.successes_s(name, begin_s, end_s), end_s])
        following = np.searchsorted(good, failed).clip(1, len(good) - 1)
        between = np.diff(following)
        success_share = between.sum() / (between.sum() + len(failed))
        breaks = np.flatnonzero((success_share**between < luck) & (np.diff(failed) >= STALLED_US / 1e6))
        return [(float(good[part[0] - 1]), float(good[part[-1]])) for part in np.split(following, breaks + 1)]

    def end_of_trouble_ns(self, begin_ns: int, end_ns: int, *, failures: bool) -> int:
        """The last moment in this period at which a gap ended or, with `failures`, a failing operation was sent."""
        moments = [begin_ns, *_within(self._failures, begin_ns, end_ns)[-1:]] if failures else [begin_ns]
        for column in (self._successes, self._acknowledged):
            times = _within(column, begin_ns, end_ns)
            gaps = np.diff(times, prepend=begin_ns)
            # The longest gap is the outage. Short ones after it occur by chance at low rates.
            moments += [*times[gaps >= min(gaps.max(initial=GAP_NS), STALLED_US * 1000)][-1:]]
        return int(max(moments))


def _within(times: Ints, begin_ns: int, end_ns: int) -> Ints:
    begin, end = np.searchsorted(times, (begin_ns, end_ns))
    return times[begin:end]
