"""Final reads inside a Locust process, compared with what the nodes hold: late, lost, refused, and several stores."""

import time
from argparse import Namespace
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from locust.env import Environment

from swarmproof.load.final_reading.stores import read_back
from swarmproof.load.options.plan_context import PlanContext
from swarmproof.load.process.preparation.locustfile import apply_plan
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.histories.events import read_events
from swarmproof.records.histories.operations import read_operations
from swarmproof.records.run_directory import RunDirectory
from swarmproof.targets.stores.store import NotDone, Standing
from swarmproof.users.kv import final_reads
from swarmproof.workloads.queue import final_read as draining
from tests.users.store.small_store import Node, serving
from tests.users.store.small_user import Small

DEADLINE_S = 60.0


class Everything(Small):
    """Keeps every model in the text of a key."""

    attempt_timeout_s = 20.0

    def transaction(self, steps):
        return self.connection.ask("transaction", steps)

    def add(self, name, element):
        self.append(name, f"{element},")

    def members(self, name):
        return [int(one) for one in (self.get(name) or "").split(",")[:-1]]

    def count(self, name):
        return sum(self.members(name))

    def receive(self, queue):
        text = self.get(queue)
        first, _, rest = (text or "").partition(",")
        if first and not self.cas(queue, text, rest):
            raise NotDone("taken")
        return first or None

    increment = send = add


class WithPositions(Everything):
    def standing(self):
        return Standing(self.get("role") == "leader", 1, int(self.get("position") or 0))


class Delayed(Node):
    """Shows nothing new until `after_s` have passed since the first request after `hold`."""

    held: dict[str, str] | None = None

    def hold(self, data: dict[str, str], after_s: float) -> None:
        self.held, self.data, self._after_s, self._since = data, {}, after_s, 0.0

    def answer(self, request: list[Any]) -> dict[str, Any] | None:
        with self.lock:
            if self.held is not None:
                self._since = self._since or time.monotonic()
                if time.monotonic() > self._since + self._after_s:
                    self.data, self.held = self.held, None
        return super().answer(request)


#: How to write the number n, and what the final read shows after 1, 2 and 3.
WRITES: dict[str, tuple[Callable[[Any, str, int], Any], list[Any]]] = {
    "append": (lambda client, key, n: client.append(key, f"{n},"), ["1,2,3,"]),
    "put": (lambda client, key, n: client.put(key, str(n)), ["3"]),
    "set": (lambda client, key, n: client.add(key, n), [[1, 2, 3]]),
    "counter": (lambda client, key, n: client.increment(key, n), [6]),
    "list": (lambda client, key, n: client.transaction([["append", key, n]]), [[["r", "k", [1, 2, 3]]]]),
    "register": (lambda client, key, n: client.transaction([["w", key, n]], lists=False), [[["r", "k", 3]]]),
    "queue": (lambda client, key, n: client.send(key, str(n)), ["1", "2", "3"]),
}


@pytest.fixture
def run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[RunDirectory]:
    for name in ("REFUSES_S", "UNCHANGED_S", "REORDERED_S"):
        monkeypatch.setattr(final_reads, name, 0.1)
    for name in ("BACK_WITHIN_S", "CAUGHT_UP_WITHIN_S"):
        monkeypatch.setattr(final_reads, name, DEADLINE_S)
    monkeypatch.setattr(final_reads, "LOOK_AGAIN_S", 0.01)
    monkeypatch.setattr(draining, "EMPTY_FOR_S", 0.02)
    directory = RunDirectory.create(tmp_path, "run")
    recorder.start(directory.path, "local")
    began = time.monotonic()
    yield directory
    recorder.stop()
    assert time.monotonic() - began < DEADLINE_S, "it waited although nothing more could come"


def environment_of(*classes: Any, host: str | None = None, **options: Any) -> Environment:
    return Environment(user_classes=list(classes), host=host, parsed_options=Namespace(**options))


def write(environment: Environment, kind: str, keys: str = "kkk") -> None:
    user: Any = environment.user_classes[0](environment)
    for number, key in enumerate(keys, 1):
        assert WRITES[kind][0](user.client, key, number) is not None
    user.client.close()


