"""A follower's delay and final read in virtual time, against the time at which each job is done."""

import math
from dataclasses import replace
from itertools import pairwise
from types import SimpleNamespace

import pytest

from swarmproof.faults.scheduling.engine import FaultProgress
from swarmproof.judge.case import Case
from swarmproof.judge.checks.availability import backlogs
from swarmproof.judge.checks.availability.recovery_time import Recovery
from swarmproof.judge.checks.performance import recovery_limit
from swarmproof.judge.data.backlogs import Backlog, Course, FollowerDelay
from swarmproof.judge.kinds import LATE_RECOVERY, NO_RECOVERY, UNPROVEN_RECOVERY
from swarmproof.judge.limit_language.limits import stored_limits
from swarmproof.records.histories.event_tail import EventTail
from swarmproof.records.histories.events import RecordedEvent, read_events
from swarmproof.records.histories.ledgers import LATE_ENTRIES, Delay, LateRead
from swarmproof.records.run.faults import FaultPeriod, FaultRecord, append_fault
from swarmproof.records.run.observations import Observation
from swarmproof.records.run.run_info import RunInfo
from swarmproof.report.ledgers import delay_series
from swarmproof.report.reading import read_contents
from swarmproof.supervisor.phases.rules import LoadState, decide
from swarmproof.workloads.ledger.readers import delays, reading
from swarmproof.workloads.ledger.readers.read_writes import Write
from tests.workloads.reading.readers import reader_with
from tests.workloads.shop_history import Shop

S = 10**9
PAUSE = FaultRecord(1, "pause", "worker", requested_ns=10 * S, effect_ns=10 * S, healed_ns=20 * S, took_effect=True)


def series(delay_s, end_s=45, *, start_s=0, writes=lambda at: 10 * at):
    return [Delay(at * S, round((at - delay_s(at)) * S), writes(at)) for at in range(start_s, end_s)]


def paused(fall, usual_s=0):
    """The delay grows during the pause, and then falls by so much each second."""
    return lambda at: usual_s + max(0, min(at - 10, 10 - fall * (at - 20)))


def step(before_s, after_s, at_s=10):
    return lambda at: before_s if at < at_s else after_s


COURSES = {
    "no headroom": (series(paused(0)), 3, Course.STAYS),
    "no headroom, below within": (series(paused(0)), 15, Course.STAYS),
    "headroom": (series(paused(2)), 3, Course.NORMAL),
    "past the deadline, below within": (series(paused(0.4)), 15, Course.NORMAL),
    "past the deadline and within": (series(paused(0.4)), 3, Course.LATE),
    "falling": (series(paused(0.2)), 15, Course.FALLING),
    "a fall that may be noise": (series(paused(0.1), 35), 15, Course.STAYS),
    "one low measurement": (series(lambda at: 5 if at == 44 else paused(0)(at)), 15, Course.STAYS),
    "falling too slowly": (series(paused(0.04), 100), 15, Course.STAYS),
    "before the deadline": (series(paused(0), 28), 3, Course.TOO_EARLY),
    "a dead worker": (series(paused(-1)), 15, Course.STAYS),
    "a dead worker without within": (series(paused(-1)), None, Course.STAYS),
    "a batch may still come": (series(paused(-1)), 60, Course.TOO_EARLY),
    "waiting for the next batch": (series(lambda at: max(0, at - 25)), 60, Course.NORMAL),
    "falling behind later": (series(lambda at: max(0, at - 22) / 2), 60, Course.STAYS),
    "a short wait at the end": (series(step(0, 3, 40)), 15, Course.NORMAL),
    "an unrelated wait that ends": (series(lambda at: 5 * (32 < at < 43)), 3, Course.NORMAL),
    "a small change": (series(step(0.1, 1.5)), 15, Course.NORMAL),
    "a long delay, a little longer": (series(step(6, 9)), 60, Course.NORMAL),
    "the same beyond within": (series(step(6, 9)), 7, Course.STAYS),
    "as long as once before": (series(lambda at: 5 * (at > 7)), 15, Course.NORMAL),
    "a higher load": (series(paused(0), writes=lambda at: at * at), 15, Course.HIGHER_LOAD),
    "after a spike": (series(paused(0), writes=lambda at: at + 9 * min(max(at, 10), 20)), 15, Course.STAYS),
    "users that started late": (series(paused(0), writes=lambda at: 10 * max(0, at - 5)), 15, Course.STAYS),
    "a baseline of one measurement": (series(paused(0), start_s=9), 15, Course.STAYS),
    "no baseline, beyond within": (series(paused(0), start_s=21), 3, Course.STAYS),
    "no baseline, below within": (series(paused(0), start_s=21), 15, Course.NORMAL),
}


