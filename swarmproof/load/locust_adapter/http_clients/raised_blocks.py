"""Decides what an exception in a `catch_response` block means for its request, for Locust's HTTP clients and ours.

The request counts by its status, whoever handles the exception. A success is withdrawn if nobody does. Only a failed
`assert` fails a good response at once, and a stream that the script has given up on is unanswered.
"""

from collections.abc import Callable

from gevent import Timeout, getcurrent

from swarmproof.load.tracking.exception_state import exception_state
from swarmproof.load.tracking.greenlet_state import greenlet_state
from swarmproof.load.tracking.internal_errors import bookkeeping


@bookkeeping
def is_stream_given_up(error: BaseException) -> bool:
    """Whether it is the script's timeout, and has ended a wait for a stream that did not flow. Its outcome is open."""
    stream = greenlet_state(getcurrent()).latest_stream
    return isinstance(error, Timeout) and stream is not None and stream.was_interrupted_in_silence


@bookkeeping
def fail_if_unhandled(error: BaseException, withdraw: Callable[[BaseException], None]) -> None:
    """This exception has left the block of a success, which `withdraw` turns into a failure."""
    exception_state(error).withdrawals += (withdraw,)


def withdraw_successes(error: BaseException) -> None:
    """Fail the requests whose blocks this exception has left, now that it has ended a task or a greenlet."""
    state = exception_state(error)
    withdrawals, state.withdrawals = state.withdrawals, ()
    for withdraw in withdrawals:
        withdraw(error)
