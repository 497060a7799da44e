"""Prints the performance report that F00D users have left in the run directory."""

from swarmproof.records.measurements.performance_report import (
    RUN_REPORT_JSON,
    PerformanceReportError,
    console_block,
    read_report,
)
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.text.printer import Printer


def print_performance_report(run: RunDirectory, printer: Printer) -> bool:
    """Return False if the run has no report, or none yet."""
    try:
        printer.say(f"\n{console_block(read_report(run.file(RUN_REPORT_JSON)))}")
    except FileNotFoundError:
        return False
    except (OSError, PerformanceReportError) as error:
        printer.warn(f"cannot print the performance report: {error}")
    return True
