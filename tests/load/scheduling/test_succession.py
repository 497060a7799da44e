"""Classes that start after another has finished. The real runs are compared with a server's log."""

import signal
import tomllib
from collections.abc import Iterator
from pathlib import Path

import pytest

from swarmproof.commands.new.plan import plan_text
from swarmproof.records.derived.spikes import plans_spike
from swarmproof.records.loads.demand import active_periods, amount
from swarmproof.records.loads.fault_delays import FIRST_WRITE_WITHIN_S, latest_first_fault_s
from swarmproof.records.loads.load import Load, LoadError
from swarmproof.records.loads.outcome import Ending
from swarmproof.records.loads.profile import LoadProfile
from swarmproof.records.loads.resolution import DeclaredClass, LoadOptions, ends_before, resolve
from swarmproof.records.loads.succession import in_start_order
from swarmproof.records.run.faults import read_faults
from swarmproof.report.reading import read_contents
from swarmproof.supervisor.api import from_records
from tests.load.scheduling.scheduled_runs import SCRIPT, Run
from tests.workloads.ledger.bookings import logged, plan, script

COUNTED, STAGED = {"iterations": 5}, {"users": "2 for 10s", "start": 3}


def profile_of(options: LoadOptions | None = None, **loads: dict) -> LoadProfile:
    return resolve([DeclaredClass(name=name, load=load) for name, load in loads.items()], options or LoadOptions())


def after(name: str, **load: object) -> dict:
    return {"start": f"after {name}", **(load or {"rate": "10 for 5s"})}


@pytest.mark.parametrize(
    "start", ["after", "after 30s", "after A B", "after A,", "after A or B", "afterA", "A", "before A"]
)
def test_a_start_without_a_meaning_is_refused(start: str) -> None:
    with pytest.raises(LoadError):
        Load(users=1, start=start)


@pytest.mark.parametrize(
    ("loads", "options"),
    [
        ({"A": COUNTED, "B": after("C")}, {}),
        ({"B": after("B")}, {}),
        ({"A": COUNTED, "B": after("A, C")}, {}),
        ({"A": COUNTED, "B": after("A, C"), "C": after("A, B")}, {}),
        ({"A": COUNTED, "B": after("A, C"), "C": {"users": 1}}, {"run_time_s": 60}),
        ({"A": COUNTED, "B": after("A, C")}, {"other_classes": ["C"]}),
        ({"A": COUNTED, "B": after("A, C"), "C": STAGED}, {"run_time_s": 13}),
        ({"A": after("C"), "B": after("A"), "C": after("B"), "D": after("A")}, {}),
        ({"A": {"users": 1}, "B": after("A")}, {"run_time_s": 60}),
        ({"A": {}, "B": after("A")}, {"rate": "5 for 1s", "has_other_end": False}),
        ({"B": after("A")}, {"other_classes": ["A"]}),
        ({"B": after("A")}, {"is_rehearsal": True}),
        ({"A": STAGED, "B": after("A")}, {"run_time_s": 13}),
        ({"A": COUNTED, "B": after("A")}, {"overrides": {"A": {"iterations": False, "users": 1}}}),
    ],
)
def test_a_class_that_could_never_start_is_refused(loads: dict, options: dict) -> None:
    with pytest.raises(LoadError):
        profile_of(LoadOptions(**options), **loads)


@pytest.mark.parametrize("options", [{"is_rehearsal": True}, {"overrides": {"B": {"start": False}}}])
def test_try_and_a_plan_can_run_a_class_alone(options: dict) -> None:
    (group,) = profile_of(LoadOptions(other_classes=["A"], **options), B=after("A")).groups
    assert (group.after, group.is_waiting, group.start_s) == ("", False, 0)


def test_a_chain_is_ordered_however_it_is_declared() -> None:
    profile = profile_of(D=after("C"), C=after("B", iterations=1), B=after("A"), A=STAGED)
    assert [(group.name, group.start_s) for group in in_start_order(profile.groups)] == [
        ("A", 3),
        ("B", 13),
        ("C", 18),
        ("D", 18),
    ]


@pytest.mark.parametrize("names", ["A, B, C", "a,b,c", "A and B AND C", "A, B, and C", " A ,  B and C, A "])
def test_a_class_starts_after_the_last_of_several(names: str) -> None:
    loads = {"D": {"users": 1}, "A": COUNTED, "B": after("C"), "C": STAGED}
    profile = profile_of(LoadOptions(overrides={"D": after(names)}), **loads)
    last, _, second, _ = LoadProfile.from_json(profile.to_json()).groups
    assert (last.after, last.is_waiting, last.start_s) == (("A", "B", "C"), True, 18)
    assert (second.after, second.awaited) == ("C", ("C",))
    assert in_start_order(profile.groups)[-1].name == "D"