def shown(run: RunDirectory, node: int = 1) -> list[Any]:
    found = [one.out for one in read_operations(run) if one.final and one.node == node]
    found += [one.value for one in read_events(run) if one.final and one.node == node and one.status == "ok"]
    return sorted((value for value in found if value is not None), key=repr)


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("kind", WRITES)
def test_writes_that_appear_after_a_silence_are_read(kind: str, run: RunDirectory) -> None:
    node = Delayed()
    with serving(node) as host:
        environment = environment_of(Everything, host=host)
        write(environment, kind)
        node.hold(node.data, 0.4)
        assert read_back(environment, run) == {"store": {"keys": 1, "nodes": {"n1": 1}}}
    assert shown(run) == WRITES[kind][1]


@pytest.mark.further(keep=2)
@pytest.mark.parametrize("kind", WRITES)
def test_a_loss_followed_by_visible_writes_is_not_waited_for(kind: str, run: RunDirectory) -> None:
    with serving(Node(loses=2)) as host:
        environment = environment_of(Everything, host=host)
        write(environment, kind, "kkk" if kind == "queue" else "kkl")
        assert read_back(environment, run)["store"].keys() == {"keys", "nodes"}


def test_catch_up_waits_also_for_writes_that_were_overtaken(run: RunDirectory) -> None:
    node = Delayed()
    with serving(node) as host:
        environment = environment_of(Everything, host=host, catch_up=60)
        write(environment, "set")
        node.hold(node.data, 0.4)
        node.data = {"k": "1,3,"}
        read_back(environment, run)
    assert shown(run) == [[1, 2, 3]]


@pytest.mark.extended
@pytest.mark.parametrize("user_class", [Everything, WithPositions])
@pytest.mark.parametrize("in_time", [True, False])
def test_a_replica_is_late_only_after_the_deadline(user_class: Any, in_time: bool, run: RunDirectory) -> None:
    leader, replica = Node(), Delayed(follows=True)
    leader.data = {"role": "leader", "position": "3"}
    with serving(leader, replica) as host:
        environment = environment_of(user_class, host=host, catch_up=0 if in_time else 2)
        write(environment, "set")
        replica.hold({**leader.data, "role": "replica"}, 0.4 if in_time else 1e9)
        found = read_back(environment, run)["store"]
    assert (found.get("late"), found.get("outdated_nodes")) == ((None, None) if in_time else (["n2"], [2]))
    assert shown(run, 2) == [[1, 2, 3] if in_time else []]


