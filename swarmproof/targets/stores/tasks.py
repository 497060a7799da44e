"""Ending an asyncio task whose result is no longer wanted."""

import asyncio
from typing import Any


def abandon(task: asyncio.Future[Any]) -> None:
    """Cancel the task and discard its outcome.

    A library can answer the cancellation with its own exception, as when its timeout expires at the same moment.
    Unless that is fetched, the run reports it as an internal error.
    """
    task.cancel()
    task.add_done_callback(lambda ended: ended.cancelled() or ended.exception())
