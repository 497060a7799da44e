"""Ledgers judged from recorded histories, and their place in the verdict and the reports."""

import json
import time
from xml.etree import ElementTree

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.judge.case import Case
from swarmproof.judge.data.write_marks import MAX_MARKS
from swarmproof.judge.files import judge_file
from swarmproof.judge.judging import verdict_of
from swarmproof.records.histories.ledgers import PARTIAL, STOPPED, OutsideRequests
from swarmproof.records.histories.operations import FAIL, INFO, OK
from swarmproof.records.histories.writers import written_in
from swarmproof.records.run.faults import FaultRecord, append_fault
from swarmproof.records.run.leadership import Leader
from swarmproof.records.run_directory import RUN_JSON
from swarmproof.report.comparison.comparing import compare
from swarmproof.report.junit import render_junit
from swarmproof.report.markdown import run_markdown
from swarmproof.report.outcome import export
from swarmproof.report.reading import read_contents
from swarmproof.workloads.ledger.checking.evidence import MAX_REFS
from tests.report.made import render_html
from tests.workloads.shop_history import Shop


@pytest.fixture
def shop(tmp_path):
    return Shop(tmp_path)


@pytest.mark.parametrize(
    ("figure", "status", "result", "copies", "refused", "verdict"),
    [
        ("http_replaced", FAIL, "503", 1, [503], "unknown"),
        ("http_answered", FAIL, "503", 1, [503], "invalid"),  # the request never arrived, so the refusal was true
        ("http_replaced", FAIL, "402", 1, [402], "invalid"),
        ("http_replaced", OK, "503, 201", 2, [503], "unknown"),
        ("http_replaced", OK, "503, 201", 2, [], "invalid"),
        ("http_answered", OK, "503", 0, [], "unknown"),
        ("http_answered", OK, "503, 201", 0, [], "invalid"),
        ("http_passed", FAIL, "503", 1, [503], "invalid"),
    ],
)
def test_a_finding_is_in_doubt_only_if_it_rests_on_an_injected_status(
    shop, *, figure, status, result, copies, refused, verdict
):
    shop.orders.declare(refused=refused)
    shop.write(["a"])
    fault = FaultRecord(1, "link", "app", requested_ns=time.monotonic_ns(), figures={"http_status": 503, figure: 1})
    shop.write(["b"], status, request=f"POST /orders -> {result}")
    fault.healed_ns = time.monotonic_ns()
    append_fault(shop.run, fault)
    shop.read(["a", *["b"] * copies])
    assert shop.ledgers()["orders"].verdict == verdict


COPIES = st.sampled_from([1, 1, 1, 0, 2, 3])


@pytest.mark.further
@settings(max_examples=80, deadline=None, derandomize=True)
@given(st.lists(st.tuples(st.sampled_from([OK, OK, INFO, FAIL]), COPIES, COPIES), max_size=6), st.data())
def test_counts_equal_those_of_a_naive_model(tmp_path_factory, rows, data):
    shop = Shop(tmp_path_factory.mktemp("ledger"))
    has_ids = data.draw(st.booleans())
    for number, (status, _, _) in enumerate(rows):
        shop.write([f"r{number}"], status, server_id=str(number) if has_ids else None)
    for column, name, follows in ((1, "orders", None), (2, "jobs", "orders")):
        prefix = "" if has_ids and data.draw(st.booleans()) else "r"
        table = [f"{prefix}{number}" for number, row in enumerate(rows) for _ in range(row[column])]
        shop.read(data.draw(st.permutations([*table, "old", "old"])), name, follows=follows)
    models = {
        "orders": [(status == OK, status == FAIL, orders) for status, orders, _ in rows],
        "jobs": [(orders > 0, status == FAIL and not orders, jobs) for status, orders, jobs in rows],
    }
    results = shop.ledgers()
    for name, model in models.items():
        lost = tuple(f"r{n}" for n, (required, _, copies) in enumerate(model) if required and not copies)
        twice = tuple(f"r{n}" for n, (_, _, copies) in enumerate(model) if copies > 1)
        present = tuple(f"r{n}" for n, (_, forbidden, copies) in enumerate(model) if forbidden and copies)
        required, got = sum(row[0] for row in model), results[name]
        assert (got.lost_refs, got.duplicated_refs, got.refused_present_refs) == (lost, twice, present)
        assert (got.acknowledged, got.lost, got.duplicated) == (required, len(lost), len(twice))
        orphans = name == "jobs" and any(status == INFO and jobs and not orders for status, orders, jobs in rows)
        assert got.verdict == ("invalid" if lost or twice or present or orphans else "valid" if required else "unknown")


