"""The queries, the API's answers and errors, and the scrapes behind an answer, against scripted servers."""

import json
import math
import time
from http.server import BaseHTTPRequestHandler
from pathlib import Path

import pytest

from swarmproof.records.prometheus import (
    PROMETHEUS_JSON,
    Answers,
    Gap,
    QueryAnswer,
    Series,
    read_answers,
    write_answers,
)
from swarmproof.records.promql import Reach, reach_of, selectors_of
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.storage.salvage import SalvagedRun
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.overrides import Overrides, override
from swarmproof.supervisor.plan.prometheus_table import PrometheusTable
from swarmproof.supervisor.plan.schema import parse_plan
from swarmproof.supervisor.prometheus import api, asking
from tests.supervisor.prometheus.fake_api import Fake, Handler, answer_of, reply
from tests.supervisor.prometheus.servers import TOKEN, Reply, serving
from tests.support.certificates import make_certificates


@pytest.mark.parametrize(
    ("query", "selectors"),
    [
        ("up", ["up"]),
        ("sum by (instance, job) (pool) / on (job) group_left (zone) size", ["pool", "size"]),
        ("SUM(rate(a:b{x=\"}\", y=~'a|b'}[5m])) WITHOUT (le) > bool 1e-3", ["a:b{x=\"}\", y=~'a|b'}"]),
        ('label_replace({__name__="a"}, "b", "$1", "c", "(.*)") # not_this', ['{__name__="a"}']),
        ("a / b offset 1d + rate(c[1m] @ end()) or vector(0) unless d > Inf", ["a", "b", "c", "d"]),
        ("max_over_time(a[5m:] offset 1h)", []),
        ("max_over_time(deriv(a {b='c'} [1m])[10m:30s]) * 0x1F", ["a{b='c'}"]),
        ("time()", []),
    ],
)
def test_the_selectors_of_a_query_are_found(query: str, selectors: list[str]) -> None:
    assert selectors_of(query) == selectors


@pytest.mark.parametrize(
    ("query", "reach"),
    [
        ('sum by (a) (up{path="[5m] offset 1h @"}) # [1h]', Reach()),
        ("rate(a[1m30s]) / rate(b [ 500ms ]) + rate(c[20])", Reach(90)),
        ("max_over_time((rate(a[1m]) + b)[5m:10s]) + rate(c[2m])", Reach(360)),
        ("max_over_time(sum(rate(a[1m] offset 10s)) by (b) [5m:] OFFSET 1h)", Reach(3970)),
        ("rate(a[1m]) + max_over_time(vector(1)[1h:])", Reach(60)),
        ("a - a offset 1d", Reach(86_400)),
        ("rate(a[1m] offset -20s)", Reach(40, 20)),
        ("increase(a[1m] anchored offset 1m)", Reach(120)),
        ("a + b @ end()", Reach(unknown_by="@")),
        ("a + b @ 1700000000", Reach(unknown_by="@")),
        ("rate(a[2 * 1m])", Reach(unknown_by="[2 * 1m]")),
        ("a offset (1m + 1m)", Reach(unknown_by="offset (...)")),
        ("rate(a[5i]))) offset", Reach(unknown_by="offset (...)")),
    ],
)
def test_ranges_and_offsets_add_up_to_the_reach_of_a_query(query: str, reach: Reach) -> None:
    assert reach_of(query) == reach


def test_only_scrapes_are_kept_and_a_different_clock_does_not_move_them() -> None:
    healthy, dead = Fake(a=range(-25, 60, 15), b=range(-25, 10, 15)).ask().series
    assert [(round(at_s), value) for at_s, value in healthy.points] == [(at, at) for at in range(-25, 60, 15)]
    assert (round(healthy.interval_s), healthy.gaps) == (15, ())
    assert [value for _, value in dead.points] == [-25, -10, 5]
    assert [(gap.target, round(gap.from_s), round(gap.to_s), gap.missed) for gap in dead.gaps] == [("b", 20, 60, 3)]


def test_scrapes_that_begin_late_are_a_gap_unless_another_instance_has_them() -> None:
    assert Fake(a=range(41, 60, 5)).ask().series[0].gaps
    assert not any(one.gaps for one in Fake(a=range(-9, 60, 5), b=range(41, 60, 5)).ask().series)


