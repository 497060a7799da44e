"""The paired rows count connections by the log, and compare each round with its peer."""

from benchmarks.http_traffic.measure import complete_visits
from benchmarks.http_traffic.paired import PAIRS, read_log, result


def test_the_log_gives_the_connections_and_the_users_that_came_back():
    assert read_log(["1 Bearer a", "2 Bearer b", "3 Bearer c", "1 Bearer a", "4 Bearer b"]) == (4, 2)


def test_a_visit_needs_six_requests_on_a_connection_that_was_not_resumed():
    assert complete_visits(["10.000 0.250 5 .", "10.250 0.500 6 .", "11.000 0.500 6 r"]) == [(9.75, 10.25)]


def test_the_budget_applies_to_the_median_of_the_rounds_ratios():
    assert not result(PAIRS["ledger"], [(100, 200), (300, 600), (200, 100)])[1]
    assert result(PAIRS["ledger"], [(100, 150), (300, 400), (200, 900)])[1]


def test_a_guard_decides_the_exit_code_without_hiding_the_missed_budget():
    pair = PAIRS["visit"]._replace(budget=1.2, guard=1.7)
    rows = [result(pair, [(ours, 100)]) for ours in (110, 160, 180)]
    assert [("missed" in cells[-1], fails) for cells, fails in rows] == [(False, False), (True, False), (True, True)]


def test_one_connection_too_many_misses_the_budget():
    assert [result(PAIRS["keep-fasthttp"], [(opened, 5_000)])[1] for opened in (5_000, 5_001)] == [False, True]
