"""One RabbitMQ server of a target: how it is started, and what it says about itself.

Its HTTP interface asks every replica of a quorum queue before it answers, which takes seconds when one of them stands
still. So each server is started with a few lines of Erlang that answer from what it knows itself.
"""

import re
import socket
import threading
from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import Final, NamedTuple

from swarmproof.systems.rabbitmq.registry import PREFIX
from swarmproof.systems.rabbitmq.store import RabbitMqStore
from swarmproof.targets.base import LOOPBACK, READY_WITHIN_S
from swarmproof.targets.cluster import ClusterMember
from swarmproof.targets.kv_client import CALL_TIMEOUT_S, NodeStatus
from swarmproof.targets.store_connection import StoreConnection
from swarmproof.targets.stores.store import Store

# Three Erlang machines start at the same time, and the second and third then join the first.
BOOT_WITHIN_S: Final = 120.0
HOST: Final = "localhost"  # Erlang's names of nodes end with a host, which must not be a number
#: With it begin the names of the supervisor's own queues.
PROBE: Final = "probe-"
ANSWER_BYTES: Final = 64 * 1024
# What it says of its configuration when it does not start, far above the end of its log.
BAD_SETTING: Final = re.compile(r"\[error\] \S+   - (?:Conf file attempted to set )?(.+)$", re.MULTILINE)
LINES_OF_A_CRASH: Final = 200
QUORUM: Final = "rabbit_quorum_queue"

# To each caller a line for each queue: its name, its type, and the node that leads it. Nothing while it does not run.
ANSWERING: Final = """
spawn(fun() ->
    {ok, Listener} = gen_tcp:listen(%d, [{ip, {%s}}, {active, false}, {reuseaddr, true}]),
    (fun Serve() ->
        {ok, Caller} = gen_tcp:accept(Listener),
        Said = try
            true = rabbit:is_running(),
            [[begin
                Node = case amqqueue:get_pid(Queue) of {_, Where} -> Where; Pid -> node(Pid) end,
                io_lib:format("~ts ~s ~s~n", [element(4, amqqueue:get_name(Queue)), amqqueue:get_type(Queue), Node])
            end || Queue <- rabbit_amqqueue:list()], "."]
        catch _:_ -> "" end,
        gen_tcp:send(Caller, unicode:characters_to_binary(Said)),
        gen_tcp:close(Caller),
        Serve()
    end)()
end).
"""


def erlang_name(name: str, host: str) -> str:
    """A short name on loopback, and a long one with the address of a network namespace."""
    return f"{name}@{HOST if host == LOOPBACK else host}"


class LedQueue(NamedTuple):
    """A queue as one server knows it; `leader` is the name of a node."""

    name: str
    is_quorum: bool
    leader: str


def queues_at(host: str, port: int, timeout_s: float) -> list[LedQueue]:
    """Our queues, as a server that listens there knows them. Errors: OSError, also while it does not run."""
    said = b""
    with socket.create_connection((host, port), timeout_s) as connection:
        connection.settimeout(timeout_s)
        while len(said) < ANSWER_BYTES and (part := connection.recv(4096)):
            said += part
    if not said.endswith(b"."):
        raise ConnectionError("the broker has not started yet, or has stopped")
    lines = [line.rsplit(" ", 2) for line in said.decode("utf-8", "replace").splitlines()[:-1]]
    return [
        LedQueue(name, kind == QUORUM, leader.partition("@")[0])
        for name, kind, leader in lines
        if name.startswith(PREFIX)
    ]


class Leaderships:
    """What all servers say of the queue together. Terms are the times at which one of them began to lead.

    RabbitMQ counts them for quorum queues only. A leader that stood still and knows of no successor stays in its term.
    """

    def __init__(self) -> None:
        self.is_quorum = True
        self._terms: dict[str, int] = {}
        self._last = 0
        self._lock = threading.Lock()

    def heard(self, node: str, queue: LedQueue) -> int:
        """The term in which `node` is, who says this of the queue."""
        with self._lock:
            self.is_quorum = queue.is_quorum
            if node != queue.leader:
                self._terms.pop(node, None)
            elif node not in self._terms:
                self._last += 1
                self._terms[node] = self._last
            return self._terms.get(queue.leader, self._last)


class ProbingStore(RabbitMqStore):
    """What the supervisor writes are messages to a queue of its own, of the same type as the users'."""

    def put(self, key: str, value: str) -> None:
        self.send(f"{PROBE}{'quorum' if self.quorum_queues else 'classic'}", value)


class RabbitMqConnection(StoreConnection):
    """One connection to one server, which tells how it stands on a port of its own."""

    store_class = ProbingStore

    def __init__(self, member: RabbitMqMember, timeout_s: float) -> None:
        super().__init__(member.host, member.port, timeout_s)
        self._member = member

    def node_status(self) -> NodeStatus:
        """Of the users' queue, or of one of ours while they have none."""
        with self._closing_on_error(), self._member.probing():
            found = queues_at(self.host, self._member.asking_port, self.timeout_s)
        if not found:
            return NodeStatus("follower", 0, leader_known=False)
        queue = min(found, key=lambda queue: (queue.name.startswith(PREFIX + PROBE), queue.name))
        term = self._member.leaderships.heard(self._member.name, queue)
        role = "leader" if queue.leader == self._member.name else "follower"
        return NodeStatus(role, term)

    def _connected(self, timeout_s: float) -> Store:
        with self._member.probing():
            store = super()._connected(timeout_s)
        vars(store)["quorum_queues"] = self._member.leaderships.is_quorum
        return store


class RabbitMqMember(ClusterMember):
    """One server."""

    asking_port: int
    leaderships: Leaderships
    #: Connections that are opened within it are not affected by network faults.
    probing: Callable[[], AbstractContextManager[None]]
    #: The server whose cluster it joins.
    first: RabbitMqMember | None = None

    @property
    def erlang_name(self) -> str:
        return erlang_name(self.name, self.host)

    def launch(self) -> None:
        """For the first time when there is a cluster to join: servers that begin one together hinder each other."""
        if self.first is not None and not self.process.starts:
            self.first.wait_ready()
        super().launch()

    def connect(self, timeout_s: float = CALL_TIMEOUT_S) -> RabbitMqConnection:
        return RabbitMqConnection(self, timeout_s)

    def wait_ready(self, timeout_s: float = READY_WITHIN_S) -> None:
        super().wait_ready(max(timeout_s, BOOT_WITHIN_S))

    def _configuration_error(self) -> str:
        said = BAD_SETTING.findall("\n".join(self.process.last_lines(LINES_OF_A_CRASH)))
        return f"cannot start rabbitmq: invalid settings: {said[-1]}" if said else ""
