"""The lines about the load generator's own health."""

import re
from typing import Any

import pytest

from swarmproof.report.topics.generator import generator_lines
from tests.report.snapshot import assert_snapshot

HEALTHY = {"hub_lag_p99_s": 0.0031, "hub_lag_max_s": 0.0124, "generator_cpu_share": 0.45}
LITTLE = {"found": 1606.49, "lanes": 1600.0, "think_ms": 0.0}
LOST = {"lost_workers": ["a", "b"], "unreported_requests": 27, "unsalvaged_requests_about": 1000}
START = {"start_ns": 100 * 10**9 + 5}

#: The `load` of run.json, and the numbers in its line.
CASES = {
    "healthy": (HEALTHY, "3.10,99,12.4,45"),
    "late reads": ({"unread_p99_s": 0.00021, "unread_max_s": 0.0042}, "99,210,4.20"),
    "drops": ({"rate": "500", "issued": 1234, "dropped": 3, "unissued": 2}, "500,1 234,3,2"),
    "no drops": ({"rate": "500", "issued": 9, "dropped": 0}, "500,9"),
    "no counts": ({"rate": "500"}, "500"),
    "clocks": ({"clocks": {"a": {"shared": True}, "b": {"error_s": 0.0004, "shared": False}}}, "1,2,400"),
    "busy once": ({**START, "lagged_seconds": [107]}, "1,7"),
    "busy often": ({**START, "lagged_seconds": list(range(100, 109))}, "9,0,1,2,3,4"),
    "cross-check passes": ({"little": {**LITTLE, "holds": True}}, "1 606,1 600"),
    "cross-check fails": ({"little": {"found": 12.0, "lanes": 20.0, "think_ms": 5.0, "holds": False}}, "12,20"),
    "short run": ({"little": {**LITTLE, "holds": None}}, "1 606,1 600"),
    "lost requests": (LOST, "2,27,1000"),
    "lost arrivals": ({**LOST, "lost_arrivals_about": 2000}, "2,27,1000,2000"),
    "lost worker only": ({"lost_workers": ["a"], "unreported_requests": 0}, ""),
    "no kernel times": ({"kernel_times": False}, ""),
}


@pytest.mark.parametrize(("load", "numbers"), CASES.values(), ids=list(CASES))
def test_each_finding_is_one_line_with_its_numbers(load: dict[str, Any], numbers: str) -> None:
    (line,) = generator_lines(load)
    assert ",".join(re.findall(r"\d+(?:[. ]\d+)*", line)) == numbers


def test_wording() -> None:
    assert_snapshot("generator", (f"[{name}] {generator_lines(load)[0]}" for name, (load, _) in CASES.items()))


@pytest.mark.parametrize("load", [{}, {"little": {}}, {"kernel_times": True}])
def test_no_finding_means_no_line(load: dict[str, Any]) -> None:
    assert generator_lines(load) == []


def test_advice_is_a_line_of_its_own() -> None:
    assert generator_lines({**HEALTHY, "generator_advice": "spread the users"})[1:] == ["spread the users"]


@pytest.mark.parametrize(("lagged", "lengths"), [(range(100, 114), ["12"]), ([112, 113], ["1"]), ([113], [])])
def test_an_overload_is_no_longer_than_the_load(lagged: Any, lengths: list[str]) -> None:
    load = {"start_ns": 100_500 * 10**6, "end_ns": 112_800 * 10**6, "lagged_seconds": list(lagged)}
    assert [re.findall(r"\d+", line)[0] for line in generator_lines(load)] == lengths


def test_no_more_seconds_are_named_than_counted() -> None:
    load = {"start_ns": 100_700 * 10**6, "end_ns": 101_900 * 10**6, "lagged_seconds": [100, 101]}
    assert [re.findall(r"\d+", line) for line in generator_lines(load)] == [["1", "0"]]
