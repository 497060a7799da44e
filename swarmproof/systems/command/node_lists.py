"""`{nodes}` and `{others}` in the texts of a cluster, with or without a pattern."""

import re
from collections.abc import Callable, Mapping, Sequence
from typing import Final

NODES: Final = "nodes"
OTHERS: Final = "others"
_DEFAULT_PATTERN: Final = "{host}:{port}"
_LIST: Final = re.compile(
    r"""\{\{(?:nodes|others)\}\} | (?<!\$)\{(?P<list>nodes|others)
    (?: :(?=[^}]{0,1000}\{[\w.-]+\}) (?P<pattern>(?> [^{}] | \{(?> [^{}] | \{[^{}]*+\} )*+\} )*+) )?\}""",
    re.VERBOSE,
)
_PATTERN_START: Final = re.compile(r"(?<!\$)\{(?:nodes|others):(?!\s)")  # with a space it is YAML or JavaScript
_KEY: Final = re.compile(r"\{\{\w+\}\}|(?<!\$)\{(\w+)\}")
_PORT: Final = re.compile(r"port[2-9]?")


def expand_lists(text: str, lists: Mapping[str, Sequence[Mapping[str, str]]], quote: Callable[[str], str] = str) -> str:
    """`lists`: for NODES and OTHERS, the placeholders of each node. References stay for `expand`."""

    def one(pattern: str, node: Mapping[str, str]) -> str:
        return _KEY.sub(lambda key: quote(node[key[1]]) if key[1] in node else key[0], pattern)

    def replace(found: re.Match[str]) -> str:
        if not found["list"]:
            return found[0][1:-1]
        pattern = found["pattern"] or _DEFAULT_PATTERN
        separator = "" if pattern[-1] == ";" or pattern[-1].isspace() else ","
        return separator.join(one(pattern, node) for node in lists[found["list"]])

    return _LIST.sub(replace, text)


def has_list(text: str) -> bool:
    return any(found["list"] for found in _LIST.finditer(text))


def port_keys(texts: Sequence[str]) -> set[str]:
    """Which of `port`, `port2` ... these texts use."""
    return {key for text in texts for key in _KEY.findall(text) if _PORT.fullmatch(key)}


def listed_ports(name: str, texts: Sequence[str]) -> set[str]:
    """The same, within the lists NODES or OTHERS."""
    found = (one for text in texts for one in _LIST.finditer(text) if one["list"] == name)
    return port_keys([one["pattern"] or _DEFAULT_PATTERN for one in found])


def check_patterns(key: str, text: str) -> None:
    """Errors: ValueError for a pattern that is not closed or has no placeholder."""
    for start in _PATTERN_START.finditer(text):
        if not _LIST.match(text, start.start()):
            raise ValueError(
                f"{key} has an incomplete pattern: write it like {start[0]}{_DEFAULT_PATTERN}}}, and quote it in a "
                "command line if it has spaces"
            )
