"""The check `targets` on recorded traffic and addresses. tests/supervisor/reach has the same in whole runs."""

import pytest

from swarmproof.judge.checks.availability import targets
from swarmproof.records.run.traffic import (
    BY_OTHER_PROCESS,
    BY_UNIX_SOCKET,
    NOT_LOCAL,
    UNIDENTIFIED,
    Burst,
    Flow,
    Listener,
    Traffic,
)
from tests.judge.checks.cases.deploys import at
from tests.judge.checks.cases.traffic import APP, FRONT, OUTSIDE, case_of

BUSY = [Burst(at(second + 0.5), 10, 10) for second in range(10)]
STEADY = [Burst(at(second + 0.5), 10, 10) for second in range(-5, 10)]


@pytest.mark.parametrize(
    ("used", "flows", "more", "verdict", "app"),
    [
        pytest.param([FRONT], [Flow("front", APP, BUSY)], {}, "valid", "reached", id="a cache"),
        pytest.param([FRONT], [Flow("app", FRONT, [], BUSY)], {}, "valid", "reached", id="a replica"),
        pytest.param([FRONT], [Flow("front", OUTSIDE, BUSY)], {}, "unknown", "unreached", id="a wrong upstream"),
        pytest.param([FRONT], [Flow("front", APP, STEADY)], {}, "valid", "undecided", id="no rise"),
        pytest.param([FRONT], [Flow("front", APP, STEADY)], {"setup": -6}, "valid", "reached", id="a busy setup"),
        pytest.param([FRONT], [Flow("front", APP, STEADY)], {"setup": -1}, "valid", "undecided", id="busy before it"),
        pytest.param([FRONT], [], {"hidden": [BY_UNIX_SOCKET]}, "valid", "undecided", id="a Unix socket"),
        pytest.param([OUTSIDE], [Flow(UNIDENTIFIED, APP, STEADY)], {}, "unknown", "unreached", id="health checks"),
        pytest.param([OUTSIDE], [Flow(UNIDENTIFIED, APP, BUSY)], {"by": [OUTSIDE]}, "valid", "reached", id="a gateway"),
        pytest.param([FRONT], [Flow("front", APP, BUSY)], {"by": [OUTSIDE]}, "unknown", "reached", id="stray writes"),
        pytest.param([APP, OUTSIDE], [], {}, "unknown", "reached", id="only a login"),
    ],
)
def test_the_traffic_shows_whether_a_killed_process_had_load(used, flows, more, verdict, app):
    case = case_of(used, more.get("by", ()), [{"name": "front", "depends_on": ["app"]}])
    members = [Listener("front", "front", [FRONT]), Listener("app", "app", [APP], more.get("hidden", []))]
    case.traffic = Traffic(at(-10), at(11), members, flows, setup_ns=at(more["setup"]) if "setup" in more else 0)
    found = targets.assess(case)
    assert (found.verdict, "app" in found.evidence[app]) == (verdict, True)


@pytest.mark.parametrize(
    ("used", "more", "is_unknown"),
    [
        pytest.param([OUTSIDE], {}, True, id="another server"),
        pytest.param([], {}, True, id="a native client"),
        pytest.param([APP, OUTSIDE], {}, True, id="only a login"),
        pytest.param([], {"others": [Listener("worker", "worker")]}, True, id="with a worker"),
        pytest.param([APP], {}, False, id="a client that retries"),
        pytest.param([], {"failing": range(40, 50)}, False, id="an outage"),
        pytest.param([], {"failing": [45]}, False, id="one failure"),
        pytest.param([], {"kind": "rolling-kill"}, False, id="a rolling fault"),
        pytest.param([], {"kind": "pause"}, False, id="a pause"),
        pytest.param([], {"hidden": NOT_LOCAL}, False, id="a container"),
        pytest.param([], {"others": [Listener("replica", "app", [FRONT])]}, False, id="a replica"),
        pytest.param([], {"others": [Listener("front", "front", [FRONT])]}, False, id="behind a cache"),
    ],
)
def test_without_socket_tables_the_kill_of_the_only_server_must_be_noticed(used, more, is_unknown):
    case = case_of(used, (), [{"name": "app"}], more.get("kind", "kill"), more.get("failing", ()))
    members = [Listener("app", "app", [APP], [more.get("hidden", BY_OTHER_PROCESS)]), *more.get("others", ())]
    case.traffic = Traffic(at(-10), at(11), members, unobserved="no tables")
    assert (targets.assess(case).verdict == "unknown") == is_unknown


@pytest.mark.parametrize(
    ("used", "acknowledging", "verdict", "reached", "omissions"),
    [
        ([APP], [APP], "valid", ["app"], 0),
        ([FRONT], [], "valid", ["front"], 1),
        ([APP, OUTSIDE], [APP], "valid", ["app"], 1),
        ([APP, OUTSIDE], [OUTSIDE], "unknown", ["app"], 0),
        ([OUTSIDE], [], "unknown", [], 0),
        ([], [], "not applicable", [], 2),
    ],
)
def test_an_entrance_of_one_workload_serves_its_namespace(used, acknowledging, verdict, reached, omissions):
    described = [
        {"name": name, "kind": "kubernetes", "members": [{"name": name}], "entrances": [address], "depends_on": ["ns"]}
        for name, address in (("front", FRONT), ("app", APP))
    ]
    found = targets.assess(case_of(used, acknowledging, described))
    assert (found.verdict, found.evidence["reached"], len(found.not_checked)) == (verdict, reached, omissions)
    assert found.evidence["other_destinations"] == [OUTSIDE] * (OUTSIDE in used)
    assert any(OUTSIDE in line for line in found.not_checked) == (OUTSIDE in used and verdict == "valid")
