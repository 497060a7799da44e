"""The users of a rate that wait for an arrival."""

import pytest

from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.service.interruptions import InterruptionKind
from tests.load.scheduling.scheduled_runs import Run


@pytest.mark.extended
def test_users_that_an_outage_added_are_not_silent_while_they_wait_for_an_arrival(tmp_path):
    classes = """
class Arriving(locust.FastHttpUser):
    load = Load(rate="5 for 16s")

    @task
    def work(self):
        self.client.get("/Arriving/begin/0/0?freeze=4-10", name="work")
"""
    with Run(tmp_path) as run:
        run.begin(classes, "--tolerate", "lag", command="run")
        run.finish()
    kinds = {row.kind for row in LatencyStore.load(run.directory).evidence.interruptions.rows()}
    assert kinds == {InterruptionKind.WAIT}
