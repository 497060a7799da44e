"""Lets Locust close its --csv files without an error."""

from typing import Any

from locust.stats import StatsCSVFileWriter

from swarmproof.load.locust_adapter.patches import Function, around, unwrap


def close_csv_files_safely() -> None:
    """Call it before Locust shuts down. Idempotent."""
    for name, wrapper in (("close_files", _close_once), ("stats_writer", _write_until_closed)):
        unwrap(StatsCSVFileWriter, name)
        around(StatsCSVFileWriter, name)(wrapper)


def _write_until_closed(original: Function, self: Any) -> None:
    """Locust leaves this greenlet running when it closes the files, and then waits for its --processes."""
    try:
        original(self)
    except ValueError:
        if not self.requests_csv_filehandle.closed:
            raise


def _close_once(original: Function, self: Any) -> None:
    if not self.requests_csv_filehandle.closed:  # after a signal, Locust may shut down twice
        original(self)