@pytest.mark.parametrize(("measured", "within_s", "course"), COURSES.values(), ids=COURSES)
def test_course(measured, within_s, course):
    assert Backlog(measured, within_s, RunInfo(), [FaultPeriod.of(PAUSE)]).course is course


def read_at(*seconds, every_s=1, delay_s=lambda _: 0):
    return [Delay(at * S, round((at - delay_s(at)) * S), 10 * at, (at + every_s) * S) for at in seconds]


#: The load ends at 45 s, and a later read is the final one. Each has its course, and the bound of its recovery time.
GAPS = {
    "none": (read_at(*range(45)), Course.NORMAL, 0),
    "during the fault": (read_at(*range(10), *range(22, 45)), Course.NORMAL, 0),
    "the last two reads": (read_at(*range(41)), Course.NORMAL, 0),
    "long after catching up": (read_at(*range(25), *range(40, 45)), Course.NORMAL, 0),
    "until before the deadline": (read_at(*range(10), *range(28, 45)), Course.NORMAL, 18),
    "rare reads": (read_at(5, 25, every_s=20), Course.NORMAL, 0),
    "rare reads, and the final one": (read_at(5, 46, every_s=50), Course.NORMAL, 0),
    "until long after the deadline": (read_at(*range(10), *range(40, 45)), Course.UNMEASURED, 30),
    "to the end": (read_at(*range(35)), Course.UNMEASURED, None),
    "drained after the load": (read_at(*range(10), 47), Course.UNMEASURED, None),
    "behind, then drained": (read_at(*range(15), delay_s=paused(0)) + read_at(47), Course.UNMEASURED, None),
    "only the final read": (read_at(47), Course.UNMEASURED, None),
    "no measurement": ([], Course.UNMEASURED, None),
    "rare reads that ceased": (read_at(5, 15, 25, every_s=10), Course.UNMEASURED, None),
    "one high measurement": (read_at(5, 44, every_s=39, delay_s=step(0, 7)), Course.TOO_EARLY, None),
    "still behind at the final read": (read_at(*range(10), 47, delay_s=paused(-1)), Course.STAYS, None),
}


@pytest.mark.parametrize(("measured", "course", "caught_up_s"), GAPS.values(), ids=GAPS)
def test_a_follower_passes_only_if_its_delay_was_measured(measured, course, caught_up_s):
    backlog = Backlog(measured, 3, RunInfo(), [FaultPeriod.of(PAUSE)], end_ns=45 * S)
    assert (backlog.course, backlog.figures("mails").caught_up_s) == (course, caught_up_s)


def test_a_run_that_is_shorter_than_within_needs_only_the_final_read():
    assert Backlog(read_at(47), 60, RunInfo(), [FaultPeriod.of(PAUSE)], end_ns=45 * S).course is Course.NORMAL


def test_the_load_waits_for_a_measurement():
    state = LoadState(40, 0, RunInfo(), FaultProgress(healed=[PAUSE]), delays={"mails": (15, read_at(*range(10)))})
    assert not decide(state, lambda: None)[1].cause


@pytest.mark.parametrize(("deadline_s", "course"), [(10, Course.LATE), (25, Course.NORMAL)])
def test_a_stated_deadline_applies_whatever_within_allows(deadline_s, course):
    info = RunInfo.from_json({"evidence": {"recovery_within_s": deadline_s}})
    assert Backlog(series(paused(0.4)), 15, info, [FaultPeriod.of(PAUSE)]).course is course


def test_a_later_fault_does_not_excuse_a_late_recovery():
    faults = [FaultPeriod.of(PAUSE), FaultPeriod("kill db", 50 * S, 50 * S, 51 * S)]
    backlog = Backlog(series(paused(0.4), 70), 3, RunInfo(), faults)
    assert (backlog.course, backlog.figures("mails").caught_up_s) == (Course.LATE, 30)


def stored(folder, measured, *, late_s=None, tolerate=(), allowed_s=3, **how):
    shop = Shop(folder)
    shop.run.write_json("run.json", {"tolerate": ["nothing-at-risk", *tolerate]})
    append_fault(shop.run, PAUSE)
    shop.write("ab")
    shop.read("ab")
    late = [LateRead(late_s * S, (late_s + 3) * S, 1, "a", 0)] if late_s else []
    shop.read("ab", "mails", follows="orders", delays=measured, allowed_s=allowed_s, late=late, **how)
    shop.orders._replace(name="mails").declare(within_s=3, follows="orders")
    return shop


