"""The services of a compose file as targets."""

from swarmproof.stores.systems import System

COMPOSE = System(table=f"{__name__}.config:ComposeTable", capabilities=frozenset(), scenarios=(), protocol="")
