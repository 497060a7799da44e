"""`swarmproof zoo` and `swarmproof zoo run`."""

import json
from pathlib import Path
from typing import Annotated

import typer

lazy from swarmproof.commands.zoo import table
lazy from swarmproof.commands.zoo.catalogue import HEALTHY
lazy from swarmproof.commands.zoo.healthy import run_healthy
lazy from swarmproof.commands.zoo.run import chosen, keep_earlier, run_zoo
lazy from swarmproof.commands.zoo.table import listing
lazy from swarmproof.records.run_directory import make_ignored_folder
lazy from swarmproof.report.markdown import write_markdown
lazy from swarmproof.report.text.printer import Printer

app = typer.Typer(
    name="zoo",
    description="Test the checkers against seeded bugs, with control runs to detect false alarms.",
    invoke_without_command=True,
)

DEFAULT_SEEDS = 20
DEFAULT_HEALTHY_RUNS = 100
OUT = Path("runs") / "zoo"
_Keep = Annotated[bool, typer.Option("--keep", help="Keep every run directory, even if the verdict is as expected.")]
_Out = Annotated[Path, typer.Option("--out", metavar="DIR", help="Where to create run directories.")]


@app.callback()
def list_exhibits(context: typer.Context) -> None:
    """List the seeded bugs and the verdict expected for each.

    Example: `swarmproof zoo`
    """
    if context.invoked_subcommand is None:
        Printer().table(listing())


@app.command()
def run(
    names: Annotated[list[str] | None, typer.Argument(metavar="[NAME]...", help="Bugs; by default all.")] = None,
    *,
    seeds: Annotated[int, typer.Option(min=1, max=1000, help="Runs with each bug, and as many without it.")] = (
        DEFAULT_SEEDS
    ),
    first_seed: Annotated[int, typer.Option(min=1, help="The first random seed.")] = 1,
    twins: Annotated[bool, typer.Option("--twins/--no-twins", help="Also do control runs without the bug.")] = True,
    keep: _Keep = False,
    markdown: Annotated[Path | None, typer.Option(metavar="FILE", help="Also write the table as Markdown.")] = None,
    out: _Out = OUT,
) -> None:
    """Run each bug's scenario with it and without it, with several seeds.

    Exit code 0 when every bug was caught in at least 95 % of its runs and there was no false alarm, else 1.

    Example: `swarmproof zoo run split-brain applied-twice --seeds 5`
    """
    printer = Printer()
    exhibits = chosen(names or [])
    make_ignored_folder(out)
    numbers = range(first_seed, first_seed + seeds)
    rows = run_zoo(exhibits, numbers, out, printer.result, keep=keep, twins=twins)
    printer.result("")
    printer.table(table.results(rows))
    if markdown is not None:
        write_markdown(markdown, table.markdown(rows))
    raise typer.Exit(0 if all(row.holds for row in rows) else 1)


@app.command()
def healthy(
    *,
    runs: Annotated[int, typer.Option(min=0, max=1000, help="Runs of the built-in Raft.")] = DEFAULT_HEALTHY_RUNS,
    etcd_runs: Annotated[int, typer.Option(min=0, max=1000, help="Runs of etcd, which must be installed.")] = 0,
    first_seed: Annotated[int, typer.Option(min=1, help="The first random seed.")] = 1,
    keep: _Keep = False,
    out: _Out = OUT,
) -> None:
    """Kill the leader of stores without a bug, twice in each run, and count the false alarms.

    Exit code 0 when every run has a verdict and none is invalid, else 1.

    Example: `swarmproof zoo healthy --runs 70 --etcd-runs 30`
    """
    printer = Printer()
    make_ignored_folder(out)
    keep_earlier(out / "healthy.json", printer.result)
    tallies = []
    for store, count in (("raft", runs), ("etcd", etcd_runs)):
        if count:
            seeds = range(first_seed, first_seed + count)
            tallies.append(run_healthy(HEALTHY[store], seeds, out, printer.result, keep=keep))
            report = json.dumps([tally.to_json() for tally in tallies], indent=1)
            (out / "healthy.json").write_text(report + "\n", "utf-8")
    printer.result("")
    printer.table(table.healthy(tallies))
    raise typer.Exit(1 if any(tally.false_alarms or tally.failed for tally in tallies) else 0)


@app.command()
def plan(
    name: Annotated[str, typer.Argument(help="The name of a seeded bug.")],
    seed: Annotated[int, typer.Option(min=1, help="Random seed for the timing of faults.")] = 1,
    twin: Annotated[bool, typer.Option("--twin", help="Print the control plan, without the bug.")] = False,
) -> None:
    """Print the plan of one bug, to run it by hand: SWARMPROOF_ZOO=1 swarmproof run FILE.

    Example: `swarmproof zoo plan split-brain > split-brain.toml`
    """
    (exhibit,) = chosen([name])
    typer.echo(exhibit.twin_plan_of.plan(seed) if twin else exhibit.scenario.plan(seed, exhibit.bug), nl=False)
