"""Which `write()` blocks each greenlet works for. Greenlets and executor jobs inherit the blocks that start them."""

import functools
import json
import string
from collections.abc import Callable, Collection
from concurrent.futures import Future
from typing import Any, Final
from urllib.parse import quote, quote_plus

from gevent import Greenlet, GreenletExit, getcurrent

from swarmproof.load.locust_adapter.runtime.jobs import Job, Submit, intercept_jobs
from swarmproof.load.tracking.call_log import LISTENERS, OBSERVERS, WATCHED, CallLog, CallMoment
from swarmproof.load.tracking.call_outcomes import CallKind, CallOutcome
from swarmproof.records.histories.attempts import Delivery
from swarmproof.workloads.ledger.recording.attempts import BlockAttempt

#: A shorter ref could occur in an unrelated request by chance.
MIN_SEARCHED_LENGTH: Final = 6
_NEVER_ESCAPED: Final = f"{string.digits}{string.ascii_letters}-_.~".encode()
_BEGUN: Final = CallMoment.BEGUN


def _unseen(client: str) -> CallOutcome:
    return CallOutcome(CallKind.UNSEEN, "", client, delivery=Delivery.UNSEEN)


def _forms_of(ref: str) -> Collection[bytes]:
    """Return the spellings of a ref that are looked for in requests."""
    if len(ref) < MIN_SEARCHED_LENGTH:
        return ()
    if (plain := ref.encode()).isalnum() or not plain.strip(_NEVER_ESCAPED):
        return (plain,)
    return {form.encode() for form in (ref, quote(ref), quote_plus(ref), json.dumps(ref)[1:-1])}


class Scope(CallLog):
    """The open blocks of one greenlet, outermost first, and the attempts that it has made in them."""

    def __init__(self, blocks: list[Block]) -> None:
        CallLog.__init__(self)
        self.in_block = True
        self.blocks = blocks
        #: With the blocks in which each began: a stream's messages may follow when others are open.
        self.by_call: dict[CallOutcome, tuple[BlockAttempt, list[Block]]] = {}

    def add(self, call: CallOutcome) -> CallOutcome:
        attempt = BlockAttempt(call, len(self.blocks))
        self.by_call[call] = attempt, self.blocks.copy()
        for block in self.blocks:
            block.attempts.append(attempt)
        return CallLog.add(self, call)

    def examine(self, call: CallOutcome, part: bytes | bytearray) -> None:
        attempt, blocks = self.by_call[call]
        for block in blocks:
            for form in () if block.ref in attempt.refs else block.forms:
                if part.find(form) >= 0:  # `in` first tries to read it as an integer
                    attempt.refs.add(block.ref)

    def note_traffic(self, data: bytes) -> None:
        for block in self.blocks:
            block.has_connected = True
            block.has_sent |= bool(data)
            block.has_sent_ref |= any(form in data for form in block.forms)

    def note_unobserved(self, client: str, *, is_related: bool = True) -> None:
        """Add an attempt for a client whose requests cannot be seen. Unless `is_related`, it may only prepare one."""
        call = self.last
        if call is None or call.path != client or self.by_call[call][1] != self.blocks:
            call = self.add(_unseen(client))
        self.by_call[call][0].refs.update(block.ref for block in self.blocks if is_related)

    def drop_unobserved(self) -> None:
        while self.last and self.last.kind is CallKind.UNSEEN:
            attempt, blocks = self.by_call.pop(self.calls.pop())
            self.last = self.calls[-1] if self.calls else None
            for block in blocks:
                block.attempts.remove(attempt)

    def resume(self) -> None:
        self.blocks[:] = [block for block in self.blocks if not block.is_closed]
        if self.blocks:
            SCOPES[getcurrent()] = self


#: By greenlet.
SCOPES: Final[dict[Any, Scope]] = OBSERVERS

#: A block without any request stays in `WATCHED` after its end, as it may have queued one.
_MAX_WATCHED: Final = 200
OTHER_THREAD: Final = "another thread"


class Block:
    """Collects the attempts of one write, from its creation until `close`."""

    #: What the clients without an observer have done.
    has_connected = has_sent = has_sent_ref = False
    #: Called if another greenlet sends the ref after the block has ended.
    on_late_request: Callable[[], None] | None = None
    is_closed = False

    def __init__(self, ref: str) -> None:
        if _BEGUN not in LISTENERS:
            LISTENERS[_BEGUN] = []  # otherwise clients report nothing
        self.ref = ref
        self.forms = _forms_of(ref)
        self.attempts: list[BlockAttempt] = []
        self.greenlets: list[Any] = []
        self.jobs: list[Future[Any]] = []
        self._owner = owner = getcurrent()
        if owner in SCOPES:
            scope = SCOPES[owner]
            scope.blocks.append(self)
            self.depth, scope.has_used_http2 = len(scope.blocks), False
        else:
            self.depth, SCOPES[owner] = 1, Scope([self])

    def watch(self) -> None:
        """Have `note_stray` called if a greenlet that does not work for this block sends its ref."""
        WATCHED[self] = None
        if len(WATCHED) > _MAX_WATCHED:
            WATCHED.pop(next(iter(WATCHED)), None)

    def look_for_ref(self, call: CallOutcome, part: bytes | bytearray) -> None:
        """Notice a write that was handed to a greenlet, thread or older stream which does not work for this block."""
        if any(form in part for form in self.forms):
            is_write = call.kind in (CallKind.HTTP, CallKind.GRPC) and not call.only_reads  # other calls may be reads
            if is_write and all(attempt.call is not call for attempt in self.attempts):
                self.note_stray()

    def note_stray(self) -> None:
        """Note that the current greenlet is sending the ref in a writing request."""
        if self.on_late_request is None:
            if not any(self.ref in one.refs for one in self.attempts):
                self.attempts.append(BlockAttempt(_unseen(OTHER_THREAD), self.depth, {self.ref}))
        elif getcurrent() is not self._owner:  # the user's own next step is no part of the write
            self.on_late_request()
        WATCHED.pop(self, None)

    def close(self) -> None:
        self.is_closed = True
        if WATCHED:
            WATCHED.pop(self, None)
        for greenlet in (self._owner, *self.greenlets) if self.greenlets else (self._owner,):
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
