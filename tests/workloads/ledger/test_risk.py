"""Data counts as kept only if a fault put it at risk. Real runs are compared with the server's log."""

import time
import tomllib

import pytest

from swarmproof.commands.new.plan import plan_text, write_plan
from swarmproof.load.startup.arguments import LocustfileInfo
from swarmproof.records.histories.ledgers import NOTHING_AT_RISK
from swarmproof.records.histories.operations import FAIL, OK
from swarmproof.records.loads.fault_delays import latest_first_fault_s
from swarmproof.records.loads.profile import LoadGroup, LoadProfile
from swarmproof.records.run.faults import FaultRecord, append_fault, read_faults
from swarmproof.report.text.printer import Printer
from swarmproof.supervisor.dry_run import print_plan
from swarmproof.supervisor.plan.schema import parse_plan
from swarmproof.supervisor.resolved import ResolvedPlan
from tests.support.real_runs import RealRun
from tests.workloads.ledger.bookings import GUEST, logged, plan, script
from tests.workloads.shop_history import Shop

LATE_WRITER = """
class Reader(HttpUser):
    load = Load(rate="5 for {length}s")

    @task
    def look(self):
        self.client.post("/other", json={{}})

class Buyer(HttpUser):
    load = Load(rate="5 for 4s", start="{start}s")

    @task
    def buy(self):
        book(self.client, early=True)
"""
KILL = {"kind": "kill", "target": "app", "at": "2s", "restart_after": "100ms"}


@pytest.fixture
def run(tmp_path):
    with RealRun(tmp_path, cap_s=120) as real:
        yield real


@pytest.mark.parametrize(
    ("story", "verdict"),
    [
        ("write", "valid"),
        ("write kill start heal write", "valid"),
        ("kill start heal write", "unknown"),
        ("refusal kill start heal write", "unknown"),
        ("kill write start heal write", "valid"),  # by another service
        ("kill start write heal write", "unknown"),  # by the new process, before it was seen to be ready
        ("kill write heal", "valid"),  # its restart is not recorded
        ("kill write", "valid"),
        ("kill start heal write kill start heal", "valid"),
        ("kill start heal write pause heal", "unknown"),
        ("pause heal write", "unknown"),
        ("pause write heal", "valid"),
    ],
)
def test_some_write_must_precede_the_end_of_a_fault(tmp_path, story, verdict):
    shop, faults, stored = Shop(tmp_path), [], []
    for number, step in enumerate(story.split()):
        now_ns = time.monotonic_ns()
        if step in ("write", "refusal"):
            shop.write([f"w{number}"], OK if step == "write" else FAIL)
            stored += [f"w{number}"] * (step == "write")
        elif step == "start":
            faults[-1].figures["away_s"] = (now_ns - faults[-1].requested_ns) / 1e9
        elif step == "heal":
            faults[-1].healed_ns = now_ns
        else:
            faults.append(FaultRecord(number, step, "app", "app", "", now_ns, took_effect=True, effect_ns=now_ns))
    for fault in faults:
        append_fault(shop.run, fault)
    shop.read(stored)
    assert shop.ledgers()["orders"].verdict == verdict


@pytest.mark.parametrize(("found", "tolerate", "verdict"), [("ab", ["no-risk{orders}"], "valid"), ("a", [], "invalid")])
def test_late_writes_can_be_accepted_and_excuse_no_loss(tmp_path, found, tolerate, verdict):
    shop = Shop(tmp_path)
    shop.run.write_json("run.json", {"tolerate": tolerate})
    append_fault(shop.run, FaultRecord(1, "kill", "app", requested_ns=1, took_effect=True, effect_ns=2, healed_ns=3))
    shop.write("ab")
    shop.read(found)
    assert shop.ledgers()["orders"].verdict == verdict


@pytest.mark.parametrize(
    ("start_s", "end_s", "run_time_s", "latest_s"),
    [(0, None, None, 70), (300, None, None, 360), (45, 60, None, 48), (45, 60, 30, 18), (0, None, 3600, 70)],
)
def test_a_delayed_fault_leaves_time_for_its_recovery(start_s, end_s, run_time_s, latest_s):
    profile = LoadProfile(groups=[LoadGroup(name="Buyer", start_s=start_s, end_s=end_s)])
    assert latest_first_fault_s(profile, run_time_s, first_due_s=10, last_deadline_s=22) == latest_s


