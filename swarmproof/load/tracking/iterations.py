"""Keeps the numbers that a script has read for a user and its iterations. `locust_adapter.task_starts` delimits those.

The numbers of a user's first iteration are kept with the user's, because `on_start` can read them before it begins.
"""

from dataclasses import dataclass, field
from typing import Any

from greenlet import getcurrent

from swarmproof.load.tracking.greenlet_state import GreenletState, greenlet_state
from swarmproof.load.tracking.user_life import UserLife

#: By counter, gevent's `AsyncResult` of the number.
Numbers = dict[str, Any]


@dataclass(slots=True, eq=False)
class Iteration:
    """A user's second or later iteration."""

    life: UserLife
    numbers: Numbers = field(default_factory=dict)


def begin_iteration(state: GreenletState) -> None:
    """Greenlets that the previous iteration has started remain in that."""
    state.is_in_iteration = True
    if (life := state.life) is not None:
        state.iteration = Iteration(life) if life.has_iterated else None
        life.has_iterated = True


def user_numbers(life: UserLife) -> Numbers:
    if life.numbers is None:
        life.numbers = {}
    return life.numbers


def iteration_numbers(life: UserLife) -> Numbers:
    """Return those of the current greenlet, which works for this user."""
    iteration = greenlet_state(getcurrent()).iteration
    # A new user inherits the iteration of another whose task has started it.
    return iteration.numbers if iteration is not None and iteration.life is life else user_numbers(life)
