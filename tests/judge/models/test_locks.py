"""Locks that refuse while they are free, and fenced locks whose holds overlap."""

import math
from types import SimpleNamespace
from typing import Any

import pytest

from swarmproof.judge.checker import Asked, checker_of
from swarmproof.judge.foreign.events import Event
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID, Check
from swarmproof.users.store.further import granted
from tests.judge.outages.simulator.sketch import Sketch
from tests.judge.outages.simulator.world import checked


def op(client: int, what: str, at_s: float, value: Any = None, status: str = "ok", **more: Any) -> Event:
    call_ns = round(at_s * 1e9)
    return Event(client, what, value, call_ns, None if status == "info" else call_ns + 10**7, status, **more)


def refused(at_s: float, client: int = 2, error: str = "the lock is taken") -> Event:
    return op(client, "acquire", at_s, status="fail", error=error)


def used(lease_s: float | None = None, release: str = "ok") -> list[Event]:
    return [op(1, "acquire", 0, {"lease_s": lease_s}), refused(0.1), op(1, "release", 0.2, status=release)]


def judged(events: list[Event], **asked: Any) -> Check:
    """Beside a lock that passes, which must not outweigh this one."""
    both = [*(one._replace(key="good") for one in used()), *(one._replace(key="a") for one in events)]
    return checker_of("lock").check_events(both, Asked(**asked))[0]


@pytest.mark.parametrize(
    ("events", "verdict"),
    [
        (used(), VALID),
        ([*used(), refused(1)], INVALID),
        ([*used(2), refused(3)], INVALID),
        ([*used(2), refused(1)], UNKNOWN),
        ([*used(), refused(0.205)], VALID),
        ([*used(), refused(1, error="connection refused")], VALID),
        ([*used(), refused(1), op(3, "acquire", 1.005, True)], VALID),
        ([*used(), refused(1), refused(1, client=3)], VALID),
        ([*used(), refused(1), refused(1, client=3), refused(5), refused(5, client=3)], UNKNOWN),
        ([*used(release="fail"), refused(1), refused(9)], VALID),
        ([*used(2, release="info"), refused(1), refused(2)], VALID),
        ([*used(2), op(3, "acquire", 3, status="info"), refused(4), refused(5)], VALID),
        ([*used(2), op(3, "acquire", 3, status="info"), refused(4), refused(15)], UNKNOWN),
        ([*used()[:2], op(1, "release", 0.2, node=2), refused(1)], VALID),
        ([refused(-1), *used()], VALID),
    ],
)
def test_a_refusal_needs_a_holder(events: list[Event], verdict: str) -> None:
    assert judged(events).verdict == verdict
    assert judged(events, is_foreign=True).verdict == VALID


@pytest.mark.parametrize(("lease_s", "verdict"), [(None, UNKNOWN), (math.inf, INVALID), (0.5, VALID)])
def test_overlapping_holds_of_a_fenced_lock(lease_s: float | None, verdict: str) -> None:
    def grant(token: int) -> Event:
        store: Any = SimpleNamespace(acquire=lambda _: token, lease_s=lease_s)
        return op(token, "acquire", token, granted(store, "a"))

    check = judged([grant(1), refused(1.1, client=9), grant(2), op(2, "write", 2.1, 2), grant(3)])
    assert (check.verdict, check.evidence.get("overlapping_holds")) == (verdict, None if lease_s else 2)


def test_refused_acquires_are_not_described_as_silence() -> None:
    world = Sketch(1, end_s=16)
    world.users(
        lambda at_s, sent: "lock acquire" if at_s < 5 and sent % 2 else "lock acquire (not done)", 10, lambda: 0.1
    )
    check = checked(world.case())
    assert [one.text for one in check.rulings] == ["lock acquire was only refused (not done)"]
    assert "silent" not in check.reason
