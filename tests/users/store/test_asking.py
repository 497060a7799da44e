"""What is asked of a store beside its keys: the answer, what is written down, and what may be repeated."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import gevent
import pytest

from swarmproof.load.tracking.recorder import recorder
from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.records.histories.events import RecordedEvent, read_events
from swarmproof.records.run_directory import RunDirectory
from swarmproof.targets.stores.store import NotDone
from swarmproof.users.kv import final_reads
from swarmproof.users.store.user import StoreUser
from swarmproof.users.store.workloads import WORKLOADS
from tests.load.in_process import in_process
from tests.users.store.small_store import Node, SmallClient, serving
from tests.users.store.small_transactions import SmallTransactions
from tests.users.store.small_user import Small


@pytest.fixture
def events(tmp_path: Path) -> Iterator[Any]:
    """What the users of this test have written down, as a function."""
    run = RunDirectory.create(tmp_path, "run")
    recorder.keep_events(run, "users")

    def read() -> list[RecordedEvent]:
        recorder.flush()
        return sorted(read_events(run), key=lambda event: event.call_ns)

    yield read
    recorder.stop()


def test_a_transaction_is_done_and_written_down(events: Any) -> None:
    with serving(Node()) as host, in_process(SmallTransactions, host) as (user, told):
        user.client.transaction([["append", "a", 1], ["append", "b", 2]])
        answer = user.client.transaction([["append", "a", 3], ["r", "a", None], ["r", "c", None]])
        assert answer == ([["append", "a", 3], ["r", "a", [1, 3]], ["r", "c", []]], True)
        assert told.good == {"connect": 1, "txn": 2}
    assert [(event.model, event.what, event.status, event.node) for event in events()] == [
        ("list-append", "txn", "ok", 1)
    ] * 2
    assert events()[1].value == answer.value


def test_registers_have_numbers(events: Any) -> None:
    with serving(Node()) as host, in_process(SmallTransactions, host) as (user, _):
        user.client.transaction([["w", "a", 1]], lists=False)
        answer = user.client.transaction([["r", "a", None], ["r", "b", None]], lists=False)
        assert answer.value == [["r", "a", 1], ["r", "b", None]]
    assert {event.model for event in events()} == {"rw-register"}


@pytest.mark.parametrize(
    ("steps", "lists"),
    [([["w", "a", 1]], True), ([["append", "a", 1]], False), ([["append", "a", "x"]], True), ([["cas", "a", 1]], True)],
)
def test_steps_that_there_are_not_are_refused(steps: Any, lists: bool) -> None:
    with (
        serving(Node()) as host,
        in_process(SmallTransactions, host) as (user, _),
        pytest.raises(ValueError, match="has steps"),
    ):
        user.client.transaction(steps, lists=lists)


def test_one_without_an_answer_is_unknown_and_not_repeated(events: Any) -> None:
    class Silent(Node):
        asked = 0

        def answer(self, request: list[Any]) -> dict[str, Any] | None:
            self.asked += request[0] == "transaction"
            return None

    with serving(node := Silent()) as host, in_process(SmallTransactions, host, timeout=1.5) as (user, told):
        assert user.client.transaction([["append", "a", 1]]) is None
        assert node.asked == 1
        assert user.client.transaction([["r", "a", None]]) is None
        assert node.asked > 2, "a read is repeated"
        assert told.bad.total() == 2
    assert [event.status for event in events()] == ["info", "info"]


def test_one_that_a_follower_refuses_is_done_by_the_leader(events: Any) -> None:
    with serving(Node(follows=True), leader := Node()) as host, in_process(SmallTransactions, host) as (user, _):
        assert user.client.transaction([["append", "a", 1]]).done
        assert leader.data == {"a": "1,"}
    (event,) = events()
    assert (event.status, event.node) == ("ok", 2)


class Taken(SmallTransactions):
    """Another transaction always wins, and every lock is taken."""

    def transaction(self, steps: Any) -> Any:
        raise NotDone("could not serialize access")

    def acquire(self, lock: str) -> None:
        return None


def test_what_the_store_did_not_do_is_no_failure(events: Any) -> None:
    with serving(Node()) as host, in_process(Taken, host) as (user, told):
        assert not user.client.transaction([["append", "a", 1]]).done
        assert not user.client.acquire("l").done
        assert told.good == {"connect": 1, "txn (not done)": 1, "acquire (not done)": 1}
        assert not told.bad
    assert [(event.status, event.error) for event in events()] == [
        ("fail", "could not serialize access"),
        ("fail", "the lock is taken"),
    ]


def test_who_is_stopped_with_the_answer_in_hand_has_written_it_down(events: Any) -> None:
    """Else a message that was received would pass for one that may still come."""

    class Answering(SmallTransactions):
        def receive(self, queue: str) -> str:
            caller.kill(block=False)  # it dies when it next gives others a turn
            return "7"

    with serving(Node()) as host, in_process(Answering, host) as (user, _):
        caller = gevent.spawn(user.client.receive, "q")
        caller.join()
        assert isinstance(caller.value, gevent.GreenletExit)
    assert [(event.status, event.value) for event in events()] == [("ok", "7")]


@pytest.mark.parametrize("answer", [None, [], "ok", [["r", "a", 5]]])
def test_an_answer_of_another_kind_is_told(answer: Any, events: Any) -> None:
    class Wrong(SmallTransactions):
        def transaction(self, steps: Any) -> Any:
            return answer

    with serving(Node()) as host, in_process(Wrong, host, timeout=0.3) as (user, told):
        assert user.client.transaction([["r", "a", None]]) is None
        ((_, text),) = told.bad
        assert text.startswith("transaction() must ")


def test_a_store_without_transactions_is_told_before_the_load() -> None:
    with serving(Node()) as host, in_process(Small, host) as (user, _):
        user.environment.parsed_options.workload = "list-append"
        with pytest.raises(LocalProtocolError, match="--workload list-append: Small has no transaction"):
            Small.target(user.environment)


@pytest.mark.parametrize(("user_class", "workload"), [(SmallTransactions, "list-append"), (Small, None)])
def test_a_store_without_keys_is_loaded_with_what_it_has(user_class: Any, workload: str | None) -> None:
    with serving(Node()) as host, in_process(user_class, host) as (user, _):
        chosen = user_class._StoreBaseUser__workload(
            user.environment.parsed_options, user_class.address(user.environment)[0]
        )
    assert chosen is (WORKLOADS[workload] if workload else None)


def test_a_class_without_anything_is_told() -> None:
    class Nothing(StoreUser):
        def connect(self, node: Any) -> Any:
            return SmallClient(node.host, node.port)

    with serving(Node()) as host, in_process(Small, host) as (user, _), pytest.raises(LocalProtocolError, match="get"):
        Nothing.target(user.environment)


def test_the_end_reads_every_list_at_every_node(events: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(final_reads, "CAUGHT_UP_WITHIN_S", 0.2)
    ahead, behind = Node(), Node()
    ahead.data, behind.data = {"a": "1,2,", "b": "3,"}, {"a": "1,"}
    with serving(ahead, behind) as host, in_process(SmallTransactions, host, workload="list-append") as (user, _):
        WORKLOADS["list-append"](user).finish(user.client, ["a", "b"])
    assert all(event.final for event in events())
    shown = {(event.node, event.value[0][1]): event.value[0][2] for event in events()}
    assert shown == {(1, "a"): [1, 2], (1, "b"): [3], (2, "a"): [1], (2, "b"): []}
