"""Python 3.11.2 keeps the position of a possessive group's failed repetition, unless the group is atomic."""

import re

from tests.support.processes import ROOT

POSSESSIVE = re.compile(r"\)([*+?]|\{[\d,]+\})\+")
TOKEN = re.compile(r"\\.|\[(?:\\.|[^\]\\])*\]|[()]")


def has_unsafe_group(line):
    opened = []
    for token in TOKEN.finditer(line):
        if token[0] == "(":
            opened.append(line.startswith("(?>", token.start()))
        elif token[0] == ")" and not (opened and opened.pop()) and POSSESSIVE.match(line, token.start()):
            return True
    return False


def test_every_possessive_group_is_atomic():
    assert [has_unsafe_group(one) for one in (r"(?:a[)](?>b))*+", r"(?>a[(](?:b))*+")] == [True, False]
    files = [file for package in ("swarmproof", "users", "servers") for file in (ROOT / package).rglob("*.py")]
    lines = [line for file in files for line in file.read_text().splitlines() if POSSESSIVE.search(line)]
    assert list(filter(has_unsafe_group, lines)) == []
