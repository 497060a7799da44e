"""Requests that hang past the deadline convict the server, unless they may have gone to pods that no longer exist."""

from collections import Counter

import pytest

from swarmproof.judge.checks import user_code
from swarmproof.records.measurements.evidence import Place, Raised
from swarmproof.records.measurements.latency import FAILED
from tests.judge.outages.simulator.sketch import STOP, Sketch
from tests.judge.outages.simulator.world import checked

ADDRESS = "127.0.0.1:80"


def pods(name="db", *others):
    return {"name": name, "entrances": [ADDRESS], "members": [{"name": member} for member in (name, *others)]}


def liveness(world, target):
    world.facts["targets"] = [target]
    case = world.case()
    case.latency.evidence.destinations[ADDRESS] += 1
    return checked(case)


@pytest.mark.parametrize(
    ("target", "kind", "away_s", "hangs_s", "verdict"),
    [
        pytest.param(pods(), "term", None, 10, "unknown", id="old pods"),
        pytest.param(pods(), "term", None, 15.5, "invalid", id="new pods hang"),
        pytest.param(pods(), "kill", 1, 12, "invalid", id="restarted container hangs"),
        pytest.param(pods(), "pause", None, 10, "invalid", id="paused"),
        pytest.param(pods("web"), "term", None, 10, "invalid", id="application waits for its database"),
        pytest.param(pods("db", "db2"), "term", None, 10, "invalid", id="a pod survived"),
        pytest.param({"name": "db", "address": ADDRESS}, "kill", None, 10, "invalid", id="process"),
    ],
)
def test_all_users_hang(target, kind, away_s, hangs_s, verdict):
    world = Sketch(0, 55).kill(10, 15).breaks("hangs", hangs_s).users("GET /", 2, lambda: 0.5)
    world.faults[0].kind, world.faults[0].figures = kind, {"away_s": away_s}
    check = liveness(world, target)
    assert check.verdict == verdict
    assert check.evidence["requests"][0].get("script_omitted") == ("timeout" if verdict == "unknown" else None)


@pytest.mark.parametrize(
    ("until_s", "then", "verdict"),
    [(18, "", "valid"), (40, "", "unknown"), (40, "fails", "invalid"), (40, "hangs", "invalid")],
)
def test_a_timeout_releases_the_user(until_s, then, verdict):
    world = Sketch(0, 55).kill(10, 15).users(lambda at_s, _: "GET /" if at_s < 10 else STOP, 1, lambda: 0.2)
    world.recorder.record("GET /", world.ns(10.1), world.ns(10.1), world.ns(until_s), FAILED)
    world.breaks(then, until_s).users("GET /", 1, lambda: 0.2, first_s=until_s + 0.2)
    assert liveness(world, pods()).verdict == verdict


@pytest.mark.parametrize(
    ("back_s", "tolerate", "verdict"), [(99, [], "valid"), (15, [], "unknown"), (99, ["unrecovered"], "unknown")]
)
def test_the_script_is_not_blamed_for_exceptions_while_the_server_stays_down(back_s, tolerate, verdict):
    world = Sketch(0, 55).kill(10, 15).breaks("fails", 10, back_s).users("GET /")
    world.facts["tolerate"] = tolerate
    case, place = world.case(), Place(task="U.get", line="u.py:8", exception="JSONDecodeError", is_check=False)
    case.latency.evidence.raised[place] = Raised(1, "", Counter([world.ns(40) // 10**9]))
    assert user_code.assess(case).verdict == verdict