@pytest.mark.parametrize(
    ("measured", "options", "kinds"),
    [
        (series(paused(0)), {"late_s": 50}, [NO_RECOVERY]),
        (series(paused(0)), {"late_s": 2}, [LATE_ENTRIES, NO_RECOVERY]),
        (series(paused(0)), {"late_s": 50, "tolerate": ["unrecovered"]}, []),
        (series(paused(0)), {"doubt": "one page"}, []),
        (series(paused(0.2)), {}, [UNPROVEN_RECOVERY]),
        (series(paused(0.2)), {"late_s": 50}, [LATE_RECOVERY, UNPROVEN_RECOVERY]),
        (series(paused(0.2)), {"late_s": 50, "tolerate": ["late{mails}"]}, []),
        (series(paused(0.4)), {"late_s": 31}, [LATE_RECOVERY]),
        (series(paused(2)), {"late_s": 40}, [LATE_ENTRIES]),
        (series(paused(0), 9), {}, [UNPROVEN_RECOVERY]),
        (series(paused(0), 9), {"tolerate": ["late{mails}"]}, []),
        ([], {"delay_problem": "HTTP 503"}, [UNPROVEN_RECOVERY]),
        ([], {}, []),  # a release that did not measure delays
        (series(paused(0), 9), {"late_s": 50}, [LATE_ENTRIES, UNPROVEN_RECOVERY]),
    ],
)
def test_findings(tmp_path, measured, options, kinds):
    checks = stored(tmp_path, measured, **options).judge(write=False).assessments
    rulings = [ruling for check in checks for ruling in check.rulings if ruling.subject == "mails"]
    assert [ruling.kind for ruling in rulings if not ruling.explained_by] == kinds


@pytest.mark.parametrize(("delay_s", "charted"), [(paused(0), [("mails", 10, 2)]), (step(0, 0.5), [])])
def test_the_timeline_gets_a_noticeable_delay(tmp_path, delay_s, charted):
    shop = stored(tmp_path, series(delay_s))
    shop.judge()
    found = delay_series(read_contents(shop.run).stored)
    assert [(line["name"], line["delay_s"][-1], line["normal_s"]) for line in found] == charted


def test_run_plan_does_not_count_a_backlog_as_lost(tmp_path):
    assert stored(tmp_path, series(paused(0)), late_s=50).ledgers()["mails"].lost == 0


def test_a_recovery_limit_is_missed_across_a_backlog(tmp_path, monkeypatch):
    monkeypatch.setattr(recovery_limit, "recovery_of", lambda _: Recovery(0, "", 0))
    case = Case.of_run(stored(tmp_path, series(paused(0))).run)
    (limit,) = stored_limits({"recovery": "< 15s"})
    assert recovery_limit.evaluate_recovery(case, limit, set()).holds is False


def test_a_plan_can_set_the_factor():
    info = RunInfo.from_json({"evidence": {"slowdown_factor": 1.2}})
    assert Backlog(series(step(6, 9)), 60, info, [FaultPeriod.of(PAUSE)]).course is Course.STAYS


@pytest.mark.parametrize(
    ("measured", "before_s", "caught_up_s"),
    [(series(paused(2, 0.5)), 0.5, 14), (series(paused(0), start_s=21), None, None)],
)
def test_only_measured_figures_are_reported(tmp_path, measured, before_s, caught_up_s):
    (check,) = backlogs.assess(Case.of_run(stored(tmp_path, measured).run))
    figures = FollowerDelay.from_json(check.evidence["backlog"])
    assert (figures.before_s, figures.caught_up_s) == (before_s, caught_up_s)
    assert ("under 1 s" in check.headline.sentence) == bool(before_s)


@pytest.mark.parametrize("took_effect", [True, False])
def test_only_a_fault_that_took_effect_has_a_backlog(tmp_path, took_effect):
    case = Case.of_run(stored(tmp_path, series(paused(0))).run)
    case.faults = [replace(PAUSE, took_effect=took_effect)]
    assert bool(case.backlogs) == took_effect


def test_a_ledger_that_was_never_read_hides_no_backlog(tmp_path):
    shop = stored(tmp_path, series(paused(0)))
    shop.orders._replace(name="invoices").declare(follows="orders")
    shop.log.close()
    assert list(Case.of_run(shop.run).backlogs) == ["mails"]


