"""What happens to the users of a route without a fault. An interruption like that shows nothing about a fault."""

import math
from collections import defaultdict
from collections.abc import Sequence
from functools import cached_property

from swarmproof.core.units import US_PER_S
from swarmproof.core.yielding import interruptible
from swarmproof.judge.outages.availability import HANGS_S
from swarmproof.judge.outages.baseline import BY_CHANCE
from swarmproof.judge.outages.detection import Impact
from swarmproof.judge.outages.request_timeline import STALL_FACTOR, Timeline
from swarmproof.judge.outages.subjects import Requests
from swarmproof.judge.outages.symptoms import HANG_FACTOR
from swarmproof.records.measurements.latency import OK
from swarmproof.records.service.interruptions import Activity, Interruption, InterruptionEnd, InterruptionKind
from swarmproof.records.service.rhythm import HISTORY
from swarmproof.records.service.routes import route_of


def ordinary_pause_s(
    lengths_s: Sequence[float], line: Timeline, periods: Sequence[tuple[int | None, int | None]]
) -> float:
    """Return the longest pause that is ordinary for a route whose pauses in these periods had these lengths."""
    if line.latency.evidence.intervals.issuperset(line.request_names):
        # A few pushes at random times can look regular to one user. Those of all users show how far apart they are.
        lengths_s = [*lengths_s, *(line.histogram(*period).percentile_us(90) / US_PER_S for period in periods)]
    return STALL_FACTOR * max(lengths_s, default=0.0)


def stray_shares(requests: Requests, impacts: Sequence[Impact]) -> dict[str, float]:
    """Return, by route, the share of all requests beside the faults that failed once in a row for their user."""
    first, calm_s, latency = impacts[0].first, impacts[-1].deadline_s, requests.latency
    total = sum(latency.outcomes(None, None, first)) + sum(latency.outcomes(None, int(calm_s)))
    shares: dict[str, float] = defaultdict(float)
    for row in interruptible(requests.interruptions):
        is_single = row.kind is InterruptionKind.FAILURE and row.failures == row.users
        # A user that hangs on all routes may time out only once on some, which is no sign of ordinary failures.
        is_after = row.noticed_s > calm_s and not _continues_an_outage(row, calm_s)
        if is_single and (row.noticed_s < first or is_after):
            shares[route_of(row.name)] += row.failures / max(total, 1)
    return shares


def _continues_an_outage(row: Interruption, calm_s: float) -> bool:
    """Whether its users have not been served since an interruption before the last deadline, `calm_s`."""
    return row.previous_s is not None and (row.served_s or 0) < row.previous_s <= calm_s


def waits_again(row: Interruption, impact: Impact) -> bool:
    """Whether it is a wait of users that were last served before the deadline, and then failed after the heal."""
    served_s = row.served_s or math.inf
    has_failed_since = (row.previous_s or 0) > max(served_s, impact.healed_s)
    return row.kind is InterruptionKind.WAIT and served_s < impact.deadline_s and has_failed_since


