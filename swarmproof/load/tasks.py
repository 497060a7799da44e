"""The task loop of our users."""

from swarmproof.load.timing.pace import Pace
from swarmproof.locust_adapter.task_loop import TaskLoop


class Tasks(TaskLoop):
    """The root task set of a `ProtocolUser`."""

    pace_class = Pace
