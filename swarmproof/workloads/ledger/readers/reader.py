"""Calls a ledger's `read` or `lookup` function, and validates what it returns."""

import contextlib
import random
import re
import time
import uuid
from collections import Counter
from collections.abc import Iterable, Iterator, KeysView, Mapping, Sequence, Set
from dataclasses import dataclass, field
from numbers import Integral, Number
from typing import TYPE_CHECKING, Any, Final

import gevent

from swarmproof.core.message import SEE_READS
from swarmproof.core.redaction import redact
from swarmproof.core.script_objects import attribute_of
from swarmproof.load.fleet.distributed.worker_files import WORKER_FILES
from swarmproof.records.histories.entry_values import Values, selected
from swarmproof.records.histories.ledgers import as_text
from swarmproof.records.histories.operations import FAIL
from swarmproof.records.step_progress import StallTimer
from swarmproof.records.steps import advance
from swarmproof.workloads.ledger.readers.declared import DeclaredLedger
from swarmproof.workloads.ledger.readers.listener import Listener
from swarmproof.workloads.ledger.readers.read_client import (
    STALL_S,
    BrokenReader,
    ReadClient,
    ReadError,
    describe,
    run_login,
    time_limit,
)
from swarmproof.workloads.ledger.readers.read_pages import MAX_SAMPLED_ROWS, Sample
from swarmproof.workloads.ledger.readers.read_trace import Trace
from swarmproof.workloads.ledger.readers.read_writes import GENERATED_REF, REF_PREFIX, Write, cooperatively
from swarmproof.workloads.ledger.recording.untracked import UNTRACKED

if TYPE_CHECKING:
    from locust.env import Environment

CONCURRENT_LOOKUPS: Final = 8
#: For how long a read may go on without finding a further write, and what each write adds to that.
READ_S: Final = 120.0
PER_LISTED_S: Final = 0.002
PER_LOOKUP_S: Final = 0.05
#: Shorter reads show no progress, because the polling prints their results.
_SHORT_READ_S: Final = 2.0
#: Beyond these, a list is taken to be endless.
MAX_FOREIGN_ROWS: Final = 20_000_000
MAX_REPETITIONS: Final = 1000
MAX_BASELINE_ROWS: Final = 200_000
_MAX_LOOKALIKES: Final = 1000

_EXAMPLE: Final = 'return the refs or ids, such as [row["ref"] for row in client.get("/orders").json()]'

_PAIRS: Final = 'return pairs, such as [(row["ref"], row["state"]) for row in client.get("/orders").json()]'

#: A tuple holds the value that `entry` returned.
Answer = bool | int | str | tuple[Values]


@dataclass
class Snapshot:
    """The result of one read. `found` has only this test's refs and ids; `rows` counts all."""

    found: Counter[str] = field(default_factory=Counter)
    stored: dict[str, str] = field(default_factory=dict)
    shows_duplicates: bool = True
    rows: int = field(default=0, compare=False)
    first_rows: list[str] = field(default_factory=list, compare=False)
    next_page: str = field(default="", compare=False)
    #: The rows that belong to no write, and the first of them that contain the beginning of this test's refs.
    foreign_rows: int = field(default=0, compare=False)
    lookalikes: set[str] = field(default_factory=set, compare=False)
    #: Whether the application's responses show that the list has no further page.
    is_whole: bool = field(default=False, compare=False)
    #: By ref or id, if the reader returns values.
    field_values: dict[str, Values] = field(default_factory=dict)
    #: The integers beside the rows of the last response. One may be the length of the whole list.
    numbers: Sequence[int] = field(default=(), compare=False)

    def has(self, write: Write) -> bool:
        return write.is_in(self.found) or self.stored.get(write.key) == write.ref


