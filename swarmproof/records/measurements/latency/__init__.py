"""Response and service times: recorded in histograms by the second, merged without loss.

Response time = return - intended; service time = return - call. Every operation that ended counts in both,
failed and unknown ones too (a timeout that a user waited for is a latency). One whose user was stopped meanwhile is
only counted, as cancelled: a reply that was on its way says nothing by when the run ended. But if it had waited longer
than replies take, it went unanswered: its outcome is unknown, and it counts with the time that it had waited.

The way of a request's time, in seconds of the machine's monotonic clock:

1. `latency_recorder.LatencyRecorder.record` counts it in the histograms of its second.
2. `load.tracking.recorder.Recorder.flush` takes these as a *delta*, plain data that can be sent, and appends it to the
   process's file.
3. `store.LatencyStore.load` adds up the deltas of all processes.
4. `figures.LatencyFigures.summary` takes the percentiles of the sum.
5. `report.topics.table.console_table` makes the lines of the table.

`rows` holds what was added, and `summary` has a table's row. `files` and `merged_file` read the deltas of a run, and
`tail` those of one that still runs. `loader` keeps a store for all steps of a command. `recorded_counts` adds up what
the control counts are compared with.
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
