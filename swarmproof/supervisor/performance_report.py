"""Prints the performance report that F00D users have left in the run directory."""

from swarmproof.records.run_directory import PERFORMANCE_REPORT_JSON, RunDirectory
from swarmproof.report.text.printer import Printer
lazy from swarmproof.records.measurements.performance_report import PerformanceReportError, console_block, read_report


def print_f00d_report(run: RunDirectory, printer: Printer) -> bool:
    """Return False if the run has no report, or none yet."""
    if not (path := run.file(PERFORMANCE_REPORT_JSON)).exists():
        return False
    try:
        printer.say(f"\n{console_block(read_report(path))}")
    except (OSError, PerformanceReportError) as error:
        printer.warn(f"cannot print the performance report: {error}")
    return True
