"""`swarmproof try` visits only the tasks that a load can reach."""

from locust import MarkovTaskSet, transition, transitions

from swarmproof.load.locust_adapter.task_walk import _tasks_of


def test_a_transition_with_no_weight_is_not_taken() -> None:
    class Chain(MarkovTaskSet):
        @transitions({"read": 1, "erase": 0})
        def start(self) -> None: ...

        @transition("start")
        def read(self) -> None: ...

        @transition("start")
        def erase(self) -> None: ...

    assert _tasks_of(Chain) == [Chain.start, Chain.read]
