"""The limit on the decisions of a function of the judge."""

import ast

import pytest

from scripts.decisions import count_decisions, problems_in


@pytest.mark.parametrize(
    ("body", "count"),
    [
        ("return a", 0),
        ("return a and b or c", 2),
        ("return [x for x in a if x if b]", 3),
        ("return a if b else c", 1),
        ("for x in a:\n  while x:\n   if b: pass\n   elif c: pass", 4),
        ("try: pass\n except A: pass\n except B: pass", 2),
        ("match a:\n  case 1: pass\n  case _: pass", 2),
        ("def inner(): return a or b", 1),
    ],
)
def test_each_kind_of_decision_counts(body, count):
    assert count_decisions(ast.parse(f"def function():\n {body}")) == count


@pytest.mark.parametrize(("decisions", "problems"), [(19, 0), (20, 1)])
def test_twenty_decisions_are_refused(tmp_path, decisions, problems):
    (tmp_path / "check.py").write_text("def assess(a):\n    return a" + " or a" * decisions)
    assert len(list(problems_in(tmp_path))) == problems
