"""The bytes of a description as data, from JSON or YAML 1.2. YAML aliases are shared and never expanded.

The fast parser knows only YAML 1.1, where `NO` is false and `12:30` is 750. So whatever the versions read differently
gets a mark that makes it a string. The marks are removed afterwards, also those that landed inside other strings.
"""

import gc
import re
from collections.abc import Iterator
from functools import cache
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
_MARK: Final = "x-swarmproof-scalar"
_BEFORE_AMBIGUOUS: Final = re.compile(
    r"""[-:?,\[{\n] (?:(?<![-:?])|(?=[ \t])) [ \t]*+ (?>&[\w-]++[ ]++)?+
    (?=[-+.=0-9yYnNoO])
    (?! -?(?:0|[1-9][0-9]*+)(?>\.[0-9]++)*+ :?[\s,\]}] )  # ordinary numbers and versions
    (?= [0-9]{4}-[0-9][0-9]?-[0-9]
      | (?: (?i:yes|no|on|off) | = | [-+]?\.?[0-9](?>:?[-+.\w]){0,100}+ ) [ \t]*+ (?:[,\]}\r\n\#]|:\s|\Z) )""",
    re.VERBOSE,
)
#: YAML 1.1 refuses these, or takes them for line breaks.
_ODD_CHARACTER: Final = re.compile("[\x80-\x9f\u2028\u2029]")
_MARKED: Final = re.compile(rf"{_MARK}(?:U([0-9a-f]{{4}}))?")
#: The numbers of the core schema.
_INTEGER: Final = re.compile(r"[-+]?[0-9]+|(0o[0-7]+|0x[0-9a-fA-F]+)")
_FLOAT: Final = re.compile(r"[-+]?(\.[0-9]+|[0-9]+(\.[0-9]*)?)([eE][-+]?[0-9]+)?")
_NO_BRACKETS: Final = bytes(set(range(256)) - set(b"[]{}"))


def parse(data: bytes, name: str) -> dict[str, Any]:
    """Return an OpenAPI 3 or Swagger 2 document. `name` is for messages. Errors: NewFilesError."""
    document = parse_part(data, name)
    if not isinstance(document, dict) or not _has_known_version(document):
        raise NewFilesError(f"{name} is not an OpenAPI 3 or Swagger 2 description: it names neither version")
    if not isinstance(document.get("paths"), dict) or not document["paths"]:
        raise NewFilesError(f"{name} describes no paths")
    return document


def parse_part(data: bytes, name: str) -> Any:
    """Return any JSON or YAML document. Errors: NewFilesError."""
    if len(data) > MAX_DESCRIPTION_BYTES:
        raise NewFilesError(f"{name} is larger than {MAX_DESCRIPTION_BYTES >> 20} MB, the limit for a description")
    data = data.removeprefix(b"\xef\xbb\xbf").strip(b"\r\n")
    if data.lstrip()[:1] == b"<":
        raise NewFilesError(f"{name} is HTML or XML; give the description itself, such as /openapi.json")
    was_collecting = gc.isenabled()
    gc.disable()  # looking for garbage among a million new objects would triple the time
    try:
        return _load(data)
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
    text = _BEFORE_AMBIGUOUS.sub(lambda found: found[0] + _MARK, "\n" + text)[1:]
    if not text.isascii():
        text = _ODD_CHARACTER.sub(lambda found: f"{_MARK}U{ord(found[0]):04x}", text)
    document = _parse_yaml(text)
    if _MARK in text:
        _remove_marks(document)
    if merges:
        _merge(document)
    return document


def _remove_marks(document: Any) -> None:
    # An alias may repeat a long string many times.
    unmarked = cache(_unmarked)
    for node in containers(document):
        has_marked_key = False
        for key, value in node.items() if type(node) is dict else enumerate(node):
            if type(value) is str:
                node[key] = unmarked(value)
            if type(key) is str and unmarked(key) != key:
                has_marked_key = True
        if has_marked_key:
            pairs = [(unmarked(key) if type(key) is str else key, value) for key, value in node.items()]
            node.clear()
            node.update(pairs)


def _unmarked(marked: str) -> str | float:
    if _MARK not in marked:
        return marked
    text = _MARKED.sub(lambda found: chr(int(found[1], 16)) if found[1] else "", marked)
    if integer := _INTEGER.fullmatch(text):
        return int(text, 0 if integer[1] else 10)
    return float(text) if _FLOAT.fullmatch(text) else text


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
