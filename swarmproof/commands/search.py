"""`swarmproof capacity`, `explore` and `shrink`, and the part of `run` that is `--repeat`."""

import math
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

import typer

from swarmproof.commands.options import (
    Budget,
    Claims,
    Host,
    Kubernetes,
    Markdown,
    MaxDisk,
    Options,
    Out,
    PrivateLogs,
    Quiet,
    Seed,
    Thresholds,
    Tolerate,
    Workers,
)
from swarmproof.load.startup.bind_hosts import DEFAULT_BIND_HOST
from swarmproof.records.run_directory import RUNS
lazy from swarmproof.records.periods import parse_duration_s
lazy from swarmproof.supervisor.api.execution import is_plan, open_plan
lazy from swarmproof.supervisor.api.locust_settings import with_settings
lazy from swarmproof.supervisor.api.options import RunOptions, as_json
lazy from swarmproof.supervisor.plan.errors import PlanError
lazy from swarmproof.supervisor.plan.overrides import Overrides, parsed
lazy from swarmproof.supervisor.search.capacity.goal import CapacityOptions
lazy from swarmproof.supervisor.search.capacity.results import find_capacity
lazy from swarmproof.supervisor.search.explore.explorer import Explorer, ExploreScope, check_scope
lazy from swarmproof.supervisor.search.explore.results import summary_of
lazy from swarmproof.supervisor.search.repeat import repeat
lazy from swarmproof.supervisor.search.series import RunSeries, SeriesSettings
lazy from swarmproof.supervisor.search.shrink.results import shrink_run
lazy from swarmproof.supervisor.search.variants import BasePlan
lazy from swarmproof.targets.network.proxy.toxics.values import parse_bytes

if TYPE_CHECKING:
    from swarmproof.supervisor.api.execution import OpenedPlan

DEFAULT_BUDGET = "10m"
#: About fifty runs that pass their recovery deadline.
SHRINK_BUDGET = "20m"
DEFAULT_MAX_DISK = "1GB"

#: Of `run`. They are left out of the command that a report shows.
_DEFAULTS = (("expect_workers", 0), ("master_bind_host", DEFAULT_BIND_HOST))

AsJson = Annotated[bool, typer.Option("--json", help="Print the result as JSON; progress goes to standard error.")]


def capacity(
    plan: Annotated[str, typer.Argument(help="A TOML file, a built-in plan, or a locustfile with --host.")],
    *,
    thresholds: Thresholds = None,
    tolerate: Tolerate = None,
    host: Host = None,
    max_rate: Annotated[
        str | None, typer.Option(metavar="RATE", help="Never offer more than this, such as 500/s.")
    ] = None,
    max_users: Annotated[int, typer.Option(min=1, metavar="N", help="Never start more users than this.")] = 5000,
    faults: Annotated[
        list[str] | None,
        typer.Option("--fault", metavar="FAULT", help='Active during every step, such as "kill follower"; repeatable.'),
    ] = None,
    by: Annotated[
        str | None,
        typer.Option(
            metavar="WHAT",
            help="Search by rate or users; default users for stock Locust users, whose rate counts tasks.",
        ),
    ] = None,
    warm_up: Annotated[str, typer.Option(metavar="TIME", help="The unmeasured start of each step.")] = "1s",
    hold: Annotated[
        str, typer.Option(metavar="TIME", help="The measured part of each step; three times that to confirm.")
    ] = "4s",
    workers: Workers = None,
    kubernetes: Kubernetes = None,
    arrivals: Annotated[
        str | None, typer.Option(metavar="KIND", help="Open-loop arrivals: constant (default) or poisson.")
    ] = None,
    seed: Seed = None,
    options: Options = None,
    budget: Budget = DEFAULT_BUDGET,
    max_disk: MaxDisk = DEFAULT_MAX_DISK,
    out: Out = RUNS,
    markdown: Markdown = None,
    private_logs: PrivateLogs = False,
    as_json: AsJson = False,
    quiet: Quiet = False,
) -> None:
    """Find the highest load that meets the thresholds.

    Exit code: 0 a capacity or a lower bound was confirmed, 1 a run was invalid, 2 not confirmed, 3 harness error, 4 no
    load meets the thresholds.

    Example: `swarmproof capacity locustfile.py --host http://127.0.0.1:8000 --threshold 'p99 < 200ms'`
    """
    settings = _settings(out, budget, max_disk, markdown, as_json=as_json, quiet=quiet)
    given = Overrides(
        workers=workers,
        kubernetes=kubernetes,
        seed=seed,
        tolerate=tolerate,
        options=options,
        host=host,
        private_logs=private_logs,
    )
    base = BasePlan.open(plan, given)
    wishes = CapacityOptions(thresholds or [], faults or [], by, arrivals, max_rate, max_users, warm_up, hold)
    raise typer.Exit(find_capacity(base, wishes, settings))


