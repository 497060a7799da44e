"""Keeps the load running briefly after Ctrl-C, so that a failover in progress can be judged."""

import time
from typing import Final

from swarmproof.records.marks import as_of_now
from swarmproof.records.run.faults import read_faults
from swarmproof.records.run_directory import RunDirectory
from swarmproof.supervisor.testbed import Testbed

#: Time for clients to reconnect after the heal and to complete a request of each kind.
LOAD_AFTER_HEAL_S: Final = 3.0


def finish_failover(testbed: Testbed, run: RunDirectory) -> None:
    """Cancel the faults that are not due yet, heal the active ones, and give the clients time to recover."""
    if testbed.engine.active():
        testbed.say("a fault is active: healing it, and keeping the load on for a few seconds to see the recovery")
    testbed.engine.end_load()
    # A load that has only just begun needs the same time to have anything to judge.
    heals_ns = (fault.healed_ns or 0 for fault in as_of_now(read_faults(run)))
    moments = [testbed.progress.get("start_ns", time.monotonic_ns()), *heals_ns]
    time.sleep(max(0.0, LOAD_AFTER_HEAL_S - (time.monotonic_ns() - max(moments)) / 1e9))
