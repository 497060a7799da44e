"""The page about UNKNOWN has a remedy for every kind of finding, and quotes messages that exist."""

import re

import pytest

from scripts import reference
from swarmproof.judge.kinds.table import KINDS
from tests.support.processes import ROOT

PAGE = (ROOT / "docs/reference/unknown.md").read_text(encoding="utf-8")
ROWS = reference.REMEDY.findall(PAGE)


def test_exactly_the_kinds_that_can_be_unknown_have_a_remedy() -> None:
    assert reference.with_remedies(PAGE) == PAGE, "run `python -m scripts.reference`"
    assert [name for _, names in ROWS for name in names.split(", ") if not KINDS[name].can_be_unknown] == []


@pytest.mark.further
def test_every_quoted_message_is_in_the_source() -> None:
    source = b"".join(path.read_bytes() for path in (ROOT / "swarmproof").rglob("*.py"))
    quotes = [quote for message, _ in ROWS for quote in re.findall(r'"([^"]+)"', message)]
    assert quotes
    assert [part for quote in quotes for part in quote.split(" ... ") if part.encode() not in source] == []
