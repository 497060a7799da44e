"""Scheduled loads, compared with a server's log."""

import re
import signal
from collections import Counter

import pytest
import requests

from swarmproof.records.loads.outcome import Ending
from swarmproof.records.loads.profile import COMMON
from swarmproof.records.measurements.latency import LatencyStore
from tests.load.scheduling.scheduled_runs import SCRIPT, Run, run

__all__ = ["run"]  # a fixture

ALONE_AND_FLEET = pytest.mark.parametrize("workers", [0, 3], ids=["alone", "fleet"])

EVERY_KIND = """
class Arriving(Stock):
    load, login_s = Load(rate="0..10 in 2s, 10 for 1s, 10..0 in 1s"), 3
class Limited(Ours):
    load, task_s = Load(rate="8 for 1s", users=2, start="1s"), 1
class First(Ours):
    load = Load(rate=20, iterations=7)
class Ramping(Stock):
    load, task_s = Load(users="0..4 in 1s, 4 for 2s, 4..0 in 1s", start=0.5), 0.7
class Sharing(Ours):
    load = Load(users=5, iterations=500)
class Each(Stock):
    load, wait_time = Load(users=2, iterations_per_user=3, start="2s"), constant(0.3)
class Once(Stock):
    load, wait_time = Load(iterations=1), constant(1000)
"""


@pytest.mark.further
@pytest.mark.extended(keep=["alone"])
@ALONE_AND_FLEET
def test_each_class_sends_exactly_its_load(run: Run, workers: int) -> None:
    run.begin(EVERY_KIND, workers=workers)
    assert run.finish().returncode == 0
    load, totals = run.load, {"Arriving": 25, "Limited": 8, "First": 7, "Sharing": 500, "Each": 6, "Once": 1}
    assert {name: run.count(name) for name in totals} == totals
    for group in load.profile.groups:
        name, outcome = group.name, load.outcomes[group.name]
        assert run.count(name) == run.count(name, "end") == outcome.started == outcome.finished
        assert (outcome.asked, outcome.ending) == (totals.get(name), Ending.COMPLETE)
        assert outcome.waited_at_limit == (6 if name == "Limited" else 0)
        assert run.log(name)[0].at_s >= load.start_ns / 1e9 + group.start_s
        assert run.concurrency(name) <= group.max_users
        assert {entry.user for entry in run.log(name)} <= {entry.user for entry in run.log(name, "stop")}
    assert list(Counter(entry.user for entry in run.log("Each")).values()) == [3, 3]
    assert run.concurrency("Ramping") == 4
    assert run.longest_s("Arriving") < 2 < run.longest_s("Limited")


TROUBLE = """
class Raising(Stock):
    load = Load(users=2, iterations=6)
    def act(self):
        raise KeyError
class Quitting(Stock):
    load = Load(users=2, iterations=50)
    def act(self):
        raise StopUser
class Refused(Stock):
    load = Load(rate="5 for 1s")
    def on_start(self):
        raise KeyError
class Broken(Stock):
    load = Load(users=2, iterations_per_user=2)
    def __init__(self, environment):
        raise KeyError
class Empty(locust.User):
    load = Load(iterations=3)
class Hanging(Stock):
    load, task_s = Load(users="2 for 2s", stop_timeout="1s"), 1000
class Capped(Ours):
    load, task_s = Load(users=2, iterations=100), 7
class Plain(Stock):
    load, wait_time = "the script's", constant(0.2)
class Fixed(Plain):
    fixed_count = 1
"""


@pytest.mark.further
@pytest.mark.extended(keep=["alone"])
@ALONE_AND_FLEET
def test_work_that_was_not_done_is_recorded(run: Run, workers: int) -> None:
    run.begin(TROUBLE, "-t", "4s", "--threshold", "p50<30s", users=3, workers=workers)
    assert run.finish().returncode == 2
    load = run.load
    assert {
        name: (
            run.count(name),
            outcome.finished,
            outcome.cut_off,
            outcome.failed_starts,
            outcome.not_started,
            outcome.ending,
        )
        for name, outcome in load.outcomes.items()
        if name != COMMON
    } == {
        "Raising": (6, 6, 0, 0, 0, Ending.COMPLETE),
        "Quitting": (2, 2, 0, 0, 48, Ending.NO_USERS),
        "Refused": (0, 0, 0, 5, 0, Ending.COMPLETE),
        "Broken": (0, 0, 0, 0, 4, Ending.NO_USERS),
        "Empty": (0, 0, 0, 0, 3, Ending.NO_USERS),
        "Hanging": (2, 0, 2, 0, 0, Ending.COMPLETE),
        "Capped": (2, 2, 0, 0, 98, Ending.RUN_TIME),
    }
    assert [run.count(name, "stop") for name in ("Plain", "Fixed", "Hanging")] == [2, 1, 2]
    assert load.start_ns / 1e9 <= run.log("Plain")[0].at_s
    assert run.log("Plain", "stop")[-1].at_s < run.log("Capped", "end")[0].at_s


