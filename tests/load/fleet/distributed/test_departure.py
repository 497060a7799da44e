"""Workers that get SIGTERM, compared with a server's log."""

import signal
from collections.abc import Iterator
from pathlib import Path

import psutil
import pytest

from swarmproof.judge.kinds import UNFINISHED_WORK
from swarmproof.records.loads.profile import COMMON
from swarmproof.records.measurements.latency import LatencyStore
from tests.load.scheduling.scheduled_runs import SCRIPT, Run
from tests.support.processes import Process

#: A test is recorded only if it has something to judge.
JUDGED = ("--threshold", "fail_ratio < 1%", "--tolerate", "lag")

LOADS = """
class Arriving(Stock):
    load, task_s = Load(rate="10 for 8s", fresh_session=True), 1
class Alone(Ours):
    load, task_s = Load(rate="2 for 8s", users=1), 0.1
class Sharing(Stock):
    load, task_s = Load(users=4, iterations=40), 0.7
class Each(Stock):
    load, task_s = Load(users=2, iterations_per_user=30), 0.2
class Staged(Ours):
    load, task_s = Load(users="4 for 8s"), 0.7
class Later(Stock):
    load = Load(rate="10 for 1s", start="7s")
"""
TOTALS = {"Arriving": 80, "Alone": 16, "Sharing": 40, "Each": 60, "Later": 10}

#: Its tasks end when the file `go` exists.
HELD = """
class Held(Stock):
    def act(self):
        while not os.path.exists("go"):
            time.sleep(0.05)
"""


@pytest.fixture
def run(tmp_path: Path) -> Iterator[Run]:
    with Run(tmp_path, cap_s=90) as started:
        yield started


def start_fleet(run: Run, classes: str, *arguments: str, size: int = 2, **options) -> list[Process]:
    run.begin(classes, *JUDGED, *arguments, expect_workers=size, **options)
    return [run.add_worker(SCRIPT) for _ in range(size)]


def busy_worker(run: Run, workers: list[Process], name: str, tasks: int = 1) -> Process:
    run.wait_for(lambda: run.count(name) >= tasks)
    return next(worker for worker in workers if worker.popen.pid == run.log(name)[-1].process)


def assert_is_whole(run: Run, *names: str, left: int = 1) -> None:
    """Every task that the server saw begin has ended, and is in the records."""
    assert (list(run.load.lost_workers), len(run.load.left_workers)) == ([], left)
    store = LatencyStore.load(run.directory)
    for name in names:
        assert run.count(name) == run.count(name, "end") == store.summary(f"GET {name}/end").count, name


def kinds(result) -> set[str]:
    return {observation["kind"] for observation in result.verdict["observations"]}


@pytest.mark.extended
@pytest.mark.parametrize("way", ["locust", "twice", "ctrl-c", "run", "swarmproof worker", "processes"])
def test_every_load_keeps_its_total(run: Run, way: str) -> None:
    if way == "run":
        run.begin(LOADS, *JUDGED, command="run", workers=2)
    elif way == "swarmproof worker":
        run.begin(LOADS, *JUDGED, expect_workers=2)
        workers = [run.python("-m", "swarmproof", "worker", f"127.0.0.1:{run._master_port}") for _ in range(2)]
    elif way == "processes":
        run.begin(LOADS, *JUDGED, expect_workers=2)
        workers = [run.add_worker(SCRIPT, "--processes=1") for _ in range(2)]
    else:
        workers = start_fleet(run, LOADS)
    run.wait_for(lambda: run.count("Alone") >= 3)
    leaving = psutil.Process(run.log("Alone")[0].process)  # it has the only seat of that class
    if way in ("swarmproof worker", "processes"):
        ancestors = [parent.pid for parent in leaving.parents()]
        next(worker for worker in workers if worker.popen.pid in ancestors).signal(signal.SIGTERM)
    else:
        leaving.send_signal(signal.SIGINT if way == "ctrl-c" else signal.SIGTERM)
    if way == "twice":
        run.hold(0.3)
        leaving.terminate()
    assert run.finish().returncode == 0
    assert_is_whole(run, *TOTALS, "Staged")
    assert {name: run.count(name) for name in TOTALS} == TOTALS
    for name, outcome in run.load.outcomes.items():
        assert (outcome.finished, outcome.cut_off, outcome.lost) == (run.count(name), 0, 0)
        assert run.log(name)[-1].process != leaving.pid
    assert [run.concurrency(name) for name in ("Alone", "Sharing", "Each", "Staged")] == [1, 4, 2, 4]


