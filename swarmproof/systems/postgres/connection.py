"""A connection of psycopg that waits for each answer only so long. Imported when somebody connects."""

import time
from collections.abc import Generator
from typing import Any

import psycopg


class TimedConnection(psycopg.Connection[tuple[Any, ...]]):
    """`timeout_s` None waits for ever. The server's own `statement_timeout` does not end a wait for a replica."""

    timeout_s: float | None = None

    def wait(self, gen: Any, *args: Any, **options: Any) -> Any:
        return super().wait(gen if self.timeout_s is None else _until(gen, self.timeout_s), *args, **options)


def _until(steps: Generator[Any, Any, Any], timeout_s: float) -> Generator[Any, Any, Any]:
    """The same steps; psycopg takes one when the server has answered, and every tenth of a second."""
    deadline = time.monotonic() + timeout_s
    try:
        wanted = next(steps)
        while True:
            ready = yield wanted
            if not ready and time.monotonic() > deadline:
                raise TimeoutError(f"no answer within {timeout_s:g} s")
            wanted = steps.send(ready)
    except StopIteration as end:
        return end.value
