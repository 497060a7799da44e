"""The task loop of our users."""

from swarmproof.load.locust_adapter.task_loop import TaskLoop
from swarmproof.load.scheduling.timing.open_load import OpenPace
from swarmproof.load.tracking.script_objects import attribute_of


class Tasks(TaskLoop):
    """The root task set of a `ProtocolUser`."""

    def _before_first_task(self) -> None:
        if isinstance(pace := attribute_of(self.user, "pace"), OpenPace):
            pace.wait_for_first_turn()
