"""The judge counts the same records as the process that wrote them."""

from swarmproof.records.service.recorded_counts import counts_of_store
from tests.judge.outages.test_reconnects import CALL, Session


def test_connection_attempts_count_beside_requests():
    counts = counts_of_store(Session().redial().send(CALL, 4).case().latency)
    assert (counts.outcomes, counts.failures) == (150, 30)
