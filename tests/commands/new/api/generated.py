"""Calls `swarmproof new api`, and runs what it has generated."""

import ast
import re
import sys
from pathlib import Path

from swarmproof.commands.new.api.command import Options, write_api
from tests.commands.new.api.application import PREFIX, resource
from tests.support.real_runs import real_run

SECRET = "k9Qw7ZpX2mVb4TnR"
LOGIN = f"Authorization: Bearer {SECRET}"
FOLDERS = resource("/folders/", "/folders/{id}/")
INSTALLED_ONLY = {"PYTHONPATH": ""}
NEW_API = (sys.executable, "-m", "swarmproof", "new", "api")


def new_api(source, folder, **given):
    source = f"{source.url}/openapi.json" if hasattr(source, "url") else str(source)
    write_api(Options(source, folder, **{"is_allowed": True} | given))


def declared(folder: Path) -> dict[str, dict[str, str]]:
    """The arguments of each resource of the locustfile, as source."""
    return {
        line.targets[0].id: {"item": line.value.args[0].value}
        | {k.arg: ast.unparse(k.value) for k in line.value.keywords}
        for line in ast.parse((folder / "locustfile.py").read_text()).body
        if isinstance(line, ast.Assign) and ast.unparse(line.value).startswith("api.resource(")
    }


def undeleted(output: str) -> list[str]:
    """The paths in the first such warning."""
    return re.findall(rf"{PREFIX}(\S+)", output.partition("could not be deleted")[2].partition("\n")[0])


def skip_warm_up(folder: Path) -> None:
    plan = folder / "plan.toml"
    plan.write_text(re.sub(r"(warm_up|spawn_rate) = .*\n", "", plan.read_text()))


def has_served(app, requests: int = 300):
    """Return a condition that holds after so many further requests."""
    wanted = len(app.requests) + requests
    return lambda: len(app.requests) >= wanted


def run_briefly(folder: Path, *arguments: str, races=False, until=None):
    script = folder / "locustfile.py"
    text = script.read_text().replace("races=True", f"races={races}")
    script.write_text(re.sub(r"between\(.*\)", "between(0.02, 0.05)", text))
    skip_warm_up(folder)
    return real_run(folder, "plan.toml", *arguments, users=4, rate=None, until=until, env=INSTALLED_ONLY)
