"""Some applications name their pages in the query."""

import pytest

from swarmproof.load.locust_adapter.http_clients.diversions import destination_of, diversion
from swarmproof.records.measurements.evidence import Evidence
from swarmproof.records.service.class_service import ClassService
from swarmproof.records.service.user_service import UserService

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
    assert destination_of(ASKED, reached) == expected


@pytest.mark.parametrize(("later", "expected"), [("?id=b", []), ("?do=login", ["/w.php?do=#"])])
def test_a_form_is_interrupted_when_it_leads_to_other_parameters(later, expected):
    service = UserService(ClassService("Editor"))
    for at_ns, reached in enumerate(["?id=a", later], 1):
        service.note_redirect("POST save", destination_of("/w.php?do=save", reached))
        service.note_reply("POST save", at_ns, at_ns)
    assert [row.destination for row in service.open_interruptions(3)] == expected


def test_invariants_compare_only_paths():
    evidence = Evidence()
    for name, reached in (("saved", "?id=a"), ("refused", "/login")):
        evidence.count_diversion(name, destination_of(ASKED, reached))
    assert evidence.diverted == {"refused": 1}
    assert not diversion(ASKED, "?id=a")
