"""With one user, its writes and those of a proof do not overlap."""

from types import SimpleNamespace

import gevent
import pytest

from swarmproof.workloads.resources.turns import Turns


@pytest.mark.parametrize(
    ("users", "method", "sides", "order"),
    [
        (1, "POST", (True, False), "aabbaabb"),
        (1, "POST", (False, False), "abaabbab"),
        (1, "POST", (True, True), "abaabbab"),
        (1, "GET", (True, False), "abaabbab"),
        (2, "POST", (True, False), "abaabbab"),
    ],
)
def test_only_the_writes_of_a_single_user_and_a_proof_alternate(users, method, sides, order):
    turns, steps = Turns(), []
    turns.runner = SimpleNamespace(target_user_count=users)

    def send_twice(name, is_own):
        for _ in range(2):
            with turns.take(method, is_own=is_own):
                steps.append(name)
                gevent.sleep(0)
                steps.append(name)

    gevent.joinall([gevent.spawn(send_twice, *one) for one in zip("ab", sides, strict=True)], 20, raise_error=True)
    assert "".join(steps) == order
