"""Live progress of a run: a small panel on a terminal, a plain line every few seconds in a pipe, nothing with --quiet.

The panel changes in place; what happens (faults, new leaders, deaths) is printed above it and stays.
"""

import time
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from typing import Any

from rich.console import Group, RenderableType
from rich.progress_bar import ProgressBar
from rich.text import Text
lazy from rich.live import Live
lazy from rich.table import Table

from swarmproof.core.details import wants_details
from swarmproof.core.listing import and_more
from swarmproof.core.redaction import redact
from swarmproof.records.measurements.histogram import supports
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.phases import BASELINE, CurrentPhase
from swarmproof.report.names import short_name, with_short_names
from swarmproof.report.numbers import count, duration, rate, some
from swarmproof.report.terminal import printable
from swarmproof.report.text.printer import Printer
from swarmproof.report.topics.generator import backlog_text
from swarmproof.targets.cluster import ClusterTarget

# In a pipe: often enough to see that it lives, rare enough to be read in a CI log.
PLAIN_EVERY_S = 5.0
# The same while the load goes on waiting for one thing.
_WAITING_EVERY_S = 20.0
# A low rate is averaged over so many lines of progress, which come once a second.
_SLOW_LINES = 10
# On a terminal: an election is over in less than half a second, and should be seen.
PANEL_EVERY_S = 0.2
# Lines of the panel that are not operations, and the least of them that are shown on a low terminal.
_OTHER_LINES = 11
_LEAST_OPERATIONS = 3
_MOST_OPERATIONS = 16
_BAR_WIDTH = 34


def _percentile(figures: dict[str, Any], percent: int) -> str:
    """Return a time from a line of progress or from one of its operations; "" if there are too few requests for it."""
    is_known = figures.get("p99_us") and supports(int(figures.get("count", 0)), percent)
    return duration(float(figures.get(f"p{percent}_us", 0.0))) if is_known else ""


