"""Text cannot become a formula in Locust's own CSV files: those of `--csv`, and the downloads of the web UI."""

import functools
from collections.abc import Callable, Iterable
from typing import Any, Final

from locust.stats import StatsCSV, StatsCSVFileWriter

from swarmproof.core.yielding import give_way
from swarmproof.load.locust_adapter.patches import wrap
from swarmproof.records.plain_text import csv_cell

#: The methods that write data rows to the `csv_writer` in their first argument.
ROW_WRITERS: Final = (
    (StatsCSV, "_requests_data_rows"),
    (StatsCSV, "_failures_data_rows"),
    (StatsCSV, "_exceptions_data_rows"),
    (StatsCSVFileWriter, "_stats_history_data_rows"),
)


class _EscapingWriter:
    def __init__(self, writer: Any) -> None:
        self._writer = writer

    def writerow(self, row: Iterable[Any]) -> None:
        give_way()
        self._writer.writerow(map(csv_cell, row))


def _escaping(write_rows: Callable[..., None]) -> Callable[..., None]:
    def escaped(self: Any, csv_writer: Any, *arguments: Any, **named: Any) -> None:
        write_rows(self, _EscapingWriter(csv_writer), *arguments, **named)

    return escaped


@functools.cache
def escape_locust_csv() -> None:
    """From now on, in this process."""
    for owner, name in ROW_WRITERS:
        wrap(owner, name, _escaping)
