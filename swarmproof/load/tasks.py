"""The task loop of our users."""

from swarmproof.load.locust_adapter.task_loop import TaskLoop
from swarmproof.load.timing.pace import Pace


class Tasks(TaskLoop):
    """The root task set of a `ProtocolUser`."""

    pace_class = Pace
