"""The reference servers as targets: `python -m swarmproof.servers.NAME`, ready when they say so and accept."""

import re
from collections.abc import Collection, Mapping, Sequence

from swarmproof.targets.base import (
    LOOPBACK,
    READY_WITHIN_S,
    START_ATTEMPTS,
    Context,
    Member,
    Target,
    accepts,
    room_for,
)
from swarmproof.targets.clocks import give_clocks
from swarmproof.targets.network.link_names import CLIENTS, link_name
from swarmproof.targets.network.links import LinkPlan
from swarmproof.targets.runtime.errors import TargetNotStarted
from swarmproof.targets.runtime.own_python import own_environment, own_program
from swarmproof.targets.runtime.sockets.ports import free_ports, is_free, require_free

# In the folder of a websocket_rpc server: while it is there, calls are answered with errors.
RPC_ERRORS_NAME = "rpc-errors"

# Default of websocket_tools.
MOST_OF_ONE_ADDRESS = 10

# Kind -> the scheme of the address that its users are given.
SCHEMES: Mapping[str, str] = {
    "envelope": "tcp",
    "f00d": "tcp",
    "structures": "structures",
    "websocket_echo": "ws",
    "websocket_rpc": "ws",
    "websocket_tools": "ws",
    "websocket_performance": "ws",
    "websocket_load": "ws",
    "websocket_security": "ws",
}


def module_of(kind: str) -> str:
    return f"swarmproof.servers.{kind}"


class ServerMember(Member):
    """One reference server process on one port, the same one at each start."""

    def __init__(self, name: str, kind: str, port: int, arguments: Sequence[str], around: Context) -> None:
        self.name = name
        self.port = port
        self._startup_line = re.compile(rf"^{kind} listening on (\S+):(\d+)", re.MULTILINE)
        command = own_program(module_of(kind), "--host", LOOPBACK, "--port", str(port), *arguments)
        self.process = around.member_node(name, command, env=own_environment())

    def start(self, timeout_s: float = READY_WITHIN_S) -> None:
        self.process.start()
        self.process.wait_for_line(self._startup_line, timeout_s)
        self.process.wait_until(self.answers, timeout_s, f"accept connections on port {self.port}")

    def answers(self) -> bool:
        return accepts(LOOPBACK, self.port)


class ServerTarget(Target):
    """One reference server. `port` None means a free one."""

    def __init__(
        self,
        kind: str,
        around: Context,
        *,
        name: str | None = None,
        port: int | None = None,
        arguments: Sequence[str] = (),
        links: Collection[str] = (),
    ) -> None:
        self.kind = kind
        self.name = name or kind
        self._around = around
        self._has_link = around.link_control is not None and CLIENTS in links
        room = room_for(around.users, arguments, "--max-clients")
        if kind == "websocket_tools" and "--no-limits" not in arguments:
            room += _room_for_one_address(around.users, arguments)
        self._arguments = [*self._fault_arguments(), *room, *arguments]
        self._asked_port = port
        self._make_member(port if port is not None else free_ports(1)[0])

    def start(self) -> None:
        if self._asked_port is not None:
            require_free(self.name, self._asked_port)
        for attempt in range(1, START_ATTEMPTS + 1):
            try:
                if self._around.link_control is not None and self._has_link:
                    plan = LinkPlan(
                        link_name(CLIENTS, self.name), self._client_port, self._member.port, self.kind == "envelope"
                    )
                    self._around.link_control.open(LOOPBACK, [plan])
                give_clocks([self._member], self._around.clock, self._around.guard)
                self._member.start()
            except TargetNotStarted:
                taken = not is_free(self._member.port)
                if self._asked_port is not None or not taken or attempt == START_ATTEMPTS:
                    raise
                self._make_member(free_ports(1)[0])
            except BaseException:
                self._member.process.stop()
                raise
            else:
                return

    def _make_member(self, port: int) -> None:
        self._member = ServerMember(self.name, self.kind, port, self._arguments, self._around)
        self._members = [self._member]
        self._client_port = free_ports(1)[0] if self._has_link else port
        self.address = f"{SCHEMES[self.kind]}://{LOOPBACK}:{self._client_port}"

    def _fault_arguments(self) -> list[str]:
        """What lets a fault ask the server to misbehave."""
        if self.kind == "f00d":
            return ["--admin-port", "0"]
        if self.kind == "websocket_rpc":
            return ["--errors-while", str(self._around.nodes_dir / self.name / RPC_ERRORS_NAME)]
        return []


def _room_for_one_address(users: int, arguments: Sequence[str]) -> list[str]:
    """All our users come from one address, which may have ten connections."""
    option = "--max-address-connections"
    if users <= MOST_OF_ONE_ADDRESS // 2 or any(argument.partition("=")[0] == option for argument in arguments):
        return []
    return [option, str(2 * users)]