@pytest.mark.parametrize(
    "read",
    [
        lambda shop: None,
        lambda shop: shop.read("a", proved=False),
        lambda shop: (shop.orders.proof("a", error="finds anything"), shop.read("ab", proved=False)),
        lambda shop: shop.read("a", doubt="one page"),
        lambda shop: (shop.read("ab"), shop.orders.begin_read()),
        lambda shop: (shop.read("ab"), shop.orders.fail_read(shop.orders.begin_read(), "HTTP 500")),
        lambda shop: (shop.read("ab"), shop.write("c")),
        lambda shop: (shop.write("a"), shop.read("aab")),
        lambda shop: (shop.write("c", server_id="1"), shop.read("1")),
    ],
    ids=["unread", "unproved", "disproved", "doubt", "killed", "failed", "early", "ref reused", "id missing"],
)
def test_missing_evidence_is_unknown_for_the_ledger_and_its_follower(shop, read):
    shop.write("ab")
    read(shop)
    shop.read("abc", "jobs", follows="orders")
    assert [(one.verdict, one.lost) for one in shop.ledgers().values()] == [("unknown", None)] * 2


@pytest.mark.parametrize(("stored", "lost"), [(None, ("a",)), ({"7": "a"}, ("b",)), ({"7": "c"}, ("a", "b"))])
def test_a_reused_id_does_not_hide_a_loss(shop, stored, lost):
    shop.write("ab", server_id="7")
    shop.write("c", INFO)
    shop.read("7", lookup=True, stored=stored)
    assert shop.ledgers()["orders"].lost_refs == lost


@pytest.mark.parametrize(("found", "counts"), [("", (1, 0)), ("1", (0, 0)), ("2", (0, 0)), ("12", (0, 1))])
def test_a_retried_write_with_two_ids_must_exist_under_one(shop, found, counts):
    shop.write("a", server_id="1", attempts=2)
    shop.orders.assign("a", "2")
    shop.read(found)
    orders = shop.ledgers()["orders"]
    assert (orders.lost, orders.duplicated) == counts


@pytest.mark.parametrize(("found", "page"), [("", "https://db.example"), ("aa", None)])
def test_a_loss_gets_the_advice_of_the_cluster_that_failed_over(shop, found, page):
    shop.write("a")
    shop.read(found)
    shop.log.close()
    targets = [
        {"name": name, "cluster": True, "advice": {"lost write": {"setting": "x", "page": f"https://{name}.example"}}}
        for name in ("cache", "db")
    ]
    shop.run.write_json(RUN_JSON, {"targets": targets})
    case = Case.of_run(shop.run)
    case.all_leaders = [Leader(at_ns=case.start_ns + n, cluster="db", leader=f"n{n}", term=n) for n in (1, 2)]
    assert (verdict_of(case).check("ledger orders").explanation or {}).get("page") == page


def test_refs_that_look_like_ids_do_not_hide_a_loss(shop):
    for number in range(1, 6):
        shop.write(str(number), server_id=str(number + 1))
    shop.read("12345")
    assert shop.ledgers()["orders"].verdict == "unknown"


@pytest.mark.parametrize(("found", "verdict"), [("ab", "unknown"), ("a", "invalid"), ("", "invalid")])
def test_a_lost_worker_prevents_valid_but_does_not_excuse_a_loss(shop, found, verdict):
    shop.write("ab")
    shop.read(found)
    shop.run.write_json(RUN_JSON, {"load": {"unsalvaged_workers": ["w2"]}})
    assert shop.ledgers()["orders"].verdict == verdict


