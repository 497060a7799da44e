"""Reasons of failures: few, in order, and harmless to read."""

from types import SimpleNamespace
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from locust.exception import CatchResponseError
from locust.stats import StatsError

from swarmproof.load.script.request_errors import KEPT_CHARS, KEPT_TEXTS, request_errors
from swarmproof.report.failures import (
    MOST_CHARS,
    MOST_ROWS,
    Failure,
    failure_lines,
    failure_rows,
    failures_of,
    folded,
)
from swarmproof.report.terminal import printable


def texts(*failures: Failure) -> dict[str, int]:
    return {failure.text: failure.count for failure in folded(failures)}


def each(texts: list[str], operation: str = "http GET") -> list[Failure]:
    return [Failure(operation, text, 1) for text in texts]


def test_texts_that_differ_in_an_id_are_one_reason_and_error_codes_stay_apart() -> None:
    answers = each([f"status {(500, 503)[number % 2]} for request {number}" for number in range(100)])
    assert texts(*answers) == {"status 500 for request #": 50, "status 503 for request #": 50}


def test_addresses_and_uuids_are_numbers_too() -> None:
    objects = each([f"<Reply at 0x{number:x}f>" for number in range(20)])
    keys = each([f"no 4fa9c1d2-0000-4000-8000-{number:012x}, in time" for number in range(20)])
    assert texts(*objects, *keys) == {"<Reply at #>": 20, "no #, in time": 20}


def test_few_numbers_are_shown_as_they_are() -> None:
    refused = each(["[Errno 111] refused at port 9000", "[Errno 111] refused at port 9001", "[Errno 24] too many"])
    assert texts(*refused) == {failure.text: 1 for failure in refused}


def test_operations_are_not_thrown_together() -> None:
    found = folded([Failure("kv get", "timeout", 3), Failure("kv cas", "timeout", 5)])
    assert found == [Failure("kv cas", "timeout", 5), Failure("kv get", "timeout", 3)]


@given(st.lists(st.builds(Failure, st.sampled_from(["a", "b"]), st.text(), st.integers(1, 9)), max_size=30))
def test_none_is_lost_whatever_the_texts_are(failures: list[Failure]) -> None:
    total = sum(failure.count for failure in failures)
    found = folded(failures)
    assert sum(failure.count for failure in found) == total
    assert sum(count for count, _, _ in failure_rows(found)) == total
    assert len(found) <= len(failures)
    assert all(line.isprintable() for line in failure_lines(found))


def test_many_reasons_are_counted_and_long_ones_cut() -> None:
    words = [Failure("x", chr(ord("α") + number) * 2 * MOST_CHARS, 1) for number in range(MOST_ROWS + 7)]
    rows = failure_rows(folded(words))
    assert len(rows) == MOST_ROWS + 1
    assert rows[-1] == (7, "", "in 7 more rows of the report")
    assert {len(text) for _, _, text in rows[:-1]} == {MOST_CHARS}


def test_a_terminal_is_not_told_what_to_do() -> None:
    assert printable("red \x1b[31m\r\n\u202eend\ud800 é – [bold]") == r"red \x1b[31m\r\n\u202eend\ud800 é – [bold]"
    assert failure_lines([Failure("a\tb", "\x07", 1200)]) == [r"1 200 × a\tb: \x07"]


def errors_of(runner):
    return [error.to_json() for error in request_errors(list(runner.errors.values()))]


def runner(*errors: StatsError) -> Any:
    return SimpleNamespace(errors=dict(enumerate(errors)))


def test_an_error_reads_as_in_locusts_own_table() -> None:
    alone = StatsError("GET", "/x", CatchResponseError("no such page"), occurrences=2)
    reported = StatsError("GET", "/x", StatsError.parse_error(alone.error), occurrences=2)
    refused = StatsError("GET", "/x", ConnectionRefusedError(111, "refused"), occurrences=2)
    assert failures_of({"errors": errors_of(runner(alone))}) == [Failure("GET /x", "no such page", 2)]
    assert "no such page" in errors_of(runner(reported))[0]["error"]
    assert errors_of(runner(refused))[0]["error"] == "ConnectionRefusedError(111, 'refused')"


@pytest.mark.further
def test_what_is_kept_is_bounded_and_complete() -> None:
    many = [
        StatsError("x", "y", f"{number} " + "z" * KEPT_CHARS * 2, occurrences=2) for number in range(KEPT_TEXTS + 9)
    ]
    errors = errors_of(runner(*many, StatsError("x", "y", "often", occurrences=99)))
    assert len(errors) == KEPT_TEXTS + 1
    assert max(len(error["error"]) for error in errors) == KEPT_CHARS
    assert sum(error["count"] for error in errors) == 2 * len(many) + 99
    assert Failure("", "other texts", 20) in failures_of({"errors": errors})


def test_a_damaged_or_older_run_json_is_read_as_far_as_it_goes() -> None:
    errors = [3, {"error": "x"}, {"operation": "echo", "error": "timeout", "count": 4}, {"count": "many"}]
    assert failures_of({"errors": errors}) == [Failure("echo", "timeout", 4)]
    assert failures_of({}) == failures_of({"errors": "none"}) == []


def test_what_the_scenarios_own_code_raised_is_told_with_its_line() -> None:
    raised = {"exception": "NameError", "message": "no x", "line": "mine.py:9", "task": "Echo.echo", "count": 3}
    assert failure_lines(failures_of({"errors": [], "user_errors": [raised]})) == [
        "3 × Echo.echo, mine.py:9: NameError: no x"
    ]
