"""The released table of each kind's protocol, which is now part of its System."""

from swarmproof.targets.stores.systems import SYSTEMS

PROTOCOLS = {kind: system.protocol for kind, system in SYSTEMS.usable().items() if system.protocol}
