"""A `fail_ratio` limit that is missed gives exit code 4, also if the requests that miss it never succeeded."""

import pytest

from swarmproof.judge import judge
from swarmproof.judge.limit_language.limits import split_limits
from swarmproof.records.measurements.evidence import Evidence
from swarmproof.records.measurements.latency import FAILED, OK, LatencyRecorder
from tests.judge.checks.cases.evidence import NOW, a_run
from tests.judge.synthetic import S


class Shop(LatencyRecorder):
    """For 10 s a Shopper gets its pages, and `sender` sends `name` once a second."""

    def __init__(self, sender, name, outcome):
        super().__init__()
        self.classes = Evidence()
        for number in range(100):
            self.send("Shopper", "GET /page", number, OK)
            if number % 10 == 0:
                self.send(sender, name, number, outcome)

    def send(self, sender, name, number, outcome):
        due_ns = NOW + number * S // 10
        self.record(name, due_ns, due_ns, due_ns + S // 100, outcome, sender)
        self.classes.load.classes[sender].count_request(name, outcome)


@pytest.mark.parametrize(
    ("sender", "name", "limit", "code"),
    [
        ("Shopper", "POST /checkout", "fail_ratio{*} < 1%", 4),
        ("Shopper", "POST /checkout", "fail_ratio < 1%", 4),
        ("Shopper", "POST /checkout", "fail_ratio{/checkout} < 1%", 4),
        ("Shopper", "POST /checkout", "fail_ratio{class:Shopper} < 1%", 4),
        ("Admin", "POST /checkout", "fail_ratio{*} < 1%", 4),
        ("Admin", "POST /checkout", "fail_ratio{/checkout} < 1%", 4),
        ("Admin", "GET /page", "fail_ratio{class:Admin} < 1%", 4),
        # These say nothing about the requests that never worked.
        ("Shopper", "POST /checkout", "fail_ratio{/page} < 1%", 2),
        ("Shopper", "POST /checkout", "p95 < 1s", 2),
        ("Admin", "POST /checkout", "fail_ratio{class:Shopper} < 1%", 2),
    ],
)
@pytest.mark.parametrize("outcome", [FAILED, OK])
def test_a_missed_limit_outranks_requests_that_never_worked(tmp_path, *, sender, name, limit, code, outcome):
    shop = Shop(sender, name, outcome)
    run = a_run(tmp_path, shop, shop.classes, load={"start_ns": NOW, "end_ns": NOW + 10 * S})
    run.update_json("run.json", {"thresholds": split_limits(limit)})
    assert judge(run).exit_code == (code if outcome == FAILED else 0)
