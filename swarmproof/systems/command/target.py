"""A command of the user's as a target: any program, in any language, ready by a probe or a line in its log.

In the command, `env`, `ready` and `host`, `{port}` stands for the port that the target was given.
"""

import os
import re
import shlex
from collections.abc import Collection, Mapping, Sequence
from http import HTTPStatus
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from typing import NamedTuple
from urllib.parse import urlsplit

from swarmproof.network.linked_hosts import through_links
from swarmproof.network.links import CLIENTS, LinkPlan, link_name
from swarmproof.runtime.errors import TargetError, TargetNotStarted
from swarmproof.runtime.node import NodeSpec
from swarmproof.runtime.ports import free_ports, is_free
from swarmproof.targets.base import LOOPBACK, READY_WITHIN_S, Member, Surroundings, Target, accepts
from swarmproof.targets.clocks import give_clocks, refuse_without_clocks
from swarmproof.targets.disks import check_disk, is_dead, put_on_disks, settle_disks
from swarmproof.targets.tables import with_home

READY_FORMS = '"tcp", "tcp:PORT", "tcp:HOST:PORT", "http://HOST:PORT/PATH", or "log:REGULAR EXPRESSION"'
#: A server that accepts and then says nothing is asked again.
HTTP_ANSWER_WITHIN_S = 2.0


class TcpReady(NamedTuple):
    """Ready when something accepts there."""

    host: str
    port: int


class HttpReady(NamedTuple):
    """Ready when a GET of `path` there is answered with a status below 400."""

    host: str
    port: int
    path: str

    def answers(self) -> bool:
        connection = HTTPConnection(self.host, self.port, timeout=HTTP_ANSWER_WITHIN_S)
        try:
            connection.request("GET", self.path)
            return connection.getresponse().status < HTTPStatus.BAD_REQUEST
        except (OSError, HTTPException):
            return False
        finally:
            connection.close()


class LogReady(NamedTuple):
    """Ready when a line of its log matches."""

    pattern: "re.Pattern[str]"


Ready = TcpReady | HttpReady | LogReady


def parse_ready(text: str, port: int) -> Ready:
    """`tcp`, `tcp:9000`, `tcp:localhost:9000`, `http://localhost:80/health`, `log:listening`. Errors: TargetError."""
    kind, _, rest = text.partition(":")
    if kind == "http" and rest.startswith("//"):
        return _parse_http(text)
    if kind == "tcp":
        rest = rest.removeprefix("//")
    if kind == "log" and rest:
        try:
            return LogReady(re.compile(rest, re.MULTILINE))
        except re.error as error:
            raise TargetError(f"ready = {text!r} is not a regular expression: {error}") from error
    if kind == "tcp":
        host, _, number = rest.rpartition(":")
        if not rest:
            return TcpReady(LOOPBACK, port)
        if number.isdecimal() and 0 < int(number) < 65536:
            return TcpReady(host or LOOPBACK, int(number))
    raise TargetError(f"ready = {text!r} is not understood; it can be {READY_FORMS}")


def _parse_http(text: str) -> HttpReady:
    try:
        url = urlsplit(text)
        host, port = url.hostname, url.port
    except ValueError as error:
        raise TargetError(f"ready = {text!r} is not a URL: {error}") from error
    if not host or not text.isascii() or not text.isprintable() or " " in text:
        raise TargetError(f"ready = {text!r} is not a URL such as http://127.0.0.1:8000/health")
    return HttpReady(host, port or 80, (url.path or "/") + (f"?{url.query}" if url.query else ""))


class CommandMember(Member):
    """The process of the command."""

    def __init__(
        self,
        name: str,
        command: Sequence[str],
        ready: Ready,
        around: Surroundings,
        *,
        env: Mapping[str, str] | None,
        cwd: Path | None,
        ready_within_s: float,
        data: Path | None,
        port: int | None = None,
    ) -> None:
        self.name = name
        #: Where it listens, if that is known.
        self.endpoint = (LOOPBACK, port) if port is not None else None
        if not isinstance(ready, LogReady):
            self.endpoint = (ready.host, ready.port)
        self._data = data
        self._ready = ready
        self._ready_within_s = ready_within_s
        self.process = around.node(
            NodeSpec(name, command, around.nodes_dir / name, env=env, cwd=cwd, on_death=around.on_death)
        )

    @property
    def data(self) -> Path | None:
        return self._data

    def start(self, timeout_s: float | None = None) -> None:
        within_s = self._ready_within_s if timeout_s is None else timeout_s
        check_disk(self)
        self.process.start()
        if isinstance(self._ready, LogReady):
            self.process.wait_for_line(self._ready.pattern, within_s)
        elif isinstance(self._ready, HttpReady):
            asked = f"http://{self._ready.host}:{self._ready.port}{self._ready.path}"
            self.process.wait_until(self.answers, within_s, f"answer GET {asked} with a status below 400")
        else:
            self.process.wait_until(self.answers, within_s, f"accept connections on port {self._ready.port}")

    def answers(self) -> bool:
        if isinstance(self._ready, HttpReady):
            return self._ready.answers()
        if isinstance(self._ready, TcpReady):
            return accepts(self._ready.host, self._ready.port)
        return self.process.pid is not None