@pytest.mark.parametrize(("kind", "remains"), [(LATE_ENTRIES, False), (UNPROVEN_RECOVERY, True)])
def test_a_backlog_explains_only_late_entries(tmp_path, kind, remains):
    case = Case.of_run(stored(tmp_path, series(paused(0))).run)
    check = replace(next(backlogs.assess(case)), observations=(Observation(kind, "mails", "", 30 * S),))
    assert bool(backlogs.without_backlog(case, check).observations) == remains


@pytest.mark.parametrize(("delay_s", "course"), [(paused(0), Course.NO_BASELINE), (step(0, 1), Course.NORMAL)])
def test_without_a_baseline_or_within_only_a_short_delay_passes(tmp_path, delay_s, course):
    shop = stored(tmp_path, series(delay_s, start_s=21), allowed_s=None)
    assert Case.of_run(shop.run).backlogs["mails"].course is course


@pytest.mark.parametrize(
    ("fall", "requests_s", "bounds_s"), [(0, 1, (34, None)), (2, 1, (13, 14)), (2, 20, (20, 20)), (2, None, (13, None))]
)
def test_the_recovery_time_includes_catching_up(tmp_path, fall, requests_s, bounds_s):
    case = Case.of_run(stored(tmp_path, series(paused(fall))).run)
    recovery = backlogs.with_catching_up(case, Recovery(requests_s, "", requests_s))
    assert (recovery.at_least_s, recovery.seconds) == bounds_s


@pytest.mark.parametrize(("fall", "end_s"), [(2, 31), (0.1, 101), (0, 60)])
def test_the_load_goes_on_while_the_delay_falls(fall, end_s):
    def has_ended(now_s):
        measured = {"mails": (15, series(paused(fall), now_s))}
        state = LoadState(now_s, 0, RunInfo(), FaultProgress(healed=[PAUSE]), delays=measured)
        return decide(state, lambda: None)[1].cause

    assert next(filter(has_ended, range(31, 200))) == end_s


@pytest.mark.parametrize(("found", "verdict", "lost"), [("ab", "unknown", None), ("a", "invalid", 1)])
def test_writes_that_are_still_queued_are_undecided(tmp_path, found, verdict, lost):
    shop = Shop(tmp_path)
    shop.write("abcd")
    shop.read("abcd")
    since_ns = next(event.return_ns for event in read_events(shop.run) if event.value == "c")
    shop.read(found, "mails", follows="orders", pending_since_ns=since_ns)
    mails = next(check for check in shop.judge().assessments if check.name == "ledger mails")
    assert (mails.verdict, mails.evidence["lost"], mails.evidence["pending"]) == (verdict, lost, 2)


