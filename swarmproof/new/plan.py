"""A first plan for a locustfile: its server started and killed once, twenty users, two thresholds."""

import ast
import re
from pathlib import Path
from typing import Final
from urllib.parse import urlsplit

from swarmproof.new.protocol import NewFilesError
from swarmproof.plan.for_locustfile import LOCUSTFILE_SUFFIX, toml_text

DEFAULT_PORT: Final = 8000
USUAL_LOCUSTFILE: Final = "locustfile.py"
#: In a command, the surest first: `--port 8000`, `-p8000`, `:8000`, or a word of its own that is no number of workers.
_PORTS: Final = (r"port[ =](\d{2,5})\b", r"-p ?(\d{2,5})\b", r":(\d{2,5})(?=\s|$)", r"(?<=\s)(\d{4,5})(?=\s|$)")
#: Those that are sure enough to overrule --host: not `--db-port 5432`, `redis://cache:6379` or `--timeout 5000`.
_OWN_PORTS: Final = (
    r"(?i)(?:^|\s)(?:-{0,2}|-D)(?:(?:http|listen|server)[-_.])?port[ =](\d{2,5})\b",
    r"\s-p ?(\d{4,5})\b",
    r"\s(?:-b|-S|--?bind|--?listen|--?addr|runserver)[ =]\S*:(\d{2,5})(?=\s|$)",
    r"(?:^|\s)[^-\s]\S*\s+(\d{4,5})(?=\s|$)",
)
THIS_MACHINE: Final = ("localhost", "127.0.0.1", "::1")

_TARGET: Final = """\
[[target]]
kind = "command"
name = "server"
command = {command}
{given_port}ready = "tcp:{port}"  # wait for this port, or for a URL: "http://127.0.0.1:{port}/health"
"""
_FAULT: Final = """\
[[fault]]
kind = "kill"
target = "server"
at = "10s"
restart_after = "2s"
"""
_PLAN: Final = """\
title = {title}

# The server under test. It starts in this file's directory.
{target}
[load]
locustfile = {locustfile}
host = {host}
users = 20
run_time = "30s"

{fault}
[thresholds]
{limits}
"""
LIMITS: Final = {
    True: '"p99 before faults" = "< 500ms"\n"fail_ratio after faults" = "< 1%"',
    False: 'p99 = "< 500ms"\nfail_ratio = "< 1%"',
}


def write_plan(locustfile: Path, command: str | None, host: str | None, output: Path) -> None:
    """Errors: NewFilesError, and then nothing was written."""
    write_new(output, plan_text(locustfile, command, host, output.parent))


def write_new(output: Path, text: str) -> None:
    """Errors: NewFilesError, also if it exists."""
    try:
        with output.open("x", encoding="utf-8") as file:
            file.write(text)
    except FileExistsError:
        raise NewFilesError(f"{output} already exists and was not changed; give another name with --output") from None
    except OSError as error:
        raise NewFilesError(f"cannot write {output}: {error.strerror}") from error


def plan_text(locustfile: Path, command: str | None, host: str | None, folder: Path) -> str:
    """Without a command, its server and the kill are comments. Errors: NewFilesError."""
    if locustfile.suffix != LOCUSTFILE_SUFFIX:
        raise NewFilesError(f"{locustfile} is not a locustfile: its name must end with {LOCUSTFILE_SUFFIX}")
    told = host or host_in(locustfile) or f"http://127.0.0.1:{_port_in(command or '') or DEFAULT_PORT}"
    told = told.replace("{port}", str(DEFAULT_PORT))
    try:
        if command and not host:
            told = _at_home(told, _port_in(command))
        port = urlsplit(told).port or (443 if told.startswith("https:") else 80)
    except ValueError as error:
        raise NewFilesError(f"{told} is not an address such as http://127.0.0.1:8000") from error
    if command and host and not re.search(rf"(?<!\d){port}(?!\d)", command):
        port = _port_in(command, _OWN_PORTS) or port  # the host is a proxy in front of the command
    given_port = f"port = {port}  # the value of {{port}} in the command\n" if "{port}" in (command or "") else ""
    target = _TARGET.format(command=toml_text(command or "python3 server.py"), port=port, given_port=given_port)
    return _PLAN.format(
        title=toml_text(f"{locustfile.name}, its server killed once" if command else locustfile.name),
        target=target if command else _commented(target),
        locustfile=toml_text(seen_from(folder, locustfile)),
        host=toml_text(told),
        fault=_FAULT if command else _commented(_FAULT),
        limits=LIMITS[bool(command)],
    )


def _commented(text: str) -> str:
    return "".join(f"# {line}\n" for line in text.splitlines())


def seen_from(folder: Path, locustfile: Path) -> str:
    """A path that is valid relative to the plan's folder."""
    path, folder = locustfile.resolve(), folder.resolve()
    return str(path.relative_to(folder) if path.is_relative_to(folder) else path)


def host_in(locustfile: Path) -> str | None:
    """The `host = "..."` of the first class that has one; the file is read, not run."""
    try:
        tree = ast.parse(locustfile.read_bytes(), str(locustfile))
    except OSError as error:
        raise NewFilesError(f"cannot read {locustfile}: {error.strerror}; give the path of a locustfile") from error
    except (SyntaxError, ValueError) as error:
        raise NewFilesError(f"{locustfile} is not a locustfile: {error}") from error
    for one in ast.walk(tree):
        for line in one.body if isinstance(one, ast.ClassDef) else ():
            match line:
                case ast.Assign(targets=[ast.Name(id="host")], value=ast.Constant(value=str(host))):
                    return host
    return None


def _at_home(host: str, port: int | None) -> str:
    """The locustfile's host, but on this machine, where the command starts the server. Raises ValueError."""
    split = urlsplit(host)
    if split.hostname in THIS_MACHINE and port in (None, split.port):
        return host
    return f"http://127.0.0.1:{port or DEFAULT_PORT}{split.path.rstrip('/')}"


def _port_in(command: str, patterns: tuple[str, ...] = _PORTS) -> int | None:
    if "{port}" in command:  # any number in it is something else, such as the port of its database
        return None
    for pattern in patterns:
        for number in re.findall(pattern, command):
            if 0 < int(number) < 65536:
                return int(number)
    return None
