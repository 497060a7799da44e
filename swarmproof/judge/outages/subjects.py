"""Which request names of a run are examined for outages, alone and together."""

import math
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable
from functools import cached_property, partial
from typing import Final

from swarmproof.core.units import NS_PER_S
from swarmproof.judge.holding import only_holds, succeeded_only_at_start
from swarmproof.judge.outages.availability import Availability
from swarmproof.judge.outages.deadline import recovery_deadline
from swarmproof.judge.outages.detection import RELAPSE_S
from swarmproof.records.derived.planned_work import PlannedWork
from swarmproof.records.measurements.latency import OK, LatencyStore
from swarmproof.records.measurements.request_names import covers, is_folded
from swarmproof.records.measurements.roles import LISTEN, Role, is_http
from swarmproof.records.run.observations import split_tolerance
from swarmproof.records.run.run_info import RunInfo
from swarmproof.records.service.interruptions import Interruption
from swarmproof.records.service.routes import route_of, without_ids

#: The subjects of incidents that only several names together show.
RARE_NAMES: Final = "(rare names)"
ALL_NAMES: Final = "(all names)"
#: A name with fewer requests is rare.
STEADY_PER_S: Final = 5
#: So many names that differ only in ids are examined together, unless each has `BUSY` requests. So are names with
#: no more than `_ONE_OFF` requests, if they are more than the steps of a script can be.
FAMILY: Final = 10
BUSY: Final = 50
_ONE_OFF: Final = 3
_MAX_STEPS: Final = 100
#: The hostile users wait on purpose, until the server gives up. The users beside them show an outage.
_ATTACKS: Final = "hostile "


class Requests:
    """The requests of one run. While its load goes on, `end_s` says until when the latencies are complete."""

    def __init__(self, latency: LatencyStore, info: RunInfo, end_s: float | None = None) -> None:
        self.latency, self.info, self.load = latency, info, info.load
        #: The classes whose requests these are; None for all.
        self._classes: Collection[str] | None = None
        self.end_s = latency.span().end_s if end_s is None else end_s
        self.planned = PlannedWork(self.load, latency)
        #: For outages without a fault. Each `Impact` has its own.
        self.bound_s = recovery_deadline(info).within_s
        self.warm_s = (self.load.warm_up_end_ns or 0) / NS_PER_S
        self.timeline = partial(Availability, latency, end_s=self.end_s, warm_s=self.warm_s)
        #: Later successes show no recovery.
        self.cutoff_s = math.inf
        #: The names to examine.
        self.names = _examined_names(latency)
        ordinary = [name for name in self.names if not name.startswith(_ATTACKS)]
        self.subjects = _subjects(latency, ordinary)
        self._answered = self._with_responses(ordinary)

    def _with_responses(self, names: list[str]) -> list[str]:
        """Return none if the users only listen: their pushes then show whether the server works."""
        latency, evidence = self.latency, self.latency.evidence
        asked = (name for name in names if name not in evidence.intervals and name not in evidence.one_way)
        answered = [name for name in asked if not 0 < latency.untimed(name) == latency.outcomes(name)[OK]]
        if evidence.intervals and all(self.counts_only_failures(name) or _is_login(latency, name) for name in answered):
            return []
        return answered

    def of_classes(self, classes: Collection[str]) -> Requests:
        """Return the requests of these user classes."""
        latency = self.latency
        view = latency.restricted_to([source for source in latency.sources() if source[0] in classes])
        view.refused = latency.refused.of_senders(classes)
        requests = Requests(view, self.info, self.end_s)
        requests._classes = classes
        return requests

    def has_class(self, class_name: str) -> bool:
        return self._classes is None or class_name in self._classes

    def has_name(self, name: str) -> bool:
        """For what the evidence has by name, such as streams. It is that of the whole run."""
        return self._classes is None or name in self.names

    @cached_property
    def interruptions(self) -> list[Interruption]:
        """The periods in which users were not served."""
        rows = self.latency.evidence.interruptions.rows()
        return [row for row in rows if self.has_class(row.class_name) and not row.name.startswith(_ATTACKS)]

    def subject_of(self, name: str) -> str:
        """Return the route of a name if other names share it. A tolerance may name either."""
        route = route_of(name)
        is_shared = any(other != name and route_of(other) == route for other in self.names)
        return route if is_shared and not self.expects_no_recovery(name) else name

    def note_heals(self, heals_ns: Iterable[int]) -> None:
        """A fault that outlasts the load is healed while the users stop. What succeeds then proves no recovery."""
        end_ns = self.load.end_ns
        if end_ns and self.latency.has_bursts and any(at_ns >= end_ns for at_ns in heals_ns):
            self.cutoff_s = end_ns / NS_PER_S
            self.timeline = partial(self.timeline, cutoff_s=self.cutoff_s)

    def working(self, until: int) -> list[str]:
        """Return the names with responses, without those that only failed and did so before this second too.

        Names that are examined together count as one, since a URL with a random id is new in every request.
        """
        latency, names = self.latency, self._answered or self.names
        grouped = {name for members in self.subjects.values() for name in members}
        broken = {
            name
            for members in (*self.subjects.values(), *([name] for name in names if name not in grouped))
            if not any(latency.outcomes(member)[OK] for member in members)
            and any(any(latency.outcomes(member, None, until)) for member in members)
            for name in members
        }
        return [name for name in names if name not in broken]

    def is_done(self, subject: str) -> bool:
        """Whether the classes that send it will never be asked to work again."""
        return self.planned.is_silent(self.subjects.get(subject, [subject]), self.end_s, math.inf)

    def counts_only_failures(self, name: str) -> bool:
        """Whether it is the row of failed waits for pushes, which has no successes even if they work."""
        return name.partition(" ")[2] == LISTEN and self.latency.evidence.role_of(name) is Role.PUSH

    def expects_outages(self, name: str) -> bool:
        """Whether the user tolerates outages of this name that end."""
        return self._tolerates("outages", name) or self.expects_overload(name)

    def expects_overload(self, name: str) -> bool:
        """Whether the load is meant to be too much for this name."""
        return self._tolerates("overload", name)

    def expects_no_recovery(self, name: str) -> bool:
        """Whether the user tolerates that this name does not come back."""
        return self._tolerates("unrecovered", name)

    def expects_early_end(self, class_name: str) -> bool:
        """Whether the user tolerates that users of this class give up."""
        return self._tolerates("early-end", class_name)

    def _tolerates(self, tolerance: str, name: str) -> bool:
        subjects = (subject for kind, subject in map(split_tolerance, self.info.tolerate) if kind == tolerance)
        return any(subject is None or covers(subject, name) for subject in subjects)

    def pools(self) -> dict[str, list[str]]:
        """Return the names to examine together: the rare ones, which busy names would drown out, and all."""
        names, span = self._answered, self.latency.span()
        rare = [name for name in names if sum(self.latency.outcomes(name)) < STEADY_PER_S * (span.end_s - span.begin_s)]
        pools = {RARE_NAMES: rare, ALL_NAMES: names} if len(rare) < len(names) else {ALL_NAMES: names}
        return {name: members for name, members in pools.items() if len(members) > 1 and len(self.subjects) > 1}


