"""The page about UNKNOWN has a remedy for every kind of finding, and quotes messages that exist."""

import re

import pytest

from swarmproof.judge.kinds import KINDS
from swarmproof.judge.observations.rules import RULES
from swarmproof.judge.questions import UNKNOWN
from tests.support.processes import ROOT

PAGE = (ROOT / "docs/reference/unknown.md").read_text(encoding="utf-8")
#: The message and the kinds of each row that has a remedy. Headers end without a full stop.
ROWS = re.findall(r"^\| (.+) \| (.+) \| .+\. \|$", PAGE, re.MULTILINE)


def test_exactly_the_kinds_that_can_be_unknown_have_a_remedy() -> None:
    of_checks = {name for name, kind in KINDS.items() if kind.if_unknown}
    of_observations = {name for name, rule in RULES.items() if rule.effect == UNKNOWN}
    assert {kind for _, kinds in ROWS for kind in kinds.split(", ")} == of_checks | of_observations


@pytest.mark.further
def test_every_quoted_message_is_in_the_source() -> None:
    source = b"".join(path.read_bytes() for path in (ROOT / "swarmproof").rglob("*.py"))
    quotes = [quote for message, _ in ROWS for quote in re.findall(r'"([^"]+)"', message)]
    assert quotes
    assert [part for quote in quotes for part in quote.split(" ... ") if part.encode() not in source] == []
