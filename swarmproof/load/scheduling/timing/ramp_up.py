"""Keeps the objects of new users out of full garbage collections.

A full collection of 10,000 users stops the event loop for some tenths of a second and frees almost nothing. So while
the number of users grows, what survives a collection of the young generations is frozen (`gc.freeze`).

A frozen object is still freed with its last reference, but a frozen cycle stays until the test ends. Therefore only a
new peak of users allows more freezing: a load shape that goes up and down all day does not accumulate memory. And
freezing needs the process to be within a memory budget: if each user keeps replacing a cycle, such as a parsed page,
every freeze retains one for each user, which would grow with the square of their number.
"""

import gc
from collections.abc import Callable
from time import monotonic
from typing import Final

import psutil

#: The young generations hold some 7,000 objects, and a connected user has fewer than 200.
USERS_PER_FREEZE: Final = 25
#: Users that were spawned at once may need this long to connect.
SETTLE_S: Final = 30.0
#: Nothing is frozen while the process has grown by more than this. A TLS user needs less than half of its share.
BUDGET_BYTES: Final = 32 * 2**20
BUDGET_BYTES_PER_USER: Final = 100 * 2**10


class RampUpFreezer:
    """Active from its creation until `close`."""

    def __init__(self, user_count: Callable[[], int]) -> None:
        self._user_count = user_count
        self._allowed = self._freezes = 0
        self._until_s = 0.0
        self._process = psutil.Process()
        self._start_bytes = self._process.memory_info().rss
        gc.callbacks.append(self._on_collection)

    def close(self) -> None:
        gc.callbacks.remove(self._on_collection)
        if self._freezes:
            gc.unfreeze()

    def _on_collection(self, phase: str, info: dict[str, int]) -> None:
        if phase != "stop" or not info["generation"]:
            return
        allowed = self._user_count() // USERS_PER_FREEZE
        if allowed > self._allowed:
            self._allowed, self._until_s = allowed, monotonic() + SETTLE_S
        if self._freezes < self._allowed and monotonic() < self._until_s:
            self._freezes += 1
            if self._is_within_budget():
                gc.freeze()

    def _is_within_budget(self) -> bool:
        try:
            grown_bytes: int = self._process.memory_info().rss - self._start_bytes
        except OSError:  # out of descriptors
            return False
        return grown_bytes <= BUDGET_BYTES + BUDGET_BYTES_PER_USER * self._user_count()
