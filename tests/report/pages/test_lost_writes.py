"""lost-writes.csv has every lost write, and each output names it."""

import copy
import csv
import shutil
import time
import tracemalloc
from datetime import datetime
from types import SimpleNamespace

import pytest
from flask import Flask

from swarmproof.commands.runs import report_runs
from swarmproof.core.exit_codes import EXIT_HARNESS, EXIT_INVALID
from swarmproof.judge import judge
from swarmproof.judge.checks.consistency import durability
from swarmproof.records.histories import lost_write_list
from swarmproof.records.histories.entry_values import values_of
from swarmproof.records.histories.events import EventLog
from swarmproof.records.histories.ledgers import Reading
from swarmproof.records.histories.lost_write_list import LostWrite, LostWriteList, write_lost_writes
from swarmproof.records.histories.operations import INFO, OK
from swarmproof.records.run_directory import LOST_WRITES_CSV, RUN_JSON, RunDirectory
from swarmproof.report import outcome
from swarmproof.report.conclusion import conclude
from swarmproof.report.markdown import run_markdown
from swarmproof.report.outcome import check_path
from swarmproof.report.reading import read_contents
from swarmproof.report.text.printer import Printer
from swarmproof.web.report_page import lost_writes_response
from swarmproof.workloads.ledger.checking import evidence
from tests.judge.synthetic import simulate, write_run
from tests.report.made import render_html
from tests.stored.releases import WITH_FIGURES
from tests.workloads.shop_history import Shop

LINK = f'href="{LOST_WRITES_CSV}"'


def rows_of(run, *columns):
    with run.file(LOST_WRITES_CSV).open(encoding="utf-8", newline="") as file:
        return [tuple(row[column] for column in columns) for row in csv.DictReader(file)]


def shop_with_losses(path, lost=3):
    shop = Shop(path)
    shop.run.write_json(RUN_JSON, {"load": {"start_ns": time.monotonic_ns(), "start_time": 1_800_000_000.0}})
    shop.write(["a"])
    shop.write(["unsure"], INFO)
    for number in range(lost):
        shop.write([f"r{number}"], server_id=f"id{number}", request="POST /orders -> 201")
    shop.read(["a"])
    shop.log.close()
    return shop.run


