"""The exceptions of the script's own code: where they were raised, and which failed request came before them."""

import time
from collections import Counter, defaultdict
from collections.abc import Iterable
from dataclasses import dataclass, field
from enum import Enum
from typing import Any, Final, NamedTuple

from swarmproof.core.redaction import redact
from swarmproof.core.units import NS_PER_S
from swarmproof.records.measurements.evidence.limits import KINDS_KEPT, OTHERS, TEXT_KEPT
from swarmproof.records.second_counts import add_counts
from swarmproof.records.service.failure_places import TaskFailure


class Place(NamedTuple):
    """Where the scenario's own code raised what. `is_check`: an assert, by which it judges the server."""

    is_check: bool
    exception: str  # its type
    line: str  # "mine.py:12"
    task: str  # "MyUser.order"
    #: The assert's user had used a connection that lacked the requests of `on_start`.
    lacks_setup: bool = False

    @property
    def title(self) -> str:
        return f"{self.task}, {self.line}"


class CallFailure(Enum):
    """What the causes of an exception show about a call that is not known to be among the failed requests."""

    #: The network or a network library ended it.
    CONNECTION = "connection"
    TIMEOUT = "timeout"
    #: One of those, right after a failed request that may be the same call.
    POSSIBLY_COUNTED = "possibly counted"
    #: A call may have failed, but the exception may also be a mistake or a check of the script.
    POSSIBLE = "possible"


#: The calls that certainly failed and are missing from the requests, and all that a fault can explain.
UNREPORTED: Final = (CallFailure.CONNECTION, CallFailure.TIMEOUT)
BROKEN_CALLS: Final = (*UNREPORTED, CallFailure.POSSIBLY_COUNTED)


@dataclass(slots=True)
class Raised:
    """How often it happened at one place, and what the first one said.

    `after_loss`: in which seconds how many of them followed a request of the same user that had failed: what a fault
    does to a connection it does to the code behind it.
    """

    count: int = 0
    message: str = ""
    after_loss: Counter[int] = field(default_factory=Counter)
    #: Those with successes in between, by the second of the user's last failure: how many, and the longest delay (s).
    delayed: dict[int, tuple[int, float]] = field(default_factory=dict)
    #: Those that ended a call, by their second. `BROKEN_CALLS` are neither in `after_loss` nor in `delayed`.
    calls: defaultdict[CallFailure, Counter[int]] = field(default_factory=lambda: defaultdict(Counter))
    #: The monotonic second of the first one. Releases up to 0.4.0 did not record it.
    first_s: int | None = None
    #: Those that ended a task in which a request had failed, by that request and its second. Empty up to 0.6.0.
    after_failure: defaultdict[TaskFailure, Counter[int]] = field(default_factory=lambda: defaultdict(Counter))

    def calls_by_second(self, failures: Iterable[CallFailure]) -> Counter[int]:
        return sum((self.calls[failure] for failure in failures if failure in self.calls), Counter())

    def add_delayed(self, loss_s: int, count: int, delay_s: float) -> None:
        known, longest_s = self.delayed.get(loss_s, (0, 0.0))
        self.delayed[loss_s] = known + count, max(longest_s, delay_s)

    def note(self, after_loss_s: int | None, last_failure_ns: int, call: tuple[CallFailure, int] | None) -> None:
        """Count one exception. The arguments are those of `Evidence.add_raised`."""
        self.count += 1
        if self.first_s is None:
            self.first_s = time.monotonic_ns() // NS_PER_S
        if call:
            failure, at_s = call
            self.calls[failure][at_s] += 1
            if failure in BROKEN_CALLS:
                return
        if after_loss_s is not None:
            self.after_loss[after_loss_s] += 1
        elif last_failure_ns:
            self.add_delayed(last_failure_ns // NS_PER_S, 1, (time.monotonic_ns() - last_failure_ns) / NS_PER_S)


def raised_at(by_place: dict[Place, Raised], place: Place, message: str) -> Raised:
    """Return the record of a place, which is added if it is new. Those beyond the limit share one."""
    raised = by_place.get(place)
    if raised is None:
        if len(by_place) >= KINDS_KEPT:
            place, message = Place(place.is_check, OTHERS, "", "", place.lacks_setup), ""
        raised = by_place.setdefault(place, Raised(message=redact(message)[:TEXT_KEPT]))
    return raised


def raised_as_plain(by_place: dict[Place, Raised]) -> dict[str, Any]:
    """Return the entries of `Evidence.take` for these exceptions."""
    taken: dict[str, Any] = {}
    if by_place:
        taken["raised"] = [
            [*place, raised.count, raised.message, dict(raised.after_loss)] for place, raised in by_place.items()
        ]
    if firsts := [[*place, raised.first_s] for place, raised in by_place.items() if raised.first_s is not None]:
        taken["raised_first"] = firsts
    if delayed := [[*place, raised.delayed] for place, raised in by_place.items() if raised.delayed]:
        taken["raised_later"] = delayed
    for place, raised in by_place.items():
        for failure, seconds in raised.calls.items():
            taken.setdefault("raised_calls", []).append([*place, failure.value, dict(seconds)])
        for request, seconds in raised.after_failure.items():
            taken.setdefault("raised_after", []).append([*place, list(request), dict(seconds)])
    return taken


def add_taken_raised(by_place: dict[Place, Raised], taken: dict[str, Any], shift_s: int) -> None:
    """Add those entries of another process. Errors: ValueError, TypeError."""
    for is_check, exception, line, task, *lacks_setup, count, message, after_loss in taken.get("raised", ()):
        place = Place(bool(is_check), str(exception), str(line), str(task), any(lacks_setup))
        raised = by_place.setdefault(place, Raised(message=redact(str(message))))
        raised.count += int(count)
        add_counts(raised.after_loss, after_loss, shift_s)
    for *fields, second in taken.get("raised_first", ()):
        raised, at_s = by_place.setdefault(Place(*fields), Raised()), int(second) + shift_s
        raised.first_s = at_s if raised.first_s is None else min(raised.first_s, at_s)
    for *fields, delayed in taken.get("raised_later", ()):
        for second, (count, delay_s) in delayed.items():
            raised = by_place.setdefault(Place(*fields), Raised())
            raised.add_delayed(int(second) + shift_s, int(count), float(delay_s))
    for *fields, failure, seconds in taken.get("raised_calls", ()):
        counted = by_place.setdefault(Place(*fields), Raised()).calls[CallFailure(failure)]
        add_counts(counted, seconds, shift_s)
    for *fields, (operation, *owners), seconds in taken.get("raised_after", ()):
        request = TaskFailure(redact(str(operation)), *map(str, owners))
        add_counts(by_place.setdefault(Place(*fields), Raised()).after_failure[request], seconds, shift_s)
