"""What the users of one class share in a process: their usual replies, and their counts since the last report."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Final

from swarmproof.core.units import NS_PER_S
from swarmproof.load.tracking.push_rhythm import RoutePeers
from swarmproof.records.measurements.evidence import DIVERSIONS_KEPT, Evidence
from swarmproof.records.service.interruptions import Folder, Interruption
from swarmproof.records.service.routes import NEW_PAGES

if TYPE_CHECKING:
    from swarmproof.load.tracking.user_service import UserService

#: A destination is recognized if it was among so many different ones of its route.
_RECENT_DESTINATIONS: Final = 64
#: Looking at so many users takes between 0.1 and 2 ms.
_USERS_IN_A_PART: Final = 200


class ClassService:
    def __init__(self, name: str) -> None:
        self.name = name
        #: The users that have sent something, until they have stopped without an open interruption.
        self.watched: set[UserService] = set()
        #: By route, the longest ordinary response time, and where its first success led.
        self.usual_ns: dict[str, int] = {}
        self.first_destinations: dict[str, str] = {}
        #: The routes on which some user has had a history of ordinary replies.
        self.known_routes: set[str] = set()
        self._destinations: dict[str, dict[str, None]] = defaultdict(dict)
        self.peers: dict[str, RoutePeers] = defaultdict(RoutePeers)
        #: When the users were told to stop; 0 until then.
        self.stopped_ns = 0
        self.ended = Folder()
        #: The gaps that the current report has found, by route and second. All listeners of a rare push are in one
        #: nearly all the time, so they are only counted.
        self.gaps: dict[tuple[str, int], Interruption] = {}
        #: For each push of each user that has stopped: the arguments of `StreamWaits.add_open_wait`.
        self.open_waits: list[tuple[str, int, int, bool]] = []
        self.unserved: Counter[int] = Counter()
        self.active_users = self.longest_idle_ns = 0

    def fold_destination(self, route: str, destination: str) -> str:
        """Return `NEW_PAGES` for a new destination of a route that has had many."""
        recent = self._destinations[route]
        is_new_page = destination not in recent and len(recent) >= DIVERSIONS_KEPT
        recent.pop(destination, None)
        recent[destination] = None
        if len(recent) > _RECENT_DESTINATIONS:
            del recent[next(iter(recent))]
        return NEW_PAGES if is_new_page else destination

    def report(self, evidence: Evidence) -> None:
        for row in self.ended.rows():
            evidence.interruptions.add_ended(row)
        while self.open_waits:
            name, waited_ns, end_ns, is_due = self.open_waits.pop()
            evidence.streams.add_open_wait(name, waited_ns, end_ns, is_due=is_due)
        account = evidence.load.classes[self.name]
        account.has_service = evidence.related_redirects.is_recorded = True
        account.unserved.update(self.unserved)
        account.active_users += self.active_users
        account.longest_idle_s = max(account.longest_idle_s, self.longest_idle_ns / NS_PER_S)
        self.ended, self.unserved, self.active_users, self.longest_idle_ns = Folder(), Counter(), 0, 0


class ProcessService:
    """The classes of one process during one test."""

    def __init__(self) -> None:
        self._classes: dict[str, ClassService] = {}
        self._had_open = False

    def of_class(self, name: str) -> ClassService:
        return self._classes.get(name) or self._classes.setdefault(name, ClassService(name))

    def stop(self, at_ns: int) -> None:
        for shared in self._classes.values():
            shared.stopped_ns = shared.stopped_ns or at_ns

    def report(self, evidence: Evidence, process: str, now_ns: int) -> Iterator[None]:
        """Add what has happened since the last call to the evidence. The users may run whenever this yields."""
        folder = Folder()
        for number, user in enumerate(self._watched(), 1):
            for row in user.open_interruptions(now_ns):
                folder.add(row)
            if not number % _USERS_IN_A_PART:
                yield
        for shared in self._classes.values():
            while shared.gaps:
                folder.add(shared.gaps.popitem()[1])
            shared.report(evidence)
        if (rows := folder.rows()) or self._had_open:
            evidence.interruptions.set_open(process, now_ns / NS_PER_S, rows)
        self._had_open = bool(rows)

    def _watched(self) -> Iterable[UserService]:
        return [user for shared in self._classes.values() for user in shared.watched]
