"""Loads YAML with the values of version 1.2: `NO`, `12:30`, `1_000` and dates are text, and `010` is ten.

PyYAML shares an alias instead of expanding it, and libyaml limits the depth.
"""

import re
from typing import Any, ClassVar, Final

import yaml

from swarmproof.core.yaml_advice import yaml_advice

#: Of all merge keys (`<<`) together.
_MAX_MERGED_MEMBERS: Final = 1_000_000
_TAG: Final = "tag:yaml.org,2002:"
#: The core schema, and the merge key: each type's first characters and its pattern.
_PLAIN_SCALARS: Final = {
    "null": (("", *"~nN"), "|~|null|Null|NULL"),
    "bool": ("tTfF", "true|True|TRUE|false|False|FALSE"),
    "int": ("-+0123456789", "[-+]?[0-9]+|0o[0-7]+|0x[0-9a-fA-F]+"),
    "float": (
        "-+.0123456789",
        r"[-+]?(\.[0-9]+|[0-9]+(\.[0-9]*)?)([eE][-+]?[0-9]+)?|[-+]?\.(inf|Inf|INF)|\.(nan|NaN|NAN)",
    ),
    "merge": ("<", "<<"),
}
#: Prose that was pasted into a description has these. libyaml refuses them or takes them for line breaks, so it is
#: given characters of private use in their place.
_STAND_INS: Final = {chr(code): chr(0x10_0000 + code) for code in (*range(0x80, 0xA0), 0x2028, 0x2029)}
_ORIGINALS: Final = str.maketrans({stand_in: char for char, stand_in in _STAND_INS.items()})

_SafeLoader: Any = yaml.CSafeLoader if yaml.__with_libyaml__ else yaml.SafeLoader


def load_yaml(text: str) -> Any:
    """Errors: ValueError."""
    prepared = text
    for char, stand_in in _STAND_INS.items():
        prepared = prepared.replace(char, stand_in)
    try:
        return yaml.load(prepared, _Loader if prepared == text else _RestoringLoader)
    except yaml.MarkedYAMLError as error:
        line, begun = error.problem_mark.line, error.context_mark
        context = f" ({error.context}, line {begun.line + 1})" if begun and begun.line != line else ""
        raise ValueError(f"line {line + 1}: {error.problem}{context}{yaml_advice(text, line)}") from None
    except yaml.reader.ReaderError as error:
        raise ValueError(f"it has the control character U+{error.character:04X}") from None
    except RecursionError:
        raise ValueError("it is nested too deeply") from None
    except LookupError:  # such as `!!bool maybe`
        raise ValueError("a value does not have the type of its tag") from None


class _Loader(_SafeLoader):  # type: ignore[misc]
    yaml_implicit_resolvers: ClassVar[dict[str, Any]] = {}
    _is_merging, _merged_members = False, 0

    def construct_object(self, node: Any, deep: bool = False) -> Any:
        """Most nodes are texts, which need no bookkeeping. This saves a fifth of the time."""
        if node.tag == "tag:yaml.org,2002:str" and type(node.value) is str:
            return node.value
        return super().construct_object(node, deep)

    def flatten_mapping(self, node: Any) -> None:
        """PyYAML calls this for each mapping, and from there for each one that it is about to copy."""
        is_source, self._is_merging = self._is_merging, True
        super().flatten_mapping(node)
        self._is_merging = is_source
        if is_source:
            self._merged_members += len(node.value) + 1
            if self._merged_members > _MAX_MERGED_MEMBERS:
                raise ValueError(f"its merge keys copy more than {_MAX_MERGED_MEMBERS:,} members")


class _RestoringLoader(_Loader):
    def construct_object(self, node: Any, deep: bool = False) -> Any:
        if type(node.value) is str and not node.value.isascii() and node not in self.constructed_objects:
            node.value = self.constructed_objects[node] = node.value.translate(_ORIGINALS)
        return super().construct_object(node, deep)


def _integer(loader: _Loader, node: Any) -> int:
    text = loader.construct_scalar(node)
    return int(text, 0 if text.startswith(("0o", "0x")) else 10)


for _type, (_first, _pattern) in _PLAIN_SCALARS.items():
    _Loader.add_implicit_resolver(_TAG + _type, re.compile(rf"(?:{_pattern})\Z"), list(_first))
_Loader.add_constructor(f"{_TAG}int", _integer)
# A description is JSON's data, which has no other types. `<<` may also be a value, such as an operator.
for _type in ("timestamp", "binary", "merge"):
    _Loader.add_constructor(_TAG + _type, _Loader.construct_scalar)
