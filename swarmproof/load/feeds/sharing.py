"""Who gives the rows of a feed: this process, or the master to its workers, in Locust's messages.

    worker -> master   "swarmproof_rows_wanted"   {"feed": "accounts.csv", "number": 7, "count": 3}
    master -> worker   "swarmproof_rows"          {"feed": "accounts.csv", "number": 7, "rows": [...]}

A worker asks for as many rows as users of its wait for one, and keeps none in stock: what one worker held, the users of
another would lack. Fewer rows than asked for: that was the end. A question whose answer does not come is asked again
with the same number, and the master answers the same number with the same rows, so that none is given twice. What a
worker had been given when it died is gone with it, for nobody knows which of it was used.

For a returning feed, the answer also says how many of the other users are `refused`. The worker soon asks again for
the rest; see `lending`.
"""

import logging
from collections import deque
from collections.abc import Callable, Sequence
from functools import partial
from time import monotonic, time
from typing import Any, Final, NamedTuple, NoReturn

from gevent import GreenletExit, get_hub, getcurrent, spawn_later
from gevent.event import AsyncResult
from locust import runners
from numpy.random import default_rng  # `np.random` would import it during the load

from swarmproof.load.feeds.rows import Rows, SetupRows
from swarmproof.load.script.feed_errors import FeedError
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.user_life import life_of
from swarmproof.records.run.load_info import UsedUpFeed

logger = logging.getLogger(__name__)

WANTED: Final = "swarmproof_rows_wanted"
ROWS: Final = "swarmproof_rows"

# One message: rows of 1 KiB make it a megabyte, which takes Locust some milliseconds.
MAX_ROWS_A_MESSAGE: Final = 1_000
# A master that is busy answers within a second; a message is lost only when a connection was.
ASK_AGAIN_S: Final = 3.0
GIVE_UP_S: Final = 30.0
# How often users that wait for a returned row ask for it.
_POLL_S: Final = 0.05


class LentRows(NamedTuple):
    """The reply to a question for the rows of a returning feed."""

    rows: Sequence[bytes] = ()
    refused: int = 0


class Supply:
    """The rows of a feed in the order in which they are given."""

    def __init__(self, name: str, rows: Rows | SetupRows, *, shuffle: bool, circle: bool) -> None:
        self.name = name
        self._rows = rows
        self._shuffle = shuffle
        self._circle = circle
        self._answered: dict[str, tuple[int, list[bytes]]] = {}
        self.restart()

    def restart(self) -> None:
        """From the beginning: another test."""
        self.is_used_up = False
        self._answered.clear()
        self._begin_round()

    def _begin_round(self) -> None:
        self._given = 0
        self._order = default_rng().permutation(len(self._rows)) if self._shuffle else None

    @property
    def left(self) -> int:
        """The rows of this round that have not been given."""
        return len(self._rows) - self._given

    def take(self, count: int) -> list[bytes]:
        """The next rows; fewer than `count` when there are no more."""
        taken: list[bytes] = []
        while len(taken) < count:
            if self._given == len(self._rows):
                if not self._circle:
                    self._tell_end()
                    break
                self._begin_round()
            place = self._given if self._order is None else int(self._order[self._given])
            taken.append(self._rows.read(place))
            self._given += 1
        return taken

    def answer(self, worker: str, number: int, count: int) -> list[bytes]:
        """The rows for a worker's question; the same ones when it asks it again."""
        last_number, rows = self._answered.get(worker, (None, []))
        if number != last_number:
            rows = self.take(min(count, MAX_ROWS_A_MESSAGE))
            self._answered[worker] = number, rows
        return rows

    @property
    def facts(self) -> dict[str, Any]:
        """For run.json."""
        return UsedUpFeed(file=self.name, rows=len(self._rows)).to_json()

    def _tell_end(self) -> None:
        if not self.is_used_up:
            self.is_used_up = True
            logger.warning(
                "%s is used up after %d rows: users that ask for another row are stopped", self.name, len(self._rows)
            )


