"""`swarmproof new protocol`, `new store`, `new cluster`, `new plan`, `new workers` and `new api`."""

from collections.abc import Sequence
from pathlib import Path
from typing import Annotated, NoReturn

import typer

from swarmproof.core.exit_codes import EXIT_HARNESS
from swarmproof.core.portable import system
lazy from swarmproof.commands.new import compose
lazy from swarmproof.commands.new.api.command import Options, write_api
lazy from swarmproof.commands.new.kubernetes import plan as kubernetes
lazy from swarmproof.commands.new.kubernetes.workers import write_workers
lazy from swarmproof.commands.new.plan import USUAL_LOCUSTFILE, write_new, write_plan
lazy from swarmproof.commands.new.protocol import NewFilesError, write_cluster, write_protocol, write_store

app = typer.Typer(name="new", no_args_is_help=True)

_Name = Annotated[str, typer.Argument(metavar="NAME", help="Lower-case letters, digits and _, such as device_link.")]
_Directory = Annotated[Path | None, typer.Option("--directory", "-d", metavar="DIR", help="By default ./NAME.")]
_RUN_TESTS = "the tests: pip install pytest && pytest"


@app.callback()
def new() -> None:
    """Generate starter files for a custom protocol, a custom store, a cluster, a plan, workers, or a REST API."""


@app.command()
def protocol(name: _Name, directory: _Directory = None) -> None:
    """Generate a working line protocol to adapt: codec, user, scenario, example server, plan and tests.

    Example: `swarmproof new protocol lines`
    """
    folder = directory or Path(name)
    _list_files(name, folder, write_protocol(name, folder))


@app.command()
def store(name: _Name, directory: _Directory = None) -> None:
    """Generate users for a store with a client library, an example store, a plan and tests.

    Example: `swarmproof new store orders`
    """
    folder = directory or Path(name)
    _list_files(name, folder, write_store(name, folder))


@app.command()
def cluster(name: _Name = "cluster", directory: _Directory = None) -> None:
    """Generate a plan that starts three nodes of a program, and kills, pauses and partitions the leader.

    Example: `swarmproof new cluster my_raft`
    """
    folder = directory or Path(name)
    _list_files(name, folder, write_cluster(name, folder), "only the election: swarmproof election-test plan.toml")


def _list_files(name: str, folder: Path, written: Sequence[tuple[Path, str]], hint: str = _RUN_TESTS) -> None:
    for path, what in written:
        typer.echo(f"{path!s:<{len(str(folder)) + len(name) + 20}}  {what}")
    typer.echo(
        f"\nnow: cd {system.quote(str(folder))} && swarmproof try plan.toml\nthen: swarmproof run plan.toml\n{hint}"
    )


@app.command()
def workers(
    locustfile: Annotated[
        Path | None,
        typer.Argument(metavar="[FILE]", help="The image gets the packages that it imports; by default locustfile.py."),
    ] = None,
    directory: Annotated[Path, typer.Option("--directory", "-d", metavar="DIR", help="A new folder.")] = Path(
        "workers"
    ),
) -> None:
    """Generate a Dockerfile for workers in Kubernetes that matches this installation, and the Roles that runs need.

    Example: `swarmproof new workers`
    """
    usual = Path(USUAL_LOCUSTFILE)
    written = write_workers(directory, locustfile or (usual if usual.is_file() else None))
    typer.echo(written.instructions)
    for warning in written.warnings:
        typer.echo(f"warning: {warning}", err=True)


