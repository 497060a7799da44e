"""Runs the generator's bookkeeping in short slices, between which the event loop reads replies and sends requests.

A job is a generator that yields wherever it may be interrupted. The work between two yields is a part.
"""

import time
from collections.abc import Iterator
from typing import Final

import gevent

#: The length of a slice, short enough not to show in response times.
TURN_NS: Final = 100_000

#: A busy event loop prolongs the pauses. The slices grow in proportion, but a stall must not cause another one.
MAX_STRETCH: Final = 30

#: The pause between slices. With 0, gevent would resume the job in the same iteration of its loop.
PAUSE_S: Final = 0.001


def at_once(parts: Iterator[None]) -> None:
    """Run all parts without pauses."""
    for _ in parts:
        pass


def in_turns(parts: Iterator[None]) -> None:
    """Run all parts, and sleep for `PAUSE_S` whenever they have run for `TURN_NS`.

    With fixed slices, a job would fall behind in a busy process, and would always find the processor's caches cold.
    """
    end_ns = time.monotonic_ns() + TURN_NS
    for _ in parts:
        if time.monotonic_ns() >= end_ns:
            paused_s = time.monotonic()
            gevent.sleep(PAUSE_S)
            stretch = min((time.monotonic() - paused_s) / PAUSE_S, MAX_STRETCH)
            end_ns = time.monotonic_ns() + int(TURN_NS * stretch)
