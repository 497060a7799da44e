"""The outages that the requests alone show: where a name that had worked failed, hung or fell silent.

No fault is known here, and times are rounded outwards to whole seconds. `impact` sorts out those that a fault caused.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Final

from swarmproof.outages._detection import MISSING_REQUESTS, RELAPSE_S, has_ended, merged
from swarmproof.outages._onsets import failing_periods, hanging_periods
from swarmproof.outages._periods import STEADY_PER_S
from swarmproof.outages._silence import Cause, Gap, Surroundings
from swarmproof.outages._timeline import BASELINE_S, Timeline
from swarmproof.outages.affected import is_connection_attempt
from swarmproof.records._load_info import LoadInfo
from swarmproof.records.latency import LatencyStore
from swarmproof.records.request_names import _VARIABLE, is_folded
from swarmproof.records.steps import tracked

FAILED: Final = "failed"
HUNG: Final = "hung"
SILENT: Final = "silent"

#: So many names that differ only in ids are examined together, unless each has `_BUSY` requests. So are names with
#: no more than `_ONE_OFF` requests, if they are more than the steps of a script can be.
_FAMILY: Final = 10
_BUSY: Final = 50
_ONE_OFF: Final = 3
_MAX_STEPS: Final = 100
#: The hostile users wait on purpose, until the server gives up. The users beside them show an outage.
_ATTACKS: Final = "hostile "
#: Trouble that begins less than this before the end may come from the shutdown.
_END_S: Final = 1.0


@dataclass(frozen=True, slots=True)
class Incident:
    """One outage of one request name, in seconds of the monotonic clock."""

    name: str
    symptom: str
    begin_s: float
    #: When it worked again, or else when it was last seen not to.
    end_s: float
    has_ended: bool
    #: For a silence: why it is taken for an outage. Without a reason, the script may have moved on.
    reason: str = ""
    #: For a silence: whether all names were silent, and whether it is remarkable without any other evidence.
    is_total: bool = False
    is_remarkable: bool = True

    @property
    def is_doubtful(self) -> bool:
        """Whether it is a silence that may be no outage."""
        return self.symptom == SILENT and not self.reason

    @property
    def length_s(self) -> float:
        """How long it lasted at most."""
        return self.end_s - self.begin_s


def request_names(latency: LatencyStore) -> list[str]:
    """Return the names to examine. Connection attempts count only if the users got no further than connecting."""
    last = {name: max(latency.seconds(name), default=0) for name in latency.operations()}
    last_call = max((at_s for name, at_s in last.items() if not is_connection_attempt(name)), default=0)
    return [name for name, at_s in last.items() if not is_connection_attempt(name) or at_s > last_call + RELAPSE_S]


def find_incidents(
    latency: LatencyStore, load: LoadInfo, bound_s: float, end_s: float, pause: Callable[[], None] = lambda: None
) -> list[Incident]:
    """Return the incidents of all request names until `end_s`, in order of time. `pause` is called after each name."""
    around = Surroundings(latency, load, end_s)
    found: list[Incident] = []
    gaps: list[tuple[str, Sequence[str], Gap]] = []
    for name, members in tracked("looking for outages", list(_subjects(latency).items())):
        line = Timeline(latency, members, end_s=end_s)
        if good := [at_s for at_s, second in line.seconds.items() if second.ok]:
            line.usual_until = min(good) + 2
            found += _troubles(name, line, around, None if name in latency.evidence.intervals else bound_s)
            if not is_connection_attempt(name):
                gaps += [(name, members, gap) for gap in around.gaps(line)]
        pause()
    found = [_ended_with_others(one, found) for one in found]
    silences: list[Incident] = []
    for name, silent, gap in gaps:
        # Users that fail or wait at one step do not send the next.
        if not any(_accounts_for(one, name, gap) for one in found):
            silences += _silence(name, silent, gap, around, end_s)
            pause()
    return sorted([*found, *silences], key=lambda one: (one.begin_s, one.name))


def _subjects(latency: LatencyStore) -> dict[str, list[str]]:
    """Return the names of each timeline. A name with an id in it has too few requests to show an outage by itself."""
    examined = (name for name in request_names(latency) if not name.startswith(_ATTACKS))
    counts = {name: sum(latency.outcomes(name)[:3]) for name in examined}
    shapes = {name: _VARIABLE.sub("*", name) for name, count in counts.items() if count < _BUSY}
    alike = Counter(shapes.values())
    one_offs = sum(count <= _ONE_OFF for count in counts.values())
    families: dict[str, list[str]] = defaultdict(list)
    for name, count in counts.items():
        is_one_off = count <= _ONE_OFF and one_offs > _MAX_STEPS
        if is_one_off or (name in shapes and alike[shapes[name]] >= _FAMILY):
            families[name.partition(" ")[0]].append(name)
    for name in filter(is_folded, counts):  # it takes the family's requests from the limit on
        if (family := families.get(name.partition(" ")[0])) and name not in family:
            family.append(name)
    families = {request_type: names for request_type, names in families.items() if len(names) >= _FAMILY}
    grouped = {name for names in families.values() for name in names}
    subjects = {name: [name] for name in counts if name not in grouped}
    return subjects | {f"{request_type} (rare names)": names for request_type, names in families.items()}


def _troubles(name: str, line: Timeline, around: Surroundings, patience_s: float | None) -> Iterator[Incident]:
    """Yield the failures and hangs of one timeline. `patience_s` is None if its times are no response times."""
    failures = list(failing_periods(line))
    waits = hanging_periods(line, patience_s) if patience_s is not None else ()
    stop = int(line.end_s) + 1
    for trouble in merged([*failures, *(one for one in waits if not around.was_late(one.first, one.last))]):
        first, last = trouble.first, trouble.last
        symptom = FAILED if any(first <= one.first <= last for one in failures) else HUNG
        is_over = has_ended(line, trouble, stop)
        if not is_over and line.end_s - (first + 1) < _END_S:
            continue
        if not is_over and symptom == HUNG and last < stop - 1 - RELAPSE_S:
            is_over = True  # one timeout of a name that was not sent again
        if is_over and line.counts(first - BASELINE_S, first).ok >= STEADY_PER_S * BASELINE_S:
            last = line.success_after(last - 1) or last  # clients that back off send nothing that could fail
        yield Incident(name, symptom, max(first, line.begin_s), min(last + 1, line.end_s), is_over)


def _ended_with_others(incident: Incident, found: Sequence[Incident]) -> Incident:
    """A name that failed only while others did, and was not sent after they recovered, is not known to be down."""
    if incident.has_ended:
        return incident
    is_over = any(
        one.has_ended and one.begin_s - 1 <= incident.begin_s and incident.end_s <= one.end_s for one in found
    )
    return replace(incident, has_ended=is_over)


def _accounts_for(incident: Incident, name: str, gap: Gap) -> bool:
    if incident.name == name:
        return incident.begin_s < gap.before and (incident.end_s > gap.after + 1 or not incident.has_ended)
    return incident.begin_s <= gap.after + RELAPSE_S and incident.end_s >= gap.before - RELAPSE_S


def _silence(name: str, members: Sequence[str], gap: Gap, around: Surroundings, end_s: float) -> Iterator[Incident]:
    cause, failing = around.cause(members, gap)
    length = gap.before - gap.after - 1
    if cause is Cause.SCRIPT or (gap.is_final and length < 2):
        return
    if cause is Cause.UNCLEAR and gap.missing < MISSING_REQUESTS / 2:
        return
    reason = "" if cause is Cause.UNCLEAR else f"{failing} began to fail" if failing else cause.value
    yield Incident(
        name,
        SILENT,
        gap.after,
        end_s if gap.is_final else min(gap.before + 1, end_s),
        not gap.is_final,
        reason,
        is_total=around.is_total(gap),
        is_remarkable=gap.is_sudden and length >= 2 and gap.missing >= MISSING_REQUESTS,
    )
