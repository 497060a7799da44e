"""The verdicts, `recovery` limits and outages that a server's log allows. Nothing here imports the product."""

import math
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import Any, NamedTuple

from tests.judge.outages.shapes.cases import Case, Schedule
from tests.judge.outages.shapes.server import Trouble

#: At 50 requests a second, an outage is right to this.
PRECISION_S = 0.2
#: A server that fails every second request also answers, so only a series of successes shows that it works.
CONFIRMATION_S = 0.8
#: A request that the server held for so long was plainly waiting. A shorter wait may pass for a slow response.
PLAIN_WAIT_S = 2.0
#: So many harmed requests are no isolated errors.
PLAIN_COUNT = 5

VALID, UNKNOWN, INVALID = "valid", "unknown", "invalid"


class Request(NamedTuple):
    path: str
    sent_s: float
    #: Infinite if the server still held it at the end.
    ended_s: float
    #: 0 without a response.
    status: int


@dataclass
class Log:
    """The requests, and the period of the server's trouble, whose end may be infinite. A healthy server's is empty."""

    requests: list[Request]
    begin_s: float
    end_s: float
    load_end_s: float

    @cached_property
    def harmed(self) -> list[Request]:
        return [
            request
            for request in self.requests
            if (request.status != 200 and request.ended_s <= self.load_end_s)
            or min(request.ended_s, self.load_end_s) - request.sent_s >= PLAIN_WAIT_S
        ]

    @property
    def was_met(self) -> bool:
        return any(request.sent_s < self.end_s and request.ended_s > self.begin_s for request in self.requests)

    @property
    def between_successes_s(self) -> float:
        """The time from the last success before the trouble to the first one after it."""
        served = [request for request in self.requests if request.status == 200]
        before_s = max((request.sent_s for request in served if request.ended_s < self.begin_s), default=-math.inf)
        return min((request.ended_s for request in served if request.sent_s > self.end_s), default=math.inf) - before_s


class Answer(NamedTuple):
    """What the product said."""

    verdict: str
    #: Whether each limit on `recovery` holds, by its seconds; None if that is unknown.
    limits: dict[float, bool | None]
    #: The bounds of the longest outage; 0 without one.
    at_least_s: float
    at_most_s: float
    has_unplanned_outage: bool

    @classmethod
    def of(cls, verdict: Mapping[str, Any], schedule: Schedule) -> Answer:
        """Read verdict.json. Limits are compared separately."""
        checks = {check["name"]: check for check in verdict["checks"]}
        verdicts = {check["verdict"] for name, check in checks.items() if name != "thresholds"}
        results, evidence = checks["thresholds"]["evidence"]["results"], checks["liveness"]["evidence"]
        unplanned = [row for row in evidence.get("unplanned_outages", ()) if not row["is_doubtful"]]
        bounds = [(row["outage_at_least_s"], row["outage_s"]) for row in evidence.get("requests", ())]
        bounds += [(row["at_least_s"], row["to_s"] - row["from_s"]) for row in unplanned]
        return cls(
            next((worst for worst in (INVALID, UNKNOWN) if worst in verdicts), VALID),
            {limit_s: result["holds"] for limit_s, result in zip(limits_s(schedule), results, strict=True)},
            max((least_s for least_s, _ in bounds), default=0),
            max((most_s for _, most_s in bounds), default=0),
            bool(unplanned),
        )


def limits_s(schedule: Schedule) -> tuple[float, ...]:
    """Return limits just below and above the length of a passing trouble, and a generous one."""
    return tuple(round(schedule.for_s + margin_s, 1) for margin_s in (-0.5, 0.5, schedule.deadline_s))


def mismatches(case: Case, schedule: Schedule, log: Log, answer: Answer, slack_s: float = 0) -> list[str]:
    """Return the rules that the answer breaks. `slack_s`: how inexact the log's times are."""
    if case.trouble is Trouble.HEALTHY:
        rules = _healthy(case, answer)
    elif log.end_s == math.inf:
        rules = _lasting(case, schedule, log, answer)
    else:
        rules = _passing(case, log, answer, PRECISION_S + slack_s)
    return [rule for rule, holds in rules if not holds]