class Reader:
    """The reader of one ledger in one test. Its methods raise whatever the user's functions raise."""

    def __init__(self, ledger: DeclaredLedger, environment: Environment) -> None:
        self.ledger = origin = ledger
        #: The time that the ledgers before it have for their work.
        self.lead_s = 0.0
        while origin.follows is not None:
            origin = origin.follows
            self.lead_s += origin.within_s or 0
        #: The ledger that has the writes.
        self.origin = origin.name
        self.is_proved = False
        #: Its lookup finds refs, although the writes have ids.
        self.ignores_ids = False
        #: Earlier writes were made by setups and by listeners of `test_start`.
        self.began_ns = time.monotonic_ns()
        #: Values that were listed before the users started, and how often each was listed again.
        self.baseline: set[str] = set()
        self._repeated_in_baseline = Counter[str]()
        #: How many rows that were, if the whole list was read in time.
        self.baseline_rows: int | None = None
        #: The beginnings of the refs that were generated for this ledger and no other.
        self.prefixes: Set[str] = frozenset()
        self.samples: list[Sample] = []
        #: The length of the longest read, even if it was abandoned.
        self.most_rows = 0
        #: By key, the results of lookups. They outlast a failed read, so that the next one continues from there.
        self.answers: dict[str, Answer] = {}
        #: Of the latest read, and the redirects of the read that proved the reader.
        self.trace = Trace()
        self.usual_redirects: set[str] = set()
        #: The fields that the users have written, and those that the proof has read as they were written.
        self.fields: set[str] = set()
        self.proved_fields: set[str] = set()
        self.listener = Listener(ledger.readers["listen"], ledger, environment) if "listen" in ledger.readers else None
        self.environment = environment
        self._client: ReadClient | None = None
        self._began, self._progress = 0.0, StallTimer()
        #: When the first read that showed its progress began.
        self._first_shown = 0.0
        self._is_quiet = False

    @property
    def allowed_s(self) -> float | None:
        """The time from a write until this ledger must have it; None without `within`."""
        return None if self.ledger.within_s is None else self.ledger.within_s + self.lead_s

    def close(self) -> None:
        """The next read starts a new session and logs in again."""
        if self._client is not None:
            self._client.close()
        self._client = None

    def read_baseline(self, deadline: float) -> None:
        """Collect what the list shows until `deadline`, when the users start."""
        with self._session(READ_S) as client:
            snapshot = Snapshot()
            for value, _ in self._values(client, snapshot):
                if time.monotonic() >= deadline or snapshot.rows > MAX_BASELINE_ROWS:
                    return
                if value in self.baseline:
                    self._repeated_in_baseline[value] += 1
                self.baseline.add(value)
        self.baseline_rows = snapshot.rows

    def remove_from_baseline(self, writes: Iterable[Write]) -> None:
        """Leave only old rows in the baseline, although the setups had made their writes when it was read.

        A ref that the script chose stays if its write was refused or it was listed twice: an earlier test may have
        stored it.
        """
        for write in (write for write in writes if write.sent_ns < self.began_ns):
            for value in self.baseline & {write.ref, write.key}:
                repeats = self._repeated_in_baseline[value]
                if GENERATED_REF.fullmatch(value) or not (repeats or write.status == FAIL):
                    self.baseline.remove(value)
                    if self.baseline_rows is not None:
                        self.baseline_rows -= 1 + repeats

    def can_find(self, write: Write) -> bool:
        """Return False for a write whose message was sent before the listener began."""
        return self.listener is None or write.sent_ns >= self.began_ns

    def read(self, writes: Sequence[Write], *, until_found: bool = False, is_quiet: bool = False) -> Snapshot:
        """`until_found`: abandon a long list once it has shown one of the writes. `is_quiet`: show no progress."""
        self._is_quiet = is_quiet
        if self.ledger.lookup is not None:
            with self._session(READ_S + PER_LOOKUP_S * len(writes)) as client:
                return self._look_up(client, writes)
        wanted = {value for write in writes for value in (write.ref, write.key)}
        snapshot, previous = Snapshot(), ""
        with self._session(READ_S + PER_LISTED_S * len(writes)) as client:
            for value, content in self._values(client, snapshot):
                if value and value == previous and len(self.trace.repeats) <= self.trace.responses:
                    self.trace.repeats.append(snapshot.rows - 1)
                previous = value
                if value in wanted:
                    if value not in snapshot.found:
                        self._advance(len(snapshot.found) / len(writes))
                    snapshot.found[value] += 1
                    if self.ledger.has_values and self.fields:
                        snapshot.field_values[value] = self._selected(content)
                else:
                    self._count_foreign(value, snapshot)
                if snapshot.found.get(value, 0) > MAX_REPETITIONS or snapshot.rows > MAX_FOREIGN_ROWS + len(wanted):
                    raise BrokenReader(f"read= had not ended after {snapshot.rows} values", next_step=SEE_READS)
                if snapshot.rows <= MAX_SAMPLED_ROWS:
                    snapshot.first_rows.append(value)
                elif until_found and (snapshot.found or not wanted):
                    return snapshot
            if not until_found and client.last_response is not None:
                end = self.trace.end_of_list(client.last_response, snapshot.rows)
                snapshot.next_page, snapshot.is_whole, snapshot.numbers = end
        return snapshot

    def pages_read(self) -> int:
        """Return the number of pages of the latest read, or 0 if its responses suggest that it is incomplete."""
        is_list = self.ledger.read is not None
        pages = max(1, self.trace.responses) if is_list else 1
        return 0 if self.trace.why_incomplete(self.usual_redirects, is_list=is_list) else pages

    def _advance(self, share: float) -> None:
        self._progress.restart()
        if time.monotonic() - self._began > _SHORT_READ_S and not self._is_quiet:
            self._first_shown = self._first_shown or self._began
            again = "" if self._first_shown == self._began else " again"
            advance(f"reading ledger {self.ledger.name}{again}", min(share, 1.0))

    def _count_foreign(self, value: str, snapshot: Snapshot) -> None:
        snapshot.foreign_rows += 1
        is_collecting = self.prefixes and len(snapshot.lookalikes) < _MAX_LOOKALIKES
        if is_collecting and not self.prefixes.isdisjoint(REF_PREFIX.findall(value.lower())):
            snapshot.lookalikes.add(value)

    @contextlib.contextmanager
    def _session(self, limit_s: float) -> Iterator[ReadClient]:
        is_new = self._client is None
        client = self._client = self._client or ReadClient(self.environment, self.ledger.host, self.ledger.user)
        check_codes(self.ledger, client)
        self._began = client.active_at = time.monotonic()
        self._progress = StallTimer(limit_s)

        def why_overdue() -> str:
            if time.monotonic() - client.active_at > STALL_S:
                return f"the reader did not return within {STALL_S:g} s"
            return f"the reader did not finish within {limit_s:.0f} s" if self._progress.has_expired else ""

        try:
            with WORKER_FILES.watching(self.ledger.read, self.ledger.lookup) as files, time_limit(why_overdue):
                if is_new and self.ledger.login is not None and self.listener is None:
                    run_login(self.ledger.login, client)
                client.error = client.last_response = None
                client.trace = self.trace = Trace()
                is_list = self.ledger.read is not None and self.listener is None
                with UNTRACKED.reading() if is_list else contextlib.nullcontext():
                    yield client
                client.raise_caught_error()
            if files:
                raise BrokenReader(f"the reader runs in the master, but reads {files[0]}, which workers wrote in pods")
        except BaseException as error:
            self._client = None
            last = client.last_response
            if isinstance(error, ValueError | LookupError | TypeError) and last is not None:
                raise ReadError(f"{describe(error)}, after {_exchange(last)}") from error
            raise
        finally:
            if client.protocol is not None:  # its login ends with the connection
                self._client = None
            client.close()  # an idle connection would occupy a server thread; cookies and headers remain

    def _values(self, client: ReadClient, snapshot: Snapshot) -> Iterator[tuple[str, object]]:
        """Yield each ref or id, with its value if the reader returns values."""
        assert self.ledger.read is not None
        result: Any = (self.listener.received if self.listener else self.ledger.read)(client)
        has_values, (argument,) = self.ledger.has_values, self.ledger.readers
        if has_values and isinstance(result, Mapping):
            result = result.items()
        is_response = attribute_of(result, "status_code") is not None
        if is_response or isinstance(result, str | bytes | Mapping) or not isinstance(result, Iterable):
            _require_success(client)
            raise BrokenReader(f"{argument}= returned {_kind(result)}", next_step=_PAIRS if has_values else _EXAMPLE)
        snapshot.shows_duplicates = not isinstance(result, Set | KeysView)
        for item in cooperatively(result):
            client.active_at = time.monotonic()
            snapshot.rows += 1
            self.most_rows = max(self.most_rows, snapshot.rows)
            value, content = _pair(item) if has_values else (item, None)
            if type(value) is not str and value is not None and (isinstance(value, bool) or not _is_scalar(value)):
                advice = "return one column, such as [row[0] for row in rows], or use `yield from` for a page"
                advice = _PAIRS if has_values else advice if isinstance(value, Sequence) else _EXAMPLE
                raise BrokenReader(f"{argument}= returned {_kind(value)} as an item", next_step=advice)
            yield "" if value is None else as_text(value), content
        if not snapshot.rows:
            _require_success(client)

    def _selected(self, content: object) -> Values:
        try:
            return selected(content, self.fields)
        except TypeError as error:
            raise BrokenReader(f"{next(iter(self.ledger.readers))}=: {error}") from None

    def _look_up(self, client: ReadClient, writes: Sequence[Write]) -> Snapshot:
        if driver := self.ledger.driver:
            driver.prepare(self, writes)
        writes = [write for write in writes if write.server_id is not None] or writes
        if not writes:
            return Snapshot(shows_duplicates=False)
        client.is_strict = True
        self._check_absent(client, writes[0].key)
        pending = iter({write.key: None for write in writes if write.key not in self.answers})
        errors: list[BaseException] = []

        def work() -> None:
            try:
                for key in cooperatively(pending):
                    if errors:
                        return
                    self.answers[key] = self._ask(client, key)
                    self._advance(len(self.answers) / len(writes))
            except (Exception, SystemExit, gevent.Timeout) as error:
                errors.append(error)

        # A lookup that does not use `client` may share one database connection between its calls.
        is_concurrent = driver is not None or client.last_response is not None or client.cached_grpc_channel is not None
        others = [gevent.spawn(work) for _ in range(CONCURRENT_LOOKUPS - 1) if is_concurrent]
        try:
            work()
            gevent.joinall(others)
        finally:
            gevent.killall(others, timeout=1)
        if errors:
            raise errors[0]
        self._check_absent(client, writes[0].key)  # an expired session may redirect everything to a login page
        return _interpret(self.answers, writes)

    def _ask(self, client: ReadClient, key: str) -> Answer:
        assert self.ledger.lookup is not None
        answer = self.ledger.lookup(client, key)
        client.raise_caught_error()
        client.active_at = time.monotonic()
        if self.ledger.has_values and answer is not None:
            return (self._selected(answer),)
        if answer is None or isinstance(answer, bool):
            return bool(answer)
        if not _is_scalar(answer):
            raise BrokenReader(
                f"lookup= returned {_kind(answer)}",
                next_step="return True or False, a count, or the stored ref, "
                'such as client.get(f"/orders/{key}").status_code == 200',
            )
        return int(answer) if isinstance(answer, Integral) else as_text(answer)

    def _check_absent(self, client: ReadClient, like: str) -> None:
        for _ in range(3):  # a random key may exist by chance
            key = unwritten_key(like)
            try:
                if not (answer := self._ask(client, key)):
                    return
            except ReadError as error:
                if error.status not in (400, 422):  # the application may validate keys, as by a checksum
                    raise
                client.error = None
                return
            except (LookupError, TypeError, ValueError) as error:
                must = "entry= must return None" if self.ledger.has_values else "lookup= must return False"
                raise ReadError(f"{must} for a missing key, but raised {describe(error)}") from error
        if self.ledger.has_values:
            raise BrokenReader(
                f"entry= returned a value for {key!r}, which was never written", next_step="it must return None"
            )
        raise BrokenReader(
            f"lookup= returned {redact(repr(answer)):.60} for {key!r}, which was never written",
            next_step="it must return False, None or 0",
        )


