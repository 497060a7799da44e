"""The public part of `swarmproof.core.redaction`."""

from swarmproof.core.redaction import remember_secret

__all__ = ["remember_secret"]
