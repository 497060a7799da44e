"""`swarmproof compare`: two builds under one load, or two stored runs."""

import functools
import os
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Annotated, Any, Final

import typer
import typer.core

from swarmproof.commands.options import (
    Claims,
    Markdown,
    Options,
    Out,
    PrivateLogs,
    Quiet,
    Seed,
    Thresholds,
    Tolerate,
    Workers,
    load_option,
)
from swarmproof.commands.plans import LAUNCH, OPENER, RunCommand
from swarmproof.records.run_directory import RUN_JSON, RUNS, follow_latest
lazy from swarmproof.commands.run_arguments import read_arguments
lazy from swarmproof.commands.runs import compare_runs
lazy from swarmproof.report.comparison.gate import read_change
lazy from swarmproof.report.text.printer import Printer
lazy from swarmproof.report.text.progress_bar import progress_bar
lazy from swarmproof.supervisor.api.execution import open_plan
lazy from swarmproof.supervisor.api.options import RunOptions
lazy from swarmproof.supervisor.api.options import as_json as plain_values
lazy from swarmproof.supervisor.plan.built_in import plan_files
lazy from swarmproof.supervisor.plan.errors import PlanError
lazy from swarmproof.supervisor.search.paired.builds import open_builds
lazy from swarmproof.supervisor.search.paired.outcome import run_pair

#: Without `--fail-if`, two builds are loaded until this is decided.
DEFAULT_LIMIT: Final = "p50{*} > +10%"
#: The options that `run` lacks, and how many values each takes. Locust has two of these names for other purposes.
_OWN: Final = {"--base": 1, "--fail-if": 1, "--html": 1, "--json": 0, "--in-turns": 0}
#: The parameters that apply to stored runs.
_OF_RUNS: Final = ("first", "second", "html", "as_json", "markdown", "fail_if")
_FORMS: Final = "give a locustfile with --base URL and --host URL, two plans, or two run directories"


def _is_load(word: str) -> bool:
    """Whether it names a plan or locustfile, as opposed to a run directory."""
    if word.startswith("-") or (follow_latest(Path(word)) / RUN_JSON).exists():
        return False
    return (word.endswith((".py", ".toml")) and not os.path.isdir(word)) or (
        not os.path.exists(word) and os.sep not in word and word in plan_files()
    )


class CompareCommand(RunCommand):
    """With a locustfile or plans, it also takes the options of Locust and of the locustfile."""

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        counts = self.value_counts()
        own, words, places = _sorted(args, counts)
        loads = [at for at in places if _is_load(words[at]) and words[at - 1 : at] != ["--config"]]
        has_base = any(word.partition("=")[0] == "--base" for word in own)
        if {"-h", "--help"} & set(args) or not (loads or has_base):
            return typer.core.TyperCommand.parse_args(self, ctx, args)
        base_plan = [words.pop(loads[0])] if len(loads) > 1 and loads[1] == loads[0] + 1 else []
        if not (base_plan or has_base):
            raise PlanError(f"there is nothing to compare {words[loads[0]]} with; {_FORMS}")
        opener = ctx.meta[OPENER] = functools.cache(open_plan)
        answer = read_arguments(words, {flag: count for flag, count in counts.items() if flag not in _OWN}, opener)
        for sentence in dict.fromkeys(answer.warnings):
            Printer().warn(sentence)
        ctx.meta[LAUNCH] = answer.launch
        usable = [word for word in answer.for_run if word != "--only-summary"]
        return typer.core.TyperCommand.parse_args(self, ctx, [*base_plan, *usable, *own])


def _sorted(args: Sequence[str], counts: Mapping[str, int]) -> tuple[list[str], list[str], list[int]]:
    """Return the options in `_OWN`, the other words, and the places of those that are no value of a known option."""
    own: list[str] = []
    words: list[str] = []
    places, at = [], 0
    while at < len(args):
        flag, taken = args[at].partition("=")[0], args[at : at + 1 + counts.get(args[at], 0)]
        if flag not in counts:
            places.append(len(words))
        (own if flag in _OWN else words).extend(taken)
        at += len(taken)
    return own, words, places


