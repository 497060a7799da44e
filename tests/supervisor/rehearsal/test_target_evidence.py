"""What `swarmproof try` shows of the targets after a failure."""

from types import SimpleNamespace

import pytest

from swarmproof.records.examples.exchange import Exchange
from swarmproof.records.examples.steps import Request, Step
from swarmproof.records.run.traffic import BY_UDP, Burst, Flow, Listener, Traffic
from swarmproof.supervisor.rehearsal.target_evidence import describe_targets

DB, WEB = "127.0.0.1:1", "127.0.0.1:2"


def target(name, address, printed, data=None):
    process = SimpleNamespace(last_lines=lambda _: printed)
    member = SimpleNamespace(name=name, process=process, data=data, is_external=False)
    return SimpleNamespace(address=address, members=[member])


def evidence(status="503", data=None, traffic=None, **fields) -> list[str]:
    request = Request(Exchange("GET /", status, "", "failed"), is_http=True, origin=f"http://{WEB}", **fields)
    targets = [target("db", DB, ["accepting"]), target("web", WEB, [], data)]
    return list(describe_targets(targets, [Step("A", "b", [request])], traffic))


def test_the_addressed_target_comes_first_with_its_text_logs(tmp_path):
    (tmp_path / "logs").mkdir()
    (tmp_path / "logs/error.log").write_text("cannot reach redis://me:hunter2@cache/\n")
    (tmp_path / "000001.log").write_bytes(b"\0\1\2journal")
    silence, file, other = evidence(data=tmp_path)
    assert "web" in silence
    assert [text in file for text in ("logs/error.log", "cannot reach", "hunter2")] == [True, True, False]
    assert "accepting" in other


def test_a_failure_to_connect_shows_no_other_target():
    assert evidence("", was_sent=False) == evidence()[:1]
    assert evidence("", lacks_tls=True) == []


@pytest.mark.parametrize(
    ("hidden", "fields", "is_named"),
    [
        ([], {}, True),
        ([], {"flows": [Flow("web", DB, [Burst(1, 1, 1)])]}, False),
        ([], {"unobserved": "no tables"}, False),
        ([], {"overflow_ns": 1}, False),
        ([BY_UDP], {}, False),
    ],
)
def test_an_idle_target_is_named_only_if_its_traffic_is_visible(hidden, fields, is_named):
    traffic = Traffic(0, 2, [Listener("db", "db", [DB], hidden)], **fields)
    assert len(evidence(traffic=traffic)) == len(evidence()) + is_named
