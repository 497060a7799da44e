"""The recorded figures agree with the services' logs, within the errors that docs/measurements.md states."""

import sys

import pytest

from swarmproof.records.run.traffic import LOAD
from tests.report.hops.truth.cases import CASES
from tests.report.hops.truth.comparing import compare
from tests.support.components import require_namespaces

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="needs sock_diag")


@pytest.mark.extended(keep=["nginx-closes-overloaded"])
@pytest.mark.parametrize("name", [name for name in CASES if name != "node-abandoned"])
def test_the_figures_are_those_of_the_log(tmp_path, name):
    case = CASES[name]
    if case.network == "namespaces":
        require_namespaces()
    for service, recorded, logged, growth, callers, rows in compare(case, tmp_path):
        assert callers == {"nginx" if case.nginx and service == "app" else LOAD}
        row_s = max(row.length_s for row in rows)
        # A handshake counts as up to two calls, and the report of a closed connection may fall into the next row.
        most = 3 if case.tls else 1
        for ours, theirs in zip(recorded[:2], logged[:2], strict=True):
            assert 0.85 * theirs - 2 <= ours <= 1.15 * most * theirs + 2
        assert recorded.unanswered == pytest.approx(logged.unanswered, abs=2 + 0.2 * logged.unanswered + growth)
        assert logged.oldest_s - row_s - 0.3 <= recorded.oldest_s <= logged.oldest_s + 0.3
        if logged.unaccepted is not None:
            assert recorded.unaccepted == pytest.approx(logged.unaccepted, abs=2 + 0.2 * logged.unaccepted + growth)


@pytest.mark.extended
def test_node_hides_the_calls_whose_callers_have_gone(tmp_path):
    """It closes their sockets, and still does their work."""
    case = CASES["node-abandoned"]
    ((_, recorded, logged, *_),) = compare(case, tmp_path)
    assert recorded.calls_per_s == pytest.approx(logged.calls_per_s, rel=0.15)
    assert recorded.unanswered == pytest.approx(logged.calls_per_s * case.timeout_s, rel=0.4)
    assert recorded.unanswered < logged.unanswered / 2
