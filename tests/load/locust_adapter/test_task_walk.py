"""`swarmproof try` visits only the tasks that a load can reach."""

from locust import MarkovTaskSet, transition, transitions

from swarmproof.load.locust_adapter import task_walk


def test_a_transition_with_no_weight_is_not_taken() -> None:
    class Chain(MarkovTaskSet):
        @transitions({"read": 1, "erase": 0})
        def start(self) -> None: ...

        @transition("start")
        def read(self) -> None: ...

        @transition("start")
        def erase(self) -> None: ...

    assert task_walk._tasks_of(Chain) == [Chain.start, Chain.read]