@app.command()
def plan(
    locustfile: Annotated[
        Path | None,
        typer.Argument(
            metavar="[FILE]",
            help="A locustfile, a compose file, manifests, a chart or a kustomization; by default those here.",
        ),
    ] = None,
    command: Annotated[
        str | None, typer.Option("--command", "-c", metavar="COMMAND", help="The command that starts the server.")
    ] = None,
    host: Annotated[
        str | None,
        typer.Option("--host", "-H", metavar="URL", help="The server's URL; by default the locustfile's host."),
    ] = None,
    output: Annotated[
        Path, typer.Option("--output", "-o", metavar="FILE", help="The plan file; it is never overwritten.")
    ] = Path("plan.toml"),
    *,
    manifests: Annotated[
        list[Path] | None,
        typer.Option("--manifests", metavar="PATH", help="Manifests, a chart or a kustomization; can be repeated."),
    ] = None,
    values: Annotated[
        list[Path] | None, typer.Option("--values", metavar="FILE", help="Values for a chart; can be repeated.")
    ] = None,
    context: Annotated[
        str | None, typer.Option("--context", metavar="NAME", help="The Kubernetes context that the plan uses.")
    ] = None,
    enable_helm: Annotated[bool, typer.Option("--enable-helm", help="Let Kustomize render `helmCharts`.")] = False,
) -> None:
    """Generate a plan for a locustfile that starts the server, kills it once, and checks its recovery.

    Without --command, a compose file in this folder or beside the locustfile provides the services.
    Without that and --host, Kubernetes manifests, a chart or a kustomization in or below this folder do.

    Example: `swarmproof new plan locustfile.py --command "python3 server.py --port 8000"`
    """
    options = kubernetes.Options(manifests or (), values or (), context or "", enable_helm)
    if draft := kubernetes.draft(locustfile, options, output, has_server=bool(command or host)):
        _write_draft(draft.texts, output, draft.summary, draft.warnings)
        if not context:
            typer.echo(f"first: fill in `context` in {output}")
    elif not _write_compose_plan(locustfile, command, host, output):
        warning = write_plan(locustfile or Path(USUAL_LOCUSTFILE), command, host, output)
        if command is None:
            typer.echo(f"{output}: the lines that start and kill your server are commented out; fill in its command")
        else:
            typer.echo(f"{output}: starts your server, kills it under load, and checks the result")
        if warning:
            typer.echo(f"warning: {warning}", err=True)
    typer.echo(f"now: swarmproof try {system.quote(str(output))}")
    typer.echo(f"then: swarmproof run {system.quote(str(output))}")


@app.command()
def api(
    description: Annotated[
        str, typer.Argument(metavar="URL_OR_FILE", help="An OpenAPI 3 or Swagger 2 description, in JSON or YAML.")
    ],
    *,
    host: Annotated[
        str | None,
        typer.Option("--host", "-H", metavar="URL", help="The application's URL; by default the description's host."),
    ] = None,
    header: Annotated[
        list[str] | None,
        typer.Option("--header", metavar="'NAME: VALUE'", help="A header that logs in; its value is never written."),
    ] = None,
    command: Annotated[
        str | None,
        typer.Option(
            "--command", "-c", metavar="COMMAND", help="Starts the application; it can use {port} and {data}."
        ),
    ] = None,
    skip: Annotated[
        list[str] | None,
        typer.Option("--skip", metavar="PATTERN", help="Leave out the paths that contain this; * matches anything."),
    ] = None,
    include: Annotated[
        list[str] | None,
        typer.Option("--include", metavar="PATTERN", help="Try a skipped resource, and create the parents it needs."),
    ] = None,
    parameter: Annotated[
        list[str] | None,
        typer.Option(
            "--parameter", metavar="NAME=VALUE", help="The id of an existing parent, or a required parameter."
        ),
    ] = None,
    directory: Annotated[
        Path, typer.Option("--directory", "-d", metavar="DIR", help="Where to write; no file is overwritten.")
    ] = Path(),
    yes: Annotated[bool, typer.Option("--yes", "-y", help="Write to the application without asking.")] = False,
) -> None:
    """Generate a locustfile and a plan that check what a REST API stores, from its OpenAPI description.

    It proves each resource on the live application, with objects of its own that it deletes afterwards.

    Example: `swarmproof new api http://127.0.0.1:8000/openapi.json`
    """
    lists = header or (), skip or (), include or (), parameter or ()
    write_api(Options(description, directory, host, command, *lists, is_allowed=yes), _exit_with_error)


def _exit_with_error(message: str) -> NoReturn:
    typer.echo(f"error: {message}", err=True)
    raise typer.Exit(EXIT_HARNESS)


def _write_draft(texts: dict[Path, str], output: Path, summary: str, warnings: Sequence[str]) -> None:
    for path, text in texts.items():
        write_new(path, text)
        typer.echo(f"{path}: {summary if path == output else 'requests /; add your own requests'}")
    for warning in warnings:
        typer.echo(f"warning: {warning}", err=True)


def _write_compose_plan(given: Path | None, command: str | None, host: str | None, output: Path) -> bool:
    """False if no compose file applies. A locustfile still gets its plan if the one beside it cannot be used."""
    file: Path | None
    if given is not None and given.suffix in compose.SUFFIXES:
        if command:
            raise NewFilesError(f"{given} starts the services; omit --command")
        file, locustfile = given, None
    else:
        file, locustfile = compose.find_file((given or output).parent, Path()), given
    if file is None or command or (locustfile and not (locustfile.suffix == ".py" and locustfile.is_file())):
        return False
    try:
        texts, notes = compose.draft(file, locustfile, host, output)
    except NewFilesError as error:
        if locustfile is None:
            raise
        typer.echo(f"the compose file is not used: {error}", err=True)
        return False
    _write_draft(texts, output, f"starts a copy of {file}, kills a service under load, and checks the result", notes)
    return True
