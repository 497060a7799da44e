"""A first plan for a locustfile: its server started and killed once under twenty users."""

import ast
import re
from pathlib import Path
from typing import Final, NamedTuple

from swarmproof.commands.new.class_schemes import schemes_in
from swarmproof.commands.new.fault_time import fault_time
from swarmproof.commands.new.protocol import NewFilesError
from swarmproof.commands.new.readiness import ready_key
from swarmproof.commands.new.run_time import timing_lines
from swarmproof.core.network.local_hosts import is_loopback
from swarmproof.protocols.host_forms import HostForm, Node, with_scheme
from swarmproof.supervisor.plan.for_locustfile import LOCUSTFILE_SUFFIX, toml_text
from swarmproof.targets.runtime.sockets.loopback import LOOPBACK, port_of

DEFAULT_PORT: Final = 8000
_FREE_PORT: Final = "{server.port}"
_GRPC_PORT: Final = 50051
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
#: Locust's classes that bring a host and a port of their own.
_INHERITED: Final[dict[str, dict[str, object]]] = {"MqttUser": {"host": "localhost", "port": 1883}}

_TARGET: Final = """\
[[target]]
kind = "command"
name = "server"
command = {command}
{port_note}ready = "{ready}"  # wait for its port, or for a URL: "http://127.0.0.1:{probed}/health"
# The command, env, before and files can use {{port}}, and {{data}}: a new folder that is kept across restarts.
{given_port}port = {port}  # the value of {{port}}; a free one by default
# env = {{ PORT = "{{port}}", DATA_DIR = "{{data}}" }}
# Another command's HTTP address is "http://{{NAME.host}}:{{NAME.port}}"; its {{NAME.url}} is tcp:// by default.
# before = "./migrate {{data}}"  # runs once, before the first start
# files = ["app.ini"]  # copied with {{port}} and {{data}} filled in; give the command {{files}}/app.ini
"""
_GUESS: Final = (
    "port {port} is a guess; correct `ready` and the host in the plan, or pass the server {{port}} and set `port`"
)
_WEBSOCKET_GUESS: Final = "`host` assumes a WebSocket at /; add its path, or use tcp:// for a server without WebSocket"
_FAULT: Final = """\
[[fault]]
kind = "kill"
target = "server"
{at}
restart_after = "2s"
"""
_OVERLOAD: Final = """
# Fixed users send less while the server is slow, and a kill empties its queues. To test whether it recovers from an
# overload, run `swarmproof explore` on this plan with `--kind pause --kind spike`. Or run it at your usual rate:
#   --rate 20 -u 200 --fault "pause server @40s for 5s" --fault "spike load factor=3 @70s for 5s"
"""
_PLAN: Final = """\
title = {title}

# The server under test. It starts in this file's directory.
{target}
[load]
locustfile = {locustfile}
{host}
{timing}

{fault}{overload}
[thresholds]
{limits}
"""
_NO_HOST: Final = "# No host: each class gets the server's address and port, in the form that it needs."
LIMITS: Final = {
    True: '# "p99 before faults" = "< 500ms"  # choose your own limits\n# "fail_ratio after faults" = "< 1%"',
    False: '# p99 = "< 500ms"  # choose your own limits\n# fail_ratio = "< 1%"',
}


class _Server(NamedTuple):
    """`host` is that of the load; None leaves it to the classes. `port` is the command's; None is a free one."""

    host: str | None
    port: int | None
    is_guessed: bool
    assumes_websocket: bool = False

    @property
    def warning(self) -> str | None:
        warnings = [_GUESS.format(port=self.port)] * self.is_guessed + [_WEBSOCKET_GUESS] * self.assumes_websocket
        return "; ".join(warnings) or None


class _Draft(NamedTuple):
    text: str
    warning: str


def write_plan(locustfile: Path, command: str | None, host: str | None, output: Path) -> str:
    """Return what the user must check in the plan, or "". Errors: NewFilesError, and then nothing was written."""
    draft = _draft(locustfile, command, host, output.parent)
    write_new(output, draft.text)
    return draft.warning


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
    return _draft(locustfile, command, host, folder).text


def _draft(locustfile: Path, command: str | None, host: str | None, folder: Path) -> _Draft:
    if locustfile.suffix != LOCUSTFILE_SUFFIX:
        raise NewFilesError(f"{locustfile} is not a locustfile: its name must end with {LOCUSTFILE_SUFFIX}")
    server = _find_server(locustfile, command, host)
    # A port that the plan passes to the server stands only in `port`, so that the load follows a change of it.
    is_told = "{port}" in (command or "")
    fixed_port, host = None if is_told else server.port, server.host
    if is_told and host and server.port:
        host = re.sub(rf":{server.port}\b", f":{_FREE_PORT}", host)
    target = _TARGET.format(
        command=toml_text(command or "python3 server.py"),
        ready=_ready(server, locustfile, fixed_port),
        probed=fixed_port or "{port}",
        port=server.port or DEFAULT_PORT,
        given_port="" if server.port and is_told else "# ",
        port_note=f"# Check: {server.warning}.\n" if command and server.warning else "",
    )
    at = fault_time(locustfile)
    fault = _FAULT.format(at=at.line)
    text = _PLAN.format(
        title=toml_text(f"{locustfile.name}, its server killed once" if command else locustfile.name),
        target=target if command else _commented(target),
        locustfile=toml_text(seen_from(folder, locustfile)),
        host=f"host = {toml_text(host)}" if host else _NO_HOST,
        timing=timing_lines(locustfile, has_fault=bool(command)),
        fault=fault if command else _commented(fault),
        overload=_OVERLOAD if command else "",
        limits=LIMITS[bool(command)],
    )
    return _Draft(text, "; ".join(filter(None, (server.warning, at.warning))) if command else "")


