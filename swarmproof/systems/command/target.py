"""A command of the user's as a target: any program, in any language, ready by a probe or a line in its log."""

import os
import re
import shlex
from collections.abc import Collection, Mapping, Sequence
from contextlib import closing, suppress
from http import HTTPStatus
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from typing import NamedTuple
from urllib.parse import urlsplit

from swarmproof.network.linked_hosts import through_links
from swarmproof.network.links import CLIENTS, LinkPlan, link_name
from swarmproof.runtime.errors import TargetError, TargetNotStarted
from swarmproof.runtime.ports import free_ports, require_free
from swarmproof.targets.base import LOOPBACK, READY_WITHIN_S, Context, Member, Target, accepts
from swarmproof.targets.clocks import give_clocks, refuse_without_clocks
from swarmproof.targets.disks import check_disk, is_dead, put_on_disks, settle_disks
from swarmproof.targets.references import expand, keys_in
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
        with suppress(OSError, HTTPException), closing(connection):
            connection.request("GET", self.path)
            return connection.getresponse().status < HTTPStatus.BAD_REQUEST
        return False


class LogReady(NamedTuple):
    """Ready when a line of its log matches."""

    pattern: "re.Pattern[str]"


Ready = TcpReady | HttpReady | LogReady


def parse_ready(text: str, port: int) -> Ready:
    """`tcp`, `tcp:9000`, `tcp:localhost:9000`, `http://localhost:80/health`, `log:listening`. Errors: TargetError."""
    kind, _, rest = text.partition(":")
    if kind == "http" and rest.startswith("//"):
        return _parse_http(text)
    if kind == "log" and rest:
        try:
            return LogReady(re.compile(rest, re.MULTILINE))
        except re.error as error:
            raise TargetError(f"ready = {text!r} is not a regular expression: {error}") from error
    if kind == "tcp":
        rest = rest.removeprefix("//")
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
        around: Context,
        *,
        env: Mapping[str, str] | None,
        cwd: Path | None,
        ready_within_s: float,
        data: Path | None,
        port: int | None = None,
        probes_itself: bool = True,
    ) -> None:
        self.name = name
        #: Where it listens, if that is known.
        self.endpoint = (LOOPBACK, port) if port is not None else None
        if probes_itself and not isinstance(ready, LogReady):
            self.endpoint = (ready.host, ready.port)
        self._data = data
        self._ready = ready
        self._ready_within_s = ready_within_s
        self.process = around.member_node(name, command, env=env, cwd=cwd)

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
        around: Context,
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
        try:
            words = shlex.split(command) if isinstance(command, str) else list(command)
        except ValueError as error:
            raise TargetError(f"command = {command!r} is not a command line: {error}") from error
        if not words:
            raise TargetError(f"the command of target {name} is empty; give the program and its arguments")
        self._words, self._env = [with_home(word) for word in words], env or {}
        self._ready_text, self._ready_within_s, self._host, self._cwd = ready, ready_within_s, host, cwd
        texts = [*words, ready, *self._env.values()]
        if port is None and not uses_own_port(name, texts) and is_own_probe(name, ready):
            # The program chooses its port, and `ready` says which.
            port = getattr(parse_ready(expand(ready, {}, {f"{name}.host": LOOPBACK}), 0), "port", None)
        self._has_port = port is not None or uses_own_port(name, texts)
        self._port = port or free_ports(1)[0]
        self._client_port = free_ports(1)[0] if self._link_control is not None else self._port
        fresh = (around.nodes_dir / name / "data").absolute()
        self._makes_data = "data" in keys_in(*(texts if data is None else [data]))
        if self._makes_data:
            self._data: Path | None = Path(expand(data or "{data}", {}, {"data": str(fresh)}))
        else:
            self._data = _folder(name, data, cwd)
        self._data_text = str(fresh if self._makes_data or self._data is None else self._data.absolute())
        self.resolve({})
        if around.clock:
            program = self._member.process.command[0]
            refuse_without_clocks(name, self.kind, str((cwd or Path()) / program) if os.sep in program else program)

    def resolve(self, targets: Mapping[str, Target]) -> None:
        # A command's references to itself bypass the proxy: they say where to listen.
        own = {"port": str(self._port), "data": self._data_text}
        own |= {f"{self.name}.port": own["port"], f"{self.name}.host": LOOPBACK}
        is_http = self._ready_text.startswith(("http:", f"{{{self.name}.url}}"))
        host = self._host or f"{'http' if is_http else 'tcp'}://{LOOPBACK}:{{port}}"
        own[f"{self.name}.url"] = expand(host, targets, own)
        address = through_links(expand(host, targets, {**own, "port": str(self._client_port)}), self.links)
        self.address = address if self._has_port or self._host else ""

        is_log = self._ready_text.startswith("log:")
        self._probes_itself = is_own_probe(self.name, self._ready_text)
        ready = expand(self._ready_text, targets, own, re.escape if is_log else str)
        # A probe of another target can be parsed only once that target is known.
        self._ready = parse_ready(ready if targets or is_log or self._probes_itself else "tcp", self._port)
        self._member = CommandMember(
            self.name,
            [expand(word, targets, own) for word in self._words],
            self._ready,
            self._around,
            env={variable: expand(value, targets, own) for variable, value in self._env.items()} or None,
            cwd=self._cwd,
            ready_within_s=self._ready_within_s,
            data=self._data,
            port=self._port if self._has_port else None,
            probes_itself=self._probes_itself,
        )
        self._members = [self._member]

    def references(self) -> Mapping[str, str]:
        if self._has_port:  # `host` need not be a URL
            return {"url": self.address, "host": LOOPBACK, "port": str(self._client_port)}
        return {"url": self.address}

    @property
    def links(self) -> Mapping[int, int]:
        return {self._port: self._client_port} if self._link_control is not None else {}

    def start(self) -> None:
        ready = self._ready
        if self._probes_itself and not isinstance(ready, LogReady):
            require_free(self.name, ready.port, ready.host)
        if self._makes_data and self._data is not None:
            self._data.mkdir(parents=True, exist_ok=True)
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


def _folder(name: str, data: str | None, cwd: Path | None) -> Path | None:
    """Errors: TargetNotStarted when it is not there."""
    if data is None:
        return None
    folder = (cwd or Path()) / data
    if not is_dead(folder) and not folder.is_dir():
        raise TargetNotStarted(f"cannot start {name}: data = {data!r} is not a folder ({folder.absolute()}); create it")
    return folder


def uses_own_port(name: str, texts: Sequence[str]) -> bool:
    """Whether these texts pass the command its port."""
    return not {"port", f"{name}.port", f"{name}.url"}.isdisjoint(keys_in(*texts))


def is_own_probe(name: str, ready: str) -> bool:
    """Whether `ready` connects to the command itself, as opposed to reading its log or probing another target."""
    return not ready.startswith("log:") and all(key.rpartition(".")[0] in ("", name) for key in keys_in(ready))
