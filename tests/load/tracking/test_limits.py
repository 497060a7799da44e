"""The records of users stay small, and folding or compressing them keeps what the judge needs."""

import sys
from dataclasses import replace

import pytest

from swarmproof.load.tracking.class_service import ClassService
from swarmproof.records.measurements.evidence import Evidence
from swarmproof.records.service.interruptions import (
    Folder,
    Interruption,
    InterruptionEnd,
    InterruptionKind,
    Interruptions,
)
from swarmproof.records.service.redirect_counts import BadStep, StepCounts, StepEnd
from swarmproof.records.service.routes import NEW_PAGES, Redirects
from tests.load.tracking.process import ns, reply


def failure_at(at_s):
    return Interruption("User", InterruptionKind.FAILURE, "GET /", InterruptionEnd.SERVED, at_s, at_s, at_s, at_s)


@pytest.mark.parametrize("to", ["", "/thanks"])
def test_a_user_has_shortcuts_for_a_limited_number_of_names(user, to):
    names = [f"GET /items/{number}" for number in range(100)]
    for at_s, name in enumerate(names, 1):
        reply(user, at_s, name=name, to=to)
    assert sum(name in user.working or bool(user.repeat_redirect(name, to)) for name in names) == 64


def test_the_shortcuts_of_earlier_visitors_are_released(user):
    copies = [{"GET /": None} for _ in range(100)]
    for copy in copies:
        user.share_working(copy)
    assert (copies[0], copies[-1]) == ({}, {"GET /": None})


def test_a_stopped_user_is_released_and_keeps_no_client(process, user):
    reply(user, 1)
    user.close(ns(2))
    copy = {}
    references = sys.getrefcount(copy)
    user.share_working(copy)
    process.report(3)
    assert sys.getrefcount(copy) == references
    assert not process.service.of_class("User").watched


@pytest.mark.parametrize(("users", "turns"), [(10, 0), (450, 2)])
def test_a_report_of_many_users_lets_them_run_in_between(process, users, turns):
    for _ in range(users):
        process.user().note_activity(ns(1))
    assert len(list(process.service.report(Evidence(), "worker", ns(2)))) == turns


@pytest.mark.parametrize(("others", "expected"), [(10, "/login"), (100, NEW_PAGES)])
def test_only_recent_destinations_are_recognized(others, expected):
    shared = ClassService("User")
    for page in ("/login", *map(str, range(others))):
        shared.fold_destination("GET /", page)
    assert shared.fold_destination("GET /", "/login") == expected


def test_redirects_beyond_the_limit_are_counted_without_their_page():
    redirects = Redirects()
    for number in range(2_010):
        redirects.count("GET /", f"/{number}", 1)
    assert (redirects.seconds["GET /", "/0"], redirects.seconds["GET /", NEW_PAGES]) == ({1: 1}, {1: 10})


def test_a_known_step_is_still_counted_at_the_limit():
    counts, steps = StepCounts(), [BadStep("GET /", f"GET /{number}", StepEnd.FAILED) for number in range(300)]
    for step in (*steps, steps[0]):
        counts.count(step)
    assert (len(counts.most_common()), counts.most_common()[0]) == (200, (steps[0], 2))


@pytest.mark.parametrize("order", [1, -1])
@pytest.mark.parametrize(("field", "kept_s"), [("served_s", 5.2), ("resumed_s", 5.2), ("previous_s", 5.1)])
def test_a_folded_row_has_the_latest_service_and_the_earliest_previous_interruption(field, kept_s, order):
    folder = Folder()
    for at_s in (5.1, None, 5.2, None)[::order]:
        folder.add(replace(failure_at(5), **{field: at_s}))
    assert {getattr(row, field): row.users for row in folder.rows()} == {kept_s: 2, None: 2}


def test_many_ended_rows_are_compressed_and_read_back():
    record, rows = Interruptions(), [failure_at(at_s) for at_s in range(300)]
    for row in rows:
        record.add_ended(row)
    assert record.rows() == rows
    assert record.rows(kinds={InterruptionKind.PUSH}) == []
    assert len(record._ended) < 256


def test_a_report_without_interruptions_is_empty():
    assert Interruptions().take() == {}
