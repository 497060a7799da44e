"""The task loop of our users."""

from swarmproof.core.script_objects import attribute_of
from swarmproof.load.locust_adapter.task_loop import TaskLoop
from swarmproof.load.scheduling.timing.open_load import OpenPace


class Tasks(TaskLoop):
    """The root task set of a `ProtocolUser`."""

    def _before_first_task(self) -> None:
        if isinstance(pace := attribute_of(self.user, "pace"), OpenPace):
            pace.wait_for_first_turn()
