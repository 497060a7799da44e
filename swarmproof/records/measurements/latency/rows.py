"""The requests that a store holds: their rows by second, and the sums of those by operation and by sender."""

from collections import Counter, defaultdict
from collections.abc import Callable, Collection

from swarmproof.records.measurements.histogram import NO_TIMES, Histogram, checked
from swarmproof.records.measurements.latency_pages import Row, Total
from swarmproof.records.measurements.latency_recorder import (
    RESPONSE,
    UNKNOWN,
)
from swarmproof.records.measurements.roles import Role
from swarmproof.records.measurements.sender_pages import SenderPages, Source, SourceSums
from swarmproof.records.measurements.senders import NO_SENDER

#: Part of "all", but no row: the requests that were due, and still waited for a connection when their users stopped.
UNSENT = ""
#: A request that had waited for less when its user was stopped was on its way.
UNANSWERED_AFTER_US = 100_000

#: And so was one that had not waited longer than this share of the replies took.
_ORDINARY_PERCENT = 99


class RequestRows:
    """Everything in a store that depends on which requests it has. A view differs from its run in this object."""

    def __init__(self) -> None:
        self.pages = SenderPages()
        #: By sender and operation.
        self.by_sender: dict[str, dict[str, SourceSums]] = defaultdict(lambda: defaultdict(SourceSums))
        #: The sum over all seconds, kept up to date: a live view asks for it every second.
        self.totals: dict[str, Total] = defaultdict(Total)
        #: Of requests that went unanswered: not in `totals`, for those are what they are compared with.
        self.unanswered: dict[str, Total] = {}
        self.unsent = Total()
        #: By operation and the second in which their users were stopped: how many, and the longest wait (us).
        self.waits: dict[str, dict[int, tuple[int, int]]] = {}
        #: Successes without a response time. `pages` and `totals` count them too.
        self.untimed_pages = SenderPages()
        self.untimed_totals: Counter[str] = Counter()
        #: By operation, the requests without a response that the script called successes.
        self.without_response: Counter[str] = Counter()

    def add(self, operation: str, at_s: int, row: Row, sender: str) -> None:
        self.totals[operation].add(row)
        self.by_sender[sender][operation].total.add(row)
        self.pages.add(operation, at_s, row, sender)

    def add_without_response(self, operation: str, count: int, sender: str) -> None:
        self.without_response[operation] += count
        self.by_sender[sender][operation].without_response += count

    def add_untimed(self, operation: str, at_s: int, count: int, sender: str = NO_SENDER) -> None:
        self.untimed_totals[operation] += count
        self.by_sender[sender][operation].untimed += count
        self.untimed_pages.add(operation, at_s, ((count, 0, 0, 0), NO_TIMES, NO_TIMES), sender)

    def add_waits(self, source: Source, at_s: int, response: Histogram, service: Histogram, role: Role) -> None:
        """Cancelled requests that had waited for long went unanswered: unknown, with that time."""
        sender, operation = source
        ordinary_us = self.totals[operation].histogram(RESPONSE).percentile_us(_ORDINARY_PERCENT)
        response = response.above(max(ordinary_us, UNANSWERED_AFTER_US))
        count = response.total
        if not count:
            return
        row = (0, 0, count, -count), checked(response.pack()), checked(service.highest(count).pack())
        self.pages.add(operation, at_s, row, sender)
        if role is Role.CONNECT:
            self.pages.add(UNSENT, at_s, _as_unsent(row), sender)
        self.by_sender[sender][operation].unanswered.append((at_s, row))
        self._count_unanswered(operation, at_s, row, role)

    def only(self, sources: Collection[Source], role_of: Callable[[str], Role]) -> RequestRows:
        """Return a view for reading, without the rows of other sources."""
        view = RequestRows()
        view.pages = self.pages.only({*sources, *((sender, UNSENT) for sender, _ in sources)})
        view.untimed_pages = self.untimed_pages.only(sources)
        for sender, operation in sources:
            sums = view.by_sender[sender][operation] = self.by_sender[sender][operation]
            view.totals[operation].add(sums.total.as_row())
            view.untimed_totals[operation] += sums.untimed
            view.without_response[operation] += sums.without_response
            for at_s, row in sums.unanswered:
                view._count_unanswered(operation, at_s, row, role_of(operation))
        return view

    def _count_unanswered(self, operation: str, at_s: int, row: Row, role: Role) -> None:
        self.unanswered.setdefault(operation, Total()).add(row)
        if role is Role.CONNECT:
            self.unsent.add(_as_unsent(row))
        waits = self.waits.setdefault(operation, {})
        earlier, longest_us = waits.get(at_s, (0, 0))
        waits[at_s] = earlier + row[0][UNKNOWN], max(longest_us, row[1][3])


def _as_unsent(row: Row) -> Row:
    return (0, 0, row[0][UNKNOWN], 0), row[1], row[2]
