"""`--fail-if 'p50{*} > +25%'` finds one slow name among many, and says which names it could not compare."""

import json
from dataclasses import replace

import pytest

from swarmproof.report.comparison.comparing import compare
from swarmproof.report.comparison.each_name import NEW, RARE
from swarmproof.report.comparison.gate import FAILED, KEPT, UNKNOWN, Outcome
from swarmproof.report.contents import Contents
from tests.report.comparison.application import WEIGHTS, exit_codes, simulated
from tests.report.comparison.gates import judged

EACH = "p50{*} > +25%"


@pytest.fixture(scope="module")
def base() -> Contents:
    return simulated(0)


def names_with(found: Outcome, outcome: str) -> list[str]:
    return [name.name for name in found.names if name.outcome == outcome]


@pytest.mark.further
def test_the_gate_of_the_guide_is_decisive():
    bases = [simulated(seed) for seed in range(100, 120)]
    unchanged = exit_codes(bases, map(simulated, range(200, 220)))
    assert (unchanged[0] >= 19, unchanged[4]) == (True, 0)
    assert exit_codes(bases, (simulated(seed, slower={"GET /g": 2.3}) for seed in range(300, 320))) == {4: 20}


@pytest.mark.further
def test_a_hundred_names_raise_no_false_alarm():
    load = {"weights": {f"GET /{number}": 1 for number in range(100)}, "per_s": 25}
    runs = [simulated(seed, **load) for seed in range(4)]
    assert FAILED not in {judged("p50{*} > +10%", runs[place - 1], runs[place]).outcome for place in range(4)}


def test_one_slow_name_fails_and_its_twin_passes(base):
    slow = judged(EACH, base, simulated(1, slower={"GET /d": 2.3}))
    assert (slow.outcome, names_with(slow, FAILED)) == (FAILED, ["GET /d"])
    assert "GET /d" in slow.text
    assert json.loads(json.dumps(slow.to_json()))["names"][3]["count"][0] == base.latency.summary("GET /d").count
    twin = judged(EACH, base, simulated(1))
    assert (twin.outcome, len(twin.names)) == (KEPT, len(WEIGHTS))
    assert "GET /l" in names_with(twin, RARE)
    assert "GET /l" in twin.text


@pytest.mark.parametrize("limit", ["p90{*} > +20%", "mean{*} > +20%"])
def test_other_times_are_compared_if_the_names_have_enough_requests(limit):
    load = {"weights": {"GET /a": 2, "GET /b": 1}, "per_s": 15}
    busy = simulated(0, **load)
    assert judged(limit, busy, simulated(1, **load)).outcome == KEPT
    assert names_with(judged(limit, busy, simulated(1, slower={"GET /b": 2}, **load)), FAILED) == ["GET /b"]
    assert judged("p99.9{*} > +20%", busy, busy).outcome == UNKNOWN


def test_failures_and_rates_of_each_name(base):
    assert names_with(judged("fail_ratio{*} > +1%", base, simulated(1, fails={"GET /d": 0.3})), FAILED) == ["GET /d"]
    assert judged("fail_ratio{*} > +1%", base, simulated(1, fails=dict.fromkeys(WEIGHTS, 0))).outcome == KEPT
    assert names_with(judged("rate{*} < -20%", base, simulated(1, weights=WEIGHTS | {"GET /b": 4})), FAILED) == [
        "GET /b"
    ]
    assert judged("rate{*} < -20%", base, simulated(1)).outcome == KEPT


@pytest.mark.parametrize(
    ("change", "name"),
    [
        ({"slower": {"GET /l": 10}}, "GET /l"),
        ({"fails": {"GET /l": 1}}, "GET /l"),
        ({"fails": {"GET /d": 0.4}, "slower": {"GET /d": 0.1}}, "GET /d"),
        ({"weights": WEIGHTS | {"GET /h": 0}}, "GET /h"),
        ({"weights": WEIGHTS | {"GET /d": 0.3}}, "GET /d"),
    ],
    ids=["rare and slow", "rare and failing", "quick failures", "gone", "nearly gone"],
)
def test_a_suspect_name_does_not_pass(base, change, name):
    found = judged(EACH, base, simulated(1, **change))
    assert (found.outcome, names_with(found, UNKNOWN)) == (UNKNOWN, [name])


def test_a_rare_name_may_be_absent_by_chance(base):
    found = judged(EACH, base, simulated(1, weights=WEIGHTS | {"GET /l": 0}))
    assert (found.outcome, "GET /l" in names_with(found, RARE)) == (KEPT, True)


@pytest.mark.parametrize(("weight", "outcome"), [(4, KEPT), (30, UNKNOWN)])
def test_a_new_name_is_listed_and_must_be_a_small_part(base, weight, outcome):
    found = judged(EACH, base, simulated(1, weights=WEIGHTS | {"GET /new": weight}))
    assert (found.outcome, names_with(found, NEW), "GET /new" in found.text) == (outcome, ["GET /new"], True)


def test_short_and_empty_runs_do_not_pass(base):
    short, empty = simulated(1, seconds=10), simulated(1, seconds=0)
    assert judged(EACH, *[simulated(1, seconds=3, per_s=400)] * 2).outcome == UNKNOWN
    for pair in ((short, short), (base, short), (short, base), (base, empty), (empty, base), (empty, empty)):
        assert judged(EACH, *pair).outcome == UNKNOWN


@pytest.mark.parametrize("limit", ["p50 > +20%", "p99 > +20%"])
def test_a_limit_on_all_requests_names_what_it_hides(base, limit):
    found = judged(limit, base, simulated(1, slower={"GET /h": 2.3}))
    assert (found.outcome != FAILED, names_with(found, FAILED), "GET /h" in found.text) == (True, ["GET /h"], True)
    assert "names" not in judged(limit, base, simulated(1)).to_json()


def test_a_missed_threshold_is_noted(base):
    results = [{"holds": False, "text": "the missed one"}, {"holds": True, "text": "the met one"}]
    run = replace(base, verdict={"checks": [{"name": "thresholds", "evidence": {"results": results}}]})
    (note,) = compare(base, run).notes
    assert (note[0], "the missed one" in note) == ("B", True)