@pytest.mark.extended
@ALONE_AND_FLEET
@pytest.mark.parametrize("base", ["Stock", "Ours"])
def test_a_rate_fills_the_run_time_and_serves_begun_tasks_first(run: Run, base: str, workers: int) -> None:
    run.begin(f"class Buyer({base}): pass", "-t", "4s", command="run", rate=30, users=150, workers=workers)
    assert run.finish().returncode == 0
    load, ended = run.load, run.count("Buyer", "end")
    assert run.count("Buyer") + ended * (base == "Ours") == load.issued == 120
    assert ended >= 50
    assert LatencyStore.load(run.directory).evidence.load.classes["Buyer"].tasks.total() == run.count("Buyer")
    assert load.start_ns / 1e9 <= run.log("Buyer")[0].at_s


@pytest.mark.extended
@pytest.mark.parametrize(("workers", "rate"), [(0, None), (3, None), (2, 50)])
def test_iterations_count_the_tasks_of_a_whole_script(run: Run, workers: int, rate: int | None) -> None:
    classes = "class Quick(Ours): pass\nclass Slow(Stock): task_s = 0.1"
    run.begin(classes, "--iterations", "50", users=2, workers=workers, rate=rate)
    assert run.finish().returncode == 0
    assert [run.count("Quick", event) + run.count("Slow", event) for event in ("begin", "end")] == [50, 50]


@pytest.mark.extended
def test_iterations_end_with_the_last_user(run: Run) -> None:
    run.begin("class Quitting(Stock):\n    def act(self): raise StopUser", "--iterations", "50", users=2)
    assert run.finish().returncode == 0
    outcome = run.load.outcomes[COMMON]
    assert (run.count("Quitting"), outcome.not_started, outcome.ending) == (2, 48, Ending.NO_USERS)


SLOWING = """
class Slowing(Ours):
    load, done = Load(users=2, iterations=3000), 0
    def act(self):
        self.done += 1
        time.sleep(self.environment.runner.worker_index == 0 and self.done > 200)
"""


@pytest.mark.extended
def test_a_worker_that_slows_down_leaves_no_tail(run: Run) -> None:
    run.begin(SLOWING, workers=2)
    assert (run.finish().returncode, run.count("Slowing")) == (0, 3000)
    processes = [entry.process for entry in run.log("Slowing")]
    assert Counter(processes).most_common()[0][0] in processes[-3:]


OWN_NAMES = """
events.init_command_line_parser.add_listener(lambda parser: parser.add_argument("--iterations", type=int))
class Own(locust.FastHttpUser):
    done = 0
    @task
    def load(self):
        self.client.get("/Own/begin/0/0")
        self.done += 1
        if self.done == 2 * self.environment.parsed_options.iterations:
            self.environment.runner.quit()
"""


@pytest.mark.extended
def test_a_script_keeps_its_names(run: Run) -> None:
    run.begin(OWN_NAMES, "--iterations", "3")
    assert (run.finish().returncode, run.count("Own")) == (0, 6)


@pytest.mark.extended
@pytest.mark.parametrize(("arguments", "code"), [(("--rate", "5"), 1), (("--tags", "other"), 3)])
def test_a_load_without_a_meaning_sends_nothing(run: Run, arguments: tuple[str, ...], code: int) -> None:
    run.begin("class Counted(Stock): load = Load(iterations=5)", *arguments)
    assert (run.finish().returncode, run.count("Counted")) == (code, 0)


CHURN = """
class Sharing(Stock):
    load = Load(users=4, iterations=2000)
    def act(self):
        time.sleep(0 if os.path.exists("hurry") else 0.2)
class Each(Sharing):
    load = Load(users=2, iterations_per_user=500)
class Arriving(Stock):
    load = Load(rate="10 for 25s", users=30)
"""