class LiveProgress:
    """Shows progress lines of the load generator beside the cluster's state. Use as a context manager.

    `active` gives the faults that are not healed yet; `upcoming` the seconds and words of those that are due.
    """

    def __init__(
        self,
        printer: Printer,
        clusters: Sequence[ClusterTarget],
        run_time_s: float | None,
        *,
        active: Callable[[], Sequence[FaultRecord]] = lambda: (),
        upcoming: Sequence[tuple[float, str]] = (),
    ) -> None:
        self._printer = printer
        self._clusters = clusters
        self._run_time_s = run_time_s
        self._active = active
        self._upcoming = upcoming
        self._live: Live | None = None
        self._next_plain = self._next_panel = 0.0
        self._last: dict[str, Any] = {}
        self._seen = self._next_reminder = 0.0
        self._awaited: Sequence[str] = ()
        self._totals: deque[tuple[float, int]] = deque([(0.0, 0)], maxlen=_SLOW_LINES)
        self.phase = CurrentPhase()

    def __enter__(self) -> LiveProgress:
        if self._printer.is_terminal and not self._printer.quiet:
            waiting = Text("load is starting ...", style="dim")
            self._live = Live(waiting, console=self._printer.out, transient=True, auto_refresh=False)
            self._live.start(refresh=True)
        return self

    def __exit__(self, *_: object) -> None:
        if self._live is not None:
            self._live.stop()
            self._live = None

    def set_length(self, length_s: float | None) -> None:
        """Replace the planned length by the one that Locust has found in the script."""
        self._run_time_s = length_s

    def show(self, line: dict[str, Any]) -> None:
        """A new line of progress.jsonl."""
        self._last, self._seen = line, time.monotonic()
        self._totals.append((float(line.get("elapsed_s", 0.0)), line.get("count", 0)))
        self.refresh()
        is_same_wait = self._awaited and self._awaited == self.phase.awaited
        is_due = self._seen >= (self._next_reminder if is_same_wait else self._next_plain)
        # A line in the last second would only anticipate the result. A load that overruns gets further ones.
        is_ending = self._run_time_s and abs(self._totals[-1][0] - self._run_time_s) < 1 and self._next_plain
        if self._live is None and is_due and not is_ending:
            self._next_plain, self._next_reminder = self._seen + PLAIN_EVERY_S, self._seen + _WAITING_EVERY_S
            self._awaited = self.phase.awaited
            self._printer.say(self._text())

    def refresh(self) -> None:
        """The leader may have changed since the last line."""
        if self._live is None or not self._last or time.monotonic() < self._next_panel:
            return
        self._next_panel = time.monotonic() + PANEL_EVERY_S
        self._live.update(self.panel(), refresh=True)

    def _elapsed(self, elapsed_s: float, width: int = 1) -> str:
        shown_s = min(elapsed_s, self._run_time_s or elapsed_s)  # stopping the users takes a moment
        return f"{shown_s:{width}.0f}" + (f" of {self._run_time_s:.0f} s" if self._run_time_s else " s")

    def _text(self) -> str:
        parts = [self._elapsed(float(self._last.get("elapsed_s", 0.0)), width=5), *self._counts()]
        if (p99 := _percentile(self._last, 99)) and not self._last.get("has_only_intervals"):
            parts.append(f"p99 {p99}")
        for cluster in (one for one in self._clusters if one.has_leader and one.members[1:]):
            found = cluster.leader()
            name = cluster.member_of(found.node).name if found is not None else None
            state = f"leader {name} (term {found.term})" if found is not None else "no leader"
            parts.append(f"{cluster.name}: {state}" if len(self._clusters) > 1 else state)
        return "   ".join([*parts, *self._backlog(), *self._phase()])

    def _backlog(self) -> list[str]:
        return [printable(text)] if (text := backlog_text(self._last)) else []

    def _phase(self) -> list[str]:
        """A load without faults is not a baseline for anything."""
        is_plain = self.phase.name == BASELINE and not self._upcoming
        if is_plain or not self.phase.name:
            return []
        text = printable(redact(self.phase.describe()))
        return [text if wants_details() else with_short_names(text, text.split())]

    def _rate(self) -> str:
        """Return "" if it is too early to say."""
        per_s = float(self._last.get("rate", 0.0))
        (begin_s, before), (end_s, total) = self._totals[0], self._totals[-1]
        if not per_s and end_s < PLAIN_EVERY_S:
            return ""
        average = max(total - before, 0) / (end_s - begin_s) if end_s > begin_s else per_s
        # The last seconds may have no request by chance, and a stream is added to its first second only when it ends.
        if max(per_s, average) < 1 or self._last.get("has_streams"):
            per_s = average
        return f"{per_s:.1g}" if per_s < 1 else count(round(per_s))

    def _counts(self) -> list[str]:
        line = self._last
        counts_tasks = line.get("rate_counts") == "tasks"
        parts = [
            some(line.get("users", 0), "user"),
            *([f"{per_s}{' requests' if counts_tasks else ''}/s"] if (per_s := self._rate()) else []),
            f"{line.get('failed', 0)} failed",
            f"{line.get('unknown', 0)} unknown",
        ]
        if dropped := max(line.get("dropped", 0), line.get("all_dropped", 0)):
            parts.append(f"{dropped}{' tasks' if counts_tasks else ''} DROPPED")
        if line.get("lost_workers"):
            parts.append(f"{some(line['lost_workers'], 'worker')} SILENT")
        return parts

    def panel(self) -> RenderableType:
        """Time and rates, the busiest operations, the clusters, the faults."""
        # Progress comes once a second; the clock of the panel goes on in between, but not through a silence.
        since_s = min(time.monotonic() - self._seen, 1.0)
        elapsed_s = float(self._last.get("elapsed_s", 0.0)) + (since_s if self._last.get("state") == "running" else 0.0)
        rows: list[RenderableType] = [Text(), self._clock(elapsed_s)]
        operations = self._operations()
        if operations is not None:
            rows += [Text(), operations]
        rows.append(Text())
        rows += [Text(f"workers {text}", style="yellow") for text in self._backlog()]
        rows += [Text(f"phase   {text}") for text in self._phase()]
        rows += [self._cluster(cluster) for cluster in self._clusters]
        rows += [
            Text(f"fault   {fault.kind} {fault.chosen or fault.target} since {fault.elapsed_s:.1f} s", style="yellow")
            for fault in self._active()
        ]
        end_s = self._run_time_s or float("inf")
        following = next((entry for entry in self._upcoming if elapsed_s < entry[0] < end_s), None)
        if following is not None:
            rows.append(Text(f"next    {following[1]} in {following[0] - elapsed_s:.0f} s", style="dim"))
        return Group(*rows)

    def _clock(self, elapsed_s: float) -> RenderableType:
        grid = Table.grid(padding=(0, 2))
        cells: list[RenderableType] = [Text(self._elapsed(elapsed_s), style="bold")]
        if self._run_time_s:
            cells.append(ProgressBar(total=self._run_time_s, completed=elapsed_s, width=_BAR_WIDTH))
        for part in self._counts():
            bad = not part.startswith("0 ") and part.endswith(("failed", "unknown", "DROPPED", "SILENT"))
            cells.append(
                Text(part, style="bold red" if part.endswith(("DROPPED", "SILENT")) else "yellow" if bad else "")
            )
        grid.add_row(*cells)
        return grid

    def _operations(self) -> Table | None:
        operations = self._last.get("operations")
        if not isinstance(operations, dict) or not operations:
            return None
        room = max(_LEAST_OPERATIONS, min(_MOST_OPERATIONS, self._printer.out.height - _OTHER_LINES))
        busiest = sorted(operations.items(), key=lambda item: -int(item[1].get("count", 0)))[:room]
        table = Table(box=None, pad_edge=False, header_style="dim")
        for column in ("operation", "count", "failed", "unknown", "rate/s", "p50", "p99"):
            table.add_column(column, justify="left" if column == "operation" else "right", no_wrap=True)
        for name, one in sorted(busiest):
            table.add_row(*self._cells(name, one))
        if (more := self._last.get("operation_count", len(operations)) - len(busiest)) > 0:
            table.add_row(Text(and_more(more), style="dim"))
        if len(operations) > 1:
            table.add_row(*self._cells("all", self._last), style="bold")
        return table

    @staticmethod
    def _cells(name: str, one: dict[str, Any]) -> Iterable[str]:
        counts = [count(int(one.get(key, 0))) for key in ("count", "failed", "unknown")]
        times = [_percentile(one, percent) or "–" for percent in (50, 99)]
        return [short_name(printable(name)), *counts, rate(float(one.get("rate", 0.0))), *times]

    @staticmethod
    def _cluster(cluster: ClusterTarget) -> Text:
        """`raft    n1 leader (term 2)   n2 follower   n3 EXITED`."""
        text = Text(f"{cluster.name:<7} ", style="dim")
        for row in cluster.rows():
            well = row.state == "running" and (row.role or not cluster.has_leader)
            word = (
                (row.role or ("running" if well else "unresponsive")) if row.state == "running" else row.state.upper()
            )
            term = f" (term {row.term})" if row.role == "leader" else ""
            style = "bold green" if row.role == "leader" else "" if well else "bold red"
            text.append(f"{row.name} {word}{term}   ", style=style)
        return text
