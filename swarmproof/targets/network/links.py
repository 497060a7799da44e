"""The Network interface, and its implementation by the link proxy. Targets open links, and faults impair them.

n1 reaches n2 through `n1>n2`, clients use `clients>n2`, and other processes, such as a Sentinel, use `others>n2`.
A service that refers to n2 is one of its clients, with a link of its own: `clients:app>n2`.
Links that share a port are distinguished by the caller. A link has one part per port; faults affect all its parts.

Each direction between two nodes has a link, so that a partition can be one-way.
"""

import json
import re
import socket
import threading
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple, Protocol

from swarmproof.records.run.observers import write_link_ports
from swarmproof.targets.network.link_names import is_client_link
from swarmproof.targets.network.outside import Outside, Reachability
from swarmproof.targets.network.proxy.toxics.http import HttpCounts, HttpRule
from swarmproof.targets.runtime.control import MAX_LINE_BYTES
from swarmproof.targets.runtime.errors import TargetError, TargetNotStarted
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.runtime.node import Node
from swarmproof.targets.runtime.own_python import own_environment, own_program
from swarmproof.targets.runtime.process import ChildProcess
from swarmproof.targets.runtime.sockets.ports import free_ports
from swarmproof.targets.runtime.sockets.unix_sockets import connect, reserve

NAME = "links"
CONTROL_NAME = "links.sock"
STARTED_WITHIN_S = 30.0
ANSWER_WITHIN_S = 10.0
READY_LINE = re.compile(r"^links ready$", re.MULTILINE)

Counters = Mapping[str, int]


class LinkPlan(NamedTuple):
    """A link to open. `framed`: the stream consists of `u32 length | body` frames.

    `part`: which one, of a link with several ports. `host`: where it listens, if not where the others do.
    `upstream_host`: where the upstream port is, if not there either.
    `rewrite`: bytes in a caller's first message and their replacement, for a server that announces its own address.
    `outside`: set if the upstream is a service that the run did not start; its host may then be a name.
    """

    name: str
    port: int
    upstream_port: int
    framed: bool = False
    part: str = ""
    host: str = ""
    upstream_host: str = ""
    rewrite: tuple[bytes, bytes] | None = None
    outside: Outside | None = None

    @property
    def full_name(self) -> str:
        """What the proxy calls it."""
        return f"{self.name} {self.part}" if self.part else self.name


class Network(Protocol):
    """The links that targets open and faults impair. Safe from several threads. Errors: TargetError."""

    names: set[str]
    framed: set[str]  # the links whose streams consist of frames

    def open(self, host: str, plans: Sequence[LinkPlan]) -> None:
        """Listen on `host` for each of `plans`; a link of the same name is replaced."""

    def branch(self, name: str, new_name: str) -> Mapping[int, int]:
        """Open another link to where `name` leads. Returns the port that replaces each of the ports of `name`."""

    def apply(self, owner: int, toxics: Mapping[str, Sequence[str]]) -> None:
        """Add toxics to these links, all at the same moment, until `withdraw`."""

    def withdraw(self, owner: int) -> None:
        """Remove the toxics of this owner only. Idempotent."""

    def reset_connections(self, names: Sequence[str]) -> int:
        """Reset the connections on these links, and return their number."""

    def counters(self) -> dict[str, Counters]:
        """What each link has carried and dropped so far: the evidence for network faults."""

    def stop(self) -> None:
        """Remove all links. Idempotent."""


#: Takes the guard, the nodes' directory, and a callback for the death of a process that the network needs.
NetworkFactory = Callable[[Guard, Path, Callable[[Node, str], None]], Network]


