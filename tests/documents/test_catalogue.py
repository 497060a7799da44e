"""The catalogue of findings describes the kinds that exist, and quotes messages that exist."""

import ast
import re
from collections.abc import Iterator

import pytest

from scripts import catalogue
from swarmproof.judge.kinds.table import KINDS
from tests.support.processes import ROOT

NOTES = catalogue.read_notes()


def test_the_page_is_that_of_the_code() -> None:
    assert catalogue.PAGE.read_text(encoding="utf-8") == catalogue.page(), "run `python -m scripts.reference`"


def test_exactly_the_kinds_that_exist_have_a_purpose_and_an_example() -> None:
    assert NOTES.keys() == KINDS.keys(), "scripts/catalogue.toml needs a table for each kind"
    assert [name for name, notes in NOTES.items() if not (notes.purpose and notes.example)] == []


def test_a_check_without_a_remedy_states_its_effect() -> None:
    checks = {name: kind for name, kind in KINDS.items() if not kind.is_observation}
    assert [
        name for name, kind in checks.items() if not (kind.remedy or kind.remedy_if_unknown or NOTES[name].effect)
    ] == []


def _string_literals() -> Iterator[str]:
    """Yield those of the product. A comment or a docstring may still quote a message that is gone."""
    for path in (ROOT / "swarmproof").rglob("*.py"):
        nodes = list(ast.walk(ast.parse(path.read_bytes())))
        docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
        constants = (node for node in nodes if isinstance(node, ast.Constant) and node not in docstrings)
        yield from (node.value for node in constants if isinstance(node.value, str))


@pytest.mark.further
def test_every_quoted_message_is_in_the_source() -> None:
    source = "\n".join(_string_literals())
    quotes = [quote for notes in NOTES.values() for text in notes.messages for quote in re.findall(r'"([^"]+)"', text)]
    assert quotes
    missing = [part for quote in quotes for part in quote.split(" ... ") if part not in source]
    assert missing == [], "change them in scripts/catalogue.toml, and run `python -m scripts.reference`"
