"""All installed kinds of fault, and the selectors for their targets."""

from typing import Final

from swarmproof.core.registry import Registry
from swarmproof.faults.fault import Fault
from swarmproof.faults.plugin import prepare

CATALOGUE: Final = Registry("swarmproof.faults", Fault, prepare)

TARGET_FORMS: Final = "leader, follower, node N, majority, all, or the name of a server"
