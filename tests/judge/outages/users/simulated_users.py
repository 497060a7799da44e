"""Simulated users that a fault may leave unserved."""

import pytest

from swarmproof.judge.checks.availability import liveness
from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.outages.recovery import RecoveryTime
from swarmproof.records.measurements.roles import Role
from swarmproof.records.service.interruptions import InterruptionEnd
from tests.judge.outages.cases.sessions import CALL
from tests.judge.outages.simulator.crowd import Crowd

PAGE, ORDER = "GET /", "POST /order"
ALERT = "rpc push alert"
VICTIMS = 2
seeds = pytest.mark.parametrize("seed", range(2))


def judged(crowd, limit="< 6s"):
    case = crowd.case(recovery=limit)
    check = liveness.assess(case)
    return check.verdict, thresholds.assess(case).verdict, *RecoveryTime.of(check.evidence).users


def shopper(harm="", *, think_s=1.0, flaky=0.0, since_s=10, until_s=999):
    def script(user):
        crowd = user.crowd
        while True:
            flaw = harm if user.number < VICTIMS and since_s < user.now_s < until_s else ""
            if flaw == "is blocked":
                yield 999
            yield from user.request(PAGE, fails=crowd.is_down)
            yield from user.request(
                ORDER,
                fails=crowd.is_down or flaw in ("fails", "idles", "stops", "leaves") or crowd.rng.random() < flaky,
                takes_s=999 if flaw == "hangs" and not crowd.is_down else 0.005,
                leads_to="/login" if flaw == "is redirected" else "/thanks",
            )
            if flaw == "idles":
                yield from user.idle()
            if flaw in ("stops", "leaves"):
                return user.leave(InterruptionEnd.STOPPED if flaw == "stops" else InterruptionEnd.EXCUSED)
            yield from user.think(think_s)

    return script


def listener(*, deaf_until_s=0, beside="", gap_s=lambda _: 0.25):
    def script(user):
        while True:
            yield from user.connect()
            if beside == "snapshot":
                user.push()
            yield gap_s(user)
            while not user.crowd.is_down:
                if not (user.number < VICTIMS and 10 < user.now_s < deaf_until_s):
                    user.push()
                if beside == "heartbeats":
                    user.push("rpc push ping")
                elif beside == "calls":
                    yield from user.request(CALL)
                yield gap_s(user)

    return script


def ticks_and_alerts(*, ticks_from_s=0, alerts_until_s=999, end_s=75, victims=4, drops=True, has_snapshot=False):
    """Four users get a tick each second, and four an alert every 3 to 11 s. The server is down from 30 s to 32 s."""

    def script(user):
        user.crowd.evidence.note_role(ALERT, Role.PUSH)
        yield from user.connect()
        while True:
            yield 1
            is_deaf = user.number < 4 + victims and user.now_s >= alerts_until_s
            if user.crowd.is_down:
                if drops or user.number < 4:
                    yield from user.connect()
                if has_snapshot and user.number >= 4:
                    user.push(ALERT)
            elif user.number < 4 and not 30 < user.now_s < ticks_from_s:
                user.push()
            elif user.number >= 4 and int(user.now_s) % 23 in (2, 5, 16) and not is_deaf:
                user.push(ALERT)

    return Crowd(script, users=8, faults=((30, 32),), end_s=end_s)
