"""The hooks that optional features implement. The core looks one up only when a plan or a record needs the feature.

They are entry points like systems, faults and workloads, but no interface for plugins. `pyproject.toml` lists them.
"""

from typing import Any, Final

from swarmproof.core.registry import Registry

FEATURES: Final[Registry[Any]] = Registry("swarmproof.features", object)
