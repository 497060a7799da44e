"""Keeps the work for pages and scrapes from delaying the users, or a master's messages.

It runs in slices, which end at the points of `core.yielding`. Whatever reads the whole run is also computed in the
background, so that a page still gets an answer after hours of load.
"""

import contextlib
import gc
import logging
import time
from collections.abc import Callable, Hashable, Iterator
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any, Final, cast

import gevent

from swarmproof.core.yielding import yielding_to
from swarmproof.load.control.shared_slices import Slices

logger = logging.getLogger("swarmproof.fleet")


#: The share that repeating one background result may take.
_REPEAT_SHARE: Final = 0.02
#: How long a request waits for background results. The live page gives up after 8 s.
PATIENCE_S: Final = 2.0
#: The collector's last threshold during background work, instead of 10. It still bounds the users' garbage.
_FULL_COLLECTION_EVERY: Final = 500

_answer_by_s: Final = ContextVar[float | None]("answer_by_s", default=None)


@contextlib.contextmanager
def in_slices() -> Iterator[None]:
    """The context, or the decorator, for answering one request that changes nothing."""
    token = _answer_by_s.set(time.monotonic() + PATIENCE_S)
    try:
        with yielding_to(Slices().pause_if_due):
            yield
    finally:
        _answer_by_s.reset(token)


@dataclass(slots=True)
class _Result:
    value: object = None
    inputs: object = None
    #: The greenlet that computes the next value. It is false once it has ended.
    job: Any = None
    awaited_until_s: float | None = None
    fresh_until_s: float = 0.0


class BackgroundResults:
    """The latest results of slow computations on one run. Nothing is computed unless somebody asks."""

    def __init__(self) -> None:
        self._results: dict[Hashable, _Result] = {}

    def get[T](
        self, key: Hashable, inputs: object, compute: Callable[[], T], *, is_incremental: bool = False
    ) -> T | None:
        """Return the latest result of `compute`, or None if there is none yet. It is renewed if `inputs` have changed.

        The longer it took, the later it is renewed, unless it `is_incremental` and so will be quick next time.
        """
        result = self._results.setdefault(key, _Result())
        if not result.job and inputs != result.inputs and (is_incremental or time.monotonic() >= result.fresh_until_s):
            result.inputs, result.awaited_until_s = inputs, _answer_by_s.get()
            result.job = gevent.spawn(_renew, result, compute)
        if result.job:
            until_s = result.awaited_until_s
            result.job.join(None if until_s is None else max(0.0, until_s - time.monotonic()))
        return cast("T | None", result.value)

    def cancel(self) -> None:
        gevent.killall([result.job for result in self._results.values() if result.job], block=False)


class _FewerCollections:
    """Reading a long run would cause dozens of full garbage collections, which cannot be sliced and free none of it."""

    def __init__(self) -> None:
        self._jobs = 0
        self._usual = gc.get_threshold()

    def __enter__(self) -> None:
        if not self._jobs:
            young, middle, old = self._usual = gc.get_threshold()
            gc.set_threshold(young, middle, max(old, _FULL_COLLECTION_EVERY))
        self._jobs += 1

    def __exit__(self, *_: object) -> None:
        self._jobs -= 1
        if not self._jobs:
            gc.set_threshold(*self._usual)


_fewer_collections: Final = _FewerCollections()


def _renew(result: _Result, compute: Callable[[], object]) -> None:
    slices = Slices()
    try:
        with _fewer_collections, yielding_to(slices.pause_if_due):
            result.value = compute()
    except Exception:  # an error that ends a greenlet would count against the test
        logger.exception("internal error in the web UI")
    result.fresh_until_s = time.monotonic() + slices.cpu_s / _REPEAT_SHARE
