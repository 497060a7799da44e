"""The exceptions of a feed."""

from locust.exception import StopUser


class FeedError(ValueError):
    """A feed's file is missing or malformed. The message says how to fix it."""


class FeedUsedUp(StopUser, StopIteration):
    """A feed has no row left. As a `StopUser` it stops the calling user; as a `StopIteration` it ends a `for` loop."""
