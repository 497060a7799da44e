"""A third of the requests stay slow after a fault from 10 s to 12 s, as with a cache that has only its hot keys."""

import pytest

from swarmproof.judge.outages.baseline import Counts
from swarmproof.judge.outages.ending import LATE_WATCH_S
from swarmproof.judge.outages.recovery import SlowdownDoubt
from swarmproof.judge.outages.slowdowns.comparison import partly_slow_stretches
from tests.judge.outages.simulator.scenario import Effect, Harm
from tests.judge.outages.slowdowns.slow_servers import RATE, case, played, slow, slowdowns

BUSY = [(at / 3, at / 3 + 0.05) for at in range(36, 105)]


@pytest.mark.parametrize(
    ("harms", "more"),
    [
        case("to the end", slow(every=3)),
        case("at random", slow(delay_s=2, share=0.35)),
        case("after all were slow", slow(10, 17), slow(17, every=3)),
        case("until after the deadline", slow(10, 28, every=3)),
        case("far slower than a busy machine explains", slow(delay_s=2, every=3), stalls=BUSY),
        case("a limit that is missed", slow(every=3), limits=("p95<150ms",)),
    ],
)
def test_a_lasting_slow_minority_is_unknown(harms, more) -> None:
    run = played(*harms, load=RATE, **more)
    (found,) = slowdowns(run)
    assert (run.result.verdict, found.doubt) == ("unknown", SlowdownDoubt.MINORITY)
    assert (found.slow_share, found.slow_s) == pytest.approx((1 / 3, harms[-1].delay_s), rel=0.25)


@pytest.mark.parametrize(
    ("harms", "more"),
    [
        case("under a fifth", slow(every=6)),
        case("just above the bound", slow(delay_s=0.12, every=3)),
        case("as before", slow(0, every=3)),
        case("too few to tell", slow(every=3), load=RATE._replace(rate="1")),
        case("a busy machine", slow(every=3), stalls=BUSY),
        case("a limit holds", slow(every=3), limits=("p50<120ms",)),
        case("a few after all were slow", slow(10, 20), slow(20, every=8)),
        case("a few after held requests", Harm(Effect.HOLD, 10, 12), slow(12, every=6)),
        case("briefly, after the deadline", slow(24, 30, every=3)),
    ],
)
def test_these_slow_minorities_pass(harms, more) -> None:
    assert played(*harms, **{"load": RATE} | more).result.verdict == "valid"


def test_one_that_ends_in_time_raises_only_the_upper_bound() -> None:
    result = played(slow(10, 15), slow(15, 21, every=3), load=RATE).result
    assert (result.verdict, result.at_least_s, result.after_s) == (
        "valid",
        pytest.approx(4, abs=1),
        pytest.approx(11.5, abs=0.6),
    )


def test_a_minority_that_only_hangs_is_left_to_the_outages() -> None:
    assert not slowdowns(played(Harm(Effect.HOLD, 12, every=3), load=RATE, run_time_s=20))


def test_three_seconds_are_too_brief() -> None:
    assert not slowdowns(played(slow(12, 15.7, every=3), load=RATE))


def test_the_load_waits_for_it() -> None:
    assert played(slow(every=3), load=RATE, run_time_s=0).result.end_s >= 22 + LATE_WATCH_S


@pytest.mark.parametrize(("normal", "ends"), [([50], [None]), ([5, 5], [None]), ([15, 15], [1, None])])
def test_a_stretch_ends_with_enough_normal_seconds_and_times(normal, ends) -> None:
    counts = [Counts(60, 40), *(Counts(number, 0) for number in normal), Counts(60, 40)]
    assert [found.normal_at for found in partly_slow_stretches(dict(enumerate(counts)), Counts(100, 0))] == ends