@pytest.mark.extended
@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGTERM], ids=["killed", "terminated"])
def test_workers_come_and_go(run: Run, number: int) -> None:
    run.begin(CHURN, expect_workers=2)
    leaving, _ = run.add_worker(SCRIPT), run.add_worker(SCRIPT)
    run.after(10, lambda: run.count("Each"))
    joining = run.add_worker(SCRIPT)
    run.wait_for(lambda: any(entry.process == joining.popen.pid for entry in run.log("Sharing")))
    run.after(10, lambda: run.count("Sharing"))
    assert run.concurrency("Sharing") == 4
    leaving.signal(number)
    leaving.wait(60)
    (run.folder / "hurry").touch()
    assert run.finish().returncode == 0
    for name, total in (("Sharing", 2000), ("Each", 1000), ("Arriving", 250)):
        outcome = run.load.outcomes[name]
        assert outcome.finished <= run.count(name) <= total == outcome.started + outcome.lost
        assert outcome.lost <= (0 if number == signal.SIGTERM else 100 if name == "Arriving" else 20)


@pytest.mark.extended
@pytest.mark.parametrize("workers", [0, 2])
def test_the_web_ui_edits_stops_and_starts_again(run: Run, workers: int) -> None:
    classes = """
class Steady(Stock):
    load, wait_time = Load(users=3), constant(0.2)
class Counted(Stock):
    load = Load(users=2, iterations=9)
class Plain(Stock):
    wait_time = constant(0.2)
"""
    run.begin(classes, "--class-picker", web=True, workers=workers)
    for users in (1, 4):
        run.swarm(users)
        run.wait_for(lambda: run.count("Counted", "stop") == 2)
        run.wait_for(lambda users=users: run.request("stats/requests")["user_count"] == 3 + users)
    run.press("stop")
    run.wait_for(lambda: run.load.end_ns)
    assert [run.count(name, "stop") for name in ("Steady", "Plain")] == [3, 4]
    assert run.load.outcomes["Steady"].ending == Ending.STOPPED
    run.swarm(5, user_classes="Counted")
    run.wait_for(lambda: run.count("Counted", "stop") == 4)
    run.wait_for(lambda: run.load.end_ns)
    assert (run.count("Counted"), list(run.load.outcomes)) == (18, ["Counted"])
    run.main.signal(signal.SIGINT)
    assert run.wait().returncode == 0


@pytest.mark.extended
def test_the_metrics_count_the_arrivals_of_a_load(run: Run) -> None:
    classes = """
class Limited(Ours):
    load, task_s = Load(rate="10 for 2s", users=1), 1
class Counted(Ours):
    load = Load(iterations=5)
"""
    run.begin(classes, "--max-lateness=1", web=True, workers=1)
    run.swarm(1)
    run.wait_for(lambda: run.load.end_ns)
    text = requests.get(f"{run.web_url}/metrics", timeout=60).text
    counts = {name: float(count) for name, count in re.findall(r'arrivals_total{outcome="(\w+)"} (\S+)', text)}
    assert counts == {"issued": run.count("Limited"), "dropped": 20 - run.count("Limited"), "unissued": 0}
    run.main.signal(signal.SIGINT)
    run.wait()


PHASES = """
class Early(Stock):
    wait_time = constant(0.2)
class Late(Early):
    pass
class Phases(LoadTestShape):
    def tick(self):
        return next(self.steps, None)
    steps = iter([(2, 2, [Early]), (%d, 2, [Late]), (%d, 2, [Late])])
"""


@pytest.mark.extended
@pytest.mark.parametrize(("users", "unstarted", "code"), [(2, ("Late",), 2), (3, (), 0)])
def test_a_class_of_a_shape_that_never_starts(run: Run, users: int, unstarted: tuple[str, ...], code: int) -> None:
    run.begin(PHASES % (users, users), "--threshold", "p50<30s")
    result = run.finish()
    assert (run.load.unstarted_shape_classes, run.count("Late") == 0) == (unstarted, bool(unstarted))
    assert result.returncode == code


@pytest.mark.extended
def test_users_that_send_nothing_keep_no_arrival(run: Run) -> None:
    classes = "class Buyer(Ours): pass\nclass Idle(swarmproof.FastHttpUser): tasks = [lambda user: time.sleep(1000)]"
    run.begin(classes, "-t", "2s", rate=20, users=10)
    assert (run.finish().returncode, len(run.log("Buyer", "begin", "end"))) == (0, 40)
