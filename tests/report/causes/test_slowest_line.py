"""The line `slowest` says so if it shows another request than the slowest."""

from dataclasses import replace

import pytest

from swarmproof.records.examples.stored import Example, Exchange
from swarmproof.report.causes import slowest
from tests.judge.checks.cases.evidence import NOW
from tests.report.hops.run_contents import contents_of
from tests.report.hops.sketches import S


@pytest.mark.parametrize(("login_s", "is_slowest"), [(1, True), (3, False)])
def test_a_slower_request_of_another_name_is_not_denied(tmp_path, monkeypatch, login_s, is_slowest):
    contents = contents_of(tmp_path, {"p95": "< 500ms"})
    page = Example(operation="GET /", at_ns=NOW + 3 * S, took_ns=2 * S, time=0, process="w", exchange=Exchange("GET /"))
    kept = [page, replace(page, operation="POST /login", took_ns=login_s * S)]
    monkeypatch.setattr(slowest, "read_slowest", lambda _: sorted(kept, key=lambda one: -one.took_ns))
    (missed,) = slowest.missed_limits(contents)
    assert (missed.example, missed.is_slowest) == (page, is_slowest)
    assert slowest.limit_example_text(contents).startswith("GET /") == is_slowest
    (finding,) = contents.result.decision.answers[slowest.LIMITS].findings
    step = slowest.with_slowest(finding.next_step, contents)
    assert ("see above" in step, "slowest" in step) == (True, is_slowest)
