"""Relates the greenlets and executor jobs that a task has started to the task and its user."""

from collections.abc import Iterator
from typing import Any, Final

from swarmproof.load.tracking.greenlet_state import greenlet_state
from swarmproof.load.tracking.internal_errors import internal_errors

#: How far the chain of spawning greenlets is followed from a request to its user.
_ANCESTORS: Final = 4


def lineage(greenlet: Any) -> Iterator[Any]:
    """Yield a greenlet, the one that spawned it or submitted its job, and so on, up to `_ANCESTORS` greenlets."""
    for _ in range(_ANCESTORS):
        yield greenlet
        spawner = greenlet_state(greenlet).job_submitter or getattr(greenlet, "spawning_greenlet", None)
        if spawner is None or (greenlet := spawner()) is None:
            return


def note_failure(greenlet: Any, at_ns: int) -> None:
    """Note a failed request of this greenlet, for the groups that it or its spawners have open."""
    try:
        for one in lineage(greenlet):
            greenlet_state(one).last_failure_ns = at_ns
    except Exception as error:
        internal_errors.add_and_log(error)
        raise


def last_failure_ns(greenlet: Any) -> int:
    """Return when a request of this greenlet, or of one that it spawned, last failed; 0 if none has."""
    return greenlet_state(greenlet).last_failure_ns


def note_loss(greenlet: Any, at_ns: int | None) -> None:
    """The last request of this greenlet's user has failed, which was written down at this time; None: it has not."""
    greenlet_state(greenlet).lost_request_ns = at_ns
    if at_ns is not None:
        note_failure(greenlet, at_ns)


def loss_of(greenlet: Any) -> int | None:
    """What was noted last."""
    return greenlet_state(greenlet).lost_request_ns
