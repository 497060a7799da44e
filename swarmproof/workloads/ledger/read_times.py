"""When the read began whose result a script passes to `Ledger.saw`. Too late a time would accuse a correct server."""

import functools
import time
from dataclasses import dataclass, field
from typing import Any, Final
from weakref import WeakKeyDictionary

from gevent import getcurrent
from locust import events

from swarmproof.load.tracking.call_log import OBSERVERS
from swarmproof.records.histories.attempts import READING

_MAX_REMEMBERED: Final = 100
#: Some clients round their response times.
_ROUNDING_NS: Final = 1_000_000


@dataclass(slots=True)
class _Requests:
    """What one greenlet has done."""

    began_ns: int = 0
    name: str = ""
    has_read: bool = False
    #: By ledger and key, when its latest block ended.
    blocks: dict[tuple[str, str], int] = field(default_factory=dict)


_OF_GREENLET: Final[WeakKeyDictionary[Any, _Requests]] = WeakKeyDictionary()


@functools.cache
def follow_requests() -> None:
    """From now on, in this process."""
    events.request.add_listener(_on_request)


def note_block(ledger: str, *keys: str | None) -> None:
    """Note that the current greenlet has ended a block: what it reads of that entry next, it reads later."""
    blocks, now_ns = _OF_GREENLET.setdefault(getcurrent(), _Requests()).blocks, time.monotonic_ns()
    for key in filter(None, keys):
        blocks.pop((ledger, key), None)
        blocks[ledger, key] = now_ns
    while len(blocks) > _MAX_REMEMBERED:
        del blocks[next(iter(blocks))]


def read_began(ledger: str, key: str) -> tuple[int, str]:
    """Return the earliest time at which the read can have begun, or 0, and the name of its request if that is known."""
    if (done := _OF_GREENLET.get(getcurrent())) is None:
        return 0, ""
    block_ns = done.blocks.get((ledger, key), 0)
    return max(done.began_ns, block_ns), done.name if done.began_ns + _ROUNDING_NS >= block_ns else ""


def _on_request(request_type: Any = "", name: Any = "", response_time: Any = None, **details: Any) -> None:
    """A user that reads with GET does not read with its other requests. A pushed message has no response time."""
    is_reading = str(request_type).upper() in READING
    if not response_time or (getcurrent() in OBSERVERS and not is_reading):
        return
    done = _OF_GREENLET.setdefault(getcurrent(), _Requests())
    if is_reading or not done.has_read:
        now_ns = time.monotonic_ns()  # before the wall clock, so that a delay between them cannot make the read later
        # With `catch_response`, the event comes later than the response.
        age_s = max(response_time / 1000, time.time() - (details.get("start_time") or float("inf")))
        done.began_ns = max(0, now_ns - int(age_s * 1e9) - _ROUNDING_NS)
        done.name, done.has_read = f"{request_type} {str(name).partition('?')[0]}", is_reading
