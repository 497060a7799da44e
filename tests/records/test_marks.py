"""The times of marks, and the file of those that are added later."""

import json
import time
from datetime import UTC, datetime

import pytest

from swarmproof.records.marks import (
    MARKS_JSONL,
    MarkError,
    add_later,
    as_of_now,
    is_loading,
    later_marks,
    mark_now,
    marks_ever_made,
    take_back,
)
from swarmproof.records.moments import seconds_into_load
from swarmproof.records.run.faults import read_faults
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.run_info import RunInfo, write_run_info
from swarmproof.records.run_directory import VERDICT_JSON, RunDirectory

BEFORE_MIDNIGHT = datetime(2027, 1, 4, 23, 59, 30, 500_000, UTC).timestamp()


@pytest.mark.parametrize(
    ("text", "seconds"),
    [
        ("0", 0),
        ("42.5", 42.5),
        ("1m2s", 62),
        ("23:59:30Z", 0),
        ("23:59:40.5 UTC", 10),
        ("0:00Z", 29.5),
        ("02:00:10+02:00", 39.5),
        ("18:59:40 -0500", 9.5),
        ("2027-01-05T00:00:10Z", 39.5),
        ("01:00:10 Europe/Berlin", 39.5),
    ],
)
def test_a_moment_is_read_in_seconds_or_as_a_clock_time(text, seconds):
    assert seconds_into_load(text, BEFORE_MIDNIGHT, 90) == pytest.approx(seconds)


def test_a_clock_time_without_a_zone_is_local():
    local = datetime.fromtimestamp(BEFORE_MIDNIGHT + 40, UTC).astimezone()
    assert seconds_into_load(f"{local:%H:%M:%S.%f}", BEFORE_MIDNIGHT, 90) == pytest.approx(40)


@pytest.mark.parametrize(
    "text", ["", "-1", "nan", "soon", "23:59:29Z", "00:01:01Z", "25:00", "2027-01-04T00:00:10Z", "0:00 XYZ", "0:00+99"]
)
def test_a_moment_that_is_unclear_or_outside_the_load_is_refused(text):
    with pytest.raises(ValueError, match=r"not a|outside"):
        seconds_into_load(text, BEFORE_MIDNIGHT, 90)


def test_a_clock_time_that_came_twice_is_refused():
    summer_time_ends = datetime(2026, 10, 25, 0, 0, tzinfo=UTC).timestamp()
    for text, start_time, length_s in (
        ("0:00Z", BEFORE_MIDNIGHT, 90_000),
        ("2:30 Europe/Berlin", summer_time_ends, 7200),
    ):
        with pytest.raises(ValueError, match="more than once"):
            seconds_into_load(text, start_time, length_s)


def run_with(tmp_path, **load):
    run = RunDirectory(tmp_path)
    write_run_info(run, RunInfo(load=LoadInfo(**load)))
    return run


def test_a_mark_lasts_for_its_length_or_until_the_load_ends(tmp_path):
    start_ns = time.monotonic_ns()
    run = run_with(tmp_path, start_ns=start_ns)
    assert is_loading(run)
    first, second = mark_now(run, "a, b"), mark_now(run, "deploy", 600)
    assert first.id != second.id
    assert [mark.healed_ns for mark in as_of_now(read_faults(run))] == [first.requested_ns, None]
    run_with(tmp_path, start_ns=start_ns, end_ns=start_ns + 60 * 10**9)
    assert not is_loading(run)
    assert read_faults(run)[1].healed_ns == start_ns + 60 * 10**9
    with pytest.raises(MarkError):
        mark_now(run, "late")


def test_a_load_that_was_killed_is_not_running(tmp_path):
    assert not is_loading(run_with(tmp_path, start_ns=time.monotonic_ns() - 60 * 10**9))


@pytest.fixture
def finished(tmp_path):
    run = run_with(tmp_path, start_ns=10**9, end_ns=61 * 10**9)
    run.write_json(VERDICT_JSON, {})
    return run


def test_later_marks_are_stored_apart_and_once(finished):
    for at_s in (15, 15, 50):
        add_later(finished, "failover", at_s, 20)
    periods = [(mark.requested_ns, mark.healed_ns) for mark in later_marks(finished)]
    assert periods == [(16 * 10**9, 36 * 10**9), (51 * 10**9, 61 * 10**9)]
    assert read_faults(finished) == []


@pytest.mark.parametrize(("name", "at_s"), [(" ", 1), ("a\nb", 1), ("x" * 101, 1), ("late", 60.1)])
def test_a_wrong_later_mark_is_refused(finished, name, at_s):
    with pytest.raises(MarkError):
        add_later(finished, name, at_s)
    assert later_marks(finished) == []


@pytest.mark.parametrize("line", ["{", "[]", json.dumps({"name": "a"}), json.dumps({"name": "a", "at_s": "5"})])
def test_a_damaged_line_is_not_ignored(finished, line):
    finished.file(MARKS_JSONL).write_text(line)
    with pytest.raises(MarkError, match="line 1"):
        later_marks(finished)


def test_a_mark_is_taken_back_only_during_the_load_and_keeps_its_number(tmp_path):
    start_ns = time.monotonic_ns()
    run = run_with(tmp_path, start_ns=start_ns)
    first, second = mark_now(run, "early"), mark_now(run, "failover")
    assert take_back(run, first.id) == take_back(run, first.id)
    third = mark_now(run, "deploy")
    assert [mark.id for mark in read_faults(run)] == [second.id, third.id]
    assert [mark.is_withdrawn for mark in marks_ever_made(run)] == [True, False, False]
    with pytest.raises(MarkError, match="no such mark"):
        take_back(run, 1)
    run_with(tmp_path, start_ns=start_ns, end_ns=time.monotonic_ns())
    with pytest.raises(MarkError, match="no load"):
        take_back(run, second.id)
