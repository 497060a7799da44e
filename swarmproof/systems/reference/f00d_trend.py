"""`swarmproof trend test-reports/*.json`: the history of performance reports, oldest first, and where it leads."""

from collections.abc import Callable, Sequence
from pathlib import Path

from swarmproof.records.measurements.performance_report import (
    PERCENTILE_METHOD,
    PerformanceReport,
    PerformanceReportError,
    read_report,
)


class TrendError(Exception):
    """Nothing to compare; one sentence."""


def trend(paths: Sequence[Path], say: Callable[[str], None]) -> None:
    """Print how the newest report differs from the oldest, and then one line for each.

    Files that are no performance reports are named and left out. Raises TrendError when none is left.
    """
    reports: list[tuple[PerformanceReport, Path]] = []
    for path in paths:
        try:
            reports.append((read_report(path), path))
        except PerformanceReportError as error:
            say(f"skipped: {error}")
        except OSError as error:
            say(f"skipped: {path}: {error.strerror}")
    if not reports:
        raise TrendError(
            "there is no performance report among these files; the F00D tests and "
            "`locust -f locustfiles/f00d.py --performance-report FILE` write them. "
            "For the trend of runs, give their directories, such as runs/*"
        )
    reports.sort(key=lambda pair: pair[0]["timestamp"])
    measured = [report for report, _ in reports if report["metrics"]["sample_count"]]
    if len(measured) > 1:
        first, last = measured[0]["metrics"], measured[-1]["metrics"]
        say(f"newest against oldest of {len(measured)}; these reports cannot tell a change from the noise between runs")
        for key in ("p50_ms", "p95_ms", "p99_ms"):
            if (before_ms := first[key]) and (now_ms := last[key]):
                say(f"{key[:3]} went from {before_ms:.2f} ms to {now_ms:.2f} ms, {now_ms / before_ms:.2f} x")
    say(f"{'time':<24} {'samples':>8} {'mean':>9} {'p50':>9} {'p95':>9} {'p99':>9}  {'p95 changed':>11}")
    before: float | None = None
    for report, path in reports:
        metrics = report["metrics"]
        figures = " ".join(_milliseconds(metrics[key]) for key in ("mean_ms", "p50_ms", "p95_ms", "p99_ms"))
        p95_ms = metrics["p95_ms"]
        warned = f"  {'; '.join(report['warnings'])}" if report["warnings"] else ""
        say(
            f"{report['timestamp']:<24} {metrics['sample_count']:>8} {figures}  "
            f"{_change(before, p95_ms):>11}  {path.name}{warned}"
        )
        before = p95_ms if p95_ms is not None else before
    say(f"milliseconds; percentiles by {PERCENTILE_METHOD}")


def _milliseconds(value: float | None) -> str:
    return f"{'-' if value is None else f'{value:.2f}':>9}"


def _change(before: float | None, now: float | None) -> str:
    if before is None or now is None or before == 0:
        return "-"
    return f"{(now / before - 1) * 100:+.1f} %"