class Worker:
    """Ten writes a second for 40 s. `done` gives the time of each job by its number."""

    def __init__(self, monkeypatch, done, kind, within_s=3):
        self.now, self.calls = 0.0, 0
        for module in (reading, delays):
            monkeypatch.setattr(module, "time", SimpleNamespace(monotonic=lambda: self.now))
        self.writes = [Write(f"r{number:03}", None, "ok", number * S // 10) for number in range(400)]
        self.done = {write.ref: done(number) for number, write in enumerate(self.writes)}
        self.reader = reader_with(**{kind: getattr(self, kind)}, within_s=within_s)
        self.reader.began_ns = 0

    def read(self, _):
        self.calls += 1
        return [ref for ref, at in self.done.items() if at <= self.now]

    def lookup(self, _, key):
        self.calls += 1
        return self.done.get(key, math.inf) <= self.now

    def final_read(self):
        self.now = 40.0
        parent = reading.FinalRead(reader_with(read=lambda _: list(self.done)), self.writes, None, [])
        parent.poll()
        read = reading.FinalRead(self.reader, self.writes, parent, [])
        while not read.is_settled:
            self.now += 2
            read.poll()
        assert (read.error, read._doubt()) == ("", None)
        return len(self.writes) - len(read.snapshot.found), read._with_findings(reading.Reading()).pending_since_ns


@pytest.mark.parametrize(("kind", "within_s"), [("read", 3), ("lookup", 3), ("read", None)])
@pytest.mark.parametrize("lost", [(), (7, 200, 398)])
def test_the_final_read_waits_for_a_backlog(monkeypatch, kind, within_s, lost):
    worker = Worker(monkeypatch, lambda number: math.inf if number in lost else number / 5, kind, within_s)
    assert worker.final_read() == (len(lost), None)
    assert worker.now <= 86


@pytest.mark.parametrize("is_in_order", [True, False])
def test_the_wait_is_bounded_and_accuses_no_queued_write(monkeypatch, is_in_order):
    worker = Worker(monkeypatch, lambda number: number if is_in_order else 400 - number, "read")
    _, since_ns = worker.final_read()
    assert worker.now == pytest.approx(45 + reading.CATCH_UP_S, abs=2)
    assert all(write.at_ns >= since_ns for write in worker.writes if worker.done[write.ref] > worker.now)
    assert (since_ns > 0) is is_in_order


@pytest.mark.parametrize(("kind", "calls"), [("read", 1), ("lookup", 10)])
def test_the_delay_is_measured_with_few_reads_despite_a_lost_write(monkeypatch, kind, calls):
    worker = Worker(monkeypatch, lambda number: math.inf if number == 20 else number / 10 + 10 * (number >= 100), kind)
    meter = delays.DelayMeter(worker.reader)
    for second in range(1, 41):
        for write in worker.writes[10 * second - 10 : 10 * second]:
            meter.note(RecordedEvent("w", 1, "ledger", "write", "orders", write.ref, write.at_ns, write.at_ns, "ok"))
        worker.now, worker.calls = second, 0
        meter.measure()
        assert worker.calls <= calls
        assert meter.due_at == second + 1
        assert 0 <= paused(0)(second) - meter.delays()[-1].seconds < 1
    assert not any(delay.seconds for delay in meter.delays(required=()))


def measured_for_40_s(worker, *, noted_s=40, failing=()):
    meter, read = delays.DelayMeter(worker.reader), worker.reader.ledger.read
    for second in range(1, 41):
        for write in worker.writes[10 * second - 10 : 10 * min(second, noted_s)]:
            meter.note(RecordedEvent("w", 1, "ledger", "write", "orders", write.ref, write.at_ns, write.at_ns, "ok"))
        worker.now, worker.reader.ledger.read = second, (lambda _: 1 / 0) if second in failing else read
        meter.measure()
    worker.reader.ledger.read = read
    meter.note_final_read(41 * S, worker.writes, worker.reader.read(worker.writes))
    return meter


@pytest.mark.parametrize(
    ("options", "course", "has_problem"),
    [
        ({}, Course.NORMAL, False),
        ({"failing": range(2, 41, 2)}, Course.NORMAL, True),
        ({"failing": range(25, 41)}, Course.UNMEASURED, True),
        ({"failing": range(41)}, Course.UNMEASURED, True),
        ({"noted_s": 12}, Course.UNMEASURED, True),
    ],
)
def test_the_meter_shows_what_it_could_not_measure(monkeypatch, options, course, has_problem):
    meter = measured_for_40_s(Worker(monkeypatch, lambda number: number / 10, "read"), **options)
    backlog = Backlog(meter.delays(), 3, RunInfo(), [FaultPeriod.of(PAUSE)], end_ns=40 * S)
    assert (backlog.course, bool(meter.problem)) == (course, has_problem)


def test_measurements_that_are_left_out_leave_no_gap(monkeypatch):
    monkeypatch.setattr(delays, "MAX_DELAYS", 8)
    monkeypatch.setattr(delays, "_KEPT_AT_ENDS", 2)
    meter = measured_for_40_s(Worker(monkeypatch, lambda number: math.inf if number >= 300 else number / 10, "read"))
    kept = meter.delays(required=())
    assert all(before.next_ns >= after.at_ns for before, after in pairwise(kept))
    assert kept[-1].at_ns < 31 * S < 40 * S < kept[-1].next_ns


def test_a_read_that_was_held_up_shows_no_recovery(monkeypatch):
    worker = Worker(monkeypatch, lambda _: 10, "read")
    meter = delays.DelayMeter(worker.reader)
    meter.note(RecordedEvent("w", 1, "ledger", "write", "orders", "r000", 0, 0, "ok"))
    worker.now = 5
    meter.measure()

    def held_up(client):
        worker.now += 10
        return worker.read(client)

    worker.reader.ledger.read = held_up
    meter.measure()
    assert [delay.seconds for delay in meter.delays()] == [5]


def test_a_file_of_events_can_be_followed_at_any_byte(tmp_path):
    shop = Shop(tmp_path)
    shop.write("a")
    shop.write("b", server_id="7")
    shop.write("c", "fail")
    shop.log.close()
    path, tail, seen = shop.run.events_dir / "w.msgpack", EventTail(shop.run), []
    data = path.read_bytes()
    for size in range(len(data) + 1):
        path.write_bytes(data[:size])
        seen += tail.read_new()
    assert seen == list(read_events(shop.run))
