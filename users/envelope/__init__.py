"""Users of the envelope protocol."""

from swarmproof.users.envelope.user import EnvelopeClient, EnvelopeUser

__all__ = ["EnvelopeClient", "EnvelopeUser"]