def in_words(subject: str) -> str:
    """Return how a sentence calls a request name, or several that are examined together."""
    if subject.endswith(RARE_NAMES):
        return f"the group of rare {subject.removesuffix(RARE_NAMES)}requests"
    return "the service" if subject == ALL_NAMES else subject


def _examined_names(latency: LatencyStore) -> list[str]:
    """Connection attempts count only if the users got no further than connecting."""
    if only_holds(latency):  # its rows are silent while all is well
        return []
    rows = [name for name in latency.operations() if not _is_setup(latency, name)]
    last = {name: max(latency.seconds(name), default=0) for name in rows}
    calls = {name: at_s for name, at_s in last.items() if not latency.evidence.is_connection_attempt(name)}
    return [name for name in rows if name in calls or last[name] > max(calls.values(), default=0) + RELAPSE_S]


def _is_login(latency: LatencyStore, name: str) -> bool:
    senders = [account for account in latency.evidence.load.classes.values() if name in account.requests]
    return bool(senders) and all(succeeded_only_at_start(account, name) for account in senders)


def _is_setup(latency: LatencyStore, name: str) -> bool:
    """Whether a row occurs only when a connection opens: a request of `on_connect`, a greeting or a snapshot."""
    if (role := latency.evidence.role_of(name)) is not Role.PUSH:
        return role is Role.SETUP
    attempts = (second for row in latency.rows_in(Role.CONNECT) for second in latency.counts_by_second(row))
    opening = {at_s + late_s for at_s, _, outcomes in attempts if outcomes[OK] for late_s in (-1, 0, 1)}
    seconds = latency.seconds(name)
    if not seconds or not opening.issuperset(seconds) or any(latency.outcomes(name)[1:]):
        return False
    # It must have paused while connections stayed open, and come again with the latest ones. A feed does neither.
    has_paused = any(
        at_s not in opening and latency.outcomes(None, at_s, at_s + 1)[OK] for at_s in range(seconds[0], seconds[-1])
    )
    return has_paused and seconds[-1] >= max(opening) - 2


def _subjects(latency: LatencyStore, examined: list[str]) -> dict[str, list[str]]:
    """Return the names of each timeline."""
    families = _families({name: sum(latency.outcomes(name)[:3]) for name in examined})
    grouped = {name for names in families.values() for name in names}
    subjects = {name: [name] for name in examined if name not in grouped}
    # Some clients report a failure under the same name with another request type.
    working = {name.partition(" ")[2]: name for name in subjects if latency.outcomes(name)[OK]}
    for name in [name for name in subjects if not is_http(name) and not latency.outcomes(name)[OK]]:
        if (twin := working.get(name.partition(" ")[2])) and latency.evidence.role_of(name) is Role.REQUEST:
            subjects[twin] += subjects.pop(name)
    return subjects | {f"{request_type} {RARE_NAMES}": names for request_type, names in families.items()}


def _families(counts: dict[str, int]) -> dict[str, list[str]]:
    """Return by request type the names with ids, which have too few requests to show an outage by themselves."""
    shapes = {name: without_ids(name) for name, count in counts.items() if count < BUSY}
    alike = Counter(shapes.values())
    one_offs = sum(count <= _ONE_OFF for count in counts.values())
    families: dict[str, list[str]] = defaultdict(list)
    for name, count in counts.items():
        is_one_off = count <= _ONE_OFF and one_offs > _MAX_STEPS
        if is_one_off or (name in shapes and alike[shapes[name]] >= FAMILY):
            families[name.partition(" ")[0]].append(name)
    for name in filter(is_folded, counts):  # it takes the family's requests from the limit on
        if (family := families.get(name.partition(" ")[0])) and name not in family:
            family.append(name)
    return {request_type: names for request_type, names in families.items() if len(names) >= FAMILY}
