"""No limit is met by leaving out the calls that a circuit breaker refused."""

import json

import pytest

from swarmproof.judge.limit_language.limits import parse
from swarmproof.load.control.abort_thresholds import AbortWatch
from swarmproof.records.measurements.breakers import read_breakers
from swarmproof.records.measurements.refused_calls import UNNAMED
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.comparison import gate
from swarmproof.report.contents import Contents
from swarmproof.supervisor.search.capacity.goal import Goal
from swarmproof.supervisor.search.capacity.window import MeasuredWindow
from tests.judge.limits.load import START_S, Load, facts_with, judged, ns


@pytest.mark.parametrize(
    ("limit", "if_named", "if_unnamed"),
    [
        ("fail_ratio < 10%", False, False),
        ("fail_ratio < 12%", True, True),
        ("fail_ratio over 5s < 12%", False, False),
        ("fail_ratio{/cart} < 19%", False, None),
        ("fail_ratio{/cart} < 21%", True, True),
        ("fail_ratio{/items} < 1%", True, None),
        ("unknown_ratio < 1%", None, None),
        ("p50 < 1s", True, True),
        ("p95 < 1s", None, None),
        ("p95 < 1ms", False, False),
        ("mean < 1s", None, None),
        ("max{/items} < 1s", True, None),
        ("min < 1s", True, True),
        ("rate > 21", False, False),
        ("rate > 19", True, True),
        ("rate < 21", None, None),
        ("count < 451", True, True),
    ],
)
def test_fifty_refused_calls(limit, if_named, if_unnamed):
    for name, holds in (("GET /cart", if_named), (UNNAMED, if_unnamed)):
        assert judged(Load().refused(name, 8, 50).store(), limit)[0] is holds


def test_calls_refused_while_the_users_stop_count():
    assert judged(Load().refused("GET /cart", 23, 100).store(), "fail_ratio < 1%") == (False, 0.2)


@pytest.mark.parametrize(("name", "count"), [("GET /cart", 0), ("GET /cart", 50), ("GET /new", 50), (UNNAMED, 50)])
def test_they_abort_a_run_and_fail_a_step_of_a_search(name, count):
    store = Load().refused(name, 8, count).store()
    missed = AbortWatch(facts_with("fail_ratio over 5s < 5% abort")).missed(store, ns(10), ns(0), has_workers=False)
    window = MeasuredWindow(store, START_S, START_S + 20, START_S + 21)
    breaches = list(window.breaches(Goal((parse("p50", "< 1s"),)), None))
    assert bool(missed) == bool(breaches) == bool(count)
    assert window.fail_ratio() == count / (400 + count)


@pytest.mark.parametrize(
    ("change", "name", "outcome"),
    [
        ("fail_ratio > +1%", "GET /cart", gate.UNKNOWN),  # all in one second, so one observation
        ("fail_ratio > +20%", "GET /cart", gate.KEPT),
        ("fail_ratio{/items} > +1%", "GET /cart", gate.KEPT),
        ("fail_ratio{/items} > +1%", UNNAMED, gate.UNKNOWN),
        ("mean > +10%", "GET /cart", gate.UNKNOWN),
        ("mean{/items} > +10%", "GET /cart", gate.KEPT),
    ],
)
def test_a_comparison_counts_them(tmp_path, change, name, outcome):
    base, run = (Contents(RunDirectory(tmp_path), latency=Load().refused(name, 8, count).store()) for count in (0, 30))
    assert gate.judge_changes([gate.read_change(change)], base, run)[0].outcome == outcome


@pytest.mark.parametrize("in_latencies", [0, 100])
def test_earlier_releases_have_them_only_in_the_log_of_the_breaker(tmp_path, in_latencies):
    line = {"address": "db:1", "from": "open", "to": "open", "reason": ""}
    lines = [json.dumps(line | {"at_ns": ns(at_s), "refused": total}) + "\n" for at_s, total in ((8, 40), (9, 100))]
    (tmp_path / "breaker-standalone.jsonl").write_text("".join(lines))
    store = Load().refused("GET /cart", 8, in_latencies).store()
    read_breakers(RunDirectory(tmp_path)).complete(store)
    assert judged(store, "fail_ratio < 1%") == (False, 0.2)
