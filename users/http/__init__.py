"""HTTP: `FastHttpUser`, with the face of Locust's."""

from swarmproof.users.http.fixed import FixedRequest
from swarmproof.users.http.user import FastHttpUser

__all__ = ["FastHttpUser", "FixedRequest"]
