"""Options that several commands have, and how commands print plain lines."""

from pathlib import Path
from typing import Annotated

import typer

RUNS = Path("runs")

Quiet = Annotated[bool, typer.Option("--quiet", "-q", help="Print only results and errors.")]
Out = Annotated[Path, typer.Option("--out", metavar="DIR", help="Where to create run directories.")]
Run = Annotated[
    Path | None, typer.Option("--run", metavar="RUN_DIR", help="The run to control; by default the newest.")
]
Markdown = Annotated[
    Path | None, typer.Option("--markdown", metavar="FILE", help="Also write a Markdown summary, for CI.")
]


def say(text: str) -> None:
    print(text, flush=True)


def write(text: str) -> None:
    """A piece of a line, shown at once."""
    print(text, end="", flush=True)
