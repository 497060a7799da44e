"""`swarmproof run`, `plans`: a plan from start to verdict."""

import functools
from typing import Annotated, Any

import typer
import typer.core

from swarmproof.commands.options import (
    Budget,
    Claims,
    Details,
    Host,
    Kubernetes,
    Markdown,
    MaxDisk,
    Options,
    Out,
    PrivateLogs,
    Prometheus,
    PrometheusCa,
    PrometheusHeader,
    PrometheusQuery,
    Quiet,
    Seed,
    Thresholds,
    Tolerate,
    Workers,
    load_option,
    say,
)
from swarmproof.commands.search import repeat_run
from swarmproof.load.startup.bind_hosts import DEFAULT_BIND_HOST
from swarmproof.records.run_directory import RUNS
lazy from swarmproof.commands.run_arguments import read_arguments
lazy from swarmproof.report.text.printer import Printer
lazy from swarmproof.supervisor.api.execution import open_plan, request_for
lazy from swarmproof.supervisor.api.locust_settings import has_settings
lazy from swarmproof.supervisor.api.options import RunOptions
lazy from swarmproof.supervisor.plan.built_in import built_in_plans
lazy from swarmproof.supervisor.plan.errors import PlanError
lazy from swarmproof.supervisor.run import supervise

LAUNCH = "swarmproof.launch"
OPENER = "swarmproof.opener"


class RunCommand(typer.core.TyperCommand):
    """Also takes the options of Locust and of the locustfile."""

    #: Whether the command takes the amount of load from Locust's settings.
    is_run = True

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        if {"-h", "--help"} & set(args) or not (args or has_settings()):
            return super().parse_args(ctx, args)
        opener = ctx.meta[OPENER] = functools.cache(open_plan)  # sorting the arguments and the run both need the plan
        answer = read_arguments(args, self.value_counts(), opener, is_run=self.is_run)
        for sentence in dict.fromkeys(answer.warnings):
            Printer().warn(sentence)
        ctx.meta[LAUNCH] = answer.launch
        return super().parse_args(ctx, self.usable(answer.for_run))

    def usable(self, words: list[str]) -> list[str]:
        """Return the arguments that this command acts on. Some were translated from Locust's."""
        return words

    def value_counts(self) -> dict[str, int]:
        """How many values each of its own options takes."""
        options = [one for one in self.params if isinstance(one, typer.core.TyperOption)]
        return {flag: 0 if one.is_flag else 1 for one in options for flag in one.opts}


def run(
    plan: Annotated[str, typer.Argument(help="A TOML file, locustfiles, or a built-in plan: see `swarmproof plans`.")],
    *,
    users: Annotated[int | None, typer.Option("--users", "-u", min=1, help="Users (connections).")] = None,
    spawn_rate: Annotated[
        float | None, typer.Option("--spawn-rate", "-r", min=0.001, help="Users started per second; default all.")
    ] = None,
    run_time: Annotated[str | None, typer.Option("--run-time", "-t", metavar="TIME", help="30s, 1m30s, 1h.")] = None,
    iterations: Annotated[int | None, load_option("iterations", minimum=1)] = None,
    host: Host = None,
    rate: Annotated[str | None, load_option("rate")] = None,
    arrivals: Annotated[str | None, load_option("arrivals")] = None,
    workers: Workers = None,
    kubernetes: Kubernetes = None,
    expect_workers: Annotated[
        int, typer.Option(min=0, metavar="N", help="Wait for N workers that you start; their command is printed.")
    ] = 0,
    master_bind_host: Annotated[
        str, typer.Option(metavar="HOST", help="The address on which the master listens for workers.")
    ] = DEFAULT_BIND_HOST,
    master_bind_port: Annotated[
        int | None, typer.Option(min=1, max=65535, metavar="PORT", help="The master's port; default 5557.")
    ] = None,
    seed: Seed = None,
    faults: Annotated[
        list[str] | None,
        typer.Option("--fault", metavar="FAULT", help='Such as "kill leader @10s restart 5s"; repeatable.'),
    ] = None,
    thresholds: Thresholds = None,
    tolerate: Tolerate = None,
    labels: Annotated[list[str] | None, load_option("label")] = None,
    prometheus: Prometheus = None,
    prometheus_query: PrometheusQuery = None,
    prometheus_header: PrometheusHeader = None,
    prometheus_ca: PrometheusCa = None,
    split_by: Annotated[str | None, load_option("split_by")] = None,
    claims: Claims = None,
    options: Options = None,
    repeat: Annotated[
        int | None, typer.Option(min=1, max=1000, metavar="N", help="Run it with N seeds, and count the verdicts.")
    ] = None,
    budget: Budget = None,
    max_disk: MaxDisk = None,
    web: Annotated[bool, typer.Option("--web", help="Control the run from Locust's web UI.")] = False,
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Print the schedule without running.")] = False,
    keep_data: Annotated[
        bool, typer.Option("--keep-data", help="Leave the run's data in an existing cluster.")
    ] = False,
    only_summary: Annotated[bool, typer.Option("--only-summary", help="Do not print progress.")] = False,
    details: Details = False,
    out: Out = RUNS,
    markdown: Markdown = None,
    private_logs: PrivateLogs = False,
    quiet: Quiet = False,
    context: typer.Context = None,  # type: ignore[assignment]  # typer recognises no optional context
) -> None:
    """Start the plan's targets, apply load, inject faults on schedule, and check the results.

    It also takes Locust's command line: `-f a.py,b.py`, user classes, `--tags`, `--csv`, `--html`, `--processes`,
    `--reset-stats`, `--config` and so on, and the locustfile's own options. If it defines `--rate` too, ours is
    `--swarmproof-rate`, and likewise for other names.

    Exit code: 0 valid, 1 invalid, 2 unknown, 3 harness error, 4 valid but a threshold was missed.

    Example: `swarmproof run raft-failover -u 50 -t 2m --fault "pause follower @30s for 3s"`,
    `swarmproof run locustfile.py -u 20 -t 30s --host http://127.0.0.1:8000`
    """
    given = dict(locals())  # each override of `run_plan` is a parameter of the same name

    overrides = {name: given[name] for name in RunOptions.__annotations__}
    launch = context.meta.get(LAUNCH, {}) if context else {}
    opened = context.meta[OPENER](plan) if context and OPENER in context.meta else None
    if repeat is not None:
        raise typer.Exit(repeat_run(plan, given, launch, opened))
    if budget or max_disk:
        raise PlanError("--for and --max-disk limit the runs of --repeat; the duration of one run is -t")
    request = request_for(plan, overrides, launch, opened=opened, web=web, quiet=quiet, dry_run=dry_run)
    exit_code, _ = supervise(request)
    raise typer.Exit(exit_code)


def plans() -> None:
    """List the built-in plans.

    Example: `swarmproof plans`
    """
    found = built_in_plans()
    width = max(map(len, found), default=0)
    for name, title in found.items():
        say(f"{name:<{width}}  {title}")
