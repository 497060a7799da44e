"""The outputs that are searched for secrets."""

from pathlib import Path

from typer.testing import CliRunner

from swarmproof.commands.cli import app
from swarmproof.core.redaction.known import forget


def files_in(folder: Path) -> dict[str, str]:
    return {str(path): path.read_bytes().decode("latin-1") for path in folder.rglob("*") if path.is_file()}


def output_of(*arguments: object) -> dict[str, str]:
    forget()  # as in a new process
    done = CliRunner().invoke(app, [str(one) for one in arguments])
    assert isinstance(done.exception, SystemExit | None), done.exception
    assert "Usage:" not in done.output, done.output
    return {" ".join(map(str, arguments)): done.output}


def showing(outputs, text):
    return {name.rpartition("/")[2] for name, output in outputs.items() if text in output}