@pytest.mark.parametrize(
    ("claim", "verdict"), [(None, "valid"), ("no lost writes", "valid"), ("sequential", "unknown")]
)
def test_a_ledger_establishes_only_its_claim(shop, claim, verdict):
    shop.write("ab")
    shop.read("ab")
    found = judge_file(export(shop.run.path, None)[1]) if claim is None else shop.judge(claims=claim)
    shop.log.close()
    assert found.verdict == verdict
    assert [(one.verdict, one.stated, one.checks) for one in found.claimed] == [("valid", True, ("ledger orders",))]
    assert not [text for text in found.not_checked if text.startswith("lost")]
    assert written_in(shop.run) == []


def test_missing_follow_ups_are_not_counted_as_acknowledged_writes(shop):
    shop.write("a")
    shop.write("b", INFO)
    shop.read("ab")
    shop.read("a", "jobs", follows="orders")
    verdict = shop.judge()
    assert (verdict.verdict, verdict.losses["acknowledged"], verdict.losses["lost"]) == ("invalid", 1, 0)
    assert "jobs: 1 of 2" in read_contents(shop.run).result.lost


def test_other_workloads_keep_their_own_checks(shop):
    shop.write("ab")
    shop.read("ab")
    shop.log.complete(shop.log.invoke(2, "set", "add", "s", 1), OK)
    shop.log.complete(shop.log.invoke(2, "set", "read", "s", final=True), OK, value=[])
    shop.log.complete(shop.log.invoke(2, "list-append", "txn", None, [["append", "x", 1]]), OK)
    shop.run.write_json(RUN_JSON, {"final_reads": {"store": {"problem": "timeout"}}})
    verdict = shop.judge()
    assert [verdict.check(name).verdict for name in ("ledger orders", "set")] == ["valid", "invalid"]
    assert verdict.check("isolation").examined.operations == 1
    assert (verdict.losses["acknowledged"], verdict.losses["lost"]) == (3, 1)


def test_risks_and_examples_reach_the_export_and_the_reports(shop):
    shop.write("a", request="POST /<b>orders -> 201")
    shop.write("b", INFO)
    pending = shop.orders.begin_write(2, "c")
    fault = FaultRecord(1, "pause", "app", requested_ns=time.monotonic_ns(), took_effect=True)
    shop.orders.end_write(pending, "c", INFO, attempts=3)
    shop.write("de")
    fault.healed_ns = time.monotonic_ns()
    append_fault(shop.run, fault)
    shop.write("f")
    shop.read("ccdef")
    check = shop.judge().check("ledger orders")
    (risk,) = check.evidence["at_risk"]
    assert (risk["in_flight"], risk["sent_during"], check.evidence["retries"]) == (1, 2, 2)
    assert judge_file(export(shop.run.path, None)[1]).check("ledger orders") == check
    contents = read_contents(shop.run)
    assert "POST /&lt;b&gt;orders" in render_html(contents)
    assert "| <code>orders</code> | 4 | 2 | 0 | 2 | 4 | 1 | 1 | 0 |" in run_markdown(contents)
    assert ["orders lost", "1", "1"] in compare(contents, contents).ledgers
    failure = ElementTree.fromstring(render_junit(contents)).find(".//testcase[@name='ledger orders']/failure")
    assert "1 write lost" in failure.text


def test_evidence_is_bounded_and_still_accounts_for_every_loss(shop):
    refs = [f"r{number}" for number in range(9000)]
    shop.write(refs)
    shop.read(refs[:6000])
    evidence = shop.judge().check("ledger orders").evidence
    assert evidence["lost"] == sum(mark["count"] for mark in evidence["marks"]) == 3000
    assert len(evidence["marks"]) <= MAX_MARKS
    assert evidence["lost_refs"] == refs[6000 : 6000 + MAX_REFS]
    assert len(json.dumps(evidence)) < 100_000


