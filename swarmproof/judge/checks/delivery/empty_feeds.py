"""Names a feed that has run out as the reason for missing load. More users or workers would not help then."""

import math
from collections.abc import Collection
from dataclasses import dataclass, replace
from typing import Final

from swarmproof.core.listing import name_some
from swarmproof.core.message import Message
from swarmproof.judge.checks.delivery.deviations import MAX_MISSING_SHARE
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.observations import Observation

_MORE_ROWS: Final = "give the feed more rows, or reuse them with Feed(..., returning=True) or circle=True"
_ROW_FOR_EACH: Final = "give the feed a row for each user that runs at the same time"


@dataclass(frozen=True, slots=True)
class EmptyFeeds:
    """The feeds that had no row for some users. False if there are none."""

    names: tuple[str, ...] = ()
    #: Whether they had none for over a tenth of a class's users or visits.
    is_major: bool = False
    remedy: str = ""

    def __bool__(self) -> bool:
        return bool(self.names)

    def __str__(self) -> str:
        return f"{name_some(self.names)} had run out of rows"

    def explain(self, message: Message) -> Message:
        """Add the feeds to a message about missing load."""
        if not self:
            return message
        details = message.details and f"{message.details}; {self}"
        return Message(f"{message.sentence}; {self}", self._next_step(message.next_step), details)

    def explain_observation(self, observation: Observation) -> Observation:
        if not self:
            return observation
        text, details = f"{observation.text}; {self}", observation.details and f"{observation.details}; {self}"
        return replace(observation, text=text, details=details, next_step=self._next_step(observation.next_step))

    def _next_step(self, usual: str) -> str:
        return self.remedy if self.is_major else usual


def remedy_for_feeds(load: LoadInfo) -> str:
    """A returning feed is not used up if its users only had to wait."""
    return _ROW_FOR_EACH if all(feed.is_returning for feed in load.used_up_feeds) else _MORE_ROWS


def empty_feeds(
    load: LoadInfo,
    latency: LatencyStore | None,
    classes: Collection[str] = (),
    from_s: float = -math.inf,
    until_s: float = math.inf,
) -> EmptyFeeds:
    """Return those of these classes, or of all, in a period of the monotonic clock."""
    names, is_major = set[str](), False
    for name, account in latency.evidence.load.classes.items() if latency else ():
        for feed, by_second in account.refused_rows.items() if name in classes or not classes else ():
            if refused := sum(count for second, count in by_second.items() if from_s - 1 < second <= until_s):
                names.add(feed)
                is_major |= refused > MAX_MISSING_SHARE * (account.visits or account.started)
    return EmptyFeeds(tuple(sorted(names)), is_major, remedy_for_feeds(load))
