"""What the scheduler will still start. The end of a queue depends on it."""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

from swarmproof.load.scheduling.coordinator import Coordinator
from swarmproof.load.scheduling.executor import NEVER, Executor
from swarmproof.load.scheduling.gate import Gate
from swarmproof.load.scheduling.participant import Participant
from swarmproof.load.tracking.greenlet_state import greenlet_state


@dataclass(frozen=True, slots=True)
class Prospects:
    """A view of one test. Both parts are None in a plain closed load."""

    coordinator: Coordinator | None
    participant: Participant | None

    # In a process with users.

    @property
    def is_leaving(self) -> bool:
        return any(executor.state.is_leaving for executor in self._executors)

    @property
    def expects_users(self) -> bool:
        """Whether users will start here, or in place of this worker's, even if the running ones never finish a task."""
        return self.is_leaving or any(executor.expects_users() for executor in self._executors)

    @property
    def unstarted_groups(self) -> list[str]:
        """The groups whose start this process has not been told."""
        return [executor.group.name for executor in self._executors if executor.start_ns == NEVER]

    def has_no_more_tasks(self, user_greenlet: Any) -> bool:
        """Whether a user waits for a task that will not come."""
        gate = greenlet_state(user_greenlet).gate
        if not (self.participant and isinstance(gate, Gate) and gate.is_asleep):
            return False
        return self.participant.by_class[gate.class_name].has_started_all()

    @property
    def _executors(self) -> Iterable[Executor]:
        return self.participant.executors.values() if self.participant else ()

    # In a master or local runner.

    @property
    def dormant_groups(self) -> set[str]:
        """The groups that wait for others, or are done."""
        groups = self.coordinator.groups if self.coordinator else {}
        return {name for name, group in groups.items() if group.is_waiting or group.done_ns is not None}

    @property
    def awaited_groups(self) -> set[str] | None:
        """The groups that others wait for, or None if none waits."""
        groups = self.coordinator.groups.values() if self.coordinator else ()
        waiting = [group.group for group in groups if group.is_waiting and group.done_ns is None]
        return {name for group in waiting for name in group.awaited} if waiting else None
