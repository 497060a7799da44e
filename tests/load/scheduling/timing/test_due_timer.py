"""The timer wakes at the time that it was set to, on both kinds of clockwork."""

from collections.abc import Callable, Iterator
from time import monotonic_ns

import gevent
import pytest
from gevent.event import Event

from swarmproof.load.scheduling.timing import due_timer
from swarmproof.load.scheduling.timing.due_timer import DueTimer

MS = 1_000_000
DEADLINE_S = 20


class Alarm:
    """Notes when it went off."""

    def __init__(self) -> None:
        self.at_ns: list[int] = []
        self.rang = Event()
        self.timer = DueTimer(self._ring)

    def _ring(self) -> None:
        self.at_ns.append(monotonic_ns())
        self.rang.set()

    def wait(self) -> int:
        assert self.rang.wait(DEADLINE_S), "the timer never went off"
        self.rang.clear()
        return self.at_ns[-1]


@pytest.fixture(params=["timerfd", "gevent"])
def alarm(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Iterator[Alarm]:
    if request.param == "gevent":
        monkeypatch.setattr(due_timer, "HAS_TIMERFD", False)
    elif not due_timer.HAS_TIMERFD:
        pytest.skip("this system has no timerfd")
    alarm = Alarm()
    yield alarm
    alarm.timer.close()


def test_it_goes_off_once_and_not_before_its_time(alarm: Alarm) -> None:
    due_ns = monotonic_ns() + 30 * MS
    alarm.timer.set(due_ns)
    assert alarm.wait() >= due_ns - MS  # a tick of gevent's own clock
    gevent.sleep(0.05)
    assert len(alarm.at_ns) == 1


def test_what_is_past_goes_off_at_once(alarm: Alarm) -> None:
    alarm.timer.set(monotonic_ns() - 5 * MS)
    alarm.wait()
    alarm.timer.set(0)
    alarm.wait()


def test_setting_it_anew_replaces_the_old_time(alarm: Alarm) -> None:
    alarm.timer.set(monotonic_ns() + 3_600_000 * MS)
    alarm.timer.set(monotonic_ns() + 10 * MS)
    alarm.wait()
    assert len(alarm.at_ns) == 1


def test_a_closed_timer_is_silent_and_may_be_closed_again(alarm: Alarm) -> None:
    alarm.timer.set(monotonic_ns() + 5 * MS)
    alarm.timer.close()
    alarm.timer.close()
    gevent.sleep(0.05)
    assert alarm.at_ns == []


needs_timerfd = pytest.mark.skipif(not due_timer.HAS_TIMERFD, reason="this system has no timerfd")


def turns_while(act: Callable[[], object]) -> int:
    """How often the event loop turned."""
    turns = 0

    def count() -> None:
        nonlocal turns
        turns += 1

    every_turn = gevent.get_hub().loop.check()
    every_turn.start(count)
    try:
        act()
    finally:
        every_turn.close()
    return turns


@needs_timerfd
def test_it_stays_awake_shortly_before_its_time_for_its_share_of_a_core(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(due_timer, "AWAKE_NS", 40 * MS)
    monkeypatch.setattr(due_timer, "AT_ONCE", 0)
    alarm = Alarm()
    now_ns = monotonic_ns()
    monkeypatch.setattr(due_timer, "monotonic_ns", lambda: now_ns)  # so a busy machine cannot shorten its time awake

    def is_awake_before_due(ms: int) -> bool:
        nonlocal now_ns
        due_ns = now_ns + ms * MS
        alarm.timer.set(due_ns)
        now_ns = max(now_ns, due_ns - 39 * MS)
        alarm.timer._on_readable()
        is_awake = due_timer.somebody_is_awaited()
        now_ns = due_ns
        alarm.wait()
        return is_awake

    try:
        assert is_awake_before_due(80)
        assert turns_while(lambda: gevent.sleep(0.05)) < 50
        assert not is_awake_before_due(80)  # its share is used up
        now_ns += due_timer.SHARE * 40 * MS
        assert is_awake_before_due(20)  # at once: it is near
    finally:
        alarm.timer.close()


@needs_timerfd
def test_its_lead_follows_how_late_the_machine_wakes_it(monkeypatch: pytest.MonkeyPatch) -> None:
    now_ns = monotonic_ns()
    monkeypatch.setattr(due_timer, "monotonic_ns", lambda: now_ns)
    timer = DueTimer(lambda: None)
    try:
        for latency_ns in (20_000, 70_000, 1_000):
            for _ in range(500):
                due_ns = now_ns + 10 * MS
                timer.set(due_ns)
                lead_ns = due_ns - timer._wake_ns
                now_ns = timer._wake_ns + latency_ns
                timer._on_readable()
                if now_ns < due_ns:
                    now_ns = due_ns
                    timer._on_readable()
            assert abs(lead_ns - latency_ns) <= 2_000
    finally:
        timer.close()


@pytest.mark.extended
@needs_timerfd
def test_some_times_may_come_close_together(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(due_timer, "AWAKE_NS", 20 * MS)
    monkeypatch.setattr(due_timer, "SHARE", 100_000)  # what is paid for stays paid for
    monkeypatch.setattr(due_timer, "AT_ONCE", 2)
    # With this share, the allowance takes 4,000 s to build up. The real clock of a machine that just started is lower.
    now_ns = 10_000_000 * MS
    monkeypatch.setattr(due_timer, "monotonic_ns", lambda: now_ns)
    timer = DueTimer(lambda: None)
    try:
        awake = []
        for _ in range(8):
            timer.set(now_ns + 20 * MS)
            awake.append(due_timer.somebody_is_awaited())
            now_ns += 20 * MS
            timer._on_readable()
        assert awake == [True] * 3 + [False] * 5
    finally:
        timer.close()


@needs_timerfd
@pytest.mark.parametrize("then", ["goes off", "set anew", "closed"])
def test_it_is_awaited_from_when_it_stays_awake_to_its_end(then: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(due_timer, "AWAKE_NS", 20 * MS)
    alarm = Alarm()
    try:
        assert not due_timer.somebody_is_awaited()
        alarm.timer.set(monotonic_ns() + 15 * MS)
        assert due_timer.somebody_is_awaited()
        if then == "goes off":
            alarm.wait()
        elif then == "set anew":
            alarm.timer.set(monotonic_ns() + 3_600_000 * MS)
        else:
            alarm.timer.close()
        assert not due_timer.somebody_is_awaited()
    finally:
        alarm.timer.close()


@needs_timerfd
def test_what_it_brings_about_is_done_at_once_where_nothing_else_happens() -> None:
    """It is called shortly before the event loop would sleep."""
    begun: list[int] = []
    timer = due_timer.DueTimer(lambda: gevent.spawn(lambda: begun.append(monotonic_ns())))
    try:
        lates_ns = []
        for _ in range(20):
            due_ns = monotonic_ns() + 5 * MS
            timer.set(due_ns)
            while not begun:
                gevent.sleep(0.05)
            lates_ns.append(begun.pop() - due_ns)
        assert 0 <= sorted(lates_ns)[10] < 20 * MS, "not when the next sleeper woke"
    finally:
        timer.close()


@pytest.mark.extended
@needs_timerfd
def test_what_comes_in_while_it_stays_awake_is_served(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(due_timer, "AWAKE_NS", 200 * MS)
    alarm = Alarm()
    ours, theirs = gevent.socket.socketpair()
    served: list[int] = []

    def echo() -> None:
        while theirs.recv(1):
            served.append(monotonic_ns())
            theirs.send(b"y")

    server = gevent.spawn(echo)
    try:
        due_ns = monotonic_ns() + 250 * MS
        alarm.timer.set(due_ns)
        while monotonic_ns() < due_ns - 20 * MS:
            ours.send(b"x")
            assert ours.recv(1) == b"y"
        at_ns = alarm.wait()
        assert at_ns >= due_ns
        awake = [when_ns for when_ns in served if due_ns - 180 * MS < when_ns < due_ns - 20 * MS]
        assert len(awake) > 50, "the event loop went on"
    finally:
        ours.close()
        server.join(DEADLINE_S)
        theirs.close()
        alarm.timer.close()


@needs_timerfd
@pytest.mark.parametrize("then", ["set anew", "closed"])
def test_it_may_be_set_anew_or_closed_while_it_stays_awake(then: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(due_timer, "AWAKE_NS", 10_000 * MS)
    monkeypatch.setattr(due_timer, "AT_ONCE", 0)
    alarm = Alarm()
    alarm.timer.set(monotonic_ns() + 10_000 * MS)  # awake from now on
    assert any(turns_while(lambda: gevent.sleep(0.02)) > 200 for _ in range(100))
    if then == "closed":
        alarm.timer.close()
        gevent.sleep(0.05)
        assert alarm.at_ns == []
        return
    due_ns = monotonic_ns() + 20 * MS
    alarm.timer.set(due_ns)
    turns = turns_while(alarm.wait)
    assert alarm.at_ns[-1] >= due_ns
    assert len(alarm.at_ns) == 1
    assert turns < 20, "it slept: it has been awake for long enough"
    alarm.timer.close()
