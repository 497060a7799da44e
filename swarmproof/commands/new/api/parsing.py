"""The bytes of a description as data, from JSON or YAML. YAML aliases are shared and never expanded."""

import gc
import re
from typing import Any, Final

import orjson

from swarmproof.commands.new.protocol import NewFilesError

#: Three times the largest public descriptions.
MAX_DESCRIPTION_BYTES: Final = 64 << 20
#: The YAML parser's time grows with the square of the depth of `[[[`. Brackets in prose count too, hence the margin.
_MAX_BRACKET_DEPTH: Final = 1000
#: Of all merge keys (`<<`) together.
_MAX_MERGED_MEMBERS: Final = 1_000_000
_MAX_ERROR_CHARS: Final = 200

#: The parser would copy merged members without a limit, so it is given this ordinary key instead.
_MERGE: Final = "x-swarmproof-merge"
_MERGE_KEY: Final = re.compile(r"<<(?<![^\s{,]<<)(?=\s*[:,}]|\s*$|\s+#)", re.MULTILINE)
_MERGE_TAG: Final = re.compile(r"merge(?:(?<=!!merge)|(?<=:merge)>)")
#: YAML 1.1 gives these scalars types that descriptions do not mean: `=`, and dates, which may be impossible.
_TYPED_SCALAR: Final = re.compile(r"(?<=[-:] )(=|\d{4}-\d\d?-\d\d?(?:[Tt ][\d:.Z+ -]{1,40})?)$", re.MULTILINE)
_NO_BRACKETS: Final = bytes(set(range(256)) - set(b"[]{}"))


def parse(data: bytes, name: str) -> dict[str, Any]:
    """Return an OpenAPI 3 or Swagger 2 document. `name` is for messages. Errors: NewFilesError."""
    if len(data) > MAX_DESCRIPTION_BYTES:
        raise NewFilesError(f"{name} is larger than {MAX_DESCRIPTION_BYTES >> 20} MB, the limit for a description")
    data = data.removeprefix(b"\xef\xbb\xbf").strip(b"\r\n")
    if data.lstrip()[:1] == b"<":
        raise NewFilesError(f"{name} is HTML or XML; give the description itself, such as /openapi.json")
    was_collecting = gc.isenabled()
    gc.disable()  # looking for garbage among a million new objects would triple the time
    try:
        document = _load(data)
    except ValueError as error:
        reason = " ".join(str(error).split())[:_MAX_ERROR_CHARS]
        raise NewFilesError(f"{name} is not valid JSON or YAML: {reason}") from None
    finally:
        if was_collecting:
            gc.freeze()
            gc.enable()
    if not isinstance(document, dict) or not _has_known_version(document):
        raise NewFilesError(f"{name} is not an OpenAPI 3 or Swagger 2 description: it names neither version")
    if not isinstance(document.get("paths"), dict) or not document["paths"]:
        raise NewFilesError(f"{name} describes no paths")
    return document


def _has_known_version(document: dict[str, Any]) -> bool:
    versions = ((document.get("openapi"), "3"), (document.get("swagger"), "2"))
    return any(
        one == int(major) or (isinstance(one, str | float) and str(one).split(".")[0] == major)
        for one, major in versions
    )


def _load(data: bytes) -> Any:
    """Errors: ValueError."""
    if data.lstrip()[:1] not in (b"{", b"["):
        return _load_yaml(data)
    try:
        return orjson.loads(data)
    except orjson.JSONDecodeError as error:
        try:
            return _load_yaml(data)
        except ValueError:
            raise error from None


def _load_yaml(data: bytes) -> Any:
    _check_depth(data)
    text = data.decode()
    if _MERGE_TAG.search(text):
        raise ValueError("the tag !!merge is not supported; write <<")
    text, merges = _MERGE_KEY.subn(_MERGE, text)
    try:
        document = _parse_yaml(text)
    except ValueError:
        text, quoted = _TYPED_SCALAR.subn(r"'\1'", text)
        if not quoted:
            raise
        document = _parse_yaml(text)
    if merges:
        _merge(document)
    return document


def _parse_yaml(text: str) -> Any:
    import ryaml

    try:
        return ryaml.loads(text)
    except BaseException as error:  # it has many kinds, and a panic of Rust is no Exception
        if not isinstance(error, Exception) and type(error).__name__ != "PanicException":
            raise
        raise ValueError(str(error)) from None


def _check_depth(data: bytes) -> None:
    depth = 0
    for bracket in data.translate(None, _NO_BRACKETS).replace(b"{}", b"").replace(b"[]", b""):
        depth = depth + 1 if bracket in b"[{" else max(depth - 1, 0)
        if depth > _MAX_BRACKET_DEPTH:
            raise ValueError(f"it is nested more than {_MAX_BRACKET_DEPTH} levels deep")


def _merge(document: Any) -> None:
    """Apply the merge keys, to each mapping once and after those that it contains."""
    seen: set[int] = set()
    stack, copied = [(document, False)], 0
    while stack:
        node, is_ready = stack.pop()
        if is_ready:
            sources = node.pop(_MERGE)
            for source in sources if isinstance(sources, list) else [sources]:
                if not isinstance(source, dict):
                    raise ValueError("<< must name a mapping")
                if (copied := copied + len(source) + 1) > _MAX_MERGED_MEMBERS:
                    raise ValueError(f"its merge keys copy more than {_MAX_MERGED_MEMBERS:,} members")
                node.update({key: value for key, value in source.items() if key not in node and key != _MERGE})
        elif isinstance(node, dict | list) and id(node) not in seen:
            seen.add(id(node))
            if isinstance(node, dict) and _MERGE in node:
                stack.append((node, True))
            members = node.values() if isinstance(node, dict) else node
            stack += [(one, False) for one in members if isinstance(one, dict | list)]