def test_a_scrape_that_is_still_to_come_is_awaited_for_a_bounded_time(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(asking, "_ASK_AGAIN_S", 0.01)
    late = Fake(a=range(-25, 40, 15))
    assert late.ask(wait=0.05).series[0].gaps
    late.on_timestamps = lambda: late.scrapes.update(a=range(-25, 60, 15))
    assert not late.ask(wait=30).series[0].gaps


def test_steps_and_series_are_bounded(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(asking, "MAX_SERIES", 1)
    fake = Fake(a=[1], b=[1])
    fake.length_s, fake.extra = 7 * 86_400, {"warnings": ["partial response"]}
    answer = fake.ask()
    assert (len(answer.series), answer.omitted, answer.warnings) == (1, 1, ("partial response",))
    assert fake.most_steps <= 11_000


@pytest.mark.parametrize(
    ("sent", "word"),
    [
        (
            Reply(json.dumps({"status": "error", "errorType": "timeout", "error": f"\x1b{TOKEN}"}).encode(), 503),
            "timeout",
        ),
        (Reply(b"<html>log in</html>"), "not that of"),
        (Reply(b"", 401), "401"),
        (reply({"result": []}), "no series"),
        (reply({"result": [{"metric": {}, "histograms": [[1, {}]]}]}), "native histogram"),
        (reply({"result": [{"metric": {}, "values": [[1, "many"]]}]}), "not that of"),
        (reply(None), "not that of"),
        (reply({"result": ["x" * 2000]}), "exceeds"),
    ],
)
def test_an_unusable_answer_becomes_a_problem(sent: Reply, word: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(api, "MAX_REPLY_BYTES", 1000)
    fake = Fake()
    answer = answer_of(lambda request: sent if "range" in request.path else fake(request), headers={"X-Key": TOKEN})
    assert not answer.series
    assert word in answer.problem
    assert TOKEN not in answer.problem
    assert answer.problem.isprintable()


def refusing(fake: Fake, refusal: Reply, numbers: range, seen: list[float]) -> Handler:
    def answer(request: BaseHTTPRequestHandler) -> Reply:
        seen.append(time.monotonic())
        return refusal if len(seen) in numbers else fake(request)

    return answer


@pytest.mark.parametrize("status", [429, 502, 503])
def test_a_busy_server_is_asked_again_a_few_times(status: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(api, "_BACKOFF", lambda _: 0)
    fake, busy = Fake(a=range(-25, 60, 15)), Reply(b"busy", status)
    for number in range(1, 6):  # each request of a query, and that for the time
        answer = answer_of(refusing(fake, busy, range(number, number + 1), seen := []), fake.end_s - 60, fake.end_s)
        assert [value for _, value in answer.series[0].points] == list(range(-25, 60, 15))
        assert len(seen) == 6
    answer = answer_of(refusing(fake, busy, range(2, 100), seen := []))
    assert (len(seen), answer.series) == (5, ())
    assert str(status) in answer.problem
    assert "url" not in answer.next_step


def test_retry_after_is_obeyed_unless_it_is_too_long() -> None:
    answer_of(refusing(Fake(), Reply(b"", 429, {"Retry-After": "1"}), range(1, 2), seen := []))
    assert seen[1] - seen[0] >= 1
    answer = answer_of(refusing(Fake(), Reply(b"", 429, {"Retry-After": "3600"}), range(1, 2), seen := []))
    assert (len(seen), "429" in answer.problem) == (1, True)


@pytest.mark.parametrize(("status", "kind"), [(503, "timeout"), (422, "execution")])
def test_a_failure_of_our_own_query_is_neither_repeated_nor_blamed_on_the_users(status: int, kind: str) -> None:
    error = Reply(json.dumps({"status": "error", "errorType": kind}).encode(), status)
    answer = answer_of(refusing(Fake(), error, range(3, 100), seen := []))
    assert len(seen) == 3
    assert answer.problem.startswith("the query works")
    assert answer.next_step != api.CORRECT


def test_a_redirect_gets_no_request() -> None:
    seen: list[str] = []
    with serving(lambda request: seen.append(request.path) or Reply(b"")) as other:
        answer = answer_of(lambda _: Reply(b"", 302, {"Location": other}), headers={"Authorization": TOKEN})
    assert "redirect" in answer.problem
    assert not seen


@pytest.mark.parametrize("is_local", [True, False])
def test_a_proxy_is_used_only_for_another_machine(is_local: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    seen: set[str] = set()
    with serving(lambda _: seen.add("proxy") or Reply(b"", 403)) as proxy:
        monkeypatch.setenv("http_proxy", proxy)
        monkeypatch.setenv("no_proxy", "")
        keys = {} if is_local else {"url": "http://prometheus.invalid"}
        answer_of(lambda _: seen.add("server") or Reply(b"", 403), **keys)
    assert seen == {"server" if is_local else "proxy"}


def test_a_server_that_hangs_is_given_up(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(api, "TIMEOUT_S", 0.05)
    assert "did not answer" in answer_of(lambda _: time.sleep(0.3) or Reply(b"")).problem


def test_a_certificate_of_another_ca_is_refused(tmp_path: Path) -> None:
    tls = make_certificates(tmp_path)
    with serving(Fake(), tls) as url:
        table = PrometheusTable(url=url, queries={"q": "up"}, ca_file=str(tls.other_ca))
        assert "certificate" in asking.ask(table, 0, 1).by_name["q"].problem


def test_the_record_keeps_infinities_and_a_damaged_one_has_no_answers(tmp_path: Path) -> None:
    series = Series({"a": "b"}, ((1.0, math.inf),), 5.0, (Gap("b", 6.0, 20.0, 2),))
    answers, path = Answers({"q": QueryAnswer("up", (series,))}, 1.5), tmp_path / PROMETHEUS_JSON
    write_answers(RunDirectory(tmp_path), answers)
    assert read_answers(RunDirectory(tmp_path)) == answers
    path.write_text('{"queries": {"q": 1}}')
    assert read_answers(run := SalvagedRun(tmp_path)) == Answers()
    assert PROMETHEUS_JSON in run.damage


@pytest.mark.parametrize(
    "given",
    [
        Overrides(prometheus="ftp://127.0.0.1"),
        Overrides(prometheus_query=['up{job="a"}']),
        Overrides(prometheus_query=["empty="]),
        Overrides(prometheus_header=[TOKEN]),
        Overrides(prometheus_header=[f"X-Key: {TOKEN}\nOther: 1"]),
        Overrides(prometheus_header=["Authorization: Bearer {env.NOT_SET_ANYWHERE}"]),
        Overrides(prometheus_ca="missing.pem"),
        Overrides(thresholds=["max{q} < 1 abort"]),
        Overrides(thresholds=["rate{prometheus:q} > 1/s"]),
    ],
)
def test_mistakes_are_refused_before_the_run(given: Overrides) -> None:
    plan = parse_plan('[load]\nlocustfile="a.py"\n[prometheus]\nurl="https://127.0.0.1"\nqueries={q="up"}', "plan")
    with pytest.raises(PlanError) as refusal:
        override(plan, given)
    assert TOKEN not in str(refusal.value)
