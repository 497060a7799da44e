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


def test_the_notes_are_about_kinds_that_exist() -> None:
    assert NOTES.keys() - KINDS.keys() == set(), "remove them from scripts/catalogue.toml"


def test_every_kind_has_a_row_with_four_cells_and_its_own_anchor() -> None:
    anchors = re.findall(r'(?m)^\| <a id="([\w-]+)"></a>(?:[^|\n]+\|){4}$', catalogue.page())
    assert sorted(anchors) == sorted({catalogue.anchor(name) for name in KINDS})


def test_a_check_without_a_remedy_states_its_effect() -> None:
    checks = {name: kind for name, kind in KINDS.items() if not kind.is_observation}
    without_remedy = {name for name, kind in checks.items() if not (kind.remedy or kind.remedy_if_unknown)}
    assert without_remedy - {name for name, notes in NOTES.items() if notes.effect} == set()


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
    texts = [text for notes in NOTES.values() for text in (notes.message, *notes.advice)]
    quotes = [quote for text in texts for quote in re.findall(r'"([^"]+)"', text)]
    assert quotes
    missing = [part for quote in quotes for part in quote.split(" ... ") if part not in source]
    assert missing == [], "change them in scripts/catalogue.toml, and run `python -m scripts.reference`"
