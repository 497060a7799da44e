"""Runs the generator's bookkeeping in short slices, between which the event loop reads replies and sends requests.

A job is a generator that yields wherever it may be interrupted. The work between two yields is a part.
"""

import time
from collections.abc import Iterator
from typing import Final

import gevent

#: The length of a slice, short enough not to show in response times.
TURN_NS: Final = 100_000

#: The pause between slices. With 0, gevent would resume the job in the same iteration of its loop.
PAUSE_S: Final = 0.001


def at_once(parts: Iterator[None]) -> None:
    """Run all parts without pauses."""
    for _ in parts:
        pass


def in_turns(parts: Iterator[None]) -> None:
    """Run all parts, and sleep for `PAUSE_S` whenever they have run for `TURN_NS`."""
    end_ns = time.monotonic_ns() + TURN_NS
    for _ in parts:
        if time.monotonic_ns() >= end_ns:
            gevent.sleep(PAUSE_S)
            end_ns = time.monotonic_ns() + TURN_NS
