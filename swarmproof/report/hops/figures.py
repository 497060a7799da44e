"""The figures of hops and services in periods of a run, and the comparison that the map shows."""

from collections.abc import Container, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from swarmproof.core.units import NS_PER_S
from swarmproof.records.hops import Hop, HopFigures, HopRecord, HopRow, joined
from swarmproof.records.run.traffic import LOAD, UNIDENTIFIED

#: Monotonic nanoseconds, from and until.
Period = tuple[int, int]

#: The end of the load is so many seconds.
END_S: Final = 5
#: A baseline is at most so long, so that it leaves out the ramp of a longer run.
BASELINE_S: Final = 10
#: Changes that are this share of the largest count as equal to it.
_AS_LARGE: Final = 0.9
#: A caller's rate is known if calls of unknown origin can change it by at most this share.
_DOUBTFUL: Final = 0.2


def rows_in(rows: Iterable[HopRow], periods: Sequence[Period]) -> list[HopRow]:
    """Return the rows that lie mostly within the periods."""
    return [row for row in rows if any(begin <= (row.begin_ns + row.end_ns) // 2 < end for begin, end in periods)]


def confirmed(rows: Iterable[HopRow], unconfirmed: Sequence[Period]) -> list[HopRow]:
    """Leave out the rows that end between a fault's request and its confirmation: it may have been in force."""
    return [row for row in rows if not any(begin < row.end_ns <= end for begin, end in unconfirmed)]


def end_of(rows: Sequence[HopRow], load: Period) -> list[HopRow]:
    """Return the last rows before the users were stopped."""
    return last_seconds([row for row in rows if load[0] < row.end_ns <= load[1]], END_S)


def before(rows: Sequence[HopRow], load: Period, until_ns: int) -> list[HopRow]:
    """Return the baseline of what began then."""
    return last_seconds([row for row in rows if load[0] <= row.begin_ns and row.end_ns <= until_ns], BASELINE_S)


def last_seconds(rows: Sequence[HopRow], length_s: float) -> list[HopRow]:
    return [row for row in rows if row.end_ns > rows[-1].end_ns - length_s * NS_PER_S]


class HopMeans:
    """The means of some rows; all 0 without any."""

    def __init__(self, rows: Sequence[HopRow]) -> None:
        self.rows = rows
        whole = joined(rows) if rows else HopRow(0, 0)
        self.hops, self.stores, self.is_thinned = whole.hops, whole.stores, whole.is_thinned
        self.length_s = sum(row.length_s for row in rows)

    def __getitem__(self, hop: Hop) -> HopFigures:
        return self.hops.get(hop) or HopFigures()

    def into(self, service: str) -> HopFigures:
        return total(figures for hop, figures in self.hops.items() if hop.callee == service)

    def out_of(self, caller: str) -> HopFigures:
        return total(figures for hop, figures in self.hops.items() if hop.caller == caller)

    def knows_rate(self, hop: Hop) -> bool:
        """Whether the calls whose connections closed before their owner was seen leave its rate beyond doubt."""
        others = [figures for one, figures in self.hops.items() if one.callee == hop.callee and one != hop]
        unknown = self[Hop(UNIDENTIFIED, hop.callee)].calls_per_s + self.into(hop.callee).inferred_per_s
        return not any(figures.calls_per_s for figures in others) or unknown <= _DOUBTFUL * self[hop].calls_per_s

    def may_be_multiplexed(self, hop: Hop, stores: Container[str]) -> bool:
        """Whether its connections do not alternate between call and reply, and the caller has more calls than them.

        Calls that wait on the caller's other hops do not count. Messages of varying size are out of step too.
        The `stores` with an `activity` take one call at a time.
        """
        figures = self[hop]
        if hop.callee in stores or 2 * figures.irregular <= figures.busy:
            return False
        incoming, elsewhere = self.into(hop.caller), self.out_of(hop.caller).unanswered - figures.unanswered
        return hop.caller == LOAD or incoming.unanswered - incoming.unread - elsewhere > 1.5 * figures.connections


def total(parts: Iterable[HopFigures]) -> HopFigures:
    found = HopFigures()
    for figures in parts:
        found.add(figures)
    return found


def is_one_or_more(mean: float) -> bool:
    """Whether a mean of calls may be quoted as a whole number."""
    return round(mean, 1) >= 1


def is_large_change(old: float, new: float) -> bool:
    """Whether a figure has doubled or halved, by at least two."""
    return max(new, old) >= max(2 * min(new, old), min(new, old) + 2)


class HopChange(NamedTuple):
    hop: Hop
    #: A field of `HopFigures`.
    figure: str
    #: The period in which it differs from before, and by how much.
    means: HopMeans
    size: float


def _furthest(changes: Sequence[HopChange]) -> HopChange:
    """Return the first, or an equal one further on: a call that waits at a service waits at its callers too."""
    way = [changes[0]]
    for last in way:
        onward = (one for one in changes if one.hop.caller == last.hop.callee and one not in way)
        if (change := next(onward, None)) and change.size >= _AS_LARGE * changes[0].size:
            way.append(change)
    return way[-1]


@dataclass(frozen=True)
class HopComparison:
    """Each hop before the faults, during them and at the end. A period that the run lacks has no rows.

    Without a fault, `before` is the beginning of the load, and `during` all of it.
    """

    hops: Sequence[Hop]
    before: HopMeans
    during: HopMeans
    end: HopMeans
    whole: HopMeans
    has_faults: bool

    @classmethod
    def of(
        cls, record: HopRecord, load: Period, faults: Sequence[Period], unconfirmed: Sequence[Period] = ()
    ) -> HopComparison:
        rows = confirmed(record.rows, unconfirmed)
        first_ns = min(
            (begin for begin, _ in faults), default=load[0] + min(END_S * NS_PER_S, (load[1] - load[0]) // 3)
        )
        whole = HopMeans(rows_in(rows, [load]))
        return cls(
            sorted(whole.hops, key=lambda hop: (hop.caller != LOAD, hop)),
            HopMeans(before(rows, load, first_ns)),
            HopMeans(rows_in(whole.rows, faults)) if faults else whole,
            HopMeans(end_of(rows, load)),
            whole,
            bool(faults),
        )

    def is_multiplexed(self, hop: Hop, means: HopMeans) -> bool:
        """Whether sockets cannot count its calls in that period."""
        return any(one.may_be_multiplexed(hop, self.whole.stores) for one in (means, self.whole))

    def can_compare_rates(self, hop: Hop, means: HopMeans) -> bool:
        return self.before.knows_rate(hop) and means.knows_rate(hop)

    @property
    def largest_change(self) -> HopChange | None:
        """The largest rise of unanswered calls, or else the largest change of calls or connections."""
        for name in ("unanswered", "calls_per_s", "connections") if self.before.rows else ():
            if changes := [change for hop in self.hops for change in self._changes(hop, name)]:
                return _furthest(sorted(changes, key=lambda change: -change.size))
        return None

    def _changes(self, hop: Hop, name: str) -> Iterator[HopChange]:
        old = getattr(self.before[hop], name)
        for means in (self.end, self.during):
            new = getattr(means[hop], name)
            is_known = name == "connections" or not self.is_multiplexed(hop, means)
            is_known = is_known and (name != "calls_per_s" or self.can_compare_rates(hop, means))
            if means.rows and is_known and (new > old or name != "unanswered") and is_large_change(old, new):
                yield HopChange(hop, name, means, abs(new - old))