def _healthy(case: Case, answer: Answer) -> Iterator[tuple[str, bool]]:
    yield "a healthy server has no outage", answer.at_most_s == 0
    yield "a healthy server is not accused", answer.verdict != INVALID and False not in answer.limits.values()
    if case.pace.is_dense or not case.is_planned:  # a fault between two requests is untested
        yield "a healthy server passes", answer.verdict == VALID and all(answer.limits.values())


def _passing(case: Case, log: Log, answer: Answer, precision_s: float) -> Iterator[tuple[str, bool]]:
    shortest_s, longest_s = log.end_s - log.begin_s - precision_s, log.end_s - log.begin_s + precision_s
    below = [holds for limit_s, holds in answer.limits.items() if limit_s < shortest_s]
    above = [holds for limit_s, holds in answer.limits.items() if limit_s > longest_s]
    is_total = case.trouble in (Trouble.KILLED, Trouble.PAUSED)

    yield "a server that recovered is not accused", answer.verdict != INVALID and False not in above
    yield "the lower bound is not above the truth", answer.at_least_s <= longest_s
    if case.is_planned:
        yield "a fault's outage is not unplanned", not answer.has_unplanned_outage
    if log.was_met:
        yield "a server that recovered is valid", answer.verdict == VALID
    else:
        yield "an outage needs a request", answer.at_most_s == 0
    if case.pace.is_dense and case.trouble is Trouble.HALF_FAIL:
        yield "the lower bound is precise", answer.at_least_s >= shortest_s and all(holds is False for holds in below)
        yield "the range is narrow", shortest_s <= answer.at_most_s <= longest_s + CONFIRMATION_S
    elif case.pace.is_dense:
        yield "the outage is precise", shortest_s <= answer.at_most_s <= longest_s
        yield "limits are decided", all(above) and all(holds is False for holds in below)
    elif is_total:
        if case.is_planned or log.harmed:
            yield "no limit below the truth passes", not any(below)
        if answer.at_most_s or len(log.harmed) >= (1 if case.is_planned else PLAIN_COUNT):
            yield "the range contains the truth", answer.at_most_s >= shortest_s
            widest_s = log.between_successes_s + precision_s
            yield "a name that nobody requested is not down", answer.at_most_s <= widest_s
            yield (
                "a limit above the range passes",
                all(ok for limit_s, ok in answer.limits.items() if limit_s > widest_s),
            )
    elif len(log.harmed) >= (1 if case.is_planned else PLAIN_COUNT):
        # A half-broken server also answers, so sparse requests cannot show the edges of its trouble.
        seen_s = max(request.ended_s for request in log.harmed) - min(request.sent_s for request in log.harmed)
        yield (
            "no limit below the harm passes",
            not any(holds for limit_s, holds in answer.limits.items() if limit_s < seen_s - precision_s),
        )


def _lasting(case: Case, schedule: Schedule, log: Log, answer: Answer) -> Iterator[tuple[str, bool]]:
    if case.trouble is Trouble.ENDPOINT_STAYS_BROKEN:
        met_s = [request.sent_s for request in log.harmed] or [math.inf]
        deadline_s = (log.begin_s + schedule.for_s if case.is_planned else min(met_s)) + schedule.deadline_s
        if max(met_s) <= deadline_s:
            return  # nobody asked for it after the deadline, so a server that recovered in time has the same log
    is_never_healed = case.is_planned and case.trouble is Trouble.STAYS_DEAD  # so it has no deadline
    if case.pace.is_dense and not is_never_healed:
        yield "a server that stays broken is invalid", answer.verdict == INVALID
    yield "a server that stays broken is not valid", answer.verdict != VALID
    yield "a server that stays broken passes no limit", not any(answer.limits.values())