@pytest.mark.parametrize(
    ("cause", "found", "verdict"),
    [(PARTIAL, "a", "unknown"), (PARTIAL, "ab", "valid"), (PARTIAL, "", "invalid"), (STOPPED, "a", "valid")],
)
def test_a_missing_write_whose_own_request_succeeded_prevents_valid(shop, cause, found, verdict):
    shop.write("a")
    shop.write("b", INFO, cause=cause)
    shop.read(found)
    assert shop.ledgers()["orders"].verdict == verdict


@pytest.mark.parametrize(("cause", "verdict"), [("", "invalid"), (STOPPED, "valid")])
def test_a_follower_may_be_ahead_only_for_a_stopped_user(shop, cause, verdict):
    shop.write("a")
    shop.write("b", INFO, cause=cause)
    shop.read("a")
    shop.read("ab", "payments", follows="orders")
    assert shop.ledgers()["payments"].verdict == verdict


def test_found_writes_are_reported_by_outcome(shop):
    shop.write("abc")
    shop.write("de", INFO)
    shop.write("f", INFO, cause=STOPPED)
    shop.read("abf")
    verdict = shop.judge()
    assert verdict.check("ledger orders").evidence["stopped"] == 1
    assert not {"durability", "duplicates"} & {check.name for check in verdict.checks}
    for render in (render_html, run_markdown):
        assert "3 acknowledged (2 found), 3 indeterminate (1 found)" in render(read_contents(shop.run))


@pytest.mark.parametrize(("missing", "sent", "lost"), [(10, 50, 10), (10, 10, None), (8, 50, None), (12, 50, None)])
def test_only_as_many_requests_excuse_a_loss_that_ends_at_a_fault(shop, missing, sent, lost):
    refs = [f"r{number}" for number in range(30)]
    shop.write(refs[:10])
    now_ns = time.monotonic_ns()
    append_fault(shop.run, FaultRecord(1, "kill", "app", requested_ns=now_ns, took_effect=True, healed_ns=now_ns))
    shop.write(refs[10:])
    now_ns = time.monotonic_ns()
    kind = OutsideRequests("RPC act", "RPC", "", (), [now_ns] * sent, sent, targets=3, last_sent_ns=now_ns)
    shop.read(refs[missing:], outside=[list(kind)])
    assert shop.ledgers()["orders"].lost == lost


@pytest.mark.parametrize("are_named", [False, True])
@pytest.mark.parametrize(("missing", "verdict", "lost"), [(0, "valid", 0), (21, "unknown", None), (26, "invalid", 5)])
def test_a_deletion_outside_the_blocks_excuses_one_entry_and_no_pass(shop, are_named, missing, verdict, lost):
    shop.write(refs := [f"r{number}" for number in range(40)], request="POST /orders -> 201")
    now_ns, kind = time.monotonic_ns(), OutsideRequests("DELETE /orders/{id}", "DELETE", "/orders/{id}")
    if are_named:
        kind = kind._replace(named=[[ref, 0, now_ns, True, []] for ref in refs[:21]])
    else:
        kind = kind._replace(ends_ns=[now_ns] * 21, succeeded=21, targets=21, last_sent_ns=now_ns)
    shop.read(refs[missing:], outside=[list(kind)])
    orders = shop.ledgers()["orders"]
    assert (orders.verdict, orders.lost) == (verdict, lost)


@pytest.mark.parametrize(
    ("status", "advice"), [(401, "login"), (500, "swarmproof try"), ("not sent", "swarmproof try")]
)
def test_writes_that_all_fail_get_the_advice_for_their_usual_result(shop, status, advice):
    shop.write(["a"], INFO, request="POST /orders -> 422")
    shop.write(["b", "c"], INFO, request=f"POST /orders -> {status}")
    check = next(check for check in shop.judge().checks if check.name == "ledger orders")
    assert (check.verdict, str(status) in check.reason, advice in check.reason) == ("unknown", True, True)
