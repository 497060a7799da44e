"""Data for users: every row of a file to one user of the whole fleet.

from locust import HttpUser, task
from swarmproof import Feed

class Customer(HttpUser):
    accounts = Feed("accounts.csv")

    def on_start(self):
        account = self.accounts.next()          # {"user": "ann", "password": "..."}
        self.client.post("/login", json=account)
"""

import logging
import sys
from collections.abc import Sequence
from os import PathLike, fspath
from pathlib import Path
from typing import Any, Self

from locust import events
from locust.env import Environment
from locust.runners import MasterRunner, Runner, WorkerRunner

from swarmproof.core.redaction.names import is_secret_column
from swarmproof.core.redaction.shared_logins import remember_login
from swarmproof.load.control.environment_state import USED_UP_FEEDS
from swarmproof.load.feeds.courier import COURIER
from swarmproof.load.feeds.lending import Lender
from swarmproof.load.feeds.queues.queue import FeedQueue
from swarmproof.load.feeds.returning import COMING, GIVEN_BACK, INQUIRY, ReturningSource
from swarmproof.load.feeds.rows import FileFormat, Rows, SetupRows
from swarmproof.load.feeds.sharing import ROWS, WANTED, Asker, Supply
from swarmproof.load.fleet.listening import protect_ports
from swarmproof.load.locust_adapter.owners import follow_owners
from swarmproof.load.locust_adapter.runtime.loop_clock import update_clock_at_init
from swarmproof.load.script.feed_errors import FeedError, FeedUsedUp
from swarmproof.load.setups.registry import SETUPS, Setup, SetupError
from swarmproof.load.setups.values import decode, hide_secrets
from swarmproof.load.startup.used_files import FEED_FILES
from swarmproof.load.tracking.user_life import note_row
from swarmproof.records.storage.values import read_json

__all__ = ["Feed", "FeedError", "FeedUsedUp"]

protect_ports()
update_clock_at_init()


class Feed:
    """The rows of a CSV file, a JSON array or JSON lines as dicts, each given to one user across all workers.

    Rows come in file order, or in random order with `shuffle`. With `circle`, the feed starts again after its last row.
    With `returning`, a user that stops gives its rows back after its `on_stop`, and later users get them.
    `delimiter` overrides the detected one, and `columns` names the fields of a file without a header. `encoding` names
    a code page; a file with a byte-order mark is read as that says.
    Feeds with the same file and arguments share their rows.

    A relative path is looked up in the working directory, then beside the module that creates the feed. Only the
    master, or a local runner, reads the file. If a feed is declared at import time and its file is unreadable, Locust
    exits before the load.

    In place of a path, it takes a `@setup` function whose value is a list. The rows are then copies of its items.
    """

    def __init__(
        self,
        path: str | PathLike[str] | Setup[Any],
        *,
        shuffle: bool = False,
        circle: bool = False,
        returning: bool = False,
        encoding: str = "",
        delimiter: str = "",
        columns: Sequence[str] = (),
    ) -> None:
        if circle and returning:
            raise TypeError("choose circle=True, which lets users share a row, or returning=True, which never does")
        self._is_returning = returning
        if returning:
            follow_owners()
        self._setup = path if isinstance(path, Setup) else None
        if isinstance(path, Setup):
            if encoding or delimiter or columns:
                raise TypeError(f"Feed({path.name}): encoding=, delimiter= and columns= apply only to files")
            self._path = Path(f"{path.name}()")
        elif callable(path):
            raise TypeError("a Feed takes a path, or a function that is decorated with @setup")
        else:
            self._path = Path(fspath(path))
            caller = sys._getframe(1).f_globals.get("__file__")
            if caller and not self._path.exists() and (beside := Path(caller).parent / self._path).exists():
                self._path = beside
            FEED_FILES.add(str(self._path.absolute()))
        self._order = {"shuffle": shuffle, "circle": circle}
        self._format = FileFormat(encoding, delimiter, tuple(columns))
        self._name = _fleet.name_of(self._path, (shuffle, circle, returning, self._format))
        _fleet.add(self)

    @staticmethod
    def queue(name: str) -> FeedQueue:
        """Return the queue of this name: a feed that users fill with `put` during the test, and read with `next`."""
        return FeedQueue(name)

    def next(self) -> Any:
        """Return the next row. When none is left, raises `FeedUsedUp`, which stops the calling user.

        With `returning`, it first waits for the rows of users that are stopping.
        """
        taken = _fleet.source(self).take(1)
        note_row(self._path.name, is_given=bool(taken), is_returning=self._is_returning)
        if not taken:
            raise FeedUsedUp(f"{self._path.name} is used up")
        if self._setup:
            hide_secrets(self._setup.name, item := decode(taken[0]))
            return item
        row: dict[str, Any] = read_json(taken[0])
        for name in filter(is_secret_column, row):
            if isinstance(value := row[name], str):
                remember_login(value)
        return row

    __next__ = next

    def __iter__(self) -> Self:
        return self

    def open(self) -> Supply:
        """Read the file and return its supply of rows. Called automatically; raises FeedError if it is unreadable."""
        if self._setup:
            _fleet.check_rows(self._setup.name, self._setup())  # for a feed that is created during the test
        rows = SetupRows(self._setup()) if self._setup else Rows(self._path, self._format)
        return Supply(str(self._path), rows, **self._order)