@pytest.mark.extended
@pytest.mark.parametrize("is_endless", [False, True])
def test_a_queue_is_read_while_outstanding_messages_arrive(
    is_endless: bool, run: RunDirectory, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(draining, "EMPTY_WITHIN_S", 1.0)
    monkeypatch.setattr(draining, "RECEIVERS", 1)

    class Slow(Everything):
        def receive(self, queue):
            time.sleep(0.05)
            return super().receive(queue) or ("1" if is_endless else None)

    with serving(Node()) as host:
        environment = environment_of(Slow, host=host, catch_up=1)
        write(environment, "queue", "k" * 40)
        read_back(environment, run)
    assert set(shown(run)) == {str(number) for number in range(1, 41)}


@pytest.mark.further
def test_two_nodes_that_lead_are_recorded(run: RunDirectory) -> None:
    class WithTerms(Everything):
        def standing(self):
            return Standing(True, int(self.get("term")), 1)

    old, new = Node(), Node()
    old.data, new.data = {"term": "1"}, {"term": "2"}
    with serving(old, new) as host:
        environment = environment_of(WithTerms, host=host, catch_up=1)
        write(environment, "set")
        assert read_back(environment, run)["store"]["leaders"] == ["n2", "n1"]


@pytest.mark.further
def test_a_replica_behind_a_leader_that_is_down_is_late(run: RunDirectory, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(final_reads, "BACK_WITHIN_S", 0.1)
    leader = Node()
    with serving(leader, Node(follows=True)) as host:
        environment = environment_of(Everything, host=host, catch_up=2)
        write(environment, "set")
        leader.shutdown()
        leader.server_close()
        found = read_back(environment, run)["store"]
    assert (found["late"], list(found["unread"])) == (["n2"], ["n1"])


def test_an_error_in_the_class_is_recorded_without_the_password(run: RunDirectory) -> None:
    class Broken(Everything):
        def on_start(self):
            raise ValueError("bad login s3cret")

    with serving(Node()) as host:
        environment = environment_of(Broken, host=host, store_password="s3cret")
        write(environment, "put")
        assert read_back(environment, run)["store"] == {"keys": 1, "nodes": {}, "problem": "ValueError: bad login ***"}


def test_a_replica_at_the_leaders_position_is_not_excused(run: RunDirectory) -> None:
    leader, replica = Node(), Node(follows=True)
    leader.data, replica.data = {"role": "leader", "position": "3"}, {"position": "3"}
    with serving(leader, replica) as host:
        environment = environment_of(WithPositions, host=host)
        write(environment, "set")
        assert "late" not in read_back(environment, run)["store"]
    assert shown(run, 2) == [[]]


@pytest.mark.parametrize("kind", ["put", "list", "queue"])
def test_a_node_that_refuses_is_recorded_with_its_reason(kind: str, run: RunDirectory) -> None:
    class Refusing(Node):
        def answer(self, request: list[Any]) -> dict[str, Any] | None:
            return {"refused": "no such table"}

    with serving(Node(), Refusing()) as host:
        environment = environment_of(Everything, host=host)
        write(environment, kind)
        found = read_back(environment, run)["store"]
    assert found["nodes"] == {"n1": 1}
    assert "no such table" in found["unread"]["n2"]


def test_a_read_that_was_not_done_is_repeated(run: RunDirectory) -> None:
    calls = []

    class Reluctant(Everything):
        def members(self, name):
            calls.append(name)
            if len(calls) % 3:
                raise NotDone("try again")
            return super().members(name)

    with serving(Node()) as host:
        environment = environment_of(Reluctant, host=host)
        write(environment, "set")
        read_back(environment, run)
    assert shown(run) == [[1, 2, 3]]


def test_a_store_that_never_answered_is_not_waited_for(run: RunDirectory) -> None:
    with serving(Node()) as host:
        environment = environment_of(Everything, host=host, timeout=0.1)
    assert Everything(environment).client.put("k", "1") is None
    found = read_back(environment, run)["store"]
    assert (found["nodes"], list(found["unread"])) == ({"n1": 0}, ["n1"])


@pytest.mark.parametrize(("second", "nodes"), [(7002, 2), (7003, 1)])
def test_a_class_keeps_a_list_of_nodes_that_the_plan_starts(second: int, nodes: int) -> None:
    user_class: Any = type("Orders", (Everything,), {"host": f"tcp://127.0.0.1:7001,127.0.0.1:{second}"})
    environment = environment_of(user_class)
    apply_plan(environment, PlanContext(["tcp://127.0.0.1:7001", "tcp://127.0.0.1:7002"], True, {}), pytest.fail)
    assert len(user_class.target(environment).addresses) == nodes


class OtherTable(Everything):
    def get(self, key):
        return super().get(f"other/{key}")

    def put(self, key, value):
        super().put(f"other/{key}", value)


@pytest.mark.parametrize("same_host", [True, False])
def test_each_store_is_read_by_the_class_that_wrote_it(same_host: bool, run: RunDirectory) -> None:
    with serving(Node()) as first, serving(Node()) as second:
        orders = type("Orders", (Everything,), {"host": first})
        carts = type("Carts", (OtherTable if same_host else Everything,), {"host": first if same_host else second})
        environment = environment_of(orders, carts, keys=2)
        for user in (orders(environment), carts(environment)):
            user.client.put(user.keys.register_key(), type(user).__name__)
            user.client.close()
        assert read_back(environment, run) == {name: {"keys": 1, "nodes": {"n1": 1}} for name in ("Orders", "Carts")}
    assert shown(run) == ["Carts", "Orders"]
    assert len({one.key for one in read_operations(run)}) == 2


@pytest.mark.parametrize("keyspace", ["", "shop"])
def test_a_reader_at_another_host_needs_the_writers_keyspace(keyspace, run, monkeypatch):
    monkeypatch.setattr(final_reads, "CAUGHT_UP_WITHIN_S", 0.1)  # the two nodes never agree
    with serving(Node()) as first, serving(Node()) as second:
        classes = [type(n, (Everything,), {"host": h, "keyspace": keyspace}) for n, h in (("W", first), ("R", second))]
        environment = environment_of(*classes, keys=2)
        writer, reader = (one(environment) for one in classes)
        writer.put_register()
        reader.read_register()
        writer.client.close()
        reader.client.close()
        found = read_back(environment, run)
    assert [name for name, entry in found.items() if "problem" in entry] == ([] if keyspace else ["R"])