class Asker:
    """Gets the rows for one worker's users from the master.

    A returning feed sends the questions itself, with `send`. It keeps no spare rows, but passes them to `give_back`.
    """

    def __init__(
        self,
        name: str,
        runner: Any,
        send: Callable[[dict[str, Any]], None] | None = None,
        give_back: Callable[[bytes], None] | None = None,
    ) -> None:
        self._name = name
        self._runner = runner
        self._send_question = send or partial(runner.send_message, WANTED)
        self._give_back = give_back
        self._poll: Any = None
        self._number = 0
        self.restart()

    def restart(self) -> None:
        """Another test."""
        self._waiting: deque[AsyncResult[bytes | None]] = deque()
        self._spare: deque[bytes] = deque()  # users who waited for these were stopped
        self._is_used_up = self._has_stopped_user = False
        self._asked: int | None = None  # rows that the question under way is for
        self._answered_s = 0.0

    def take(self, count: int) -> list[bytes]:
        """The next row (`count` is 1), or none when there are no more. Waits for the master."""
        if self._spare:
            return [self._spare.popleft()]
        if self._is_used_up:
            return []
        if getcurrent() is get_hub():
            raise FeedError(f"{self._name}: next_payload cannot wait for the master's rows: take them in on_start")
        place: AsyncResult[bytes | None] = AsyncResult()
        self._waiting.append(place)
        began_s = monotonic()
        try:
            self._wait(place)
        except BaseException:  # its user is stopped
            if place in self._waiting:
                self._waiting.remove(place)
            elif (row := place.value) is not None:
                (self._give_back or self._spare.append)(row)
            raise
        finally:
            until_s = monotonic()
            if self._is_stopping():  # the last round of waiting may lie after the load
                until_s -= ASK_AGAIN_S
            if until_s > began_s + ASK_AGAIN_S and (life := life_of(getcurrent())):
                account = recorder.evidence.load.classes[life.class_name]
                account.waiting.update(range(int(began_s), int(until_s)))
                if self._answered_s > began_s:  # the master did answer, but had no free row
                    account.refused_rows[self._name.partition("#")[0]][int(began_s)] += 1
        return [] if place.value is None else [place.value]

    def _wait(self, place: AsyncResult[bytes | None]) -> None:
        if self._asked is None:
            self._ask()
        heard_s = monotonic()
        while not place.ready():
            place.wait(ASK_AGAIN_S)
            if place.ready():
                return
            if self._is_stopping():
                self._stop_user()
            if self._is_cut_off():  # Locust ends the worker if that lasts
                heard_s = monotonic()
            elif monotonic() > max(heard_s, self._answered_s) + GIVE_UP_S:
                raise FeedError(
                    f"the master gives no rows of {self._name}: it needs the locustfile that its workers have, with "
                    "the Feed at the top of the file or of a class"
                )
            if self._asked is not None and self._waiting and place is self._waiting[0]:
                self._send()

    def _is_stopping(self) -> bool:
        return self._runner is not None and self._runner.state == runners.STATE_CLEANUP

    def _stop_user(self) -> NoReturn:
        """End the caller as the stop timeout would. Locust reads no message while it stops users for the master."""
        if not self._has_stopped_user:
            self._has_stopped_user = True
            logger.warning("the test is stopping, so users that wait for a row of %s are stopped", self._name)
        raise GreenletExit

    def _is_cut_off(self) -> bool:
        if self._runner is None:
            return False
        if getcurrent() in self._runner.greenlet:  # a listener such as `test_start` itself holds up the heartbeats
            return False
        heard = getattr(self._runner, "last_heartbeat_timestamp", None)
        return heard is not None and time() > heard + runners.HEARTBEAT_LIVENESS * runners.HEARTBEAT_INTERVAL

    def _ask(self) -> None:
        self._number += 1
        self._asked = min(len(self._waiting), MAX_ROWS_A_MESSAGE)
        self._send()

    def _send(self) -> None:
        self._send_question({"feed": self._name, "number": self._number, "count": self._asked})

    def on_rows(self, number: int, rows: Sequence[bytes], refused: int | None = None) -> None:
        """The master's answer."""
        if number != self._number or self._asked is None:
            return  # to a question that was asked twice, or in the test before
        unserved, self._asked = self._asked - len(rows), None
        self._spare.extend(rows)
        while self._waiting and self._spare:
            self._waiting.popleft().set(self._spare.popleft())
        while self._give_back and self._spare:
            self._give_back(self._spare.popleft())
        has_newcomers = len(self._waiting) > unserved
        if refused is None:
            self._is_used_up = unserved > 0
            refused = len(self._waiting) if self._is_used_up else 0
        elif unserved > refused:
            self._answered_s = monotonic()
            self._poll = self._poll or spawn_later(_POLL_S, self._ask_for_rest)
        for _ in range(min(refused, len(self._waiting))):
            self._waiting.popleft().set(None)
        if self._waiting and (has_newcomers or not self._poll):
            self._ask()

    def _ask_for_rest(self) -> None:
        """It also asks for no row, which tells the master that the users have stopped waiting."""
        self._poll = None
        if self._asked is None:
            self._ask()
