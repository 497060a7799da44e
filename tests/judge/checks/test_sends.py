"""Sends without a reply take 1 ms here, and calls 0.5 s."""

import pytest

from swarmproof.judge.checks.performance import thresholds
from tests.judge.outages.cases.sessions import CALL, LOGIN, Session

SEND = "rpc emit"


@pytest.mark.parametrize(
    ("call", "left", "right", "holds"),
    [
        (None, "p90", "< 200ms", None),
        (LOGIN, "p90", "< 1s", None),
        (None, "p90{emit}", "< 200ms", True),
        (None, "rate", "> 5/s", True),
        (CALL, "p90", "< 200ms", False),
        (CALL, "mean over 5s", "< 200ms", False),
        (CALL, "p90", "< 1s", True),
        (SEND, "p90", "< 200ms", False),
        (SEND, "p90", "< 1s", True),
    ],
)
def test_a_send_counts_only_for_a_time_limit_that_names_it(call, left, right, holds):
    load = Session(faults=()).at(SEND, range(25))
    load.evidence.add_sends(SEND, load.seconds([at_s + 0.001 for at_s in range(25)] * 10))
    for at_s in range(0, 24, 4) if call else ():
        load.recorder.record(call, load.ns(at_s), load.ns(at_s), load.ns(at_s + 0.5))
    assert thresholds.assess(load.case(**{left: right})).evidence["results"][0]["holds"] is holds