def test_try_waits_for_those_of_several_classes_that_it_runs() -> None:
    profile = profile_of(LoadOptions(other_classes=["A"], is_rehearsal=True), B=COUNTED, C=after("A, B"))
    assert profile.groups[1].after == "B"


def test_a_waiting_class_asks_for_nothing_until_its_actual_start() -> None:
    profile = profile_of(A=STAGED, B=after("A"), C=after("A", users="3 for 4s"))
    _, rate, users = profile.groups
    assert not any([amount(rate, 0, 99), rate.rate_at(14), users.users_at(14), *users.user_steps()])
    assert (profile.is_finite, profile.length_s, ends_before(profile, 99)) == (True, None, False)
    profile = profile.with_starts({"B": 20.0, "C": 20.0})
    _, rate, users = profile.groups
    assert (active_periods(rate), amount(rate, 0, 99), list(users.user_steps())) == ([(20, 25)], 50, [(20, 3), (24, 0)])
    assert (profile.length_s, ends_before(profile, 99)) == (25, True)


def test_faults_can_wait_for_the_first_write_of_a_waiting_class() -> None:
    profile = profile_of(A=COUNTED, B=after("A", users=1))
    assert latest_first_fault_s(profile, 500, 10, 30) == 480
    assert latest_first_fault_s(profile.with_starts({"B": 200.0}), 500, 10, 30) == 200 + FIRST_WRITE_WITHIN_S


def test_the_spike_of_a_waiting_class_is_foreseen() -> None:
    assert plans_spike(profile_of(A=COUNTED, B=after("A", rate="5 for 5s, 50 for 5s, 5 for 5s")), None)
    assert not plans_spike(profile_of(A=COUNTED, B=after("A")), None)


@pytest.fixture
def run(tmp_path: Path) -> Iterator[Run]:
    with Run(tmp_path, cap_s=90) as started:
        yield started


#: Declared in reverse. Every class has tasks in flight or a slow `on_stop` when its last task has begun.
CHAIN = """
class Slow(Stock):
    abstract = True
    def on_stop(self):
        time.sleep(0.4 * (1 + self.number % 2))
        self.log("stop")
class Last(Slow):
    load = Load(users=2, iterations_per_user=2, start="after Twin, Ramp and Importer")
class Ramp(Slow):
    load, task_s = Load(users="1 for 1s, 3 for 1s", start="after Visitor"), 0.7
class Visitor(Slow):
    load, task_s = Load(rate="10 for 1s", fresh_session=True, start="after Importer"), 0.3
class Twin(Ours):
    load = Load(rate=20, iterations=7, start="after Importer")
class Importer(Slow):
    load, task_s = Load(users=3, iterations=7), 0.3
"""


def assert_chain(run: Run, since_s: float = 0.0) -> None:
    def times_s(name: str, *events: str) -> list[float]:
        return [entry.at_s for entry in run.log(name, *events) if entry.at_s > since_s]

    load, totals = run.load, {"Importer": 7, "Twin": 7, "Visitor": 10, "Last": 4}
    assert {name: len(times_s(name)) for name in totals} == totals
    assert load.is_complete
    for group in (group for group in load.profile.groups if group.after):
        start_s = load.start_ns / 1e9 + group.start_s
        assert not group.is_waiting
        ended_s = max(times_s(name, "begin", "end", "stop")[-1] for name in group.awaited)
        assert ended_s <= start_s <= times_s(group.name)[0]
        assert group.start_s - max(load.outcomes[name].done_s for name in group.awaited) < 2
    assert run.concurrency("Ramp") == 3


@pytest.mark.further
@pytest.mark.extended(keep=["fleet"])
@pytest.mark.parametrize(
    ("command", "workers"), [("run", 0), ("run", 3), ("locust", 0), ("locust", 2)], ids=["alone", "fleet", "0", "2"]
)
def test_each_class_starts_when_the_one_before_has_ended(run: Run, command: str, workers: int) -> None:
    limit = ["--threshold", "rate{GET Visitor/begin} > 3"]  # over the whole run, it is about 1
    run.begin(CHAIN, *limit, "--tolerate", "lag", command=command, workers=workers)
    result = run.finish()
    assert result.returncode == 0
    assert_chain(run)
    loads = from_records.result(result.returncode, read_contents(result.directory)).loads
    starts_s = {name: load.start_s for name, load in loads.items()}
    assert (loads["Ramp"].after, loads["Last"].after) == ("Visitor", ("Twin", "Ramp", "Importer"))
    assert starts_s["Visitor"] < starts_s["Ramp"] < starts_s["Last"]
    assert starts_s == {group.name: group.start_s for group in run.load.profile.groups}


