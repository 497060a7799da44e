"""Which redirects and hooks `try` passes."""

from types import SimpleNamespace

import pytest

from swarmproof.load.rehearsal.logins import Logins
from swarmproof.records.examples.steps import Step
from swarmproof.supervisor.rehearsal.tally import StepTally

FORM = b"<form><INPUT name=p\ntype='password'>"


def page(body, *history):
    return SimpleNamespace(status_code=200, headers={}, history=history, received_body=lambda: body)


def redirect(location="/home", status=302, cookie="s=1", body=b"welcome"):
    return page(body, SimpleNamespace(status_code=status, headers={"location": location, "set-cookie": cookie}))


@pytest.mark.parametrize(
    ("earlier", "method", "response", "is_starting", "expected"),
    [
        (None, "POST", redirect(), True, True),
        (("GET", page(FORM)), "POST", redirect(cookie=None), False, True),
        (("GET", page(FORM)), "POST", redirect("/enter"), True, True),
        (("GET", page(FORM)), "POST", redirect("/enter", body=FORM), True, False),
        (("GET", redirect(body=FORM)), "POST", redirect(), False, False),
        (("POST", page(FORM)), "POST", redirect(), False, False),
        (("POST", page(b"no")), "POST", redirect("/enter"), True, False),
        (None, "POST", redirect(), False, False),
        (None, "GET", redirect(), True, False),
        (None, "POST", redirect(cookie=None), True, False),
        (None, "POST", redirect(status=307), True, False),
        (None, "POST", redirect("/enter?then=%2Fsend"), True, False),
        (None, "POST", redirect("http://["), True, False),
        (None, "POST", object(), True, False),
    ],
)
def test_a_redirect_passes_only_with_evidence_of_a_login(earlier, method, response, is_starting, expected):
    logins = Logins()
    if earlier:
        logins.note(earlier[0], "http://h/enter", earlier[1], is_starting=True)
    assert logins.note(method, "http://h/send", response, is_starting=is_starting) is expected


def test_a_hook_without_a_request_counts_only_if_it_fails():
    tally = StepTally()
    assert tally.add(Step("Reader", "on_start"))
    assert (tally.counted, tally.untried) == (set(), [])
    tally.add(Step("Reader", "on_start", problems=["KeyError"], user_number=2))
    assert tally.counted == {("Reader", "on_start")}
