"""The judge counts the same records as the process that wrote them."""

import pytest

from swarmproof.records.measurements.evidence import Evidence, Place
from swarmproof.records.measurements.latency.recorded_counts import add_delta, counts_of_store
from swarmproof.records.service.control_counts import RecordedCounts
from tests.judge.outages.cases.sessions import CALL, Session


def test_connection_attempts_count_beside_requests():
    counts = counts_of_store(Session().redial().send(CALL, 4).case().latency)
    assert (counts.outcomes, counts.failures) == (150, 30)


@pytest.mark.parametrize(
    ("is_check", "exception", "asserts"), [(True, "Mismatch", 1), (False, "AssertionError", 1), (False, "KeyError", 0)]
)
def test_asserts_count_among_the_exceptions_wherever_they_failed(is_check, exception, asserts):
    counts, evidence = RecordedCounts(), Evidence()
    evidence.add_raised(Place(is_check, exception, "shop.py:12", "Shopper.order"), "", None)
    add_delta(counts, {"operations": {}, "evidence": evidence.take()})
    assert (counts.exceptions, counts.asserts) == (1, asserts)
