"""One fault has one recovery time in every output, and a `recovery` limit judges the same one."""

import html
import re

import pytest

from swarmproof.judge.checks.performance.recovery_limit import evaluate_recovery
from swarmproof.judge.limit_language.limits import read_limit
from swarmproof.judge.outages.costs import write_outages
from swarmproof.judge.outages.recovery import Imprecision
from swarmproof.judge.public_check import as_check
from swarmproof.judge.verdict import Verdict
from swarmproof.records.measurements.latency import OK, LatencyLog
from swarmproof.records.measurements.violations import LATE, PAYLOAD
from swarmproof.records.run.faults import append_fault
from swarmproof.records.run_directory import RUN_JSON, RunDirectory
from swarmproof.report.junit import render_junit
from swarmproof.report.markdown import run_markdown
from swarmproof.report.reading import read_contents
from swarmproof.report.summary import summary_of
from swarmproof.report.text.console import answer_lines
from swarmproof.report.topics.recovery import recovery_time, slowest_recovery
from tests.judge.outages.simulator.sketch import Sketch
from tests.judge.outages.simulator.world import checked
from tests.report.cases.summaries import passed
from tests.report.made import render_html

pytestmark = pytest.mark.usefixtures("without_details")


def busy(world):
    return world.users("kv get", 10, think=lambda: 0.05)


def failover():
    return busy(Sketch(1).kill(10, 14).breaks("hangs", 10, 10.5))


def rare_request():
    """Only a request that is sent every 4 s meets the outage, which lasts for 1 s."""
    world = Sketch(1, end_s=60).kill(24, 25).breaks("fails", 24, 25, hits="kv delete")
    return busy(world).users("kv delete", 1, think=lambda: 4, first_s=0.3)


def slow_request_of_another_target():
    """The plan says that `rpc add` does not go to the victim, but one call ends just when that is back."""
    world = failover()
    world.facts["targets"] = [{"name": name, "protocol": protocol} for name, protocol in (("db", "kv"), ("app", "rpc"))]
    world.users("rpc add", 10, think=lambda: 0.05)
    world.recorder.record("rpc add", world.ns(12.3), world.ns(12.3), world.ns(14.05), OK)
    return world


def longer_outage_without_a_fault():
    world = Sketch(1, end_s=60).kill(40, 41).breaks("fails", 40, 41)
    return busy(world).breaks("fails", 10, 15).users("GET /", 10, think=lambda: 0.05)


def judged(world, folder, monkeypatch):
    """Return the contents of the run, and the result of a limit on its recovery."""
    run, delta = RunDirectory.create(folder, "test"), world.recorder.take()
    monkeypatch.setattr(world, "recorder", type("Taken", (), {"take": lambda _: delta})())
    run.write_json(RUN_JSON, world.facts)
    log = LatencyLog(run.latency_dir / "w.msgpack", "w")
    log.append(delta)
    log.close()
    for fault in world.faults:
        append_fault(run, fault)
    write_outages(run)
    contents, case = read_contents(run), world.case()
    contents.use_verdict(Verdict([passed("protocol"), passed("generator"), as_check(checked(case))]))
    limit = read_limit("recovery", "< 30s")
    return contents, evaluate_recovery(case, limit, set())


def page_text(contents):
    body = re.sub(r"(?s)<(script|style).*?</\1>", "", render_html(contents))
    return html.unescape(re.sub(r"<[^>]+>", " ", body))


@pytest.mark.parametrize(
    ("make", "true_s", "cause"),
    [
        (failover, 0.5, ("", "")),
        (rare_request, 4.4, (Imprecision.RARE_REQUESTS, "kv delete")),
        (slow_request_of_another_target, 4.05, (Imprecision.SINGLE_REQUESTS, "rpc add")),
    ],
)
def test_every_output_has_the_time_that_the_limit_judges(tmp_path, monkeypatch, make, true_s, cause):
    contents, limit = judged(make(), tmp_path, monkeypatch)
    slowest = slowest_recovery(contents)
    assert (
        slowest.after_s == limit.measured == float(contents.outages[0]["recovery_s"]) == pytest.approx(true_s, abs=0.1)
    )
    assert (slowest.imprecision, slowest.name) == cause
    assert f"is {limit.measured:.2f} s" in limit.message.text
    console = " ".join(line for _, line in answer_lines(contents))
    for text in console, page_text(contents), run_markdown(contents), render_junit(contents):
        assert set(re.findall(r"(?:again|back)\s+within\s+([\d.]+)", text)) == {f"{limit.measured:.2f}"}
        assert ("an upper bound" in text) == bool(slowest.imprecision)
        assert "no user was affected" not in text


def test_an_outage_without_a_fault_is_not_given_as_the_recovery_from_one(tmp_path, monkeypatch):
    contents, limit = judged(longer_outage_without_a_fault(), tmp_path, monkeypatch)
    assert recovery_time(contents).after_s == limit.measured == pytest.approx(5, abs=0.1)
    assert slowest_recovery(contents).after_s == pytest.approx(1, abs=0.1)
    times_s = re.findall(r"[\d.]+(?= s)", summary_of(contents).rows[2].text)
    assert times_s[:2] == [f"{slowest_recovery(contents).after_s:.2f}", f"{limit.measured:.2f}"]


@pytest.mark.parametrize("kinds", [[LATE], [PAYLOAD], [LATE, PAYLOAD]])
def test_a_late_reply_is_not_listed_as_a_violation(tmp_path, monkeypatch, kinds):
    contents, _ = judged(failover(), tmp_path, monkeypatch)
    contents.violations = {(kind, "kv get"): 2 for kind in kinds}
    sections = dict(re.findall(r'(?s)<section id="(violations|other-replies)">(.*?)</section>', render_html(contents)))
    listed = {name: [kind for kind in kinds if f">{kind}<" in section] for name, section in sections.items()}
    assert listed == {"other-replies" if kind == LATE else "violations": [kind] for kind in kinds}
