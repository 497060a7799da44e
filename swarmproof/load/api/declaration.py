"""`Load` as a script imports it. The import also adds the scheduler to plain `locust`."""

from swarmproof.load.process import attachment  # noqa: F401
from swarmproof.records.loads.load import Load

__all__ = ["Load"]
