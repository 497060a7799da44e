"""What the locustfiles of `swarmproof new api` import: their declarations become requests and a `Resource` each."""

from swarmproof.workloads.mixed_load.load import MixedLoad, MixedLoadUser
from swarmproof.workloads.mixed_load.objects import TEXT, UUID

__all__ = ["TEXT", "UUID", "MixedLoad", "MixedLoadUser"]
