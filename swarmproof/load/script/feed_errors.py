"""The exceptions that a feed raises into the script."""

from locust.exception import StopUser


class FeedError(ValueError):
    """A feed's file is missing or malformed, or a queue is used wrongly or is full. The message says how to fix it."""


class FeedTimeout(TimeoutError):
    """A queue had no row within the `timeout` of `next`. More may come, and the user goes on."""


class FeedUsedUp(StopUser, StopIteration):
    """A feed has no row left. As a `StopUser` it stops the calling user; as a `StopIteration` it ends a `for` loop."""

    def __init__(self, *arguments: object, is_queue: bool = False) -> None:
        super().__init__(*arguments)
        self.is_queue = is_queue