@pytest.mark.parametrize(
    ("start_s", "ledgers", "outcome"),
    [(45, ["orders"], "delayed"), (55, ["orders"], "unknown"), (5, ["orders"], ""), (55, [], "")],
)
def test_a_dry_run_warns_of_a_class_that_starts_after_the_faults(
    tmp_path, monkeypatch, capsys, *, start_s, ledgers, outcome
):
    loads = {"Reader": {"rate": "5 for 60s"}, "Buyer": {"rate": "5 for 4s", "start": start_s}}
    declared = [{"name": name, "load": load} for name, load in loads.items()]
    defines = LocustfileInfo(list(loads), declared=declared, final_reads={"ledgers": ledgers})
    monkeypatch.setattr(ResolvedPlan, "defines", defines)
    (file := tmp_path / "shop.py").touch()
    print_plan(ResolvedPlan(parse_plan(plan_text(file, "./serve {port}", None, tmp_path), "plan"), tmp_path), Printer())
    warning = capsys.readouterr().err
    assert ("Buyer" in warning and outcome in warning) if outcome else not warning


@pytest.mark.parametrize(
    ("start", "has_ledger", "at", "warns"),
    [
        ('"45s"', True, "46s", False),
        ("LATER", True, "31s", False),
        ('"55s"', True, "10s", True),
        ('"3s"', True, "10s", False),
        ('"45s"', False, "10s", False),
        ("computed()", True, "10s", False),
        ('"never"', True, "10s", False),
    ],
)
def test_a_new_plan_kills_after_the_last_class_has_started(tmp_path, *, start, has_ledger, at, warns):
    classes = LATE_WRITER.format(length=60, start="START").replace('"STARTs"', start)
    (file := tmp_path / "shop.py").write_text("LATER = 30\n" + (script(classes) if has_ledger else classes))
    (fault,) = tomllib.loads(plan_text(file, "./serve {port}", None, tmp_path))["fault"]
    assert (fault["at"], bool(write_plan(file, "./serve {port}", None, tmp_path / "plan.toml"))) == (at, warns)


@pytest.mark.further
@pytest.mark.extended(keep=["healthy"])
@pytest.mark.parametrize("habit", ["healthy", "forgetful"])
def test_a_fault_waits_for_a_late_writer(run, habit):
    tables = plan(run.folder, script(LATE_WRITER.format(length=32, start=13)), habit, faults=[KILL])
    run.start(tables, "--tolerate", "lag", rate=None)
    result = run.wait()
    (fault,) = read_faults(result.directory)
    before = {entry["ref"] for entry in logged(run.folder) if entry["at_ns"] < fault.effect_ns}
    check = result.check("ledger bookings")
    assert before
    assert (check["verdict"], result.returncode) == (("valid", 0) if habit == "healthy" else ("invalid", 1))
    if habit == "forgetful":  # the kill may have cut off the reply to one
        assert set(check["evidence"]["lost_refs"]) <= before
        assert check["evidence"]["lost"] >= len(before) - 1


@pytest.mark.further
def test_a_server_that_keeps_nothing_does_not_pass_with_writes_after_the_kill(run):
    tables = plan(run.folder, script(LATE_WRITER.format(length=18, start=14)), "forgetful", faults=[KILL])
    run.start(tables, "--tolerate", "lag", rate=None)
    result = run.wait()
    (fault,) = read_faults(result.directory)
    assert fault.healed_ns < logged(run.folder)[0]["at_ns"]
    assert (result.check("ledger bookings")["verdict"], result.returncode) == ("unknown", 2)
    assert NOTHING_AT_RISK in {note["kind"] for note in result.verdict["observations"]}


@pytest.mark.extended
@pytest.mark.parametrize("is_interrupted", [False, True])
def test_the_messages_of_a_listeners_absence_are_counted(run, is_interrupted):
    listener = 'Ledger("messages", follows=bookings, within="1s", listen=messages)\n'

    def books():
        return len(logged(run.folder))

    tables = plan(run.folder, script(listener, GUEST))
    run.start(tables, "--tolerate", "lag", users=1, rate=2, until_stopped=True)
    run.after(3, books)
    if is_interrupted:
        (run.folder / "hold-subscribers").touch()
        run.after(5, books)
        (run.folder / "hold-subscribers").unlink()
        run.after(3, books)
    result = run.stop()
    unheard = sum(not entry["subscribers"] for entry in logged(run.folder))
    assert bool(unheard) == is_interrupted
    check = result.check("ledger messages")
    assert check["verdict"] == ("invalid" if is_interrupted else "valid")
    assert check["evidence"]["lost"] == check["evidence"]["missing_while_away"] == unheard
    assert unheard <= check["evidence"]["sent_while_away"] <= unheard + is_interrupted
    assert (f"{unheard} sent while the listener was away" in " ".join(result.stdout.split())) == is_interrupted
