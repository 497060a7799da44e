"""Which `write()` blocks each greenlet works for. Greenlets and executor jobs inherit the blocks that start them."""

import contextlib
import functools
import json
import re
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from typing import Any, Final
from urllib.parse import quote, quote_plus

from gevent import Greenlet, GreenletExit, getcurrent

from swarmproof.records.tracking.call_outcomes import OBSERVERS, Answer, CallOutcome, Delivery
from swarmproof.records.tracking.lineage import Job, Submit, intercept_jobs
from swarmproof.workloads.ledger.recording.attempts import MAX_BODY_BYTES, Attempt

#: A shorter ref could occur in an unrelated request by chance.
MIN_SEARCHED_LENGTH: Final = 6
_PATH: Final = re.compile(r"(?:\w+://[^/?#]*)?([^?#;]*)([^#]*)")
#: A redirect is looked for among so many of the latest attempts, as an event loop interleaves requests.
_HOPS_SEARCHED: Final = 8


class Scope:
    """The open blocks of one greenlet, outermost first, and the attempts that it has made in them."""

    def __init__(self, blocks: list["Block"]) -> None:
        self.blocks = blocks
        self.attempts: list[Attempt] = []
        #: A `catch_response` block is firing its event.
        self.is_reporting = False
        #: An observer of a library is at work, so its traffic is accounted for.
        self.is_covered = False
        #: By the id of its socket, each attempt that `wire` follows, and its response so far.
        self.on_wire: dict[int, tuple[Attempt, bytes]] = {}
        #: Unobserved clients whose results the script reports through the `request` event.
        self._reported: set[str] = set()

    def begin(self, method: str, url: str, *content: object) -> Attempt:
        """Add an attempt. Only the path of `url` is recorded: the rest may hold credentials."""
        path, query = match.groups() if (match := _PATH.match(url)) else ("", "")
        attempt = Attempt(method.upper(), path, len(self.blocks), query=query)
        latest = self.attempts[-_HOPS_SEARCHED:]
        for earlier in reversed(latest):
            if earlier.is_continued_by(attempt.method, path) and all(one.previous_hop is not earlier for one in latest):
                attempt.previous_hop = earlier
                break
        self.search(attempt, url, *content)
        self.attempts.append(attempt)
        for block in self.blocks:
            block.attempts.append(attempt)
        return attempt

    def add_outcome(self, outcome: CallOutcome) -> None:
        """Add the attempt that a client has stated, or update it if the same record is stated again."""
        known = (attempt for attempt in reversed(self.attempts) if attempt.stated is outcome)
        attempt = next(known, None) or self.begin(outcome.request_type, "")
        attempt.body = b""
        attempt.path, attempt.stated, attempt.peer = outcome.name, outcome, outcome.peer
        attempt.is_http, attempt.reported = False, True
        attempt.unsent = outcome.delivery is Delivery.NOT_SENT
        attempt.is_open = outcome.delivery is Delivery.ONE_WAY
        attempt.failed = not (outcome.answer is Answer.REPLY and outcome.is_accepted)
        self.add_body(attempt, outcome.request)

    @contextlib.contextmanager
    def stated_call(self) -> Iterator[None]:
        """Ignore the traffic and the `request` event of a call whose client states its outcome."""
        before = self.is_reporting, self.is_covered
        self.is_reporting = self.is_covered = True
        try:
            yield
        finally:
            self.is_reporting, self.is_covered = before

    @contextlib.contextmanager
    def suspended(self) -> Iterator[None]:
        """Take the current greenlet out of its blocks for a while."""
        del SCOPES[getcurrent()]
        try:
            yield
        finally:
            self.blocks[:] = [block for block in self.blocks if not block.is_closed]
            if self.blocks:
                SCOPES[getcurrent()] = self

    def add_body(self, attempt: Attempt, data: object) -> None:
        """Note a part of a request's body. Streams are left unread."""
        data = data.encode(errors="replace") if isinstance(data, str) else data
        if isinstance(data, bytes | bytearray):
            self.search(attempt, data)
            attempt.body += data[: MAX_BODY_BYTES - len(attempt.body)]

    def note_unobserved(self, client: str, *, is_related: bool = True) -> None:
        """Add an attempt for a client whose requests cannot be seen. Unless `is_related`, it may only prepare one."""
        last = self.attempts[-1] if self.attempts else None
        if client in self._reported or (last and last.is_unobserved and last.path == client and last.refs):
            return
        attempt = self.begin("", "")
        attempt.path, attempt.is_unobserved = client, True
        attempt.refs.update(block.ref for block in self.blocks if is_related)

    def drop_unobserved(self) -> None:
        """Remove the latest attempts of unobserved clients, whose result a `request` event now gives."""
        while self.attempts and self.attempts[-1].is_unobserved:
            attempt = self.attempts.pop()
            if not attempt.path.startswith("the process"):  # a library's later calls read or close the response
                self._reported.add(attempt.path)
            for block in self.blocks:
                block.attempts[:] = [one for one in block.attempts if one is not attempt]

    def search(self, attempt: Attempt, *content: object) -> None:
        """Note the refs that occur in parts of a request. Streams are left unread."""
        for part in content:
            data = part.encode(errors="replace") if isinstance(part, str) else part
            if isinstance(data, bytes | bytearray):
                attempt.refs.update(block.ref for block in self.blocks for form in block.forms if form in data)


