"""The results of `Store.preflight` and `Store.standing`. The manual imports them from `swarmproof.plugins`."""

from swarmproof.targets.stores.store import Preflight, Standing

__all__ = ["Preflight", "Standing"]
