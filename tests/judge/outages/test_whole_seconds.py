"""What a fault cost by what ended in each second, on latencies that are made up to the millisecond."""

from collections.abc import Iterable

from swarmproof.core.units import NS_PER_S
from swarmproof.judge.outages import figures as figures_module
from swarmproof.judge.outages.request_timeline import Timeline
from swarmproof.records.measurements.latency import FAILED, OK, LatencyStore
from tests.judge.outages.cases.latencies import CONNECT, ECHO, HEAL, KILL, LOAD_END, MS, STRIKE, Ended, delta_of, steady


def seconds_of(ended: Iterable[Ended]) -> Timeline:
    store = LatencyStore()
    store.add(delta_of(ended))
    return Timeline(store, [CONNECT, ECHO], end_s=LOAD_END / NS_PER_S)


def test_a_kill_costs_what_failed_until_all_was_well_again() -> None:
    figures = figures_module.figures(seconds_of(KILL), STRIKE, HEAL)
    assert (figures["failed"], figures["unknown"], figures["delayed"]) == (15, 5, 2)
    assert figures["detection_s"] == 0.7  # by the end of second 100
    assert figures["back_to_baseline_s"] == 1.7  # second 102 is calm
    assert 115 <= figures["lost_operations"] <= 125  # 1.2 s of a hundred a second
    assert figures["worst_client_gap_s"] == 1.2  # although no whole second was without a success


def test_clients_that_hear_nothing_are_a_silence_though_nothing_fails() -> None:
    pause = [*steady(-6000, 0), *((4000, 4000, OK, ECHO) for _ in range(20)), *steady(4010, 9000)]
    figures = figures_module.figures(seconds_of(pause), STRIKE, STRIKE + 4000 * MS)
    assert (figures["failed"], figures["unknown"], figures["delayed"]) == (0, 0, 20)
    assert figures["detection_s"] == 1.7  # second 101 was silent, to its end
    assert figures["worst_client_gap_s"] == 4.0
    assert figures["back_to_baseline_s"] == 4.7


def test_a_few_late_answers_among_many_in_a_calm_second_are_delayed_by_the_fault() -> None:
    late = [*steady(-6000, 0), (1800, 1790, OK, ECHO), (1900, 300, OK, ECHO), *steady(1300, 9000, every_ms=2)]
    figures = figures_module.figures(seconds_of(late), STRIKE, HEAL)
    assert figures["back_to_baseline_s"] == 1.7
    assert figures["delayed"] == 1  # the one that was under way; the other began when all was well


def test_a_server_that_never_comes_back_is_silent_to_the_end_of_the_load() -> None:
    figures = figures_module.figures(seconds_of(steady(-6000, 0)), STRIKE, LOAD_END)
    assert figures["detection_s"] == 1.7
    assert figures["worst_client_gap_s"] == 19.0  # seconds 101 to 119
    assert figures["back_to_baseline_s"] is None
    assert 1940 <= figures["lost_operations"] <= 1990


def test_a_fault_that_nobody_felt_costs_nothing() -> None:
    figures = figures_module.figures(seconds_of(steady(-6000, 9000)), STRIKE, HEAL)
    assert (figures["failed"], figures["unknown"], figures["delayed"], figures["lost_operations"]) == (0, 0, 0, 0)
    assert (figures["detection_s"], figures["worst_client_gap_s"]) == (None, None)
    assert figures["back_to_baseline_s"] == 1.7


def test_nothing_is_known_of_a_fault_around_which_nothing_ended() -> None:
    assert figures_module.figures(seconds_of(steady(20_000, 21_000)), STRIKE, HEAL) == {}
    assert figures_module.figures(Timeline(LatencyStore(), []), STRIKE, HEAL) == {}


def test_rare_operations_have_no_baseline_to_compare_with() -> None:
    rare = [*steady(-6000, 0, every_ms=1000), (3000, 2, FAILED, ECHO), *steady(4000, 9000, every_ms=1000)]
    figures = figures_module.figures(seconds_of(rare), STRIKE, STRIKE + 3500 * MS)
    assert figures["failed"] == 1
    assert figures["detection_s"] == 3.7  # the error; the seconds without an answer before it say nothing
    assert [figures[name] for name in ("back_to_baseline_s", "lost_operations", "worst_client_gap_s")] == [None] * 3


def test_an_error_in_the_second_of_the_strike_may_be_from_before_it() -> None:
    failing = [*steady(-6000, 9000), *((at, 2, FAILED, ECHO) for at in range(-6000, 0, 500))]
    assert figures_module.figures(seconds_of(failing), STRIKE, HEAL)["detection_s"] is None


def test_how_many_were_late_is_not_guessed_among_failures_that_took_as_long() -> None:
    mixed = [*steady(-6000, 9000), (100, 500, FAILED, ECHO), (200, 500, OK, ECHO)]
    assert figures_module.figures(seconds_of(mixed), STRIKE, HEAL)["delayed"] is None


def test_percentiles_are_of_the_calls_and_only_where_there_are_enough() -> None:
    refused = [*KILL, *((at, 300, FAILED, CONNECT) for at in range(-5000, 0, 2))]
    found = figures_module.percentiles(seconds_of(refused), STRIKE, STRIKE + 200 * MS)
    assert 2_000 <= (found["p99_before_us"] or 0) < 2_100, "attempts to connect are no calls"
    assert found["p99_during_us"] is None, "a p99 of fewer than a hundred is their maximum"
    assert found["p50_during_us"] is not None
    assert found["p99_after_us"] is not None


def test_what_was_under_way_when_all_was_over_is_of_the_fault() -> None:
    late = [*steady(-6000, 0), *((1800, 1750, OK, ECHO) for _ in range(4)), *steady(1300, 9000, every_ms=2)]
    found = figures_module.percentiles(seconds_of(late), STRIKE, STRIKE + 1_700 * MS - 1)
    assert (found["p99_during_us"] or 0) >= 1_750_000
    assert 2_000 <= (found["p99_after_us"] or 0) < 2_100


def missing_pages(begin_ms: int, end_ms: int, every_ms: int) -> list[Ended]:
    return [(at, 2, FAILED, ECHO) for at in range(begin_ms, end_ms, every_ms)]


def test_errors_that_were_always_there_are_no_sign_of_a_fault_and_more_of_them_are() -> None:
    outage = [*steady(-6000, 0), *missing_pages(5, 1200, 10), *steady(1220, 9000)]
    as_ever = [*outage, *missing_pages(-6000, 0, 100), *missing_pages(1220, 9000, 100)]
    figures = figures_module.figures(seconds_of(as_ever), STRIKE, HEAL)
    assert (figures["detection_s"], figures["back_to_baseline_s"]) == (1.7, 1.7)
    worse = [*outage, *missing_pages(-6000, 0, 100), *missing_pages(1220, 9000, 20)]
    assert figures_module.figures(seconds_of(worse), STRIKE, HEAL)["back_to_baseline_s"] is None


def test_at_a_low_rate_silence_counts_only_while_a_request_waits() -> None:
    for took_ms, detection_s in ((6000, 1.7), (2, None)):
        ended = [*steady(-3000, 0, every_ms=200), (6000, took_ms, OK, ECHO)]
        assert figures_module.figures(seconds_of(ended), STRIKE, STRIKE + 6000 * MS)["detection_s"] == detection_s
