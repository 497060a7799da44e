"""A container that somebody stops during the load. It counts as a fault, so that its failover is timed and judged."""

from typing import Final

from swarmproof.faults.fault import Injection
from swarmproof.faults.kinds.processes import Kill
from swarmproof.targets.base import Member
from swarmproof.targets.runtime.agent.node import AgentNode

_POLL_S: Final = 0.1


class OutsideKill(Kill):
    """It has already happened when the engine hears of it, and is healed when the container is back."""

    is_instant = True
    has_happened = True

    def inject_one(self, victim: Member) -> None:
        pass

    def follow(self, injection: Injection) -> None:
        injection.is_held = True
        for node in (member.process for member in injection.members):
            while isinstance(node, AgentNode) and not node.has_agent() and not injection.healing.wait(_POLL_S):
                pass
