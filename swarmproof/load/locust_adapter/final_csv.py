"""Locust's --csv files hold the whole run. Locust 2.47 rewrites them every second, but not at the end."""

from typing import Any

from locust.stats import StatsCSVFileWriter

from swarmproof.load.locust_adapter.patches import Function, around, unwrap


def complete_csv_files() -> None:
    """Call it before Locust shuts down. Idempotent."""
    for name, wrapper in (("close_files", _rewrite_and_close), ("stats_writer", _write_until_closed)):
        unwrap(StatsCSVFileWriter, name)
        around(StatsCSVFileWriter, name)(wrapper)


def _write_until_closed(original: Function, self: Any) -> None:
    """Locust leaves this greenlet running when it closes the files, and then waits for its --processes."""
    try:
        original(self)
    except ValueError:
        if not self.requests_csv_filehandle.closed:
            raise


def _rewrite_and_close(original: Function, self: Any) -> None:
    if self.requests_csv_filehandle.closed:  # after a signal, Locust may shut down twice
        return
    stats = self.environment.stats
    # Locust may have emptied its entries while it wrote --json or --json-file.
    is_intact = sum(entry.num_requests for entry in stats.entries.values()) == stats.total.num_requests
    for file, writer, write in (
        (self.requests_csv_filehandle, self.requests_csv_writer, self.requests_csv),
        (self.failures_csv_filehandle, self.failures_csv_writer, self.failures_csv),
        (self.exceptions_csv_filehandle, self.exceptions_csv_writer, self.exceptions_csv),
    ):
        if is_intact:
            file.seek(0)
            write(writer)
            file.truncate()
    original(self)
