"""`swarmproof check`, `report`, `export`, `trend`: what runs have left behind."""

from pathlib import Path
from typing import Annotated

import typer

from swarmproof.commands.options import Details, Markdown, Quiet, Thresholds, Tolerate, say
from swarmproof.core.details import ask_for_details
from swarmproof.core.portable.text import with_patterns_expanded
from swarmproof.supervisor.api.startup import import_quickly
lazy from swarmproof.commands.runs import renew_exports, report_runs, trend_of_paths
lazy from swarmproof.judge.claims import known_claims
lazy from swarmproof.judge.observations.tolerances import parse_tolerance
lazy from swarmproof.records.integrity.damage import open_salvaged
lazy from swarmproof.records.run_directory import RunDirectory, follow_latest
lazy from swarmproof.report.outcome import check_path
lazy from swarmproof.report.outcome import export as export_history
lazy from swarmproof.report.text.printer import Printer
lazy from swarmproof.report.text.progress_bar import progress_bar
lazy from swarmproof.supervisor.plan.overrides import parsed, typed_limits
lazy from swarmproof.systems.reference.f00d_trend import trend as show_trend


def check(
    path: Annotated[
        Path, typer.Argument(metavar="RUN_DIR_OR_FILE", help="A run directory, or a history.", readable=False)
    ],
    *,
    quiet: Quiet = False,
    as_json: Annotated[bool, typer.Option("--json", help="Print the verdict as JSON, as in verdict.json.")] = False,
    model: Annotated[
        str | None,
        typer.Option("--model", metavar="MODEL", help="The history's data model; detected by default."),
    ] = None,
    initial: Annotated[
        str | None,
        typer.Option("--initial", metavar="VALUE", help="Initial value of every key in the history; nil for none."),
    ] = None,
    claims: Annotated[
        str | None,
        typer.Option(metavar="CLAIM", help="Consistency model to check: sequential, 'snapshot isolation' ..."),
    ] = None,
    threshold: Thresholds = None,
    tolerate: Tolerate = None,
    no_store: Annotated[bool, typer.Option("--no-store", help="Leave the run's verdict.json as it is.")] = False,
    details: Details = False,
) -> None:
    """Check a stored run or a history file.

    A result that differs replaces the run's verdict.json, and the old one is kept in the run's `earlier/`.
    `--threshold` and `--tolerate` add to those of the run, and leave its verdict.json as it is.

    Exit code: 0 valid, 1 invalid, 2 unknown, 3 harness error, 4 valid but a threshold was missed.

    Example: `swarmproof check runs/latest`, `swarmproof check history.jsonl --claims sequential`
    """
    import_quickly("swarmproof.report.outcome")
    claim = next((one for one in known_claims() if claims is not None and one == claims.replace("-", " ")), None)
    if claim is None and claims is not None:
        raise typer.BadParameter(f"{claims!r} must be one of: {', '.join(known_claims())}", param_hint="--claims")
    tolerances, limits = _amendments(tolerate or [], threshold or [])
    if details:
        ask_for_details()
    path, printer = follow_latest(path), Printer(quiet=quiet)
    with progress_bar([path], printer):
        code = check_path(
            path,
            printer,
            as_json=as_json,
            model=model,
            initial=initial,
            claims=claim,
            store=not no_store,
            tolerate=tolerances,
            thresholds=limits,
        )
    raise typer.Exit(code)


def _amendments(tolerate: list[str], thresholds: list[str]) -> tuple[list[str], list[tuple[str, str]]]:
    """Parse them as `swarmproof run` does. Errors: PlanError."""
    if not (tolerate or thresholds):  # plans are slow to import
        return [], []
    return [str(parsed("--tolerate ", parse_tolerance, text)) for text in tolerate], typed_limits(thresholds)


def report(
    run_dirs: Annotated[
        list[Path], typer.Argument(metavar="RUN_DIR...", help="A run directory, or several.", readable=False)
    ],
    html: Annotated[
        Path | None,
        typer.Option("--html", metavar="FILE", help="Trend page; by default in the runs' parent directory."),
    ] = None,
    as_json: Annotated[bool, typer.Option("--json", help="Print JSON instead of writing HTML.")] = False,
    markdown: Markdown = None,
    exports: Annotated[
        bool, typer.Option("--exports", help="Also write latency.hlog and the CSV and JSON tables.")
    ] = False,
    *,
    details: Details = False,
) -> None:
    """Rebuild a run's report.html and junit.xml and print its result. For several runs, show the trend.

    Example: `swarmproof report runs/latest`, `swarmproof report runs/*-demo --html trend.html`
    """
    if details:
        ask_for_details()
    run_dirs, printer = with_patterns_expanded(run_dirs), Printer()
    with progress_bar(run_dirs, printer):
        code = report_runs(run_dirs, printer, html=html, as_json=as_json, markdown=markdown)
        for path in run_dirs if exports else ():
            renew_exports(RunDirectory.open(path), printer)
    if code:
        raise typer.Exit(code)


def export(
    run_dir: Annotated[Path, typer.Argument(metavar="RUN_DIR", help="A run directory.", readable=False)],
    output: Annotated[
        Path | None,
        typer.Option("--output", "-o", metavar="FILE", help="By default RUN_DIR/history.jsonl; - is stdout."),
    ] = None,
) -> None:
    """Write the history of a run as JSON lines.

    Example: `swarmproof export runs/latest -o - | head`
    """
    count, where = export_history(run_dir, output)
    for problem in open_salvaged(RunDirectory.open(run_dir))[0].damage.values():
        Printer().warn(f"{problem}; the export says so, and cannot be checked as valid")
    if where is not None:
        say(f"{count} operations in {where}")


def trend(
    reports: Annotated[list[Path], typer.Argument(metavar="PATH...", help="F00D's performance reports (JSON).")],
    html: Annotated[
        Path | None,
        typer.Option("--html", metavar="FILE", help="Trend page of the runs; by default in their parent directory."),
    ] = None,
    markdown: Annotated[
        Path | None, typer.Option("--markdown", metavar="FILE", help="Also write the trend of the runs as Markdown.")
    ] = None,
) -> None:
    """Show how response times changed over several F00D reports. For runs, use `report`.

    Example: `swarmproof trend test-reports/*.json`
    """
    if others := trend_of_paths(with_patterns_expanded(reports), Printer(), html, markdown):
        show_trend(others, say)
