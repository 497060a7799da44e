"""Parses YAML and JSON into the values that kubectl would send. No error quotes the text, which may have secrets.

kubectl's YAML is neither 1.1 nor 1.2: `on` is true and `0644` is octal, but `22:30` is text and `1e3` a number. Its
parser descends from libyaml, so this module takes libyaml's events and gives them kubectl's meaning. libyaml
accepts a little more, such as `?` in an unquoted item of `[...]`.
"""

import base64
import json
import math
import re
from collections.abc import Iterator
from contextlib import suppress
from typing import Any, Final

lazy import yaml

from swarmproof.core.yaml_advice import yaml_advice

#: Aliases can multiply a small file.
_MAX_VALUES: Final = 1_000_000
#: Later steps copy and search the objects recursively.
_MAX_DEPTH: Final = 100
_TAG: Final = "tag:yaml.org,2002:"
_TYPES: Final[dict[str, tuple[type, ...]]] = {
    f"{_TAG}bool": (bool,),
    f"{_TAG}int": (int,),
    f"{_TAG}float": (int, float),
    f"{_TAG}null": (type(None),),
}
_WORDS: Final = {
    spell(word): value
    for value, words in ((True, "y yes true on"), (False, "n no false off"), (None, "~ null"))
    for word in words.split()
    for spell in (str.lower, str.title, str.upper)
}
_INTEGER: Final = re.compile(r"[-+]?(?:(?P<octal>0[0-7]*)|0o[0-7]+|0b[01]+|0x[0-9a-f]+|[1-9][0-9]{0,19})", re.I)
_FLOAT: Final = re.compile(r"[-+]?(\.[0-9]+|[0-9]+(\.[0-9]*)?)([eE][-+]?[0-9]+)?")
_NOT_FINITE: Final = re.compile(r"[-+]?\.(inf|Inf|INF)|\.(nan|NaN|NAN)")
_SPACE: Final = re.compile(r"\s*")


class DocumentError(ValueError):
    """The reason, after its line if that is known."""

    def __init__(self, reason: str, mark: Any = None) -> None:
        super().__init__(f"line {mark.line + 1}: {reason}" if mark else reason)


def parse_documents(text: str) -> list[Any]:
    """Return the documents that are not empty. They share no parts. Errors: DocumentError."""
    try:
        documents = _json_documents(text) or _yaml_documents(text)
        budget = iter(range(_MAX_VALUES))
        return [_copy(document, budget, _MAX_DEPTH) for document in documents if document is not None]
    except RecursionError:
        raise DocumentError("it is nested too deeply") from None


def _json_documents(text: str) -> list[Any]:
    """Return a series of JSON objects, or nothing if the text is something else."""
    documents, decoder, position = [], json.JSONDecoder(parse_constant=str), 0
    with suppress(ValueError):
        while (space := _SPACE.match(text, position)) and text.startswith("{", space.end()):
            document, position = decoder.raw_decode(text, space.end())
            documents.append(document)
    return [] if text[position:].strip() else documents


def _yaml_documents(text: str) -> list[Any]:
    try:
        events = yaml.parse(text, yaml.CBaseLoader if yaml.__with_libyaml__ else yaml.BaseLoader)
        return [_Builder(events).build(next(events)) for event in events if _kind(event) == "DocumentStart"]
    except yaml.MarkedYAMLError as error:
        # libyaml has fixed messages. PyYAML's own parser quotes what it found.
        problem = error.problem if yaml.__with_libyaml__ else re.sub(r"""['"].*['"]""", "...", error.problem)
        begun = f" {error.context} from line {error.context_mark.line + 1}" if error.context_mark else ""
        raise DocumentError(problem + begun + yaml_advice(text, error.problem_mark.line), error.problem_mark) from None
    except yaml.YAMLError:
        raise DocumentError("it has control characters") from None


def _kind(event: Any) -> str:
    return type(event).__name__.removesuffix("Event")


class _Builder:
    """Builds one document. An anchor may be defined again, and the last of two equal keys counts."""

    def __init__(self, events: Iterator[Any]) -> None:
        self._events = events
        self._anchors: dict[str, Any] = {}
        self._merged_keys = 0

    def build(self, event: Any) -> Any:
        value: Any
        match _kind(event):
            case "Alias":
                if event.anchor not in self._anchors:
                    raise DocumentError("an alias has no anchor; quote a text that begins with *", event.start_mark)
                return self._anchors[event.anchor]
            case "SequenceStart":
                value = [self.build(item) for item in self._until("SequenceEnd")]
            case "MappingStart":
                value = self._mapping()
            case _:
                value = _scalar(event)
        if event.anchor:
            self._anchors[event.anchor] = value
        return value

    def _until(self, end: str) -> Iterator[Any]:
        while _kind(event := next(self._events)) != end:
            yield event

    def _mapping(self) -> dict[str, Any]:
        mapping: dict[str, Any] = {}
        for event in self._until("MappingEnd"):
            key, value = self.build(event), self.build(next(self._events))
            if key == "<<" and _kind(event) == "Scalar" and not event.style:
                self._merge(mapping, value, event.start_mark)
            elif isinstance(key, str | int | float):
                mapping[key if isinstance(key, str) else json.dumps(key)] = value
            else:
                raise DocumentError("a key is null, a list or a mapping", event.start_mark)
        return mapping

    def _merge(self, mapping: dict[str, Any], value: Any, mark: Any) -> None:
        """Contrary to the standard, kubectl lets `<<` replace the keys before it."""
        for source in reversed(value) if isinstance(value, list) else [value]:
            if not isinstance(source, dict):
                raise DocumentError("<< needs a mapping, or a list of mappings", mark)
            self._merged_keys += len(source) + 1
            if self._merged_keys > _MAX_VALUES:
                raise DocumentError(f"it has more than {_MAX_VALUES:,} values")
            mapping.update(source)


def _scalar(event: Any) -> Any:
    if event.tag == f"{_TAG}binary":
        try:
            return base64.b64decode("".join(event.value.split()), validate=True).decode(errors="replace")
        except ValueError:
            raise DocumentError("a !!binary value is not base64", event.start_mark) from None
    if event.tag not in _TYPES and (event.tag or event.style):
        return event.value
    if _NOT_FINITE.fullmatch(event.value):
        raise DocumentError("a number is not finite; quote it", event.start_mark)
    value = _unquoted(event.value)
    if event.tag and type(value) not in _TYPES[event.tag]:
        raise DocumentError("a value does not have the type of its tag", event.start_mark)
    return value


def _unquoted(text: str) -> str | float | None:
    if not text or text in _WORDS:
        return _WORDS.get(text)
    digits = text[0] + text[1:].replace("_", "")
    if (found := _INTEGER.fullmatch(digits)) and (whole := int(digits, 8 if found["octal"] else 0)).bit_length() <= 64:
        return whole
    if _FLOAT.fullmatch(digits) and math.isfinite(number := float(digits)):
        return int(number) if number.is_integer() and abs(number) < 2**63 else number
    return text


def _copy(value: Any, budget: Iterator[int], depth: int) -> Any:
    if next(budget, None) is None:
        raise DocumentError(f"it has more than {_MAX_VALUES:,} values")
    if not depth:
        raise RecursionError
    if isinstance(value, dict):
        return {key: _copy(item, budget, depth - 1) for key, item in value.items()}
    return [_copy(item, budget, depth - 1) for item in value] if isinstance(value, list) else value
