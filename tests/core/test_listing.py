"""A shortened list counts exactly the items that it omits."""

import pytest

from swarmproof.core.listing import and_more, name_some, some_clauses


@pytest.mark.parametrize(
    ("items", "names", "clauses"),
    [("", "", ""), ("a", "a", "a"), ("ab", "a, b", "a; b"), ("abc", "a, b and 1 more", "a; b; and 1 more")],
)
def test_only_items_beyond_the_limit_are_counted(items: str, names: str, clauses: str) -> None:
    assert name_some(list(items), 2) == names
    assert some_clauses(list(items), 2) == clauses


@pytest.mark.parametrize(("omitted", "expected"), [(-1, ""), (0, ""), (1200, "... and 1,200 more rows")])
def test_the_surrounding_text_appears_only_with_a_count(omitted: int, expected: str) -> None:
    assert and_more(omitted, before="... ", after=" rows", number="{:,}".format) == expected