def compare(
    first: Annotated[str, typer.Argument(metavar="BASE", help="A locustfile with --base; or the base's plan or run.")],
    second: Annotated[str | None, typer.Argument(metavar="[NEW]", help="The plan or run to compare with it.")] = None,
    *,
    base: Annotated[str | None, typer.Option(metavar="URL", help="The address of the build to compare with.")] = None,
    host: Annotated[
        str | None, typer.Option("--host", "-H", metavar="URL", help="The address of the new build.")
    ] = None,
    fail_if: Annotated[
        list[str] | None,
        typer.Option("--fail-if", metavar="CHANGE", help='Such as "p50{*} > +25%", "rate < -5%"; repeatable.'),
    ] = None,
    in_turns: Annotated[
        bool, typer.Option("--in-turns", help="Alternate short periods, for builds that share a bottleneck.")
    ] = False,
    users: Annotated[int | None, typer.Option("--users", "-u", min=1, help="Users of each build.")] = None,
    spawn_rate: Annotated[
        float | None, typer.Option("--spawn-rate", "-r", min=0.001, help="Users started per second; default all.")
    ] = None,
    run_time: Annotated[
        str | None, typer.Option("--run-time", "-t", metavar="TIME", help="The time limit; default the plan's, or 2m.")
    ] = None,
    iterations: Annotated[int | None, load_option("iterations", minimum=1)] = None,
    rate: Annotated[str | None, load_option("rate")] = None,
    arrivals: Annotated[str | None, load_option("arrivals")] = None,
    workers: Workers = None,
    seed: Seed = None,
    faults: Annotated[
        list[str] | None,
        typer.Option("--fault", metavar="FAULT", help="Inject it into each plan's targets; repeatable."),
    ] = None,
    thresholds: Thresholds = None,
    tolerate: Tolerate = None,
    labels: Annotated[list[str] | None, load_option("label")] = None,
    split_by: Annotated[str | None, load_option("split_by")] = None,
    claims: Claims = None,
    options: Options = None,
    out: Out = RUNS,
    html: Annotated[Path | None, typer.Option("--html", metavar="FILE", help="Also write an HTML page.")] = None,
    as_json: Annotated[bool, typer.Option("--json", help="Print the comparison as JSON.")] = False,
    markdown: Markdown = None,
    private_logs: PrivateLogs = False,
    quiet: Quiet = False,
    context: typer.Context = None,  # type: ignore[assignment]  # typer recognises no optional context
) -> None:
    """Find out whether a build is slower: load it beside its base, or compare two stored runs.

    A locustfile with `--base` and `--host`, or two plans, load both builds at the same time until the answer is known.
    The default limit is then `p50{*} > +10%`. The load also takes Locust's options and the locustfile's.

    Exit code: 0 passed, 4 a regression, 2 inconclusive, 1 the new build's run is invalid, 3 harness error. Stored runs
    without `--fail-if` give 0.

    Example: `swarmproof compare locustfile.py --base http://127.0.0.1:8000 --host http://127.0.0.1:8001`,
    `swarmproof compare base/plan.toml plan.toml`, `swarmproof compare before/latest after/latest --html compare.html`
    """
    given = dict(locals())
    printer = Printer(quiet=quiet)
    show = functools.partial(compare_runs, printer=printer, html=html, as_json=as_json, markdown=markdown)
    if not (context and LAUNCH in context.meta):
        runs = _stored_runs(first, second, context)
        with progress_bar(runs, printer):
            raise typer.Exit(show(*runs, limits=fail_if or []))
    for flag, url in (("--base", base), ("--host", host)):
        if url is not None and not url.strip():  # both sides would get the same build
            raise PlanError(f"{flag} is empty; give the address of that build")
    limits, sources = fail_if or [DEFAULT_LIMIT], (first, second or first)
    changes = [read_change(text) for text in limits]
    for flag, path in (("--html", html), ("--markdown", markdown)):
        if path is not None and (path.is_dir() or not path.parent.is_dir()):
            raise PlanError(f"{flag} {path} cannot be written; name a file in an existing folder")
    overrides = {name: given.get(name) for name in RunOptions.__annotations__ if name not in ("out", "markdown")}
    launch, opened = context.meta[LAUNCH], context.meta[OPENER](sources[1])
    builds = open_builds(sources, base, plain_values(overrides, "options"), launch, opened)
    say = printer.aside if as_json else printer.say
    found = run_pair(builds, changes, out, say, printer.warn, in_turns=in_turns)
    for line in found.lines:
        (printer.aside if as_json else printer.result)(line)
    try:
        if found.error:
            raise found.error
        code = show(found.base, found.new, limits=limits)
    except Exception:
        for line in found.verdict_lines:
            (printer.aside if as_json else printer.result)(line)
        raise
    raise typer.Exit(found.exit_code or code)


def _stored_runs(first: str, second: str | None, context: typer.Context | None) -> list[Path]:
    if second is None:
        raise typer.BadParameter(_FORMS)
    for parameter in context.command.params if context else ():
        source = context.get_parameter_source(parameter.name) if context and parameter.name else None
        if parameter.name not in _OF_RUNS and source and source.name == "COMMANDLINE":
            raise typer.BadParameter(f"{parameter.opts[0]} is for a load, and does not apply to stored runs")
    return [Path(first), Path(second)]
