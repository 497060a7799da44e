"""Any program as a target."""

from swarmproof.stores.systems import System

COMMAND = System(table=f"{__name__}.config:CommandTable", scenarios=(), protocol="")
