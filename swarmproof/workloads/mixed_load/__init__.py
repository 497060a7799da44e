"""What the locustfiles of `swarmproof new api` import: their declarations become requests and a `Resource` each."""

from swarmproof.workloads.mixed_load.load import MixedLoad, MixedLoadUser
from swarmproof.workloads.resources.endpoint import Endpoint, Pages
from swarmproof.workloads.resources.fields import Field
from swarmproof.workloads.resources.templates import TEXT, UUID, Placeholder, Text

__all__ = ["TEXT", "UUID", "Endpoint", "Field", "MixedLoad", "MixedLoadUser", "Pages", "Placeholder", "Text"]
