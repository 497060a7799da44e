"""`swarmproof try` visits only the tasks that a load can reach."""

from locust import MarkovTaskSet, User, transition, transitions
from locust.env import Environment

from swarmproof.load.locust_adapter.task_walk import TaskWalk


def test_a_transition_with_no_weight_is_not_taken() -> None:
    class Chain(MarkovTaskSet):
        @transitions({"read": 1, "erase": 0})
        def start(self) -> None: ...

        @transition("start")
        def read(self) -> None: ...

        @transition("start")
        def erase(self) -> None: ...

    class Reader(User):
        tasks = (Chain,)

    assert TaskWalk(Reader, "", None).names(Reader(Environment())) == ["Chain.start", "Chain.read"]
