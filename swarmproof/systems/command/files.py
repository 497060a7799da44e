"""A command's `files`: read with the plan, and rendered outside the run directory because they may hold secrets."""

import os
import re
import secrets
import stat
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final, NamedTuple

from swarmproof.core.redaction import remember
from swarmproof.targets.references import Referable, expand, keys_in, line_of_key
from swarmproof.targets.runtime.errors import TargetNotStarted
from swarmproof.targets.runtime.guard import Guard

MAX_FILE_BYTES: Final = 1024 * 1024
_VARIABLE: Final = re.compile(r"\{(env\.([A-Za-z_]\w*))\}", re.ASCII)


class Template(NamedTuple):
    source: str  # the path as the plan has it
    text: str
    is_executable: bool
    variables: Mapping[str, str]  # the values of its `{env.NAME}`

    @property
    def name(self) -> str:
        return Path(self.source).name


def read_templates(sources: Sequence[str], folder: Path) -> list[Template]:
    """Errors: ValueError."""
    templates: dict[str, Template] = {}
    for source in sources:
        try:
            template = _read(source, folder / source)
        except OSError as error:
            raise ValueError(f"files: cannot read {folder / source}: {error.strerror or error}") from error
        if other := templates.get(template.name):
            raise ValueError(f"files: {other.source} and {source} would both be {{files}}/{template.name}")
        templates[template.name] = template
    return list(templates.values())


def check_use(templates: Sequence[Template], texts: Sequence[str]) -> None:
    """Errors: ValueError if the command would not find the rendered copies."""
    for one in templates:
        has_wrong_path = one.source != one.name and any(f"{{files}}/{one.source}" in text for text in texts)
        if has_wrong_path or "files" not in keys_in(*texts):
            raise ValueError(f"files: the rendered copy of {one.source} is {{files}}/{one.name}; use that path")


def private_folder() -> Path:
    """A name for `render`. Nothing is created yet."""
    return Path(tempfile.gettempdir()) / f"swarmproof-files-{secrets.token_hex(8)}"


def render(
    templates: Sequence[Template], folder: Path, targets: Mapping[str, Referable], own: Mapping[str, str], guard: Guard
) -> None:
    """Create `folder`, which the guard removes if we are killed. Errors: TargetError."""
    guard.protect(folder)
    try:
        folder.mkdir(mode=0o700)
        for template in templates:
            text, path = expand(template.text, targets, {**own, **template.variables}), folder / template.name
            path.touch(0o700 if template.is_executable else 0o600)
            path.write_bytes(text.encode("utf-8", "surrogateescape"))
    except OSError as error:
        raise TargetNotStarted(f"cannot write rendered files to {folder}: {error.strerror or error}") from error


def _read(source: str, path: Path) -> Template:
    mode = path.stat().st_mode
    if not stat.S_ISREG(mode):
        raise ValueError(f"files: {path} is not a regular file")
    with path.open("rb") as file:
        data = file.read(MAX_FILE_BYTES + 1)
    if len(data) > MAX_FILE_BYTES:
        raise ValueError(f"files: {path} is larger than 1 MiB; list only files with placeholders")
    if b"\0" in data:
        raise ValueError(f"files: {path} is binary or UTF-16; placeholders need text such as UTF-8")
    text = data.decode("utf-8", "surrogateescape")  # line ends and 8-bit encodings are preserved
    variables = _variables(source, text)
    remember(text)
    remember(_VARIABLE.sub(lambda found: variables[found[1]], text))  # a secret may be only partly from a variable
    return Template(source, text, bool(mode & stat.S_IXUSR), variables)


def _variables(source: str, text: str) -> dict[str, str]:
    used, values = set(keys_in(text)), {}
    for key, name in dict(_VARIABLE.findall(text)).items():
        if key in used and name not in os.environ:
            raise ValueError(f"{source}, line {line_of_key(text, key)}: the environment variable {name} is not set")
        values[key] = os.environ[name] if key in used else ""  # only known keys can be escaped
        remember({"env": {name: values[key]}})
    return values
