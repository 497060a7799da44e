"""``hops.jsonl``: for each second, the calls on each hop. A *hop* is all connections of one caller to one service.

The first line is a `ServiceLayout`, and each further one a `HopRow`. Services have the names of the plan's targets, or
else their address. Times are the supervisor's monotonic clock. Rows are only appended, until a long run has so many
that older ones are joined.
"""

import json
from collections import Counter, defaultdict
from collections.abc import Container, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass, field, fields, replace
from itertools import zip_longest
from pathlib import Path
from typing import Any, Final, NamedTuple

from swarmproof.core.units import NS_PER_S
from swarmproof.core.yielding import interruptible
from swarmproof.records.run.traffic import UNIDENTIFIED
from swarmproof.records.run_directory import RunDirectory, RunDirectoryError, write_atomically
from swarmproof.records.storage.formats import HOPS_FORMAT
from swarmproof.records.store_activity import StoreActivity

HOPS_JSONL: Final = HOPS_FORMAT.files

#: Unanswered calls are counted by age: below this, and then in classes that each reach twice as far.
FIRST_AGE_MS: Final = 25
AGE_CLASSES: Final = 13

#: At this many rows, older ones are joined until half as many are left. Their figures remain exact as means.
MAX_ROWS: Final = 2400
#: These are never joined: the first rows are the baseline of most faults, and the last ones show the end.
_FIRST_ROWS, _LAST_ROWS = 60, 300
#: A TLS handshake with its closing message takes at most so many segments of the caller.
HANDSHAKE_SEGMENTS: Final = 3


class Hop(NamedTuple):
    """`caller` may also be `LOAD` or `UNIDENTIFIED`."""

    caller: str
    callee: str


class HopInstances(NamedTuple):
    """The instances at the ends of a connection. "" stands for a service's only one, and for one that is not known."""

    caller: str = ""
    callee: str = ""


@dataclass(slots=True)
class HopFigures:
    """The means of one hop over a period. Figures of several hops add up, except for `oldest_s`."""

    #: Estimates from data segments.
    calls_per_s: float = 0.0
    replies_per_s: float = 0.0
    opened_per_s: float = 0.0
    #: The part of `calls_per_s` whose caller is inferred. It is not stored.
    inferred_per_s: float = 0.0
    #: Those that the caller has open.
    connections: float = 0.0
    #: Connections on which a call awaits its reply.
    unanswered: float = 0.0
    #: Those of them that the caller has closed, and those whose call the service has not read or accepted yet.
    gone: float = 0.0
    unread: float = 0.0
    unaccepted: float = 0.0
    #: The longest wait of an unanswered call in the period.
    oldest_s: float = 0.0
    #: Further connections through a Unix socket, which do not show whether they carry a call, and those of a proxy.
    unix_connections: float = 0.0
    proxied: float = 0.0
    #: All connections through a Unix socket. They are missing from the rates, and their waits are lower bounds.
    uncounted: float = 0.0
    #: Those of them that were already open at the previous reading.
    lasting: float = 0.0
    #: Connections that carried data between two readings, and those that did not alternate between call and reply.
    busy: float = 0.0
    irregular: float = 0.0
    #: `unanswered` by age; see `FIRST_AGE_MS`.
    ages: list[float] = field(default_factory=list)
    #: The parts of these figures for which an instance is known.
    by_instance: dict[HopInstances, HopFigures] = field(default_factory=dict)

    @property
    def all_connections(self) -> float:
        return self.connections + self.unix_connections

    def add(self, other: HopFigures, weight: float = 1.0) -> None:
        for name in _ADDITIVE:
            setattr(self, name, getattr(self, name) + weight * getattr(other, name))
        self.oldest_s = max(self.oldest_s, other.oldest_s)
        self.ages = [own + weight * added for own, added in zip_longest(self.ages, other.ages, fillvalue=0.0)]
        for instances, part in other.by_instance.items():
            self.add_part(instances, part, weight)

    def add_part(self, instances: HopInstances, part: HopFigures, weight: float = 1.0) -> None:
        """Add to `by_instance` only."""
        if instances not in self.by_instance:
            self.by_instance[instances] = HopFigures()
        self.by_instance[instances].add(part, weight)

    def add_unanswered(self, age_ms: int) -> None:
        number = age_class(age_ms)
        self.unanswered += 1
        self.oldest_s = max(self.oldest_s, age_ms / 1000)
        self.ages += [0.0] * (number + 1 - len(self.ages))
        self.ages[number] += 1

    def older_than(self, age_s: float) -> float:
        """Return how many unanswered calls had waited for longer, supposing even ages within a class."""
        count, age_ms = 0.0, age_s * 1000
        for number, calls in enumerate(self.ages):
            low, high = FIRST_AGE_MS * 2 ** (number - 1) if number else 0, FIRST_AGE_MS * 2**number
            high = max(min(high, self.oldest_s * 1000), low + 1) if number < AGE_CLASSES - 1 else self.oldest_s * 1000
            count += calls * min(max((high - age_ms) / max(high - low, 1), 0.0), 1.0)
        return count


