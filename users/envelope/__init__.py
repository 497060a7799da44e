"""Users of the envelope protocol."""

from swarmproof.users.envelope.client import EnvelopeClient
from swarmproof.users.envelope.user import EnvelopeUser

__all__ = ["EnvelopeClient", "EnvelopeUser"]
