"""Handwritten transactions on registers."""

from typing import Any

from swarmproof.judge.foreign.events import Event


def txn(text: str, call: int = 0, back: int | None = 100, *, client: int | None = None, status: str = "") -> Event:
    """``txn("x=1 y:2 z:")`` writes 1 to x, reads 2 from y, and what z held at first. All overlap unless told."""
    steps: list[list[Any]] = []
    for word in text.split():
        key, is_write, value = word.partition("=" if "=" in word else ":")
        steps.append(["w" if is_write == "=" else "r", key, int(value) if value else None])
    return Event(
        object() if client is None else client, "txn", steps, call, back, status or ("info" if back is None else "ok")
    )
