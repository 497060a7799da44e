"""Progress on stderr while a long run is read: a bar on a terminal, a line for each step in a log."""

import contextlib
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

lazy from rich.progress import Progress

from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.steps import observing
from swarmproof.report.text.printer import Printer

#: Fewer latencies than this are reported within seconds.
LONG_BYTES: Final = 10_000_000


@contextlib.contextmanager
def progress_bar(runs: Sequence[Path], printer: Printer) -> Iterator[None]:
    """Show the steps that are reported to `swarmproof.records.steps` meanwhile."""
    if printer.quiet or _size_bytes(runs) < LONG_BYTES:
        yield
        return
    bar = _Bar(printer)
    try:
        with observing(bar.show):
            yield
    finally:
        bar.close()


def _size_bytes(runs: Sequence[Path]) -> int:
    try:
        return sum(path.stat().st_size for run in runs for path in RunDirectory(run).latency_dir.glob("*.msgpack"))
    except OSError:
        return 0  # the command itself reports it


class _Bar:
    """Visible only during a step, so that it never mixes with the command's output."""

    def __init__(self, printer: Printer) -> None:
        self._console = printer.err
        self._step = ""
        self._percent = 0
        self._progress: Progress | None = None

    def show(self, step: str, share: float) -> None:
        if share >= 1:
            self.close()
            return
        if step != self._step:
            self.close()
            self._step = step
            if self._console.is_interactive:
                self._progress = Progress(
                    console=self._console,
                    transient=True,
                    auto_refresh=False,
                    redirect_stdout=False,
                    redirect_stderr=False,
                )
                self._progress.add_task(step, total=100)
                self._progress.start()
            else:
                self._console.print(f"{step} ...")
        if self._progress is not None and int(100 * share) != self._percent:
            self._percent = int(100 * share)
            self._progress.update(self._progress.task_ids[0], completed=self._percent, refresh=True)

    def close(self) -> None:
        if self._progress is not None:
            self._progress.stop()
        self._step, self._percent, self._progress = "", 0, None
