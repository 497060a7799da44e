"""Lends the rows of a returning feed, in the master or the only process. A *borrower* is a process with users.

When no row is free, one may be on its way: a user has moved to another worker, or a ramp-down lets it finish its task.
So the lender asks each borrower how many of its rows are with users that are stopping. As many users may wait, and the
others are refused. A row is free only when its borrower has given it back, so those of a silent worker stay with it.

    master -> worker   "swarmproof_rows_inquiry"  {"feed": "accounts.csv", "asked_s": 81.25}
    worker -> master   through the courier: each row that is given back, and [asked_s, rows on their way]
"""

import logging
from collections import Counter, defaultdict, deque
from collections.abc import Callable
from dataclasses import dataclass, field
from time import monotonic
from typing import Any, Final

from swarmproof.load.feeds.sharing import MAX_ROWS_A_MESSAGE, LentRows, Supply

logger = logging.getLogger(__name__)

#: A shortage must last this long, because a new user may start just before the old one is told to stop.
GRACE_S: Final = 0.5
#: A borrower that has not replied for this long may be dead, so nobody waits for its rows.
SILENT_S: Final = 3.0
_INQUIRE_EVERY_S: Final = 0.1


@dataclass(slots=True)
class _Account:
    """What the lender knows of one borrower."""

    rows: Counter[bytes] = field(default_factory=Counter)
    #: The number of its last question, when that came, its answer, and the users that this left waiting.
    question: int | None = None
    question_s: float = 0.0
    answer: LentRows = field(default_factory=LentRows)
    waiting: int = 0
    #: When the last inquiry was sent, and the first that it has not replied to.
    inquired_s: float = float("-inf")
    unanswered_s: float | None = None
    #: From its last reply: when that inquiry was sent, and the rows that are on their way.
    known_s: float = 0.0
    coming: int = 0

    def is_silent(self, now_s: float) -> bool:
        return self.unanswered_s is not None and now_s > self.unanswered_s + SILENT_S


class _Shortage:
    """The waiting users that no row is on its way for.

    Visitors that take turns close the gap for a moment after each visit, so such a moment only shortens its age.
    """

    def __init__(self) -> None:
        #: For the first missing row, the second and so on, how much longer it was missing than not.
        self._ages_s: list[float] = []
        self._missing = 0
        self._updated_s = 0.0

    def __bool__(self) -> bool:
        return bool(self._ages_s)

    def update(self, missing: int, now_s: float) -> None:
        passed_s, ages_s = now_s - self._updated_s, self._ages_s
        older = [age_s + passed_s for age_s in ages_s[: self._missing]]
        ages_s = older + [age_s - passed_s for age_s in ages_s[self._missing :] if age_s > passed_s]
        self._missing, self._updated_s = max(missing, 0), now_s
        self._ages_s = ages_s + [0.0] * (missing - len(ages_s))

    def settle(self, at_most: int, least_age_s: float) -> int:
        """Remove the missing rows that are so old, and return their number."""
        count = sum(age_s >= least_age_s for age_s in self._ages_s[: min(at_most, self._missing)])
        del self._ages_s[:count]
        self._missing -= count
        return count


class Lender:
    """`inquire` gets a borrower and the time. That borrower's reply goes to `note_coming`."""

    def __init__(self, supply: Supply, inquire: Callable[[str, float], None]) -> None:
        self._supply, self._inquire = supply, inquire
        self.restart()

    def restart(self) -> None:
        """Another test."""
        self._supply.restart()
        self.is_used_up = False
        self._returned: deque[bytes] = deque()
        self._accounts: defaultdict[str, _Account] = defaultdict(_Account)
        self._shortage = _Shortage()

    @property
    def facts(self) -> dict[str, Any]:
        """For run.json."""
        return self._supply.facts | {"is_returning": True}

    def lend_at_once(self, borrower: str) -> list[bytes]:
        """Return a free row, or none, for a caller that cannot wait."""
        if not (rows := self._lend(borrower, 1)):
            self._tell_shortage(monotonic())
        return rows

    def _lend(self, borrower: str, count: int) -> list[bytes]:
        """Return up to `count` free rows: first the unused ones, then those that have been back for longest."""
        rows = self._supply.take(min(count, self._supply.left))
        rows += [self._returned.popleft() for _ in range(min(count - len(rows), len(self._returned)))]
        self._accounts[borrower].rows.update(rows)
        return rows

    def take_back(self, borrower: str, row: bytes) -> None:
        account = self._accounts[borrower]
        if row in account.rows:  # or else it was lent in an earlier test
            account.rows[row] -= 1
            if not account.rows[row]:
                del account.rows[row]
            self._returned.append(row)

    def note_coming(self, borrower: str, asked_s: float, coming: int) -> None:
        account = self._accounts[borrower]
        account.known_s, account.coming, account.unanswered_s = asked_s, coming, None

    def answer(self, borrower: str, number: int, count: int) -> LentRows:
        """Answer a question for `count` waiting users. The answer is the same when it is asked again."""
        account, now_s = self._accounts[borrower], monotonic()
        if number != account.question:
            rows = self._lend(borrower, count := min(count, MAX_ROWS_A_MESSAGE))
            account.question, account.question_s, account.waiting = number, now_s, count - len(rows)
            account.answer = LentRows(rows, self._refuse(account, now_s))
        return account.answer

    def _refuse(self, asking: _Account, now_s: float) -> int:
        """Return how many of this borrower's waiting users get no row."""
        if not (asking.waiting or self._shortage):
            return 0
        self._send_inquiries(now_s)
        accounts = self._accounts.values()
        heard = [account for account in accounts if account.rows and not account.is_silent(now_s)]
        waiting = sum(account.waiting for account in accounts if now_s < account.question_s + SILENT_S)
        self._shortage.update(waiting - len(self._returned) - sum(account.coming for account in heard), now_s)
        unconfirmed_s = now_s - min((account.known_s for account in heard), default=now_s)
        refused = self._shortage.settle(asking.waiting, GRACE_S + unconfirmed_s)
        asking.waiting -= refused
        if refused:
            self._tell_shortage(now_s)
        return refused

    def _send_inquiries(self, now_s: float) -> None:
        for borrower, account in list(self._accounts.items()):
            pause_s = _INQUIRE_EVERY_S if account.unanswered_s is None else SILENT_S
            if account.rows and now_s >= account.inquired_s + pause_s:
                account.inquired_s, account.unanswered_s = now_s, account.unanswered_s or now_s
                self._inquire(borrower, now_s)

    def _tell_shortage(self, now_s: float) -> None:
        if self.is_used_up:
            return
        self.is_used_up = True
        silent = sum(account.rows.total() for account in self._accounts.values() if account.is_silent(now_s))
        where = f", {silent} of them by workers that do not answer" if silent else ""
        logger.warning(
            "all rows of %s are in use%s: users that ask for one meanwhile are stopped", self._supply.name, where
        )