class _Fleet:
    """All feeds of this process, and where their rows come from."""

    def __init__(self) -> None:
        self._names: dict[tuple[Path, Any], str] = {}
        self._feeds: dict[str, Feed] = {}
        self._sources: dict[str, Supply | Asker | ReturningSource] = {}
        self._runner: Runner | None = None  # a worker's, or a master's
        self._has_begun = False

    def name_of(self, path: Path, what: Any) -> str:
        """What master and workers call a feed. Its folder may be another one on each machine."""
        name = self._names.get((path.absolute(), what))
        if name is None:
            alike = sum(known.name == path.name for known, _ in self._names)
            name = self._names[path.absolute(), what] = f"{path.name}#{alike + 1}" if alike else path.name
        return name

    def add(self, feed: Feed) -> None:
        self._feeds.setdefault(feed._name, feed)

    def source(self, feed: Feed) -> Supply | Asker | ReturningSource:
        source = self._sources.get(feed._name)
        if source is None:
            supply = None if isinstance(self._runner, WorkerRunner) else feed.open()
            if feed._is_returning:
                source = ReturningSource(feed._name, self._runner, supply)
            else:
                source = supply or Asker(feed._name, self._runner)
            self._sources[feed._name] = source
        return source

    def begin(self, environment: Environment, **_: Any) -> None:
        """Locust has started. What cannot be read is told before any load begins."""
        runner = environment.runner
        self._runner = runner
        if isinstance(runner, WorkerRunner):
            runner.register_message(ROWS, self.on_rows)
            runner.register_message(INQUIRY, self.on_inquiry)
        elif isinstance(runner, MasterRunner):
            runner.register_message(WANTED, self.on_wanted)
        try:
            for feed in self._feeds.values():
                if not feed._setup:
                    self.source(feed)
        except FeedError as mistake:
            raise SystemExit(f"locust: error: {mistake}") from None
        environment.events.test_start.add_listener(self.restart)

    def publish(self, environment: Environment, **_: Any) -> None:
        """The users are told to stop. `begin` has not run if a task was the first to import this module."""
        USED_UP_FEEDS.set(environment, self.used_up)

    def used_up(self) -> list[dict[str, Any]]:
        """The feeds that users wanted more of than there was."""
        givers = (source.lender if isinstance(source, ReturningSource) else source for source in self._sources.values())
        return [giver.facts for giver in givers if isinstance(giver, Supply | Lender) and giver.is_used_up]

    def restart(self, **_: Any) -> None:
        for source in self._sources.values():
            source.restart()

    def before_setups(self, **_: Any) -> None:
        """Drop the rows of the previous test's setups. The new ones may read a file's feed from its start."""
        self.restart()
        self._sources = {name: source for name, source in self._sources.items() if not self._feeds[name]._setup}

    def check_rows(self, setup: str, value: Any) -> None:
        """Raise SetupError if a feed takes its rows from this setup, and the value has none."""
        is_source = any(feed._setup and feed._setup.name == setup for feed in self._feeds.values())
        if is_source and not (isinstance(value, list) and value):
            problem = "empty" if isinstance(value, list) else "not a list"
            raise SetupError(f"Feed({setup}) needs a list of rows, and the value is {problem}")

    def on_wanted(self, msg: Any, **_: Any) -> None:
        """A worker asks the master."""
        data = msg.data
        feed = self._feeds.get(data["feed"])
        supply = self.source(feed) if feed and feed._setup else self._sources.get(data["feed"])
        question = msg.node_id, data["number"], data["count"]
        if isinstance(supply, Supply):
            answer = {"rows": supply.answer(*question)}
        elif lender := self._lender(data["feed"]):
            answer = lender.answer(*question)._asdict()
        else:
            return
        if self._runner:
            self._runner.send_message(ROWS, data | answer, client_id=msg.node_id)

    def _lender(self, name: str) -> Lender | None:
        source = self._sources.get(name)
        return source.lender if isinstance(source, ReturningSource) else None

    def on_given_back(self, worker: str, name: str, row: bytes) -> None:
        if lender := self._lender(name):
            lender.take_back(worker, row)

    def on_coming(self, worker: str, name: str, reply: list[Any]) -> None:
        if lender := self._lender(name):
            lender.note_coming(worker, *reply)

    def on_inquiry(self, msg: Any, **_: Any) -> None:
        """The master asks a worker for the rows that are on their way back."""
        if isinstance(source := self._sources.get(msg.data["feed"]), ReturningSource):
            source.on_inquiry(msg.data["asked_s"])

    def on_rows(self, msg: Any, **_: Any) -> None:
        """The master answers a worker."""
        source = self._sources.get(msg.data["feed"])
        asker = source.asker if isinstance(source, ReturningSource) else source
        if isinstance(asker, Asker):
            asker.on_rows(msg.data["number"], msg.data["rows"], msg.data.get("refused"))


def _is_told(record: logging.LogRecord) -> bool:
    """Locust writes a traceback of whatever `on_start` raises; the end of a feed has been told, once for all users."""
    return not (isinstance(record.args, tuple) and record.args and isinstance(record.args[0], FeedUsedUp))


_fleet = _Fleet()
events.init.add_listener(_fleet.begin)
COURIER.receivers[GIVEN_BACK] = _fleet.on_given_back
COURIER.receivers[COMING] = _fleet.on_coming
SETUPS.before.append(_fleet.before_setups)
SETUPS.checks.append(_fleet.check_rows)
events.test_stopping.add_listener(_fleet.publish)
logging.getLogger("locust.user.users").addFilter(_is_told)
