"""Response and service times: recorded in histograms by the second, merged without loss.

Response time = return - intended; service time = return - call. Every operation that ended counts in both,
failed and unknown ones too (a timeout that a user waited for is a latency). One whose user was stopped meanwhile is
only counted, as cancelled: a reply that was on its way says nothing by when the run ended. But if it had waited longer
than replies take, it went unanswered: its outcome is unknown, and it counts with the time that it had waited.

`LatencyRecorder` (latency_recorder.py) is the hot path of a load generator. Its `take` gives a *delta*, plain data
that can be sent or written; `LatencyStore` adds deltas up and answers questions. Seconds are of the machine's monotonic
clock.

`store` adds deltas up and makes views, `rows` holds what was added, `figures` answers the questions, `summary` has a
table's row, and `files` reads the deltas of a run.
"""

from swarmproof.records.measurements.latency.figures import Abandoned
from swarmproof.records.measurements.latency.files import clock_of_run, read_deltas
from swarmproof.records.measurements.latency.store import LatencyStore
from swarmproof.records.measurements.latency.summary import Summary
from swarmproof.records.measurements.latency_recorder import (
    CANCELLED,
    FAILED,
    NO_RESPONSE,
    OK,
    OUTCOMES,
    RESPONSE,
    SERVICE,
    UNKNOWN,
    Delta,
    LatencyLog,
    LatencyRecorder,
    Second,
    warm_up,
)

__all__ = [
    "CANCELLED",
    "FAILED",
    "NO_RESPONSE",
    "OK",
    "OUTCOMES",
    "RESPONSE",
    "SERVICE",
    "UNKNOWN",
    "Abandoned",
    "Delta",
    "LatencyLog",
    "LatencyRecorder",
    "LatencyStore",
    "Second",
    "Summary",
    "clock_of_run",
    "read_deltas",
    "warm_up",
]
