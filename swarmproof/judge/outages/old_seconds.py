"""Bursts of requests for the runs of releases up to 0.2.0, which recorded only histograms by the second."""

from collections.abc import Iterator
from typing import Final, NamedTuple

import numpy as np

from swarmproof.core.units import NS_PER_US, US_PER_S
from swarmproof.judge.outages.history import Ints, UserHistory
from swarmproof.records.measurements.bursts import WAIT_NS, Burst, Bursts, Ending, from_bytes, to_bytes
from swarmproof.records.measurements.histogram import lowest_equivalent_us
from swarmproof.records.measurements.latency import OK, RESPONSE, SERVICE, LatencyStore

#: Requests are put in the middle of their second, so their times can be wrong by this much.
BLUR_S: Final = 0.5
#: Puts the successes of a second on those sides of its failures on which the next second has successes too.
_NUDGE_S: Final = 1e-5


def bursts_of(latency: LatencyStore, name: str, history: UserHistory | None) -> Iterator[Burst]:
    """Yield the bursts of one name. A history that covers the name supplies exact times."""
    end_s = latency.span().end_s
    seconds = {at_s: (longest_us, outcomes) for at_s, longest_us, outcomes in latency.counts_by_second(name)}
    good = {at_s for at_s, (_, outcomes) in seconds.items() if outcomes[OK] > 0}
    has_untimed = latency.untimed(name) > 0
    for at_s, (longest_us, (ok, failed, unknown, _)) in seconds.items():
        abandoned = latency.abandoned_in(name, at_s)
        untimed = latency.untimed(name, at_s, at_s + 1) if has_untimed else 0
        middle_s, slower = at_s + BLUR_S, 0
        good_s = [middle_s + side * _NUDGE_S for side in (-1, 1) if at_s + side in good] or [middle_s - _NUDGE_S]
        if history is None and ok and not (failed or unknown or untimed) and longest_us * NS_PER_US < WAIT_NS:
            edges_s = good_s[0], good_s[:ok][-1]
            yield Burst(Ending.SUCCEEDED, ok, *edges_s, *edges_s)  # most seconds; what follows costs ten times as much
            continue
        # Histograms do not say which requests were the slow ones. They are taken to be in this order.
        for ending, count, ended_s in (
            (Ending.ABANDONED, abandoned, [latency.stopped_s(at_s, end_s)]),
            (Ending.FAILED, failed + unknown - abandoned, [middle_s]),
            (Ending.SUCCEEDED, ok - untimed, good_s),
            (Ending.UNTIMED, untimed, good_s),
        ):
            if count <= 0:
                continue
            took_ns = np.zeros(count, np.int64)
            if longest_us * NS_PER_US >= WAIT_NS:
                times = latency.histogram(name, SERVICE if ending is Ending.FAILED else RESPONSE, at_s, at_s + 1)
                took_us = np.repeat(lowest_equivalent_us(times.indices), times.counts)[::-1][slower : slower + count]
                took_ns[: len(took_us)] = took_us * NS_PER_US
            slower += count
            yield from _Group(name, at_s, ending, took_ns, ended_s).bursts(history)


class _Group(NamedTuple):
    """The requests of one name that ended alike in one second."""

    name: str
    at_s: int
    ending: Ending
    took_ns: Ints
    #: The moments over which they are spread.
    ended_s: list[float]

    def bursts(self, history: UserHistory | None) -> Iterator[Burst]:
        took_ns, count = self.took_ns, len(self.took_ns)
        ended_ns = np.resize([round(moment_s * US_PER_S) * NS_PER_US for moment_s in self.ended_s], count)
        if history is not None and self.ending in (Ending.SUCCEEDED, Ending.FAILED):
            exact = history.ended_in(self.name, self.at_s, is_ok=self.ending is Ending.SUCCEEDED)
            took_ns, ended_ns = exact if len(exact[0]) else (took_ns, ended_ns)
        bursts = Bursts()
        bursts.add_many(self.ending, took_ns, ended_ns)
        for burst in from_bytes(to_bytes(bursts.pack(self.at_s), self.at_s)):  # a history mixes several names
            yield burst._replace(requests=burst.requests * count / len(ended_ns))
