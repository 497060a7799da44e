"""Options that several commands have, and how commands print plain lines."""

from pathlib import Path
from typing import Annotated, Any

import typer

from swarmproof.load.options.table import OPTIONS


def load_option(name: str, minimum: int | None = None) -> Any:
    """Return typer's declaration of a row of the load's options."""
    option = OPTIONS[name]
    assert option.run, f"{option.flag} is only passed on to Locust"
    return typer.Option(option.flag, ge=minimum, metavar=option.run.metavar, description=option.run.help)


def _workers(text: str | None) -> int | str | None:
    if text is None or text == "auto":
        return text
    if not (text.isascii() and text.isdecimal()):
        raise typer.BadParameter(f"{text!r} must be a number of 0 or more, or auto")
    return int(text)


Quiet = Annotated[bool, typer.Option("--quiet", "-q", help="Print only results and errors.")]
Details = Annotated[
    bool, typer.Option("--details", help="Print every check, failure and fault; or set SWARMPROOF_DETAILS=1.")
]
Out = Annotated[Path, typer.Option("--out", metavar="DIR", help="Where to create run directories.")]
Run = Annotated[
    Path | None, typer.Option("--run", metavar="RUN_DIR", help="The run to control; by default the newest.")
]
Markdown = Annotated[
    Path | None,
    typer.Option("--markdown", metavar="FILE", help="Also write a Markdown summary for CI, without bodies."),
]
Host = Annotated[
    str | None,
    typer.Option(
        "--host", "-H", metavar="URL", help="Address to test; replaces the plan's host, or a built-in plan's server."
    ),
]
Workers = Annotated[
    str | None,
    typer.Option(
        metavar="N", callback=_workers, help="Locust worker processes; 0 = one process, auto = one for each free core."
    ),
]
Kubernetes = Annotated[
    list[str] | None,
    typer.Option(metavar="KEY=VALUE", help="Run the workers in Kubernetes: context=, namespace=, image=; repeatable."),
]
Seed = Annotated[int | None, typer.Option(min=0, help="Random seed.")]
Thresholds = Annotated[list[str] | None, load_option("threshold")]
Tolerate = Annotated[list[str] | None, load_option("tolerate")]
Prometheus = Annotated[
    str | None, typer.Option(metavar="URL", help="A server with Prometheus's query API, to ask after the load.")
]
PrometheusQuery = Annotated[
    list[str] | None, typer.Option(metavar="NAME=QUERY", help="A query, and its name for thresholds; repeatable.")
]
PrometheusHeader = Annotated[
    list[str] | None,
    typer.Option(metavar="HEADER", help="Such as 'Authorization: Bearer {env.TOKEN}'; repeatable."),
]
PrometheusCa = Annotated[
    str | None, typer.Option(metavar="FILE", help="The certificates to trust for Prometheus, as PEM.")
]
Claims = Annotated[
    str | None,
    typer.Option(metavar="CLAIM", help="Consistency model to check: sequential, 'no lost writes', serializable ..."),
]
Options = Annotated[
    list[str] | None,
    typer.Option("--option", "-o", metavar="NAME=VALUE", help="Scenario option, such as depth=16; repeatable."),
]
PrivateLogs = Annotated[
    bool,
    typer.Option("--private-logs", help="Keep service logs and examples of failures out of all output but nodes/."),
]
Budget = Annotated[str | None, typer.Option("--for", metavar="TIME", help="The time budget of all runs together.")]
MaxDisk = Annotated[str | None, typer.Option(metavar="SIZE", help="The disk space of all runs together.")]


def say(text: str) -> None:
    print(text, flush=True)


def write(text: str) -> None:
    """A piece of a line, shown at once."""
    print(text, end="", flush=True)