def check_codes(ledger: DeclaredLedger, client: ReadClient) -> None:
    """Refuse the error codes that no user of this test can get. The users are unknown when a ledger is declared."""
    codes = (ledger.acknowledged_codes | ledger.refused_codes) - set(map(str, range(200, 600)))
    if codes and not client.protocol_users:
        raise BrokenReader(f"{min(codes)} in acknowledged= or refused= is neither an HTTP status nor a grpc.StatusCode")


def unwritten_key(like: str) -> str:
    """A random key of the same form, so that routes and column types accept it."""
    rng = random.SystemRandom()  # the script may have seeded the global generator
    with contextlib.suppress(ValueError):
        uuid.UUID(like)
        return str(uuid.uuid4()) if "-" in like else uuid.uuid4().hex
    number = str(rng.randrange(2_000_000_000, 2**31))
    if like.isdigit():
        return number
    if sum(map(str.isdigit, like)) >= 6:
        # From the end, because a prefix such as "0x" or "sha256:" is part of the form.
        digits = min(len(number), sum(map(str.isdigit, like.removeprefix("0x"))))
        return re.sub(r"\d", lambda _: str(rng.randrange(10)), like[::-1], count=digits)[::-1]
    name, at, domain = like.partition("@")
    return f"{name[:-10] if len(name) > 15 else name}{number}{at}{domain}"


