"""The pages show whole lines of output, and their comparison with a run notices other words."""

import pytest

from tests.documents.commands import all_blocks
from tests.documents.output import OMISSION, first_missing
from tests.support.console import LABELS

SHOWN = """...
verdict INVALID   seats: 138 of 846 acknowledged writes were lost when app was killed
recovery  requests worked again within 2.31 s
test      10 users ran 891 tasks (2 failed); 1 task was still running at the end
next      sync each write
"""
PRINTED = """running seats.toml
verdict INVALID   seats: 17 of 1 204 acknowledged writes were lost when app was killed
recovery  requests worked
          again within 900 ms; 9 of 10 users were affected
test      10 users ran 1 311 tasks; the load generator kept up in all but 1 second
next      sync each write
"""


def test_figures_and_line_breaks_may_differ() -> None:
    assert first_missing(SHOWN, PRINTED) is None


@pytest.mark.parametrize(
    ("old", "new", "label"),
    [
        ("INVALID", "VALID", "verdict"),
        ("lost", "duplicated", "verdict"),
        ("  requests worked", "  the users worked", "recovery"),
        ("10 users ran", "inconclusive (see above); 10 users ran", "test"),
        ("tasks", "tasks; 3 users gave up", "test"),
        ("sync each write", "nothing to fix", "next"),
    ],
)
def test_other_words_are_noticed(old: str, new: str, label: str) -> None:
    assert first_missing(SHOWN, PRINTED.replace(old, new)).startswith(label)


def test_a_table_may_have_other_percentiles() -> None:
    shown = "operation  count  p50  p95  p99  max\nGET /  80  0  5 ms  9 ms  –  12 ms"
    printed = "operation  count  p50  p95  p99  p99.9  max\nGET /  1 200  0  5 ms  9 ms  10 ms  11 ms  12 ms"
    assert first_missing(shown, printed) is None
    assert first_missing(shown, printed.replace("GET", "PUT"))


def test_another_order_is_noticed() -> None:
    assert first_missing("verdict VALID\nlimits none set", "limits none set\nverdict VALID")


def test_no_line_of_a_result_is_abridged() -> None:
    lines = (line for block in all_blocks() for line in block.text.splitlines())
    assert [line for line in lines if line.partition(" ")[0] in LABELS and OMISSION in line] == []
