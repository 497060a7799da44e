"""Counts the users' connections and their ends in the account of the load."""

from functools import partial
from time import monotonic_ns
from typing import TYPE_CHECKING

from swarmproof.client.connections.hooks import defines
from swarmproof.client.connections.session import ProtocolSession
from swarmproof.client.recording.failures import ConnectionLost, ServerRefused
from swarmproof.client.recording.servers_words import servers_words
from swarmproof.core.units import NS_PER_S
from swarmproof.load.tracking.internal_errors import bookkeeping, internal_errors
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.user_life import life_of
from swarmproof.records.measurements.connection_account import OTHER_REASONS, ConnectionAccount, DropCause

if TYPE_CHECKING:
    from locust import User


@bookkeeping
def count_connection(user: User, session: ProtocolSession) -> None:
    """Count a connection that is ready for the user's tasks, and later its end. Lanes may report the same one."""
    if session.on_end is None and (class_name := _class_in_load(user)):
        account = _account(class_name)
        account.opened[monotonic_ns() // NS_PER_S] += 1
        account.expects_pushes |= defines(user.__class__, "on_push")
        session.on_end = partial(_count_end, class_name)
        if session.ended_by is not None:
            _count_end(class_name, session)


def note_expected_pushes(user: User) -> None:
    """Note that the script waits for pushes, or has subscribed to some."""
    try:
        if class_name := _class_in_load(user):
            _account(class_name).expects_pushes = True
    except Exception as error:
        internal_errors.add_and_log(error)
        raise


@bookkeeping
def _count_end(class_name: str, session: ProtocolSession) -> None:
    account, second, failure = _account(class_name), monotonic_ns() // NS_PER_S, session.ended_by
    if session.is_leaving:
        account.closed[second] += 1
    elif session.is_abandoned or not isinstance(failure, ConnectionLost | ServerRefused):
        account.abandoned[second] += 1
    else:
        reason = failure.text if session.close_code is None else session.close_reason
        account.count_drop(DropCause(session.close_code, reason and servers_words(reason, OTHER_REASONS)), second)


def _class_in_load(user: User) -> str:
    """Return "" for a user that Locust did not start, such as that of a ledger's reader."""
    life = life_of(getattr(user, "greenlet", None))
    return life.class_name if life else ""


def _account(class_name: str) -> ConnectionAccount:
    return recorder.evidence.load.classes[class_name].connections