def _interpret(answers: Mapping[str, Answer], writes: Sequence[Write]) -> Snapshot:
    # An integer is a count, unless the function evidently returns the row's numeric id or ref.
    numbers = [write for write in writes if type(answers[write.key]) is int and answers[write.key] not in (0, 1)]
    echoes = sum(str(answers[write.key]) in (write.ref, write.key) for write in numbers)
    are_counts = echoes < 2 or 2 * echoes < len(numbers)
    snapshot = Snapshot()
    for write in writes:
        if not (answer := answers[write.key]):
            continue
        if type(answer) is int and are_counts:
            if not 0 < answer <= MAX_REPETITIONS:
                raise BrokenReader(f"lookup= returned {answer} for {write.key!r}, which is not a plausible count")
            snapshot.found[write.key] = answer
            continue
        snapshot.shows_duplicates = False
        if isinstance(answer, tuple):
            snapshot.found[write.key] = 1
            (snapshot.field_values[write.key],) = answer
        elif answer is True or str(answer) == write.key:
            snapshot.found[write.key] = 1
        elif write.server_id is None:
            raise BrokenReader(
                f"lookup= returned {redact(repr(answer)):.60} for {write.key!r}",
                next_step="return True, a count or that ref",
            )
        else:
            snapshot.stored[write.key] = str(answer)
    return snapshot


def _pair(item: Any) -> tuple[Any, object]:
    if isinstance(item, str | bytes | Mapping) or not hasattr(item, "__getitem__") or len(item) != 2:
        raise BrokenReader(
            f"entries= returned {_kind(item)} as an item, not a ref or id with its value", next_step=_PAIRS
        )
    return item[0], item[1]


def _exchange(response: Any) -> str:
    return f"{response.request.method} {response.request.path_url.partition('?')[0]} returned {response.status_code}"


def _require_success(client: ReadClient) -> None:
    """A 404 may follow the last page, but cannot stand for the whole list."""
    if client.last_response is not None and not client.last_response.ok:
        raise ReadError(_exchange(client.last_response))


def _is_scalar(value: object) -> bool:
    if isinstance(value, str | bytes | bytearray | memoryview | Number):
        return True
    return not isinstance(value, Iterable) and type(value).__str__ is not object.__str__  # UUID, ObjectId


def _kind(value: object) -> str:
    return "None" if value is None else f"a value of type {type(value).__name__.lstrip('_')}"
