"""A queue that all users share: they send messages of their own and receive some; the rest is received at the end.

What is in the queue when its leader fails is what may be lost. So more is sent than received.
"""

from collections.abc import Sequence
from typing import TYPE_CHECKING, ClassVar, Final

from swarmproof.users.kv.backlog import split_value
from swarmproof.users.store.client import StoreClient
from swarmproof.users.store.workloads.base import Workload
from swarmproof.workloads.queue.final_read import drain

if TYPE_CHECKING:
    from swarmproof.users.store.base import StoreBaseUser

#: When the load ends, what is under way has so much time: a receive that is cut off may have taken a message.
FINISH_WITHIN_S: Final = 2.0


class Queue(Workload):
    """Each message is a number."""

    needs: ClassVar = ("send", "receive")
    tasks: ClassVar = {"send": 2, "receive": 1}
    split = staticmethod(split_value)

    def __init__(self, user: StoreBaseUser) -> None:
        super().__init__(user)
        environment = user.environment
        environment.stop_timeout = max(environment.stop_timeout or 0.0, FINISH_WITHIN_S)

    def send(self, client: StoreClient) -> None:
        """Put the next number into the queue."""
        client.send(self._name, str(self.new_number()))

    def receive(self, client: StoreClient) -> None:
        """Take a message, if there is one."""
        client.receive(self._name)

    def finish(self, client: StoreClient, names: Sequence[str]) -> None:
        """Receive all that is left."""
        drain(client, names)

    @property
    def _name(self) -> str:
        return f"{self.user.keys.prefix}/queue"