#: By greenlet. One lookup here is all that a request outside a block costs.
SCOPES: Final[dict[Any, Scope]] = OBSERVERS

#: The blocks whose refs are looked for in the requests of other greenlets, oldest first. A block without any request
#: stays here after its end, as it may have queued one.
WATCHED: Final[dict["Block", None]] = {}
_MAX_WATCHED: Final = 200
OTHER_THREAD: Final = "another thread"


class Block:
    """Collects the attempts of one write, from its creation until `close`."""

    def __init__(self, ref: str) -> None:
        self.ref = ref
        forms = {ref} if ref.isascii() and ref.isalnum() else {ref, quote(ref), quote_plus(ref), json.dumps(ref)[1:-1]}
        self.forms = [form.encode() for form in forms] if len(ref) >= MIN_SEARCHED_LENGTH else []
        self.attempts: list[Attempt] = []
        self.greenlets: list[Any] = []
        self.jobs: list[Future[Any]] = []
        #: Whether a client without an observer opened a connection, and whether one sent anything.
        self.has_connected = self.has_sent = False
        #: An HTTP package that was called in the block.
        self.http_package = ""
        #: Called if another greenlet sends the ref after the block has ended.
        self.on_late_request: Callable[[], None] | None = None
        self.is_closed = False
        self._owner = getcurrent()
        blocks = SCOPES.setdefault(self._owner, Scope([])).blocks
        blocks.append(self)
        self.depth = len(blocks)

    def watch(self) -> None:
        """Have `note_stray` called if a greenlet that does not work for this block sends its ref."""
        WATCHED[self] = None
        if len(WATCHED) > _MAX_WATCHED:
            WATCHED.pop(next(iter(WATCHED)), None)

    def note_stray(self) -> None:
        """Note that the current greenlet is sending the ref in a writing request."""
        if self.on_late_request is None:
            if not any(self.ref in one.refs for one in self.attempts):
                self.attempts.append(Attempt("", OTHER_THREAD, self.depth, {self.ref}, is_unobserved=True))
        elif getcurrent() is not self._owner:  # the user's own next step is no part of the write
            self.on_late_request()
        WATCHED.pop(self, None)

    def close(self) -> None:
        self.is_closed = True
        WATCHED.pop(self, None)
        for greenlet in (self._owner, *self.greenlets):
            scope = SCOPES.get(greenlet)
            if scope and self in scope.blocks:
                scope.blocks.remove(self)
                if not scope.blocks:
                    del SCOPES[greenlet]

    def has_running_work(self) -> bool:
        return not (all(one.ready() for one in self.greenlets) and all(job.done() for job in self.jobs))

    def has_failed_work(self) -> bool:
        return any(one.exception or isinstance(one.value, GreenletExit) for one in self.greenlets) or any(
            job.done() and (job.cancelled() or job.exception()) for job in self.jobs
        )


def _on_spawn(greenlet: Any) -> None:
    if scope := SCOPES.get(getcurrent()):
        SCOPES[greenlet] = Scope(list(scope.blocks))
        for block in scope.blocks:
            block.greenlets.append(greenlet)


def _submit_in_blocks(submit: Submit, function: Job) -> Future[Any]:
    # Removed meanwhile: a thread that the executor starts now will also run the jobs of others.
    scope = SCOPES.pop(getcurrent(), None)
    if scope is None:
        return submit(function)
    blocks = list(scope.blocks)

    def run() -> Any:
        SCOPES[getcurrent()] = Scope(blocks)
        try:
            return function()
        finally:
            SCOPES.pop(getcurrent(), None)

    try:
        job = submit(run)
    finally:
        SCOPES[getcurrent()] = scope
    for block in scope.blocks:
        block.jobs.append(job)
    return job


@functools.cache
def follow_spawned_work() -> None:
    """From now on, in this process."""
    Greenlet.add_spawn_callback(_on_spawn)
    intercept_jobs(_submit_in_blocks)
