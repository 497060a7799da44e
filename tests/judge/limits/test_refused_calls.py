"""No limit is met by leaving out the calls that a circuit breaker refused."""

import pytest

from swarmproof.records.measurements.refused_calls import UNNAMED
from tests.judge.limits.load import Load, judged


@pytest.mark.parametrize(
    ("limit", "if_named", "if_unnamed"),
    [
        ("fail_ratio < 10%", False, False),
        ("fail_ratio < 12%", True, True),
        ("fail_ratio over 5s < 12%", False, False),
        ("fail_ratio{/cart} < 19%", False, None),
        ("fail_ratio{/cart} < 21%", True, True),
        ("fail_ratio{/items} < 1%", True, None),
        ("unknown_ratio < 1%", None, None),
        ("p50 < 1s", True, True),
        ("p95 < 1s", None, None),
        ("p95 < 1ms", False, False),
        ("mean < 1s", None, None),
        ("max{/items} < 1s", True, None),
        ("min < 1s", True, True),
        ("rate > 21", False, False),
        ("rate > 19", True, True),
        ("rate < 21", None, None),
        ("count < 451", True, True),
    ],
)
def test_fifty_refused_calls(limit, if_named, if_unnamed):
    for name, holds in (("GET /cart", if_named), (UNNAMED, if_unnamed)):
        assert judged(Load().refused(name, 8, 50).store(), limit)[0] is holds


def test_calls_refused_while_the_users_stop_count():
    assert judged(Load().refused("GET /cart", 23, 100).store(), "fail_ratio < 1%") == (False, 0.2)
