"""The extension of a Locust environment. Other packages use `COMMANDER` of `control.environment_state`."""

from typing import TYPE_CHECKING, Final

from swarmproof.load.locust_adapter.environment.state import EnvironmentState

if TYPE_CHECKING:
    from swarmproof.load.process.processes.base import RunExtension

#: Set at `init`, unless Locust is used as a library and nothing asks for records.
EXTENSION: Final[EnvironmentState[RunExtension]] = EnvironmentState("swarmproof")
