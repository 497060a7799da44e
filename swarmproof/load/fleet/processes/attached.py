"""The extension of a Locust environment, for code that the extension does not import. This does not import Locust."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from swarmproof.load.locust_adapter.environment.state import EnvironmentState

if TYPE_CHECKING:
    from swarmproof.load.fleet.processes.base import RunExtension
    from swarmproof.load.fleet.processes.master import Commander

#: Set at `init`, unless Locust is used as a library and nothing asks for records.
EXTENSION: Final[EnvironmentState[RunExtension]] = EnvironmentState("swarmproof")
#: The same object, but only in a master or local runner.
COMMANDER: Final[EnvironmentState[Commander]] = EnvironmentState("swarmproof_commander")
