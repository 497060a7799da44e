"""The instances of a command, and the values of their own placeholders such as `{port}`."""

import re
import shlex
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from swarmproof.targets.base import LOOPBACK
from swarmproof.targets.disks import is_dead
from swarmproof.targets.references import expand, keys_in
from swarmproof.targets.runtime.errors import TargetNotStarted

_SHELL = re.compile(r"(\S*/)?\w*sh -\w*c")
_HOST_ARGUMENT = re.compile(r"(--?[\w.-]+=)?\{host\}|[^\s'\"]*\{host\}:\{port\}[^\s'\"]*")
_LOCAL_HOST = re.compile(r"(?<![\w.-])(?:127\.0\.0\.1|localhost)(?=:(\d+))")


class Instance(NamedTuple):
    """What stays the same when its process restarts."""

    number: int
    name: str
    port: int
    client_port: int  # that of its link, if it has one
    data: DataFolder
    files: Path | None
    host: str = LOOPBACK

    @property
    def client_host(self) -> str:
        return self.host if self.client_port == self.port else LOOPBACK

    def relocated(self, url: str, *, linked: bool) -> str:
        """`url`, with the address of its namespace where that spells out its port on loopback."""
        if self.host == LOOPBACK or (linked and self.client_port != self.port):
            return url
        return _LOCAL_HOST.sub(lambda found: self.host if found[1] == str(self.port) else found[0], url)

    def placeholders(self, *, extended: bool) -> dict[str, str]:
        """`{n}`, `{name}` and `{host}` are common in inline scripts, so only `extended` commands have them."""
        values = {"port": str(self.port), "data": self.data.text}
        if extended:
            values |= {"n": str(self.number), "name": self.name, "host": self.host}
        return values | ({"files": str(self.files)} if self.files else {})


class DataFolder(NamedTuple):
    path: Path | None  # what disk faults act on
    text: str  # the value of `{data}`
    is_new: bool


def instance_names(name: str, instances: int | None) -> list[str]:
    return [name] if instances is None else [f"{name}{number + 1}" for number in range(instances)]


def data_folder(name: str, data: str | None, texts: Sequence[str], nodes_dir: Path, cwd: Path | None) -> DataFolder:
    """Errors: TargetNotStarted if the `data` key names a folder that does not exist."""
    fresh = str((nodes_dir / name / "data").absolute())
    if "data" in keys_in(*(texts if data is None else [data])):
        return DataFolder(Path(expand(data or "{data}", {}, {"data": fresh})), fresh, is_new=True)
    if data is None:
        return DataFolder(None, fresh, is_new=False)
    folder = (cwd or Path()) / data
    if not is_dead(folder) and not folder.is_dir():
        raise TargetNotStarted(f"cannot start {name}: data = {data!r} is not a folder ({folder.absolute()}); create it")
    return DataFolder(folder, str(folder.absolute()), is_new=False)


def passes_host(texts: Sequence[str]) -> bool:
    """Whether `{host}` is an argument or an address in one of these, rather than a variable of an inline script."""
    words = list(texts)
    for program, option, script in zip(texts, texts[1:], texts[2:], strict=False):
        if _SHELL.fullmatch(f"{program} {option}"):  # its variables are written `${host}`
            with suppress(ValueError):
                words += shlex.split(script)
    return any(_HOST_ARGUMENT.fullmatch(word) for word in words)


def uses_own_port(name: str, texts: Sequence[str]) -> bool:
    """Whether these texts pass the command its port."""
    return not {"port", f"{name}.port", f"{name}.url"}.isdisjoint(keys_in(*texts))
