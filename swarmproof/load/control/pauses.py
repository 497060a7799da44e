"""Moves two pauses of the load generator before the load, where they cannot be mistaken for the server's latency.

Locust's `Runner.stop` calls `inspect.stack()`. The first call in a process resolves the file of every module, which
blocks the event loop for 30 to 100 ms while the last requests are in flight. `inspect` caches the result, so one early
call avoids this.

A full garbage collection visits every long-lived object of Locust, Flask and numpy, which takes 30 to 110 ms.
`gc.freeze` excludes them, so that collections under load visit only the objects that the load created.
"""

import gc
import inspect
import itertools

from swarmproof.load.tracking.internal_errors import internal_errors
from swarmproof.records.measurements.latency_recorder import warm_up

_earlier_tests = itertools.count()


def prepare_worker() -> None:
    """Do the slow part before a worker reports ready. On a busy machine it would block the heartbeat for seconds."""
    inspect.stack()
    try:
        warm_up()
    except Exception as error:  # the master would wait without end for a worker that dies before it connects
        internal_errors.add_and_log(error)


def take_pauses_now() -> None:
    """Fill `inspect`'s cache and freeze existing objects. Call it before a test's users exist; it takes about 0.1 s."""
    inspect.stack()
    if next(_earlier_tests):  # before the first test, only modules are frozen
        gc.unfreeze()  # what an earlier test froze may be garbage now
    gc.collect()
    gc.freeze()
