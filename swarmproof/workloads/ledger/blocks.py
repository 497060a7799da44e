"""Which `write()` blocks each greenlet works for. Greenlets and executor jobs inherit the blocks that start them."""

import functools
import json
import re
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any, Final
from urllib.parse import quote, quote_plus

from gevent import Greenlet, GreenletExit, getcurrent

from swarmproof.workloads.ledger.attempts import Attempt

#: A shorter ref could occur in an unrelated request by chance.
MIN_SEARCHED_LENGTH: Final = 6
_PATH: Final = re.compile(r"(?:\w+://[^/?#]*)?([^?#;]*)")


class Scope:
    """The open blocks of one greenlet, outermost first, and the attempts that it has made in them."""

    def __init__(self, blocks: list["Block"]) -> None:
        self.blocks = blocks
        self.attempts: list[Attempt] = []
        #: A `catch_response` block is firing its event.
        self.is_reporting = False

    def begin(self, method: str, url: str, *content: object) -> Attempt:
        """Add an attempt. Only the path of `url` is kept: the rest may hold credentials."""
        path = _PATH.match(url)
        attempt = Attempt(method.upper(), path[1] if path else "", len(self.blocks))
        self.search(attempt, url, *content)
        self.attempts.append(attempt)
        for block in self.blocks:
            block.attempts.append(attempt)
        return attempt

    def search(self, attempt: Attempt, *content: object) -> None:
        """Note the refs that occur in parts of a request. Streams are left unread."""
        for part in content:
            data = part.encode(errors="replace") if isinstance(part, str) else part
            if isinstance(data, bytes | bytearray):
                attempt.refs.update(block.ref for block in self.blocks for form in block.forms if form in data)


#: By greenlet. One lookup here is all that a request outside a block costs.
SCOPES: Final[dict[Any, Scope]] = {}


class Block:
    """Collects the attempts of one write, from its creation until `close`."""

    def __init__(self, ref: str) -> None:
        self.ref = ref
        forms = {ref} if ref.isascii() and ref.isalnum() else {ref, quote(ref), quote_plus(ref), json.dumps(ref)[1:-1]}
        self.forms = [form.encode() for form in forms] if len(ref) >= MIN_SEARCHED_LENGTH else []
        self.attempts: list[Attempt] = []
        self.greenlets: list[Any] = []
        self.jobs: list[Future[Any]] = []
        self._owner = getcurrent()
        blocks = SCOPES.setdefault(self._owner, Scope([])).blocks
        blocks.append(self)
        self.depth = len(blocks)

    def close(self) -> None:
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


def _inheriting(submit: Callable[..., Future[Any]]) -> Callable[..., Future[Any]]:
    @functools.wraps(submit)
    def submit_in_blocks(executor: Any, function: Any, /, *arguments: Any, **named: Any) -> Future[Any]:
        # Removed meanwhile: a thread that the executor starts now will also run the jobs of others.
        scope = SCOPES.pop(getcurrent(), None)
        if scope is None:
            return submit(executor, function, *arguments, **named)
        blocks = list(scope.blocks)

        def run() -> Any:
            SCOPES[getcurrent()] = Scope(blocks)
            try:
                return function(*arguments, **named)
            finally:
                SCOPES.pop(getcurrent(), None)

        try:
            job = submit(executor, run)
        finally:
            SCOPES[getcurrent()] = scope
        for block in scope.blocks:
            block.jobs.append(job)
        return job

    return submit_in_blocks


@functools.cache
def follow_spawned_work() -> None:
    """From now on, in this process."""
    Greenlet.add_spawn_callback(_on_spawn)
    ThreadPoolExecutor.submit = _inheriting(ThreadPoolExecutor.submit)  # type: ignore[method-assign]
