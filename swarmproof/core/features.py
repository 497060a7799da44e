"""The hooks that optional features implement. The core looks one up only when a plan or a record needs the feature.

The load also reaches the web UI, the metrics and the reports here. The first lookup reads the metadata of all installed
packages, and each one may import code, so it belongs before the users start or after they stop.

They are entry points like systems, faults and workloads, but no interface for plugins. `pyproject.toml` lists them.
"""

from typing import Any, Final

from swarmproof.core.registry import Registry

FEATURES: Final[Registry[Any]] = Registry("swarmproof.features", object)
