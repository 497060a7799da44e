"""A pointer to the logs leads to the service at which requests waited."""

import pytest

from swarmproof.judge.assessment import Assessment
from swarmproof.judge.finding import Finding
from swarmproof.judge.kinds import LASTING_SLOWDOWN
from swarmproof.judge.public_check import as_check
from swarmproof.judge.verdict import INVALID, Verdict
from swarmproof.report.advice.next_steps import completed
from tests.report.cases.summaries import killed
from tests.report.hops.sketches import calls, record_of

MEMBERS = {"app": ["app"], "stock": ["stock1", "stock2"]}
STEP = "see in the server's log"


@pytest.mark.parametrize(
    ("hops", "kind", "folder"),
    [
        ({"load>app": calls(20, 3), "app>stock": calls(20, 0.01)}, LASTING_SLOWDOWN, "app"),
        ({"load>app": calls(20, 3), "app>stock": calls(20, 3)}, LASTING_SLOWDOWN, "{stock1,stock2}"),
        ({"load>app": calls(20, 0.01)}, LASTING_SLOWDOWN, "{app,stock1,stock2}"),
        ({"load>app": calls(20, 3)}, "protocol", "{app,stock1,stock2}"),
    ],
)
def test_only_a_step_about_the_waiting_leads_to_that_service(tmp_path, hops, kind, folder):
    targets = [{"name": name, "members": [{"name": one} for one in members]} for name, members in MEMBERS.items()]
    contents = killed(tmp_path, facts={"targets": targets})
    contents.hops = record_of(dict.fromkeys(hops, calls(20, 0.01)), hops, hops)
    for name in MEMBERS["app"] + MEMBERS["stock"]:
        (tmp_path / "nodes" / name).mkdir(parents=True)
        (tmp_path / "nodes" / name / "log").write_text("started")
    findings = [Finding.of(LASTING_SLOWDOWN, INVALID, "slow", "wait"), Finding.of(kind, INVALID, "bad", STEP)]
    contents.use_verdict(Verdict([as_check(Assessment("liveness", findings))]))
    assert completed([STEP], contents) == [f"see in {tmp_path}/nodes/{folder}/log"]