_ADDITIVE: Final = [
    column.name for column in fields(HopFigures) if column.name not in ("oldest_s", "ages", "by_instance")
]


def age_class(age_ms: int) -> int:
    return min((age_ms // FIRST_AGE_MS).bit_length(), AGE_CLASSES - 1)


@dataclass(slots=True)
class HopRow:
    begin_ns: int
    end_ns: int
    hops: dict[Hop, HopFigures] = field(default_factory=dict)
    stores: dict[str, StoreActivity] = field(default_factory=dict)
    #: Only a share of the short connections was counted, and the rates were scaled up from it.
    is_thinned: bool = False

    @property
    def length_s(self) -> float:
        return (self.end_ns - self.begin_ns) / NS_PER_S

    def to_json(self) -> dict[str, Any]:
        hops = [[*hop, _without_zeros(figures)] for hop, figures in self.hops.items()]
        stores = {name: asdict(activity) for name, activity in self.stores.items()}
        optional = {"stores": stores, "is_thinned": self.is_thinned}
        return {"ns": [self.begin_ns, self.end_ns], "hops": hops} | {key: one for key, one in optional.items() if one}

    @classmethod
    def from_json(cls, stored: Mapping[str, Any]) -> HopRow:
        begin_ns, end_ns = map(int, stored["ns"])
        if end_ns <= begin_ns:
            raise ValueError("a row has no length")
        hops = {Hop(str(caller), str(callee)): _figures_from(figures) for caller, callee, figures in stored["hops"]}
        stores = {str(name): StoreActivity.from_json(one) for name, one in stored.get("stores", {}).items()}
        return cls(begin_ns, end_ns, hops, stores, bool(stored.get("is_thinned")))


def _without_zeros(figures: HopFigures) -> dict[str, Any]:
    numbers = {name: round(value, 3) for name in (*_ADDITIVE, "oldest_s") if (value := getattr(figures, name))}
    lists = {
        "ages": [round(count, 3) for count in figures.ages],
        "by_instance": [[*instances, _without_zeros(part)] for instances, part in figures.by_instance.items()],
    }
    return numbers | {name: values for name, values in lists.items() if values}


def _figures_from(stored: Mapping[str, Any]) -> HopFigures:
    numbers = {name: _amount(stored[name]) for name in (*_ADDITIVE, "oldest_s") if name in stored}
    parts = {
        HopInstances(str(caller), str(callee)): _figures_from(part)
        for caller, callee, part in stored.get("by_instance", ())
    }
    return HopFigures(**numbers, ages=list(map(_amount, stored.get("ages", ()))), by_instance=parts)


def _amount(value: Any) -> float:
    if not 0 <= (number := float(value)) < 1e12:
        raise ValueError("a figure is out of range")
    return number


def joined(rows: Sequence[HopRow]) -> HopRow:
    """Return the means of some rows, each weighted by its length. A store's activity is that with most lock waits."""
    total_s = sum(row.length_s for row in rows)
    hops: dict[Hop, HopFigures] = defaultdict(HopFigures)
    stores: dict[str, StoreActivity] = {}
    for row in interruptible(rows):
        for hop, figures in row.hops.items():
            hops[hop].add(figures, row.length_s / total_s)
        for name, activity in row.stores.items():
            stores[name] = max(activity, stores.get(name, activity), key=lambda one: one.waiting_for_locks)
    return HopRow(rows[0].begin_ns, rows[-1].end_ns, dict(hops), stores, any(row.is_thinned for row in rows))


@dataclass(frozen=True)
class ServiceLayout:
    """What the plan says about its services."""

    #: Name -> kind.
    services: Mapping[str, str] = field(default_factory=dict)
    #: For each service, those that the plan gives its address, and `LOAD` if it is the load's host.
    callers: Mapping[str, Sequence[str]] = field(default_factory=dict)
    #: Why nothing, or nothing further, was recorded.
    unavailable: str = ""


class HopLog:
    """Writes the file. It never raises OSError: a run does not fail for lack of it."""

    def __init__(self, run: RunDirectory, layout: ServiceLayout) -> None:
        self._path, self._layout = run.file(HOPS_JSONL), layout
        self.rows: list[HopRow] = []
        self._rewrite()

    def append(self, row: HopRow) -> None:
        if self._layout.unavailable:
            return
        self.rows.append(row)
        if len(self.rows) >= MAX_ROWS:
            self.rows = _fewer(self.rows)
            self._rewrite()
            return
        try:
            with self._path.open("a", encoding="utf-8") as file:
                file.write(_line(row.to_json()))
        except OSError as error:
            with suppress(OSError):
                self._path.unlink()  # a full disk has no room for its replacement
            self.give_up(f"{HOPS_JSONL} could not be written ({error.strerror})")

    def give_up(self, why: str) -> None:
        """Rows that end early could be taken for the end of the load, so they are dropped."""
        self._layout, self.rows = ServiceLayout(self._layout.services, unavailable=why), []
        self._rewrite()

    def _rewrite(self) -> None:
        records = [HOPS_FORMAT.stamp(asdict(self._layout)), *(row.to_json() for row in self.rows)]
        with suppress(OSError):
            write_atomically(self._path, "".join(map(_line, records)))


def _line(record: Mapping[str, Any]) -> str:
    return json.dumps(record, separators=(",", ":")) + "\n"


def _fewer(rows: list[HopRow]) -> list[HopRow]:
    """Join pairs of neighbours, first those that are short and have the fewest unanswered calls."""
    middle = rows[_FIRST_ROWS:-_LAST_ROWS]
    while (surplus := _FIRST_ROWS + len(middle) + _LAST_ROWS - MAX_ROWS // 2) > 0:
        weights = [row.length_s * (1 + sum(figures.unanswered for figures in row.hops.values())) for row in middle]
        places = sorted(range(0, len(middle) - 1, 2), key=lambda place: weights[place] + weights[place + 1])
        chosen = set(places[: min(surplus, len(places) * 3 // 4)])
        pairs = ((place, middle[place : place + 2]) for place in range(0, len(middle), 2))
        middle = [row for place, pair in pairs for row in ([joined(pair)] if place in chosen else pair)]
    return [*rows[:_FIRST_ROWS], *middle, *rows[-_LAST_ROWS:]]


@dataclass(frozen=True)
class HopRecord:
    """The rows of a run, in which connections that ended before their owner was seen have been given a caller."""

    layout: ServiceLayout
    rows: Sequence[HopRow] = ()
    #: The hops whose caller is inferred for some of their calls.
    inferred: frozenset[Hop] = frozenset()

    @classmethod
    def of(cls, layout: ServiceLayout, rows: Sequence[HopRow]) -> HopRecord:
        shares = _likely_callers(layout, rows)
        inferred = frozenset(Hop(caller, callee) for callee, callers in shares.items() for caller in callers)
        return cls(layout, [_with_callers(row, shares) for row in interruptible(rows)], inferred)

    def into(self, services: Container[str]) -> HopRecord:
        """Return the record with only the calls to these services."""
        rows = [
            replace(row, hops={hop: figures for hop, figures in row.hops.items() if hop.callee in services})
            for row in interruptible(self.rows)
        ]
        return replace(self, rows=rows)


def _likely_callers(layout: ServiceLayout, rows: Iterable[HopRow]) -> dict[str, dict[str, float]]:
    """Return for each service with unidentified calls the share of each caller in them, where that can be inferred."""
    opened: dict[str, Counter[str]] = defaultdict(Counter)
    kept: dict[Hop, float] = defaultdict(float)
    for row in interruptible(rows):
        for hop, figures in row.hops.items():
            opened[hop.callee][hop.caller] += figures.opened_per_s * row.length_s  # type: ignore[assignment]
            kept[hop] = max(kept[hop], figures.connections)
    shares = {}
    for callee, seen in opened.items():
        if seen.pop(UNIDENTIFIED, None) is None:
            continue
        # A caller with short connections is seen to open more than it ever keeps.
        weights = {
            caller: extra for caller, count in seen.items() if (extra := count - 2 * kept[Hop(caller, callee)]) > 0
        }
        planned = set(layout.callers.get(callee, ()))
        candidates = planned - seen.keys() or planned | seen.keys()
        if not weights and len(candidates) == 1:
            weights = dict.fromkeys(candidates, 1.0)
        if weights:
            shares[callee] = {caller: weight / sum(weights.values()) for caller, weight in weights.items()}
    return shares


def _with_callers(row: HopRow, shares: Mapping[str, Mapping[str, float]]) -> HopRow:
    hops: dict[Hop, HopFigures] = defaultdict(HopFigures)
    for hop, figures in row.hops.items():
        callers = shares.get(hop.callee) if hop.caller == UNIDENTIFIED else None
        for caller, share in (callers or {hop.caller: 1.0}).items():
            own = Hop(caller, hop.callee)
            # If the caller's open connections have a known owner, further ones are another program's, such as `psql`.
            is_visible = own != hop and own in row.hops and row.hops[own].connections > 0
            hops[own].add(replace(figures, connections=0.0) if is_visible else figures, share)
            hops[own].inferred_per_s += share * figures.calls_per_s * (own != hop)
    return HopRow(row.begin_ns, row.end_ns, dict(hops), row.stores, row.is_thinned)


def read_hops(run: RunDirectory) -> HopRecord | None:
    """Return None for a run without the file. A damaged one is `unavailable`; a last line may be incomplete."""
    path: Path = run.file(HOPS_JSONL)
    try:
        first, *others = map(json.loads, interruptible(path.read_bytes().split(b"\n")[:-1]))
        HOPS_FORMAT.check(first, path)
        layout = ServiceLayout(
            {str(name): str(kind) for name, kind in first["services"].items()},
            {str(name): list(map(str, callers)) for name, callers in first["callers"].items()},
            str(first["unavailable"]),
        )
        return HopRecord.of(layout, list(map(HopRow.from_json, interruptible(others))))
    except FileNotFoundError:
        return None
    except (
        OSError,
        ValueError,
        TypeError,
        LookupError,
        AttributeError,
        OverflowError,
        RecursionError,
        RunDirectoryError,
    ):
        return HopRecord(ServiceLayout(unavailable=f"{HOPS_JSONL} cannot be read"))
