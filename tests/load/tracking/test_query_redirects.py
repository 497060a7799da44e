"""Some applications name their pages in the query."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmproof.load.locust_adapter.http_clients.diversions import destination_of, diversion
from swarmproof.load.tracking.class_service import ClassService
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.user_life import count_redirect
from swarmproof.load.tracking.user_service import UserService
from swarmproof.records.measurements.evidence import Evidence
from swarmproof.records.service.routes import Destination

ASKED = "http://h/w.php?id=a%20b&rev=2&empty="


@pytest.mark.parametrize(
    ("reached", "expected"),
    [
        ("/w.php?do=login", "/w.php?do=#"),
        ("?sid=secret&secret&do=login&k17=x", "/w.php?#=#&do=#&sid=#"),
        ("https://h/w.php?id=login&rev=2", "/w.php?id=#&rev=#"),
        ("/w.php", "/w.php?"),
        ("/login?next=x", "/login"),
        ("/w.php?rev=2&id=a+b", ""),
        ("https://h/w.php/?id=a%20b&rev=2&lang=en", ""),
        ("/w.php/17", ""),
        ("#top", ""),
        ("http://[", ""),
    ],
)
def test_only_a_lost_parameter_leads_elsewhere(reached, expected):
    assert destination_of(ASKED, reached) == (Destination(expected, "?" in expected) if expected else None)


@pytest.mark.parametrize(("later", "expected"), [("?id=b", []), ("?do=login", ["/w.php?do=#"])])
def test_a_form_is_interrupted_when_it_leads_to_other_parameters(later, expected):
    service = UserService(ClassService("Editor"))
    for at_ns, reached in enumerate(["?id=a", later], 1):
        service.note_redirect("POST save", destination_of("/w.php?do=save", reached).page)
        service.note_reply("POST save", at_ns, at_ns)
    assert [row.destination for row in service.open_interruptions(3)] == expected


def test_invariants_compare_only_paths(monkeypatch):
    monkeypatch.setattr(recorder, "evidence", evidence := Evidence())
    for name, reached in (("saved", "?id=a"), ("refused", "/login")):
        count_redirect(name, ASKED, destination_of(ASKED, reached), None, (0, 0, 0))
    assert evidence.diverted == {"refused": 1}
    assert not diversion(ASKED, "?id=a")


_REQUESTS = st.tuples(
    st.sampled_from(["GET /a/1", "GET /a/2", "GET /b"]),
    st.sampled_from(["", "/home", "/login", None]),
    st.sampled_from([10**6, 5 * 10**9]),
    st.integers(1, 6),
)


@given(st.lists(_REQUESTS, max_size=12))
def test_the_shortcut_for_repeated_redirects_changes_no_interruption(requests):
    def interruptions(has_shortcut):
        service, now_ns = UserService(shared := ClassService("Editor")), 1
        for name, path, took_ns, times in requests:
            for _ in range(times):
                if path and not (has_shortcut and service.repeat_redirect(name, path)):
                    service.note_redirect(name, path)
                now_ns += took_ns
                (service.note_failure if path is None else service.note_reply)(name, now_ns - took_ns, now_ns)
        return list(service.open_interruptions(now_ns)), shared.ended.rows(), service.served_ns

    assert interruptions(True) == interruptions(False)


def test_the_shortcut_for_a_moved_page_hides_no_other_page():
    starts = ["/", "http://", "http://host/", "/v2/", "/login#/", "/login?next=/"]
    urls = [start + end for start in starts for end in ("17", "orders", "orders/17", "17?a=1", "")]
    for asked in urls:
        for reached in urls:
            if path := diversion(asked, reached):
                assert destination_of(asked, reached).page == path
    assert destination_of("/links/17", "/items/17?from=1") is None
    assert destination_of("/17?a=/17", "/17").is_same_path