@pytest.mark.extended
@pytest.mark.parametrize(
    ("users", "arguments", "total"),
    [
        (4, ("--iterations=40",), 40),
        (8, ("--rate=10", "--iterations=50"), 50),
        # Both workers have the moving users for up to three seconds, which is over a tenth of a shorter load.
        (8, ("--rate=10", "-t15s", "--stop-timeout=5"), 150),
        (1, ("--rate=1", "--iterations=6"), 6),
    ],
    ids=["iterations", "both", "rate", "one-user"],
)
def test_rate_and_iterations_keep_their_totals(run: Run, users: int, arguments: tuple[str, ...], total: int) -> None:
    workers = start_fleet(run, "class Plain(Stock): task_s = 0.4", *arguments, users=users)
    busy_worker(run, workers, "Plain", total // 5).signal(signal.SIGTERM)
    assert run.finish().returncode == 0
    assert_is_whole(run, "Plain")
    assert run.count("Plain") == run.load.outcomes[COMMON].finished == total


@pytest.mark.extended
def test_a_plain_user_moves_when_it_has_stopped(run: Run) -> None:
    leaving, staying = start_fleet(run, HELD + "    wait_time = constant(0.2)", "--stop-timeout=60", users=4)
    run.wait_for(lambda: run.count("Held") == 4)
    leaving.signal(signal.SIGTERM)
    run.main.wait_for_log("is leaving")
    run.hold(1)
    (run.folder / "go").touch()
    assert leaving.wait(30) == 0
    run.wait_for(lambda: len({entry.user for entry in run.log("Held") if entry.process == staying.popen.pid}) == 4)
    assert run.stop().returncode == 0
    assert_is_whole(run, "Held")
    assert run.concurrency("Held") == 4


@pytest.mark.extended
@pytest.mark.parametrize("is_counted", [False, True], ids=["load", "iterations"])
def test_a_task_that_outlasts_the_stop_timeout_is_cut_off(run: Run, is_counted: bool) -> None:
    if is_counted:
        leaving, _ = start_fleet(run, HELD, "--iterations=30", "--stop-timeout=1", users=2)
    else:
        leaving, _ = start_fleet(run, HELD + "    load = Load(users=2, iterations=30, stop_timeout=1)")
    run.wait_for(lambda: run.count("Held") == 2)
    leaving.stop(30)
    (run.folder / "go").touch()
    assert run.finish().returncode == 2
    (outcome,) = run.load.outcomes.values()
    assert (outcome.finished, outcome.cut_off, outcome.lost) == (29, 1, 0)
    assert (run.count("Held"), run.count("Held", "end"), list(run.load.lost_workers)) == (30, 29, [])


@pytest.mark.extended
def test_a_worker_that_is_killed_while_it_leaves_is_lost(run: Run) -> None:
    leaving, _ = start_fleet(run, HELD + "    load = Load(users=2, iterations=30)")
    run.wait_for(lambda: run.count("Held") == 2)
    leaving.signal(signal.SIGTERM)
    run.main.wait_for_log("is leaving")
    leaving.kill()
    (run.folder / "go").touch()
    assert run.finish().returncode == 3
    assert (len(run.load.lost_workers), list(run.load.left_workers), run.count("Held")) == (1, [], 30)


@pytest.mark.extended
@pytest.mark.parametrize("is_first", [False, True], ids=["while-it-stops", "while-it-leaves"])
def test_the_test_may_end_at_the_same_time(run: Run, is_first: bool) -> None:
    leaving, _ = start_fleet(run, HELD, "--stop-timeout=60", users=2)
    run.wait_for(lambda: run.count("Held") == 2)
    if is_first:
        leaving.signal(signal.SIGTERM)
        run.main.wait_for_log("is leaving")
    run.main.signal(signal.SIGINT)
    leaving.wait_for_log("Got quit message")
    leaving.signal(signal.SIGTERM)
    run.hold(0.5)
    (run.folder / "go").touch()
    assert (run.wait().returncode, leaving.wait(30)) == (0, 0)
    assert_is_whole(run, "Held", left=is_first)
    assert (run.count("Held", "stop"), "Traceback" in leaving.log()) == (2, False)


@pytest.mark.extended
@pytest.mark.parametrize("command", ["locust", "run"])
@pytest.mark.parametrize(
    ("load", "arguments"),
    [('Load(rate="10 for 60s")', ()), ("None", ("-t60s", "-u4", "-r4", "--stop-timeout=5"))],
    ids=["load", "plain"],
)
def test_a_load_without_its_last_worker_is_unknown(run: Run, command: str, load: str, arguments: tuple) -> None:
    classes = f"class Only(Stock): load, task_s = {load}, 1"
    (worker,) = start_fleet(run, classes, *arguments, size=1, command=command)
    busy_worker(run, [worker], "Only", 10).signal(signal.SIGTERM)
    result = run.finish()
    assert (result.returncode, UNFINISHED_WORK in kinds(result), run.load.ended_by_script) == (2, True, False)
    assert_is_whole(run, "Only")


@pytest.mark.extended
def test_the_web_ui_waits_for_a_successor_and_lets_idle_workers_go(run: Run) -> None:
    early, first = start_fleet(run, "class Only(Stock): load, task_s = Load(users=2, iterations=20), 0.3", web=True)
    run.wait_for(lambda: len(run.request("stats/requests")["workers"]) == 2)
    early.wait_for_log("joined as")
    run.hold(1)  # Locust installs its handler after `init`
    early.signal(signal.SIGTERM)
    assert early.wait(30) == 0
    run.press("swarm", user_count=1, spawn_rate=1)
    busy_worker(run, [first], "Only", 4).stop(30)
    run.add_worker(SCRIPT)
    run.wait_for(run._is_judged)
    assert_is_whole(run, "Only")
    assert run.count("Only") == 20
    run.main.signal(signal.SIGINT)
    assert run.wait().returncode == 0


LEDGER = """
from swarmproof.load.process.processes import worker
worker.is_same_directory = lambda directory, token: False  # as on another machine

def stored(client):
    while os.path.exists("hold") and open("log").read().count("/begin/") == 100:  # it is also called during the load
        open("reading", "w").close()
        time.sleep(0.05)
    forgotten = open("forget").read()
    rows = [line.strip().split("/") for line in open("log")]
    return [ref for _, name, event, process, ref in rows if event == "begin" and process != forgotten]

orders = swarmproof.Ledger("orders", read=stored, complete=True)

class Writer(Stock):
    load = Load(rate="20 for 5s")
    @task
    def work(self):
        with orders.write() as ref:
            time.sleep(0.5)
            if self.client.get(f"/Writer/begin/{os.getpid()}/{ref}", name="write").status_code == 200:
                ref.acknowledge()
Writer.tasks = [Writer.work]
"""


@pytest.mark.extended
@pytest.mark.parametrize("is_lossy", [False, True], ids=["healthy", "lossy"])
def test_a_ledger_has_the_writes_of_a_remote_worker_that_left(run: Run, is_lossy: bool) -> None:
    """The other worker leaves during the final reads."""
    (run.folder / "forget").touch()
    leaving, staying = start_fleet(run, LEDGER, web=True)
    run.swarm(1)
    run.wait_for(lambda: run.count("Writer") >= 20)
    (run.folder / "hold").touch()
    leaving.stop(30)
    run.wait_for((run.folder / "reading").exists)
    staying.stop(30)
    (run.folder / "forget").write_text(str(leaving.popen.pid) * is_lossy)
    (run.folder / "hold").unlink()
    result = run.finish()
    evidence = result.check("ledger orders")["evidence"]
    of_leaver = sum(entry.process == leaving.popen.pid for entry in run.log("Writer"))
    assert (result.returncode, evidence["acknowledged_writes"], run.count("Writer")) == (int(is_lossy), 100, 100)
    assert (evidence["lost_writes"], list(run.load.lost_workers)) == (of_leaver * is_lossy, [])


@pytest.mark.extended
@pytest.mark.parametrize("command", ["locust", "run"])
def test_the_master_prints_who_joins_and_leaves_and_the_result_counts_them(run: Run, command: str) -> None:
    steady = "class Steady(Stock):\n    task_s = 0.2\n"
    first, _ = start_fleet(run, steady, command=command, users=6, until_stopped=command == "run")
    run.wait_for(lambda: len({entry.process for entry in run.log("Steady")}) == 2)
    late = run.add_worker(SCRIPT)
    run.wait_for(lambda: late.popen.pid in {entry.process for entry in run.log("Steady")})
    first.signal(signal.SIGTERM)
    run.wait_for(lambda: first.popen.poll() is not None)
    run.wait_for(lambda: "is leaving the test" in run.stdout() + run.main.log())
    printed = run.stdout() + run.main.log()
    run.main.signal(signal.SIGINT)
    result = run.finish()
    (joined,), (left,) = run.load.joined_workers, run.load.left_workers
    processes = [run.load.worker_counts[worker].process for worker in (joined, left)]
    assert [str(late.popen.pid) in processes[0], str(first.popen.pid) in processes[1]] == [True, True]
    assert joined in printed
    assert f"{left} is leaving" in printed
    assert "on 3 workers (1 joined late, 1 left early)" in str(result.verdict)