class LinkControl:
    """A Network implemented by the link proxy. The process starts with the first `open`. Safe from several threads."""

    def __init__(self, guard: Guard, nodes_dir: Path, on_death: Callable[[Node, str], None] | None = None) -> None:
        self.names: set[str] = set()
        self.framed: set[str] = set()
        self.process = ChildProcess(
            NAME,
            own_program("swarmproof.targets.network.proxy", "--control", str(nodes_dir / NAME / CONTROL_NAME)),
            directory=nodes_dir / NAME,
            guard=guard,
            on_death=on_death,
            env=own_environment(),
        )
        self._path = nodes_dir / NAME / CONTROL_NAME
        self._nodes_dir = nodes_dir
        self._socket_folder: Path | None = None
        self._guard = guard
        self._lock = threading.Lock()
        self._changing = threading.Lock()
        self._layers: dict[int, dict[str, list[str]]] = {}
        self._parts: dict[str, set[str]] = {}  # by the link's name, what the proxy calls its parts
        self._plans: dict[str, LinkPlan] = {}
        self._socket: socket.socket | None = None

    def open(self, host: str, plans: Sequence[LinkPlan]) -> None:
        links = [
            {
                "name": p.full_name,
                "listen": [p.host or host, p.port],
                "upstream": [p.upstream_host or host, p.upstream_port],
                "framed": p.framed,
                "rewrite": [part.hex() for part in p.rewrite or ()],
                "http": is_client_link(p.name) and not p.framed and (p.outside is None or bool(p.outside.http_host)),
                "outside": p.outside,
            }
            for p in plans
        ]
        with self._lock:
            self._start()
        try:
            self._ask({"command": "open", "links": links})
        except TargetError as error:
            raise TargetNotStarted(str(error)) from error
        with self._changing:
            write_link_ports(self._nodes_dir, (plan.port for plan in plans))
            for plan in plans:
                self._parts.setdefault(plan.name, set()).add(plan.full_name)
                self._plans[plan.full_name] = plan._replace(
                    host=plan.host or host, upstream_host=plan.upstream_host or host
                )
            self.names |= {plan.name for plan in plans}
            self.framed = self.framed - {plan.name for plan in plans} | {plan.name for plan in plans if plan.framed}
            if impaired := {plan.name for plan in plans for layer in self._layers.values() if plan.name in layer}:
                self._set(impaired)  # a link that is replaced during a fault keeps its toxics

    def opened(self) -> list[LinkPlan]:
        """With both hosts filled in."""
        with self._changing:
            return list(self._plans.values())

    def branch(self, name: str, new_name: str) -> Mapping[int, int]:
        with self._changing:
            plans = [self._plans[part] for part in self._parts[name]]
        ports = {plan.port: port for plan, port in zip(plans, free_ports(len(plans)), strict=True)}
        self.open(plans[0].host, [plan._replace(name=new_name, port=ports[plan.port]) for plan in plans])
        return ports

    def apply(self, owner: int, toxics: Mapping[str, Sequence[str]]) -> None:
        with self._changing:
            self._layers[owner] = {name: list(texts) for name, texts in toxics.items()}
            self._set(toxics)

    def withdraw(self, owner: int) -> None:
        with self._changing:
            layer = self._layers.pop(owner, None)
            if layer and self.process.pid is not None:
                self._set(layer)

    def _set(self, names: Iterable[str]) -> None:
        layers = self._layers.values()
        wanted = {name: [text for layer in layers for text in layer.get(name, [])] for name in names}
        toxics = {part: texts for name, texts in wanted.items() for part in self._parts_of(name)}
        self._ask({"command": "set", "links": toxics})

    def reset_connections(self, names: Sequence[str]) -> int:
        parts = [part for name in names for part in self._parts_of(name)]
        return int(self._ask({"command": "reset", "links": parts})["reset"])

    def counters(self) -> dict[str, Counters]:
        found = self._ask({"command": "counters"})["counters"]
        totals: dict[str, Counters] = {}
        for name, parts in self._parts.items():
            totals[name] = total = Counter[str]()
            for part in parts:
                total.update(found[part])
        return totals

    def add_rule(self, owner: int, names: Sequence[str], rule: HttpRule, seed: int) -> None:
        """Apply an HTTP rule to these links, until `count_rule` ends it."""
        parts = [part for name in names for part in self._parts_of(name)]
        self._ask({"command": "rule", "owner": owner, "links": parts, "text": rule.text, "seed": seed})

    def count_rule(self, owner: int, *, ends: bool = False) -> HttpCounts:
        return HttpCounts(*self._ask({"command": "rule-counts", "owner": owner, "end": ends})["counts"])

    def reachability(self, name: str) -> list[Reachability]:
        """For each link to the service `name`, which the run did not start."""
        parts = [plan.full_name for plan in self.opened() if plan.name.partition(">")[2] == name]
        return [Reachability(*one) for one in self._ask({"command": "reachability", "links": parts})["links"]]

    def _parts_of(self, name: str) -> set[str]:
        return self._parts.get(name, {name})

    def stop(self) -> None:
        with self._lock:
            self._disconnect()
        self.process.on_death = None
        self.process.stop()
        self._remove_socket()

    def _remove_socket(self) -> None:
        if self._socket_folder is not None:
            self._guard.remove(self._socket_folder)
            self._guard.remove(self._path)
            self._socket_folder = None

    def _start(self) -> None:
        if self.process.pid is not None:
            return
        self._path.parent.mkdir(parents=True, exist_ok=True)
        self._remove_socket()
        try:
            self._socket_folder = reserve(self._path, self._guard.protect)
        except OSError as error:
            raise TargetError(f"cannot start the link proxy: {error.strerror or error}") from error
        self.process.start()
        self.process.wait_for_line(READY_LINE, STARTED_WITHIN_S)

    def _ask(self, request: dict[str, Any]) -> dict[str, Any]:
        with self._lock:
            try:
                reply: dict[str, Any] = json.loads(self._call(json.dumps(request).encode() + b"\n"))
            except (OSError, ValueError) as error:
                self._disconnect()
                raise TargetError(f"the link proxy does not answer: {error}; see {self.process.log_path}") from error
        if "error" in reply:
            raise TargetError(str(reply["error"]))
        return reply

    def _disconnect(self) -> None:
        if self._socket is not None:
            self._socket.close()
            self._socket = None

    def _call(self, line: bytes) -> bytes:
        if self._socket is None:
            self._socket = connect(self._path, ANSWER_WITHIN_S)
        self._socket.sendall(line)
        with self._socket.makefile("rb") as replies:
            if reply := replies.readline(MAX_LINE_BYTES):
                return reply
        raise ConnectionError("it closed the control connection")
