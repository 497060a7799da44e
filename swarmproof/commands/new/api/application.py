"""Where the description and the application are: a running host, or a copy that `--command` starts for a while."""

import contextlib
import os
import re
import tempfile
import time
import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final, NamedTuple
from urllib.parse import urlsplit, urlunsplit

lazy from pydantic import ValidationError

from swarmproof.commands.new.api.description import Description, is_prefix
from swarmproof.commands.new.api.documents.neighbours import beside_file, beside_url
from swarmproof.commands.new.api.documents.parsing import parse, text_of_download, text_of_file
from swarmproof.commands.new.api.script import target_text
from swarmproof.commands.new.api.session import Login, download, origin_of
from swarmproof.commands.new.protocol import NewFilesError
from swarmproof.commands.new.readiness import ready_key
from swarmproof.core.text_files import NotTextError
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.sockets.loopback import LOOPBACK, LOOPBACK_NAMES
lazy from swarmproof.supervisor.plan.variables import with_variables
lazy from swarmproof.systems.command.config import CommandTable
lazy from swarmproof.targets.base import Context
lazy from swarmproof.targets.runtime.ending import undisturbed
lazy from swarmproof.targets.runtime.guard import Guard

#: Applications that migrate a new database take longer than the usual 30 s.
_READY_WITHIN: Final = "120s"
_OWN_HOST: Final = f"http://{LOOPBACK}:{{port}}"
_NETLOC: Final = re.compile(r"([A-Za-z0-9_.-]+|\[[0-9A-Fa-f:.]+\])(:([0-9]{1,5}|\{port\}))?")


class Url(NamedTuple):
    """`rest` is the path and the query."""

    origin: str
    rest: str

    @classmethod
    def parse(cls, text: str, what: str) -> Url:
        try:
            parts = urlsplit(text)
        except ValueError:
            parts = urlsplit("")
        if "@" in parts.netloc:
            raise NewFilesError(f"{what} contains a login; give that with --header")
        found = _NETLOC.fullmatch(parts.netloc)
        port = found[3] if found else None
        if parts.scheme not in ("http", "https") or not found or (port and port.isdecimal() and int(port) > 65535):
            raise NewFilesError(f"{what} is not a URL such as http://127.0.0.1:8000")
        return cls(origin_of(text), urlunsplit(("", "", parts.path, parts.query, "")))

    @property
    def path(self) -> str:
        return self.rest.partition("?")[0]


class Application:
    """Checks the arguments; nothing is sent or started yet. Errors: NewFilesError."""

    def __init__(self, source: str, host: str | None, command: str | None, folder: Path) -> None:
        self._file, self._url = None, None
        if "://" in source:
            self._url = Url.parse(source, "the description's address")
        elif command and source.startswith("/") and not os.path.lexists(source):
            self._url = Url("", source)
        else:
            self._file = Path(source)
        given = Url.parse(host, "--host") if host is not None else None
        #: The path of --host.
        self.base_path = given.rest.rstrip("/") if given else ""
        if not is_prefix(self.base_path):
            raise NewFilesError("--host takes a scheme, a host and a plain path, such as http://127.0.0.1:8000/api")
        self._given = (given or self._url or Url("", "")).origin
        self.origin = self._given
        #: How long `running` took to start it.
        self.start_s = 0.0
        if command is None and not self.origin:
            raise NewFilesError(
                "give --host or --command to say where the application is; a description's `servers` are ignored"
            )
        if "{port}" not in (command or "") and "{port}" in self.origin + (self._url.origin if self._url else ""):
            raise NewFilesError("{port} in a URL needs a --command with {port}")
        #: The keys of the plan's [[target]], if it starts the application.
        self.target = None if command is None else self._target_for(command, folder)

    def _target_for(self, command: str, folder: Path) -> dict[str, Any]:
        target: dict[str, Any] = {"kind": "command", "name": "app", "command": command}
        scheme, _, netloc = (self._given or _OWN_HOST).partition("://")
        found = _NETLOC.fullmatch(netloc)
        assert found
        if found[1].strip("[]") not in LOOPBACK_NAMES:
            raise NewFilesError(f"--command starts the application on this machine, but {found[1]} is another one")
        if "{port}" not in command:
            if not (found[3] or "").isdecimal():
                raise NewFilesError("put {port} in --command, or the application's port in the URL")
            target["port"] = int(found[3])
        if folder.resolve() != Path.cwd():
            target["cwd"] = os.path.relpath(Path.cwd(), folder.resolve())
        ready = ready_key(target.get("port"), speaks_http=scheme == "http")
        return target | {"host": _OWN_HOST.replace("http", scheme), "ready": ready, "ready_within": _READY_WITHIN}

    @property
    def description_folder(self) -> str:
        """The path of the description's URL without its last part, which is often the API's prefix."""
        folder = self._url.path.rstrip("/").rpartition("/")[0] if self._url else ""
        return folder if is_prefix(folder) else ""

    def read_file(self) -> Description | None:
        """Return the description if it is a file."""
        if self._file is None:
            return None
        try:
            return Description(parse(text_of_file(self._file), str(self._file)), beside_file(self._file))
        except NotTextError as error:
            raise NewFilesError(str(error)) from None
        except OSError as error:
            reason = f"cannot read {self._file}: {error.strerror}"
            raise NewFilesError(f"{reason}; give a file, or a URL that starts with http:// or https://") from None

    def download(self, login: Login) -> Description:
        """Return the description at the URL. The login is sent only to the application's own host."""
        assert self._url is not None
        is_own = self._url.origin in ("", self._given)
        origin = self.origin if is_own else self._url.origin
        name = origin + self._url.path  # a query may hold a token
        headers = login.headers if is_own else {}
        document = parse(text_of_download(download(origin + self._url.rest, name, headers), name), name)
        return Description(document, beside_url(name, lambda url: text_of_download(download(url, url, headers), "it")))

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        """Start it as the plan will, with a temporary `{data}`. Errors: NewFilesError, PlanError, TargetError."""
        if self.target is None:
            yield
            return

        text = target_text(self.target)
        try:
            keys = with_variables(tomllib.loads(text), text, "--command")["target"][0]
            table = CommandTable.model_validate(keys | {"cwd": str(Path.cwd())})
        except ValidationError as error:
            raise NewFilesError(f"--command: {error.errors()[0]['msg'].removeprefix('Value error, ')}") from None
        held = contextlib.ExitStack()
        try:
            guard = held.enter_context(Guard())
            scratch = Path(tempfile.mkdtemp(prefix="swarmproof-new-"))
            guard.protect(scratch)
            target = table.build(Context(guard, scratch))
            held.callback(target.stop)
            began_s = time.monotonic()
            try:
                target.start()
            except TargetError as error:  # its log is about to be removed
                raise NewFilesError(re.sub(rf" \({re.escape(str(scratch))}[^)]*\)", "", str(error))) from None
            self.origin, self.start_s = target.address, time.monotonic() - began_s
            yield
        finally:
            with undisturbed():
                held.close()
