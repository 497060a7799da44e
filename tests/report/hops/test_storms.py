"""Of a storm of connections only a share is reported, and both records scale it up."""

import sys

import pytest

from benchmarks.hops.watching import Traffic, watch
from swarmproof.records.run.traffic import read_traffic
from swarmproof.report.hops.figures import HopMeans

pytestmark = [pytest.mark.extended, pytest.mark.skipif(sys.platform != "linux", reason="needs sock_diag")]


@pytest.mark.parametrize("resets", [False, True])
def test_a_storm_shows_in_the_rates(tmp_path, resets):
    watched = watch(Traffic(new_per_s=3000, resets=resets), tmp_path, seconds=20)
    means = HopMeans(watched.rows)
    figures = means.into("server")
    assert means.is_thinned
    assert figures.calls_per_s == pytest.approx(watched.calls_per_s, rel=0.15)
    assert figures.opened_per_s == pytest.approx(watched.opened_per_s, rel=0.15)
    begin_ns, end_ns = watched.rows[0].begin_ns, watched.rows[-1].end_ns
    bursts = (burst for flow in read_traffic(watched.run).flows for burst in flow.sent)
    opened = sum(burst.connections for burst in bursts if begin_ns < burst.at_ns <= end_ns)
    assert opened / means.length_s == pytest.approx(watched.opened_per_s, rel=0.15)