def explore(
    plan: Annotated[str, typer.Argument(help="A TOML file or a built-in plan. Its own faults are left out.")],
    *,
    budget: Budget = DEFAULT_BUDGET,
    services: Annotated[
        list[str] | None, typer.Option("--service", metavar="NAME", help="Only this service; repeatable.")
    ] = None,
    kinds: Annotated[
        list[str] | None, typer.Option("--kind", metavar="KIND", help="Only this kind of fault; repeatable.")
    ] = None,
    all_faults: Annotated[
        bool, typer.Option("--all-faults", help="Also faults that a correct system need not survive.")
    ] = False,
    fail_fast: Annotated[bool, typer.Option("--fail-fast", help="Stop at the first invalid run.")] = False,
    max_runs: Annotated[int | None, typer.Option(min=1, metavar="N", help="Stop after N runs.")] = None,
    users: Annotated[int | None, typer.Option("--users", "-u", min=1, help="Users (connections).")] = None,
    rate: Annotated[str | None, typer.Option(metavar="RATE", help="Open-loop rate, such as 200/s.")] = None,
    workers: Workers = None,
    kubernetes: Kubernetes = None,
    seed: Seed = None,
    thresholds: Thresholds = None,
    tolerate: Tolerate = None,
    claims: Claims = None,
    options: Options = None,
    max_disk: MaxDisk = DEFAULT_MAX_DISK,
    out: Out = RUNS,
    markdown: Markdown = None,
    private_logs: PrivateLogs = False,
    as_json: AsJson = False,
    quiet: Quiet = False,
) -> None:
    """Try each applicable fault on each service of a plan, then combinations and other timings.

    Exit code: 1 if any run was invalid; otherwise 3 after a harness error, 2 after an unknown run, 4 after a missed
    threshold, and 0.

    Example: `swarmproof explore plan.toml --for 10m`
    """
    settings = _settings(out, budget, max_disk, markdown, as_json=as_json, quiet=quiet)
    given = Overrides(
        users,
        rate=rate,
        workers=workers,
        kubernetes=kubernetes,
        seed=seed,
        thresholds=thresholds,
        tolerate=tolerate,
        options=options,
        claims=claims,
        private_logs=private_logs,
    )
    base = BasePlan.open(plan, given)
    scope = ExploreScope(all_faults, services or (), kinds or (), max_runs, fail_fast)
    check_scope(base, scope)
    series = RunSeries("explore", base, settings)
    explorer = Explorer(series, scope)
    faults = [experiment.faults[0].spec for experiment in explorer.singles]
    raise typer.Exit(series.conduct(explorer.search, lambda: summary_of(explorer, series), faults))


def shrink(
    run: Annotated[Path, typer.Argument(help="The directory of an invalid run.")],
    *,
    write: Annotated[
        Path | None, typer.Option(metavar="FILE", help="Also write the short plan to this new file.")
    ] = None,
    plan: Annotated[
        Path | None,
        typer.Option(metavar="FILE", help="The run's plan file, if it has moved or the run lacks its path."),
    ] = None,
    budget: Budget = SHRINK_BUDGET,
    max_disk: MaxDisk = DEFAULT_MAX_DISK,
    out: Out = RUNS,
    markdown: Markdown = None,
    private_logs: PrivateLogs = False,
    as_json: AsJson = False,
    quiet: Quiet = False,
) -> None:
    """Reduce an invalid run to the fewest faults, users and seconds that give the same kind of violation.

    Exit code: 0 the short plan fails in at least 8 of 10 runs, 2 less often or not measured, 3 harness error.

    Example: `swarmproof shrink runs/latest --write bug.toml`
    """
    settings = _settings(out, budget, max_disk, markdown, as_json=as_json, quiet=quiet)
    raise typer.Exit(shrink_run(run, plan, write, settings, private_logs=private_logs))


def repeat_run(plan: str, given: Mapping[str, Any], launch: Mapping[str, Any], opened: OpenedPlan | None = None) -> int:
    """Run `--repeat` with the parameters of `swarmproof run` in `given`. Returns the exit code. Raises PlanError."""
    for name in ("web", "dry_run", "expect_workers"):
        if given[name]:
            raise PlanError(
                f"--repeat starts its runs unattended, so it cannot be used with --{name.replace('_', '-')}"
            )
    settings = _settings(given["out"], given["budget"], given["max_disk"], given["markdown"], quiet=given["quiet"])
    options = as_json(
        {name: given[name] for name in RunOptions.__annotations__.keys() - {"out", "markdown"}}, "options"
    )
    options = {name: value for name, value in options.items() if (name, value) not in _DEFAULTS}
    _, written, _, folder = opened = opened or open_plan(plan)
    options, launch = with_settings(written, folder, options, launch, has_plan=is_plan(plan), is_run=True)
    base = BasePlan.open(plan, Overrides._make(map(options.get, Overrides._fields)), launch, opened)
    return repeat(base, plan, options, given["repeat"], settings)


def _settings(
    out: Path, budget: str | None, max_disk: str | None, markdown: Path | None, **flags: bool
) -> SeriesSettings:
    budget_s = math.inf if budget is None else parsed("--for: ", parse_duration_s, budget)
    if budget_s <= 0:
        raise PlanError("--for must be longer than zero, such as 10m")
    if markdown is not None and (markdown.is_dir() or not markdown.parent.is_dir()):
        raise PlanError(f"--markdown {markdown} cannot be written; name a file in an existing folder")
    return SeriesSettings(
        out, budget_s, parsed("--max-disk: ", parse_bytes, max_disk or DEFAULT_MAX_DISK), markdown, **flags
    )