@pytest.mark.extended
def test_each_test_of_the_web_ui_waits_anew(run: Run) -> None:
    run.begin(CHAIN, web=True)
    since_s = 0.0
    for _ in range(2):
        run.wait_for(lambda: run.request("/swarm", b"")["success"], "the start")
        run.wait_for(lambda: (run.directory.path / "run.json").exists() and (run.load.end_ns or 0) > since_s * 1e9)  # noqa: B023
        assert_chain(run, since_s)
        since_s = run.load.end_ns / 1e9


TOO_LONG = """
class Importer(Stock):
    load, task_s = Load(users=1, iterations=1000), 0.2
class Shopper(Stock):
    load = Load(rate=10, start="after Importer")
class Cleaner(Stock):
    load = Load(iterations=1, start="after Importer")
"""


@pytest.mark.further
@pytest.mark.extended(keep=["run-0"])
@pytest.mark.parametrize(("command", "workers"), [("run", 0), ("run", 2), ("locust", 0)])
def test_a_class_that_never_started_is_unknown(run: Run, command: str, workers: int) -> None:
    tolerated = ["--tolerate", "unfinished{Importer}", "--tolerate", "lag"]
    run.begin(TOO_LONG, "-t", "2s", *tolerated, command=command, workers=workers)
    result = run.finish()
    assert result.returncode == 2
    assert run.count("Importer") > run.count("Shopper") == run.count("Cleaner") == 0
    assert [group.name for group in run.load.profile.groups if group.is_waiting] == ["Shopper", "Cleaner"]
    assert (run.load.outcomes["Cleaner"].not_started, run.load.outcomes["Shopper"].ending) == (1, Ending.RUN_TIME)
    assert result.check("load")["verdict"] == "unknown"


@pytest.mark.extended
def test_ctrl_c_does_not_start_a_waiting_class(run: Run) -> None:
    run.begin(TOO_LONG, "-t", "1h", command="run")
    run.wait_for(lambda: run.count("Importer") > 5)
    assert run.stop(signal.SIGINT).returncode == 2
    assert (run.count("Shopper"), run.load.outcomes["Shopper"].ending) == (0, Ending.STOPPED)


@pytest.mark.extended
@pytest.mark.parametrize("chosen", [[], ["Twin"]], ids=["all", "one"])
def test_try_keeps_the_order(run: Run, chosen: list[str]) -> None:
    run.begin(CHAIN, *chosen, command="try")
    assert run.wait().returncode == 0
    names = chosen or ["Importer", "Visitor", "Ramp", "Last"]
    assert sorted(names, key=lambda name: run.log(name)[0].at_s) == names
    assert bool(run.count("Importer")) != bool(chosen)


CHANGING_FLEET = """
class Importer(Stock):
    load, task_s = Load(users=2, iterations=60), 0.3
class Shopper(Stock):
    load = Load(rate="20 for 2s", start="after Importer")
"""


@pytest.mark.extended
def test_a_worker_may_leave_and_another_join_during_the_wait(run: Run) -> None:
    run.begin(CHANGING_FLEET, "--tolerate", "lag", expect_workers=2)
    leaving, _ = run.add_worker(SCRIPT), run.add_worker(SCRIPT)
    run.wait_for(lambda: run.count("Importer") > 4)
    leaving.signal(signal.SIGTERM)
    run.add_worker(SCRIPT)
    assert run.finish().returncode == 0
    assert (run.count("Importer"), run.count("Shopper")) == (60, 40)
    assert run.log("Importer", "end", "stop")[-1].at_s < run.log("Shopper")[0].at_s


LATE_WRITER = """
class Reader(HttpUser):
    load = Load(rate=5, iterations=60)

    @task
    def look(self):
        self.client.post("/other", json={})

class Buyer(HttpUser):
    load = Load(rate=5, start="after Reader")

    @task
    def buy(self):
        book(self.client, early=True)
"""


def test_a_new_plan_kills_after_the_earliest_start(tmp_path: Path) -> None:
    (file := tmp_path / "shop.py").write_text(script(LATE_WRITER.replace("rate=5, iterations=60", 'rate="5 for 40s"')))
    assert tomllib.loads(plan_text(file, "./serve {port}", None, tmp_path))["fault"][0]["at"] == "41s"


@pytest.mark.extended
@pytest.mark.parametrize(("habit", "code"), [("healthy", 0), ("forgetful", 1)])
def test_a_fault_and_the_end_of_the_load_wait_for_a_waiting_writer(run: Run, habit: str, code: int) -> None:
    kill = {"kind": "kill", "target": "app", "at": "2s", "restart_after": "100ms"}
    run.start(plan(run.folder, script(LATE_WRITER), habit, faults=[kill]), "--tolerate", "lag", rate=None)
    result = run.wait()
    (fault,) = read_faults(result.directory)
    assert run.load.profile.group_of("Buyer").start_s > 11
    assert logged(run.folder)[0]["at_ns"] < fault.effect_ns
    assert result.returncode == code