def test_a_run_lists_all_losses_of_a_ledger_and_every_output_names_the_file(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(lost_write_list, "_BATCH", 100)
    run = shop_with_losses(tmp_path, 1200)
    contents = conclude(run, Printer()).contents
    assert rows_of(run, "ledger", "finding", "id", "ref", "request") == [
        ("orders", "lost write", f"id{number}", f"r{number}", "POST /orders -> 201") for number in range(1200)
    ]
    for sent_s, at_s, clock in rows_of(run, "sent_s", "acknowledged_s", "acknowledged_utc"):
        assert 0 < float(sent_s) <= float(at_s)
        assert datetime.fromisoformat(clock).timestamp() == pytest.approx(1_800_000_000 + float(at_s), abs=0.002)
    assert f"repair    {run.file(LOST_WRITES_CSV)}\n" in capsys.readouterr().out
    assert LINK in run.file("report.html").read_text(encoding="utf-8")
    assert LOST_WRITES_CSV in run_markdown(contents)
    with Flask(__name__).test_request_context(), lost_writes_response(SimpleNamespace(run=run)) as response:
        assert b"".join(response.response) == run.file(LOST_WRITES_CSV).read_bytes()
    assert len(list(copy.deepcopy(judge(run)).lost_write_lists[0])) == 1200


def test_edits_deletions_and_the_edits_of_a_lost_entry_have_their_values_and_users(tmp_path):
    shop = Shop(tmp_path)
    orders, new, paid = shop.orders, values_of({"state": "new"}), values_of({"state": "paid"})
    for ref in ("a", "gone", "old", "deleted"):
        orders.end_write(orders.begin_write(1, ref, new), ref, OK)
    for ref, values in (("a", paid), ("gone", paid), ("old", paid), ("deleted", None)):
        orders.end_edit(orders.begin_edit(2, ref, values), ref, values, OK)
    orders.proof("a")
    found = {"a": paid, "old": new, "deleted": new}
    orders.end_read(orders.begin_read(), found, Reading(has_values=True), values=found)
    shop.judge()
    assert rows_of(shop.run, "finding", "ref", "value", "found") == [
        ("lost write", "gone", '{"state": "new"}', ""),
        ("edit of a lost write", "gone", '{"state": "paid"}', ""),
        ("lost edit", "old", '{"state": "paid"}', '{"state": "new"}'),
        ("undone deletion", "deleted", "", ""),
    ]
    creator, *editors = rows_of(shop.run, "user")
    assert len(set(editors)) == 1
    assert creator not in editors


def store_with_a_loss(path):
    """Return the run and its lost append."""
    history = simulate(4, seconds=2.0, kills_s=(), unknown=0, start_ns=time.monotonic_ns())
    lost = [op for op in history if op.op == "append"][-1]
    for op in history:
        if op.op == "get" and op.key == lost.key and op.out:
            op.out = op.out.replace(lost.value, "") or None
    return write_run(path, history), lost


def test_the_lost_append_of_a_store_has_its_key_value_and_client(tmp_path):
    run, lost = store_with_a_loss(tmp_path)
    judge(run)
    assert rows_of(run, "ledger", "id", "value", "request") == [("keys", lost.key, lost.value, "append")]
    assert rows_of(run, "user") == [(str(run.read_json("counterexample.json")["operations"][0]["client"]),)]


@pytest.mark.parametrize(
    ("workload", "writes", "read", "result"),
    [
        ("set", [("add", "k", 1), ("add", "k", 2)], ("read", "k", None), [1]),
        ("queue", [("send", "k", 1), ("send", "k", 2)], ("drain", "k", None), [1]),
        (
            "list-append",
            [("txn", None, [["append", "k", 1]]), ("txn", None, [["append", "k", 2]])],
            ("txn", None, [["r", "k", None]]),
            [["r", "k", [1]]],
        ),
        (
            "rw-register",
            [("txn", None, [["w", "k", 1]]), ("txn", None, [["w", "k", 2]])],
            ("txn", None, [["r", "k", None]]),
            [["r", "k", 1]],
        ),
    ],
)
def test_each_workload_that_can_name_its_losses_lists_them(tmp_path, workload, writes, read, result):
    run = RunDirectory(tmp_path)
    run.prepare()
    run.write_json(RUN_JSON, {})
    log = EventLog(run.events_dir / "w.msgpack", "w")
    for write in writes:
        log.complete(log.invoke(1, workload, *write), OK, value=write[2])
    log.complete(log.invoke(2, workload, *read, final=True), OK, value=result)
    log.close()
    judge(run)
    assert rows_of(run, "ledger", "id", "value") == [(workload, "k", "2")]


def test_report_does_not_check_a_run_again_whose_losses_have_no_names(tmp_path, monkeypatch):
    run = RunDirectory(tmp_path)
    run.prepare()
    run.write_json(RUN_JSON, {})
    log = EventLog(run.events_dir / "w.msgpack", "w")
    log.complete(log.invoke(1, "counter", "add", "k", 1), OK, value=1)
    log.complete(log.invoke(2, "counter", "read", "k", None, final=True), OK, value=0)
    log.close()
    assert judge(run).losses["lost"] == 1
    monkeypatch.setattr(outcome, "judge_run", lambda *_: pytest.fail("it was checked again"))
    report_runs([run.path], Printer(), html=None, as_json=False)
    assert not run.file(LOST_WRITES_CSV).exists()


def test_a_run_without_a_proven_loss_has_no_file(tmp_path, valid):
    assert not valid.file(LOST_WRITES_CSV).exists()
    run = shop_with_losses(tmp_path)
    judge(run)
    shutil.rmtree(run.events_dir)
    assert judge(run).verdict != "invalid"
    assert not run.file(LOST_WRITES_CSV).exists()
    assert run.file(f"earlier/1/{LOST_WRITES_CSV}").exists()
    assert LINK not in render_html(read_contents(run))


@pytest.mark.parametrize(
    ("module", "name"), [(lost_write_list, "_row"), (evidence, "_edits_of_lost_entries"), (durability, "OP_OF_KIND")]
)
def test_an_error_in_the_list_is_shown_and_leaves_the_verdict(tmp_path, monkeypatch, capsys, module, name):
    run = store_with_a_loss(tmp_path)[0] if module is durability else shop_with_losses(tmp_path)
    monkeypatch.setattr(module, name, None)
    for command, exit_code in (
        (lambda: conclude(run, Printer()).exit_code, EXIT_INVALID),
        (lambda: check_path(run.path, Printer()), EXIT_INVALID),
        (lambda: report_runs([run.path], Printer(), html=None, as_json=False), EXIT_HARNESS),
    ):
        assert command() == exit_code
        output = "".join(capsys.readouterr())
        assert ("verdict INVALID" in output, "TypeError" in output) == (True, True)
        assert read_contents(run).stored.has_lost_writes
        assert not run.file(LOST_WRITES_CSV).exists()
        assert LINK not in run.file("report.html").read_text(encoding="utf-8")


def test_cells_have_no_secret_and_no_formula(tmp_path):
    writes = [
        LostWrite("=1+1", 0, 1, "@id", "+cmd|x\n", request="POST /orders?access_token=hunter2hunter2"),
        LostWrite("r", 0, 1, -7, {"password": "hunter2hunter2", "data": b"\xff"}),
    ]
    write_lost_writes(tmp_path / LOST_WRITES_CSV, [LostWriteList(writes)])
    assert rows_of(RunDirectory(tmp_path), "ref", "id", "value", "request") == [
        ("'=1+1", "'@id", "'+cmd|x\\n", "POST /orders?access_token=***"),
        ("r", "-7", '{"password": "***", "data": "\\\\xff"}', ""),
    ]


def test_the_memory_does_not_grow_with_the_losses(tmp_path, monkeypatch):
    def peak_bytes(number):
        tracemalloc.start()
        try:
            listed = LostWriteList(
                LostWrite("r", at_ns, at_ns, value="v" * (900 + at_ns % 2)) for at_ns in range(number)
            )
            write_lost_writes(tmp_path / LOST_WRITES_CSV, [listed])
            return tracemalloc.get_traced_memory()[1]
        finally:
            tracemalloc.stop()

    monkeypatch.setattr(lost_write_list, "_BATCH", 50)
    assert peak_bytes(2000) < 2 * peak_bytes(200)


@pytest.mark.further
@pytest.mark.parametrize("command", ["check", "report"])
def test_a_run_of_an_earlier_release_gets_the_file_and_is_not_damaged_by_it(tmp_path, command, capsys):
    next(release for release in WITH_FIGURES if release.version == "0.3.0").unpack(tmp_path)
    run = RunDirectory(tmp_path / "forms")
    if command == "check":
        check_path(run.path, Printer())
    else:
        report_runs([run.path], Printer(), html=None, as_json=False)
        assert LINK in run.file("report.html").read_text(encoding="utf-8")
    assert str(run.file(LOST_WRITES_CSV)) in capsys.readouterr().out
    assert rows_of(run, "ledger", "id") == [("discs", "/discs/19"), ("maps", "/maps/5"), ("tapes", "/tapes/13")]
    assert read_contents(run).damage == {}


def test_report_adds_no_list_that_contradicts_the_stored_verdict(tmp_path, capsys):
    run = shop_with_losses(tmp_path)
    judge(run.path, write=True)
    run.file(LOST_WRITES_CSV).unlink()
    stored = run.read_json("verdict.json")
    next(check for check in stored["checks"] if check["evidence"].get("lost_writes"))["evidence"]["lost_writes"] = 5
    run.write_json("verdict.json", stored)
    report_runs([run.path], Printer(), html=None, as_json=False)
    assert not run.file(LOST_WRITES_CSV).exists()
    assert "cannot be listed" in capsys.readouterr().out
