"""Keeps the writes of a process below the space quota of an etcd cluster that we did not start.

A reported size is always out of date: it lacks the writes in flight, those that etcd has acknowledged but not yet
committed to its file, and all since the measurement. These unmeasured bytes are limited to a share of the free space,
so a measurement that is slow or fails holds the writes back.
"""

from contextlib import suppress
from time import monotonic
from typing import Any, Final

import gevent

from swarmproof.client.recording.failures import ConnectFailed
from swarmproof.systems.etcd.member import Member
from swarmproof.systems.etcd.store import STOP_AT, EtcdError

# Small, because other workers take the same share, and a write occupies more than its own bytes.
UNMEASURED_SHARE: Final = 1 / 16
# A larger write is sent alone, up to this share: etcd copies its pages with each of the next few commits.
SINGLE_WRITE_SHARE: Final = 1 / 4
# Twice etcd's default --backend-batch-interval.
COMMITTED_WITHIN_S: Final = 0.2
RECHECK_S: Final = 1.0
WAIT_S: Final = 1.0
_POLL_S: Final = 0.01


class QuotaGuard:
    """Shared by all members, since each stores every write."""

    def __init__(self, members: frozenset[Member]) -> None:
        self._quota = 0.0  # 0 until the first measurement
        self._sizes = dict.fromkeys(members, 0)  # they differ, and the largest raises the alarm for all
        # Running totals of bytes.
        self._reserved = self._released = self._measured = 0
        self._checks: dict[Member, Any] = {}
        self._checked_at = float("-inf")

    def reserve(self, size: int, member: Member) -> bool:
        """Whether to send about `size` bytes to `member`; if so, `release` them afterwards.

        Waits only if the measurements fall behind the writes. Raises ConnectFailed if they do not catch up.
        """
        deadline = monotonic() + WAIT_S
        while True:
            used = max(self._sizes.values())
            free, unmeasured = self._quota - used, self._reserved - self._measured
            limit = free * UNMEASURED_SHARE
            if unmeasured + size > limit / 2 or monotonic() > self._checked_at + RECHECK_S:
                self.check(member)
            if self._quota:
                if used >= self._quota * STOP_AT or size > free * SINGLE_WRITE_SHARE:
                    return False
                if not unmeasured or unmeasured + size <= limit:
                    self._reserved += size
                    return True
            if monotonic() > deadline:
                raise ConnectFailed("the write was held back because etcd's free space is not known")
            gevent.sleep(_POLL_S)

    def release(self, size: int) -> None:
        """The write is no longer in flight, whatever its outcome."""
        self._released += size

    def check(self, in_use: Member) -> None:
        """Measure all members in the background. Only `in_use` is known to have the writes; others may be cut off."""
        self._checked_at = monotonic()
        for member in self._sizes:
            if not self._checks.get(member):
                self._checks[member] = gevent.spawn(self._measure, member, self._released if member is in_use else 0)

    def _measure(self, member: Member, released: int) -> None:
        if self._quota:
            gevent.sleep(COMMITTED_WITHIN_S)
        with suppress(EtcdError, OSError, ConnectFailed):
            self._sizes[member], quota = member.space()
            self._quota = min(quota, self._quota or quota)
            self._measured = max(released, self._measured)


_guards: dict[frozenset[Member], QuotaGuard] = {}


def guard_of(members: frozenset[Member]) -> QuotaGuard:
    """The same object for the same members."""
    return _guards.setdefault(members, QuotaGuard(members))
