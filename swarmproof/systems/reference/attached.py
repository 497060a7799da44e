"""A reference server that is already running, under an agent (`targets.runtime.agent`)."""

from collections.abc import Sequence

from swarmproof.protocols.host import parse_host
from swarmproof.targets.base import READY_WITHIN_S, Context, Member, Target, accepts
from swarmproof.targets.runtime.agent.node import AgentNode


class AttachedMember(Member):
    process: AgentNode

    def __init__(self, name: str, host: str, port: int, context: Context) -> None:
        self.name, self.host, self.port = name, host, port
        self.process = context.agent_node(name, host)

    @property
    def recovers(self) -> bool:
        return self.process.recovers

    def start(self, timeout_s: float = READY_WITHIN_S) -> None:
        self.process.start()
        self.process.wait_until(self.answers, timeout_s, f"accept connections on port {self.port}")

    def answers(self) -> bool:
        return accepts(self.host, self.port)


class AttachedServer(Target):
    """Stopping it leaves the server running."""

    def __init__(self, kind: str, name: str, address: str, context: Context, arguments: Sequence[str] = ()) -> None:
        self.kind, self.name, self.address = kind, name, address
        self._member = AttachedMember(name, *parse_host(address).addresses[0], context)
        self._member.process.arguments = arguments
        self._members = [self._member]

    def start(self) -> None:
        self._member.process.attach()
        self._member.start()

    def stop(self) -> None:
        self._member.process.release()
