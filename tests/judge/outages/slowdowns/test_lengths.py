"""The recovery time covers a whole slowdown, including the part before the heal."""

import pytest

from tests.judge.outages.simulator.scenario import READ, WRITE, Effect, Fault, Harm, Load
from tests.judge.outages.slowdowns.slow_servers import RATE, USERS, case, played, slow, slowdowns

ROLLING = (Fault(6, 24, "rolling-restart"),)
RARE = Load(6, names=tuple(f"POST /{first}{second}" for first in "ghijk" for second in "uvwxyz"), weights=(1,) * 30)


@pytest.mark.parametrize(
    ("length_s", "harms", "more"),
    [
        (3.2, [slow(10, 13.2)], {"load": RATE}),
        (6, [slow(10, 16)], {"faults": (Fault(10, 20),)}),
        (7, [Harm(Effect.FAIL, 10, 11), slow(13, 17)], {"faults": (Fault(10, 20),)}),
        (5, [slow(10, 15)], {"faults": (Fault(10, 20), Fault(15, 16))}),
        (5, [slow(10, 15)], {"faults": (Fault(6, 8, "cpu-limit"), Fault(10, 20))}),
        (9, [slow(10, 19)], {"faults": (Fault(6, 16, "spike"),)}),
        (9, [slow(10, 19)], {"faults": (), "load": RATE._replace(rate="4 for 10s, 16 for 5s, 4")}),
        (7, [slow(8, 11), slow(20, 27)], {"faults": ROLLING}),
        (7, [slow(7, 14), slow(23, 27)], {"faults": ROLLING}),
        (9, [Harm(Effect.FAIL, 8, 12), slow(12, 17)], {"faults": ROLLING}),
        (9, [slow(8, 13), Harm(Effect.FAIL, 13, 17)], {"faults": ROLLING}),
        (5, [Harm(Effect.FAIL, 8, 10), slow(16, 21)], {"faults": ROLLING}),
        (9, [slow(10, 19, names="P"), slow(10, 13)], {"loads": (USERS._replace(users=3), RARE)}),
    ],
)
def test_the_bounds_enclose_the_longest_trouble(length_s, harms, more) -> None:
    result = played(*harms, limits=(f"recovery<{length_s}s", f"recovery<{length_s + 3}s"), **more).result
    assert (result.verdict, bool(result.limits[0]), result.limits[1]) == ("valid", False, True)
    assert 0 < result.at_least_s <= length_s <= result.after_s


@pytest.mark.parametrize(
    ("harms", "more"),
    [
        case("the purpose of the fault", slow(10, 19), faults=(Fault(10, 20, "cpu-limit"),)),
        case("that of an earlier fault", slow(10, 19), faults=(Fault(10, 20, "cpu-limit"), Fault(12, 15))),
        case("one slow second", slow(14, 14.7), faults=(Fault(10, 20),), load=RATE),
        case(
            "two requests",
            slow(names=WRITE, end_s=19),
            faults=(Fault(10, 20),),
            loads=(USERS, Load(1, (4, 4), (WRITE,))),
        ),
        case("held replies", Harm(Effect.HOLD, 10, 11.99), faults=(Fault(10, 13),), load=RATE._replace(rate="30")),
    ],
)
def test_these_slow_seconds_do_not_count(harms, more) -> None:
    assert not slowdowns(played(*harms, **more))


def test_held_replies_on_both_sides_of_a_whole_second_are_no_slowdown() -> None:
    end_s = 15 - played(run_time_s=1).world.start_s % 1 - 0.01
    assert not slowdowns(played(Harm(Effect.HOLD, 10, end_s), faults=(Fault(10, 16),), load=RATE))


def test_a_late_slowdown_counts_from_its_begin_too() -> None:
    result = played(slow(10, 30, names=READ), faults=(Fault(8, 16, "spike"),)).result
    assert (result.verdict, result.after_s) == ("invalid", pytest.approx(21.5, abs=1.5))


@pytest.mark.parametrize(("kind", "verdict"), [("spike", "invalid"), ("pause", "unknown")])
def test_the_users_of_a_spike_are_no_higher_load_while_they_finish(kind, verdict) -> None:
    run = played(slow(delay_s=0.6), faults=(Fault(10, 12, kind),))
    (account,) = run.case.latency.evidence.load.classes.values()
    for at_s in range(int(run.world.start_s) + 11, int(run.world.start_s) + 18):
        account.asked[at_s] = account.running[at_s] = 20
    assert run.result.verdict == verdict