class CommandTarget(Target):
    """Any command. `host` is the address that the users get; by default the port, as http:// if it is asked so."""

    kind = "command"

    def __init__(
        self,
        command: str | Sequence[str],
        around: Surroundings,
        *,
        name: str,
        ready: str = "tcp",
        port: int | None = None,
        host: str | None = None,
        env: Mapping[str, str] | None = None,
        cwd: Path | None = None,
        ready_within_s: float = READY_WITHIN_S,
        links: Collection[str] = (),
        data: str | None = None,
    ) -> None:
        """With `links`, clients are given a link in front of the port, also where `host` spells it out.

        `data`: the folder that it writes to, seen from where it starts.
        """
        self.name = name
        self._around = around
        self._link_control = around.link_control if CLIENTS in links else None
        self._asked_port = port
        self._port = port if port is not None else _port_told(command, ready, env) or free_ports(1)[0]
        try:
            words = shlex.split(command) if isinstance(command, str) else list(command)
        except ValueError as error:
            raise TargetError(f"command = {command!r} is not a command line: {error}") from error
        if not words:
            raise TargetError(f"the command of target {name} is empty; give the program and its arguments")
        words = [self._with_port(with_home(word)) for word in words]
        if around.clock:
            refuse_without_clocks(name, self.kind, str((cwd or Path()) / words[0]) if os.sep in words[0] else words[0])
        self._client_port = free_ports(1)[0] if self._link_control is not None else self._port
        self._ready = parse_ready(self._with_port(ready), self._port)
        scheme = "http" if isinstance(self._ready, HttpReady) else "tcp"
        self.address = (host or f"{scheme}://127.0.0.1:{{port}}").replace("{port}", str(self._client_port))
        # Otherwise the port is only our own pick, which the program never learns.
        has_port = port is not None or not isinstance(self._ready, LogReady) or _is_given_port(command, ready, env)
        self.address = through_links(self.address, self.links) if has_port or host else ""
        self._member = CommandMember(
            name,
            words,
            self._ready,
            around,
            env=env and {variable: self._with_port(value) for variable, value in env.items()},
            cwd=cwd,
            ready_within_s=ready_within_s,
            data=_folder(name, data, cwd),
            port=self._port if has_port else None,
        )

    @property
    def members(self) -> Sequence[CommandMember]:
        return [self._member]

    @property
    def links(self) -> Mapping[int, int]:
        return {self._port: self._client_port} if self._link_control is not None else {}

    def start(self) -> None:
        ready = self._ready
        if isinstance(ready, TcpReady | HttpReady) and not is_free(ready.port, ready.host):
            raise TargetNotStarted(
                f"cannot start {self.name}: port {ready.port} is in use; "
                "stop the program that uses it or choose another port"
            )
        try:
            if self._link_control is not None:
                self._link_control.open(
                    LOOPBACK, [LinkPlan(link_name(CLIENTS, self.name), self._client_port, self._port)]
                )
            put_on_disks([self._member], self._around.disk, self._around.guard)
            give_clocks([self._member], self._around.clock, self._around.guard)
            self._member.start()
            settle_disks([self._member])
        except BaseException:
            self.stop()
            raise

    def _with_port(self, text: str) -> str:
        return text.replace("{port}", str(self._port))


def _folder(name: str, data: str | None, cwd: Path | None) -> Path | None:
    """Errors: TargetNotStarted when it is not there."""
    if data is None:
        return None
    folder = (cwd or Path()) / data
    if not is_dead(folder) and not folder.is_dir():
        raise TargetNotStarted(f"cannot start {name}: its data = {data!r} is no folder ({folder.absolute()}); make it")
    return folder


def _is_given_port(command: str | Sequence[str], ready: str, env: Mapping[str, str] | None) -> bool:
    words = [command] if isinstance(command, str) else [*command]
    return any("{port}" in word for word in (*words, ready, *(env or {}).values()))


def _port_told(command: str | Sequence[str], ready: str, env: Mapping[str, str] | None) -> int | None:
    """The port in `ready`, of a command that is not given one: it listens where it likes, and `ready` says where."""
    if _is_given_port(command, ready, env):
        return None
    found = parse_ready(ready, 0)
    return found.port or None if isinstance(found, TcpReady | HttpReady) else None
