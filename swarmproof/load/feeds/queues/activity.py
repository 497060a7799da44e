"""Tells from Locust and the scheduler whether the users of this process can still put a row."""

from collections.abc import Collection, Iterable
from typing import Any

from gevent import Greenlet
from locust.env import Environment
from locust.runners import MasterRunner

from swarmproof.load.control.queue_state import PROSPECTS
from swarmproof.load.feeds.queues.ending import Outlook
from swarmproof.load.locust_adapter.environment.parts import runner_of
from swarmproof.load.locust_adapter.users import STOPPING, state_of
from swarmproof.load.tracking.greenlet_state import greenlet_state


def users_by_greenlet(environment: Environment) -> dict[Any, Any]:
    """Return Locust's greenlet of each running user, by the greenlet that runs its task. They differ in a visit."""
    users = {}
    for greenlet in runner_of(environment).user_greenlets:
        slot = greenlet_state(greenlet).slot
        if greenlet.args:
            users[slot.visitor.greenlet if slot and slot.visitor else greenlet] = greenlet
    return users


def class_name_of(user_greenlet: Any) -> str:
    return type(user_greenlet.args[0]).__name__ if user_greenlet is not None else ""


def is_idle(environment: Environment, waiting: Collection[Any], callers: Iterable[Any]) -> bool:
    """Whether only a row or the end of a queue can lead to more work here.

    `waiting` are the greenlets that wait without a timeout, and `callers` all that have used a queue.
    """
    runner, prospects = runner_of(environment), PROSPECTS.get(environment)
    if runner.spawning_greenlet or (prospects and prospects.expects_users):
        return False
    users = users_by_greenlet(environment)
    for greenlet, user_greenlet in users.items():
        if greenlet not in waiting and not (prospects and prospects.has_no_more_tasks(user_greenlet)):
            return False
    # A greenlet of the script, such as a listener for pushes, may put another row for as long as it lives.
    others = (caller for caller in callers if caller not in users and caller not in waiting)
    return not any(isinstance(caller, Greenlet) and caller and caller not in runner.greenlet for caller in others)


def unstarted_groups(environment: Environment) -> list[str]:
    return prospects.unstarted_groups if (prospects := PROSPECTS.get(environment)) else []


def is_dismissed(environment: Environment, user_greenlet: Any) -> bool:
    """Whether a user is to stop after its task. Under a rate that is an arrival, which keeps its time to finish."""
    gate, prospects = greenlet_state(user_greenlet).pool_gate, PROSPECTS.get(environment)
    is_leaving = prospects is not None and prospects.is_leaving
    is_retiring = gate is not None and gate.is_retiring and (gate.keeps_think_time or is_leaving)
    return is_retiring or state_of(user_greenlet.args[0]) == STOPPING or (is_leaving and gate is None)


def outlook_of(environment: Environment) -> Outlook | None:
    """In a master or local runner. Returns None while a ramp or a shape may start more users."""
    runner, prospects = runner_of(environment), PROSPECTS.get(environment)
    if runner.shape_greenlet or (isinstance(runner, MasterRunner) and not runner.spawning_completed):
        return None
    return Outlook(prospects.dormant_groups, prospects.awaited_groups) if prospects else Outlook()
