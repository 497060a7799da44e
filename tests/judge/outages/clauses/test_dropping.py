"""A small module, whose needed clauses are known."""

from importlib.util import module_from_spec
from random import Random

import pytest

from tests.judge.outages.clauses.dropping import needed
from tests.judge.outages.clauses.instrumenting import Rules

SOURCE = """
def price(age, items):
    if age < 6 or age < 3 or age > 200:
        return 0
    is_senior = age > 60 and age > 65
    return len([item for item in items if item]) * (1 if is_senior else 2)
"""


@pytest.mark.parametrize("misses", [0, 100], ids=["alone", "in a group"])
def test_only_the_clauses_that_change_a_result_are_needed(tmp_path, misses):
    (path := tmp_path / "prices.py").write_text(SOURCE)
    rules = Rules(tmp_path, [path])
    spec = rules.find_spec("prices", [str(tmp_path)])
    spec.loader.exec_module(module := module_from_spec(spec))
    texts = {clause.id: clause.text for clause in rules.clauses}

    def check():
        return [module.price(age, ["a", ""]) for age in (2, 5, 30, 63, 70)] == [0, 0, 2, 2, 1]

    found = needed(rules, check, dict.fromkeys(texts, misses), Random(0))
    assert (len(texts), sorted(map(texts.get, found))) == (7, ["age < 6", "age > 65", "is_senior", "item"])
    assert needed(rules, lambda: False, dict.fromkeys(texts, misses), Random(0)) == []
