"""Stores what the services logged at the time of each example of a failure, as the master adds the examples."""

import time
from collections.abc import Mapping
from typing import Final

from swarmproof.core.redaction.sent.folder import SENT_SECRETS
from swarmproof.core.units import NS_PER_MS
from swarmproof.records.examples.logs import append_example_log
from swarmproof.records.examples.stored import ExampleReader
from swarmproof.records.run_directory import RunDirectory
from swarmproof.supervisor.watch.log_index import LogIndex

#: A service may log a request after it has replied, and a container's log arrives later still.
AFTER_REPLY_NS: Final = 500 * NS_PER_MS
#: Redacting log lines is slow. It gets this share of a core during the load, and this CPU time at its end.
CPU_SHARE: Final = 0.02
FINAL_CPU_S: Final = 1.0


class ExampleLogWriter:
    def __init__(self, run: RunDirectory) -> None:
        self._run, self._reader = run, ExampleReader(run)
        self._done = 0
        self._due_s = 0.0

    def write(self, logs: Mapping[str, LogIndex], *, is_last: bool) -> None:
        """Handle the next example that is due; with `is_last`, all others too. Errors: OSError."""
        if not is_last and time.monotonic() < self._due_s:
            return
        began_s = time.thread_time()
        examples = self._reader.read()[self._done :]
        if is_last:  # the time may not suffice for all, and only the log tells a repetition from the earlier ones
            examples.sort(key=lambda example: not example.is_repetition)
        for example in examples:
            at_ns, ids = example.at_ns, [value for name, value in example.exchange.ids if name != "id"]
            if not is_last and min(time.monotonic_ns(), SENT_SECRETS.known_until_ns()) < at_ns + AFTER_REPLY_NS:
                break
            self._done += 1
            for service, log in logs.items():
                if lines := log.lines_near(at_ns, at_ns - example.took_ns, at_ns + AFTER_REPLY_NS, ids):
                    append_example_log(self._run, at_ns, service, lines)
            if not is_last or time.thread_time() - began_s > FINAL_CPU_S:
                break
        self._due_s = time.monotonic() + (time.thread_time() - began_s) / CPU_SHARE