class Background:
    """The `rows` have one class, kind, route and destination. `names` are the request names of that route.

    `stray_share` is the sum of the `stray_shares` of the other routes.
    """

    def __init__(
        self,
        rows: Sequence[Interruption],
        names: Sequence[str],
        requests: Requests,
        impacts: Sequence[Impact],
        stray_share: float,
    ) -> None:
        self._stray_share = stray_share if rows[0].kind is InterruptionKind.FAILURE else 0.0
        self._rows, self._names, self._requests = rows, names, requests
        self._first, self._calm_s = impacts[0], impacts[-1].deadline_s
        self._line = Timeline(requests.latency, names)
        self._before = [row for row in rows if requests.warm_s <= row.noticed_s < self._first.begin_s]
        # A short baseline misses what is rare. Interruptions that come and go after the last deadline show it too.
        ended = (row for row in rows if row.first_s > self._calm_s and row.ending is InterruptionEnd.SERVED)
        self._after = [
            row for row in ended if not (_continues_an_outage(row, self._calm_s) or waits_again(row, impacts[-1]))
        ]

    @property
    def is_clean(self) -> bool:
        """Whether such interruptions occur only around faults."""
        return not (self._before or self._after)

    @cached_property
    def had_worked(self) -> bool:
        """Whether the route worked for all who tried it. That stands in for the history of a user who had not."""
        is_broken = any(row.ending is not InterruptionEnd.SERVED and not row.was_regular for row in self._before)
        return self._line.outcomes(None, self._first.first)[OK] > 0 and not is_broken

    def was_expected(self, row: Interruption) -> bool:
        """Whether its users could expect the route to work."""
        return row.was_regular or self.had_worked

    def is_quick_after(self, row: Interruption) -> bool:
        """Whether the later replies show that a wait was unusual, for a route that nobody used before the faults."""
        later = self._line.histogram(int(row.end_s + HANGS_S) + 1, None)
        return later.total >= HISTORY and row.last_s - row.first_s >= HANG_FACTOR * max(
            later.max_us / US_PER_S, HANGS_S
        )

    def is_chance(self, in_a_row: float, users: int, luck: float = BY_CHANCE) -> bool:
        """Whether one of so many users may meet so many ordinary failures or redirects in a row."""
        return math.pow(self._share, in_a_row) * users >= luck

    @cached_property
    def _share(self) -> float:
        sample, stop = self._rows[0], self._first.first
        ok, failed, unknown, _ = self._line.outcomes(int(self._requests.warm_s), stop)
        earlier = failed + unknown
        if sample.kind is InterruptionKind.REDIRECT:
            seconds = self._requests.latency.evidence.redirects.seconds.get((route_of(sample.name), sample.destination))
            earlier = sum(count for at_s, count in (seconds or {}).items() if int(self._requests.warm_s) <= at_s < stop)
        later = sum(row.failures for row in self._after)
        total = ok + failed + unknown + sum(self._line.outcomes(int(self._calm_s))[:3]) * bool(later)
        # A rare route may fail as often as the others do, and yet have no failure among its few requests.
        unseen = min(self._stray_share, 1 / (total + 1))
        return min(max((earlier + later) / max(total, 1), unseen), 1.0)

    @cached_property
    def last_served_s(self) -> int:
        """The last second in which the route served any user."""
        return max((at_s for at_s, counts in self._line.seconds.items() if counts.ok), default=0)

    def is_ordinary_pause(self, length_s: float) -> bool:
        """Whether users also go without a reply or push for about this long when there is no fault."""
        return length_s <= self._ordinary_s

    @cached_property
    def _ordinary_s(self) -> float:
        ended = (row for row in self._before if row.ending is InterruptionEnd.SERVED)
        lengths_s = [min(row.last_s, self._first.begin_s) - row.first_s for row in ended]
        lengths_s += [row.last_s - row.first_s for row in self._after]
        if self._rows[0].kind is not InterruptionKind.WAIT:
            return ordinary_pause_s(lengths_s, self._line, [(None, self._first.first), (int(self._calm_s), None)])
        line = self._requests.timeline(self._names, usual_until=self._first.first)
        lengths_s.append(line.usual_times(None, self._first.first).percentile_us(99) / US_PER_S)
        return max([ordinary_pause_s(lengths_s, line, ()), *line.polls_s.values()])

    @cached_property
    def was_pending(self) -> bool:
        """Whether requests had long been waiting when the first fault began, as those of a long poll do."""
        begin_s = self._first.begin_s
        bursts = (burst for name in self._names for burst in self._requests.latency.bursts(name))
        return any(burst.first_sent_s + HANGS_S < begin_s < burst.last_ended_s for burst in bursts)

    @cached_property
    def runs_dry(self) -> bool:
        """Whether it ceased for good about as often without a fault, as a finite feed or one-time work does."""
        begin_s = self._first.begin_s
        unended = [row for row in self._rows if row.ending is not InterruptionEnd.SERVED]
        others = sum(
            row.users
            for row in unended
            if row.noticed_s < begin_s or (row.activity is Activity.IDLE and row.first_s > self._calm_s)
        )
        return 0 < sum(row.users for row in unended) - others <= STALL_FACTOR * others
