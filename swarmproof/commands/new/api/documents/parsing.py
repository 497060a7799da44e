"""The text of a description as data, from JSON or YAML 1.2. YAML aliases are shared and never expanded."""

import gc
import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

import orjson

from swarmproof.commands.new.protocol import NewFilesError
from swarmproof.core.text_files import open_text
lazy from swarmproof.commands.new.api.documents.core_schema import load_yaml

#: Three times the largest public descriptions. Of a file, characters are counted.
MAX_DESCRIPTION_BYTES: Final = 64 << 20
_MAX_ERROR_CHARS: Final = 200


def text_of_file(path: Path) -> str:
    """Of a file that is too large, return only enough to tell so. Errors: OSError."""
    with open_text(path) as file:
        return file.read(MAX_DESCRIPTION_BYTES + 1)


def text_of_download(data: bytes, name: str) -> str:
    """Errors: NewFilesError."""
    try:
        return data.decode(json.detect_encoding(data))
    except UnicodeDecodeError:
        raise NewFilesError(f"{name} is not UTF-8 text: download it, and save it as UTF-8") from None


def parse(text: str, name: str) -> dict[str, Any]:
    """Return an OpenAPI 3 or Swagger 2 document. `name` is for messages. Errors: NewFilesError."""
    if (document := parse_part(text, name)) is None:
        raise NewFilesError(f"{name} is empty")
    if not isinstance(document, dict) or not _has_known_version(document):
        raise NewFilesError(f"{name} is not an OpenAPI 3 or Swagger 2 description: it names neither version")
    if not isinstance(document.get("paths"), dict) or not document["paths"]:
        raise NewFilesError(f"{name} describes no paths")
    return document


def parse_part(text: str, name: str) -> Any:
    """Return any JSON or YAML document. Errors: NewFilesError."""
    if len(text) > MAX_DESCRIPTION_BYTES:
        raise NewFilesError(f"{name} is larger than {MAX_DESCRIPTION_BYTES >> 20} MB, the limit for a description")
    if text.lstrip().startswith("<"):
        raise NewFilesError(f"{name} is HTML or XML; give the description itself, such as /openapi.json")
    was_collecting = gc.isenabled()
    gc.disable()  # looking for garbage among a million new objects would triple the time
    try:
        return _load(text)
    except ValueError as error:
        reason = " ".join(str(error).split())[:_MAX_ERROR_CHARS]
        raise NewFilesError(f"{name} is not valid JSON or YAML: {reason}") from None
    finally:
        if was_collecting:
            gc.freeze()
            gc.enable()


def containers(document: Any) -> Iterator[Any]:
    """Yield each mapping and list once. The caller may change the one that it was given."""
    seen: set[int] = set()
    stack = [document] if isinstance(document, dict | list) else []
    while stack:
        if id(node := stack.pop()) not in seen:
            seen.add(id(node))
            stack += [one for one in (node.values() if type(node) is dict else node) if type(one) in (dict, list)]
            yield node


def _has_known_version(document: dict[str, Any]) -> bool:
    versions = ((document.get("openapi"), "3"), (document.get("swagger"), "2"))
    return any(
        one == int(major) or (isinstance(one, str | float) and str(one).split(".")[0] == major)
        for one, major in versions
    )


def _load(text: str) -> Any:
    """Errors: ValueError."""
    if not text.lstrip().startswith(("{", "[")):
        return load_yaml(text)
    try:
        return orjson.loads(text)
    except orjson.JSONDecodeError as error:
        try:
            return load_yaml(text)
        except ValueError:
            raise error from None
