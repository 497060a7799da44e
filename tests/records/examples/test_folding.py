"""Failure texts with ids take a bounded number of rows on workers and the master, and codes keep theirs."""

import string
import uuid
from collections import Counter
from random import Random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmproof.records.examples.folding import MAX_TEXTS_OF_NAME, FailureTexts
from swarmproof.report.failures import Failure, folded

STATUSES = (400, 401, 403, 404, 409, 500, 502, 503)


@pytest.mark.parametrize(
    ("pattern", "codes"),
    [
        ("{code} for order #{number}", STATUSES),
        ('{{"code": {code}, "trace": "{uuid}"}}', range(-32008, -32000)),
        ("error E{code}: req_{number}Zx at 2027-01-02T10:11:12.{number}Z", range(1000, 1008)),
        ("status {code} {uuid} " + "long page " * 150 + "{uuid}", STATUSES),
    ],
    ids=["status", "rpc", "letters", "page"],
)
def test_each_code_has_one_reason_with_its_true_count(pattern, codes):
    random, master, workers = Random(1), FailureTexts(), [FailureTexts() for _ in range(20)]
    sent, table = Counter(random.choices(codes, k=600)), Counter()
    for code in sent.elements():
        text = pattern.format(code=code, number=random.randrange(10**5), uuid=uuid.UUID(int=random.getrandbits(128)))
        table[master.row("GET /", random.choice(workers).row("GET /", text))] += 1
    assert len(table) < 2 * len(codes)
    reasons = folded(Failure("GET /", text, count) for text, count in table.items())
    assert {code: [one.count for one in reasons if str(code) in one.text] for code in codes} == {
        code: [count] for code, count in sent.items()
    }


def test_texts_that_cannot_be_folded_are_bounded_and_leave_room_for_others():
    random, texts = Random(1), FailureTexts()
    rows = {texts.row("GET /", "".join(random.choices(string.ascii_letters, k=9))) for _ in range(1_000)}
    assert len(rows) == MAX_TEXTS_OF_NAME + 1
    assert texts.row("GET /", "status 500") != texts.row("GET /", "status 503")
    assert texts.row("GET /other", "no stock") == "no stock"


@given(st.text(), st.integers(1, 300))
def test_a_text_that_does_not_vary_is_unchanged(text, times):
    texts = FailureTexts()
    assert {texts.row("GET /", text * times) for _ in range(7)} == {text * times}
