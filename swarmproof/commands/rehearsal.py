"""`swarmproof try`: each task, reader and invariant once."""

import contextlib
from collections.abc import Iterator
from itertools import pairwise
from typing import Annotated, Any, Final

import typer

from swarmproof.commands.options import Host, Options, Prometheus, PrometheusCa, PrometheusHeader, PrometheusQuery
from swarmproof.commands.plans import LAUNCH, OPENER, RunCommand
from swarmproof.load.options.table import OPTIONS
lazy from swarmproof.records.durations import parse_duration_s
lazy from swarmproof.report.text.printer import Printer
lazy from swarmproof.supervisor.api.execution import PLAN_ERRORS, request_for
lazy from swarmproof.supervisor.plan.errors import PlanError
lazy from swarmproof.supervisor.plan.overrides import parsed
lazy from swarmproof.supervisor.rehearsal.rehearse import TryOptions, rehearse
lazy from swarmproof.targets.runtime.program import common_errors

_EXIT_FAILED: Final = 1
#: The options of a run that say how much load there is. They are not refused, so `try` can replace `locust`.
_OF_LOAD: Final = (
    *("--users=", "--spawn-rate=", "--run-time=", "--workers=", "--threshold=", "--web", "--only-summary"),
    *("--expect-workers=", "--master-bind-host=", "--master-bind-port="),
)
#: These are no different from what it does, and a command line of Locust implies them.
_ONE_USER: Final = ("--users=1", "--spawn-rate=1")
#: Those of swarmproof, which arrive as values of -o.
_LOAD_OPTIONS: Final = frozenset(option.flag[2:] for option in OPTIONS.values() if option.is_ignored_by_try)


@contextlib.contextmanager
def _failing_on_mistakes() -> Iterator[None]:
    """A mistake in the plan or script is what this command looks for, and no harness error."""
    try:
        yield
    except typer.Exit:
        raise
    except Exception as error:
        if not isinstance(error, (*PLAN_ERRORS, *common_errors())):
            raise
        Printer().error(str(error))
        raise typer.Exit(_EXIT_FAILED) from None


class TryCommand(RunCommand):
    is_run = False

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        with _failing_on_mistakes():
            return super().parse_args(ctx, args)

    def usable(self, words: list[str]) -> list[str]:
        ignored = [word.partition("=")[0] for word in words if word.startswith(_OF_LOAD) and word not in _ONE_USER]
        options = (value.partition("=")[0] for flag, value in pairwise(words) if flag == "-o")
        ignored += [f"--{name}" for name in options if name in _LOAD_OPTIONS]
        if ignored:
            flags = ", ".join("--processes" if flag == "--workers" else flag for flag in dict.fromkeys(ignored))
            Printer().warn(f"`try` ignores {flags}: it has one user of each class, and no master or workers")
        return [word for word in words if not word.startswith(_OF_LOAD)]


def try_(
    plan: Annotated[str, typer.Argument(help="A TOML file, locustfiles, or a built-in plan.")],
    *,
    host: Host = None,
    task: Annotated[
        str | None, typer.Option(metavar="NAME", help="Run only this task, such as buy or Customer.buy.")
    ] = None,
    repeat: Annotated[
        int, typer.Option(metavar="N", min=1, help="Run N users of each class, one after another, before the readers.")
    ] = 1,
    task_timeout: Annotated[
        str,
        typer.Option(metavar="TIME", help="Stop a task or hook that takes longer than this, apart from its sleeps."),
    ] = "10s",
    options: Options = None,
    prometheus: Prometheus = None,
    prometheus_query: PrometheusQuery = None,
    prometheus_header: PrometheusHeader = None,
    prometheus_ca: PrometheusCa = None,
    verbose: Annotated[bool, typer.Option("--verbose", "-v", help="Print every request and reply.")] = False,
    context: typer.Context = None,  # type: ignore[assignment]  # typer recognises no optional context
) -> None:
    """Run each task, reader and invariant once, and show what failed and why.

    It starts the plan's targets, but injects no faults and gives no verdict. It also takes user classes, `--tags` and
    the locustfile's options. `breakpoint()` works.

    Exit code: 1 if a step failed or none could be tried, otherwise 0.

    Example: `swarmproof try plan.toml`, `swarmproof try locustfile.py -H http://127.0.0.1:8000 --task buy -v`
    """
    with _failing_on_mistakes():
        if not (timeout_s := parsed("--task-timeout: ", parse_duration_s, task_timeout)):
            raise PlanError("--task-timeout must be more than 0")
        overrides = {"host": host, "options": options, "prometheus": prometheus, "prometheus_ca": prometheus_ca}
        overrides |= {"prometheus_query": prometheus_query, "prometheus_header": prometheus_header}
        request = request_for(plan, overrides, context.meta[LAUNCH], opened=context.meta[OPENER](plan), is_run=False)
        has_passed = rehearse(request, TryOptions(task or "", timeout_s, verbose, repeat))
    raise typer.Exit(0 if has_passed else _EXIT_FAILED)
