"""A second public path of two names of `swarmproof.plugins`."""