def _ready(server: _Server, locustfile: Path, fixed_port: int | None) -> str:
    """The server may not speak HTTP if it is behind a proxy, or if the script has a client of its own."""
    form = HostForm.parse((server.host or "").replace(_FREE_PORT, str(DEFAULT_PORT)))
    is_direct = form and form.scheme == "http" and _port_of(form, None) == (server.port or DEFAULT_PORT)
    return ready_key(fixed_port, speaks_http=bool(is_direct) and "http" in schemes_in(locustfile))


def _find_server(locustfile: Path, command: str | None, given: str | None) -> _Server:
    """Errors: NewFilesError."""
    is_told = "{port}" in (command or "")  # the server listens wherever the plan says
    attributes = _attributes_in(locustfile) or ({} if is_told else _usual_attributes(locustfile))
    text = (given or str(attributes.get("host", ""))).replace("{port}", str(DEFAULT_PORT))
    form = HostForm.parse(text)
    if (given and form is None) or (
        form and any(node.port is not None and not 0 < node.port < 65536 for node in form.nodes)
    ):
        raise NewFilesError(f"{text} is not an address such as http://127.0.0.1:8000 or localhost:50051")
    own_port = _port_of(form, attributes.get("port")) if form else None
    scheme, *other_schemes = schemes_in(locustfile) or ["http"]
    if is_told and given and "{port}" in given:
        return _Server(given.replace("{port}", _FREE_PORT), None, False)
    if given or not command:
        port = own_port
        if command and not re.search(rf"(?<!\d){port}(?!\d)", command):
            port = _port_in(command, _OWN_PORTS) or port  # the host is a proxy in front of the command
        host = text if given or (form and form.scheme) else None if text else f"{scheme}://{LOOPBACK}:{DEFAULT_PORT}"
        return _Server(host if given or not other_schemes else None, port or DEFAULT_PORT, not (port or is_told))
    is_here = form is not None and is_loopback(form.nodes[0].name)
    if form and form.scheme and not is_here:
        own_port = None  # 443 of a staging server says nothing about the command
    port = _port_in(command) or own_port
    target = HostForm("http", "", (Node(LOOPBACK, port or DEFAULT_PORT),), "")
    if other_schemes:
        host = None  # the run gives each class its scheme
    elif form and form.scheme:
        host = text if port and port == own_port else str(form._replace(rest=form.rest.rstrip("/")).at(target))
    else:
        host = None if text else str(target._replace(scheme=scheme))  # only the run can set the `port` of a class
    assumes_websocket = bool(host) and not text and scheme == "ws"
    if is_told and not port:
        return _Server(host and host.replace(f":{DEFAULT_PORT}", f":{_FREE_PORT}", 1), None, False, assumes_websocket)
    return _Server(host, port or DEFAULT_PORT, not port, assumes_websocket)


def _port_of(form: HostForm, attribute: object) -> int | None:
    """The port in a host, its scheme's default, or the class's `port` if the host is only a name."""
    if form.is_name_only:
        return int(str(attribute)) if str(attribute).isdecimal() and 0 < int(str(attribute)) < 65536 else None
    return form.nodes[0].port or port_of(f"{form.scheme}://{LOOPBACK}")


def _commented(text: str) -> str:
    return "".join(f"# {line}\n" for line in text.splitlines())


def seen_from(folder: Path, locustfile: Path) -> str:
    """A path that is valid relative to the plan's folder."""
    path, folder = locustfile.resolve(), folder.resolve()
    return str(path.relative_to(folder) if path.is_relative_to(folder) else path)


def host_in(locustfile: Path) -> str | None:
    """The `host = "..."` of the first class that has one; the file is read, not run."""
    host = (_attributes_in(locustfile) or _usual_attributes(locustfile)).get("host")
    return None if host is None else str(host)


def url_for_classes(url: str, locustfile: Path) -> str:
    """A service's URL with the scheme of the user classes; without one if they differ, so that the run decides."""
    schemes = schemes_in(locustfile)
    if len(schemes) > 1 and url.startswith(("http://", "ws://", "tcp://", "grpc://")):
        return url.partition("://")[2]
    return with_scheme(url, schemes)


def _attributes_in(locustfile: Path) -> dict[str, object]:
    """The literal attributes of the first class that has a `host`. Errors: NewFilesError."""
    try:
        tree = ast.parse(locustfile.read_bytes(), str(locustfile))
    except OSError as error:
        raise NewFilesError(f"cannot read {locustfile}: {error.strerror}; give the path of a locustfile") from error
    except (SyntaxError, ValueError) as error:
        raise NewFilesError(f"{locustfile} is not a locustfile: {error}") from error
    for one in ast.walk(tree):
        if not isinstance(one, ast.ClassDef):
            continue
        found: dict[str, object] = {}
        for base in one.bases:
            found |= _INHERITED.get(ast.unparse(base).rpartition(".")[2], {})
        for line in one.body:
            match line:
                case (
                    ast.Assign(targets=[ast.Name(id=name)], value=value)
                    | ast.AnnAssign(target=ast.Name(id=name), value=value)
                ):
                    found[name] = value.value if isinstance(value, ast.Constant) else None
        if isinstance(found.get("host"), str):
            return found
    return {}


def _usual_attributes(locustfile: Path) -> dict[str, object]:
    return {"host": f"grpc://{LOOPBACK}:{_GRPC_PORT}"} if schemes_in(locustfile) == ["grpc"] else {}


def _port_in(command: str, patterns: tuple[str, ...] = _PORTS) -> int | None:
    if "{port}" in command:  # any number in it is something else, such as the port of its database
        return None
    for pattern in patterns:
        for number in re.findall(pattern, command):
            if 0 < int(number) < 65536:
                return int(number)
    return None
