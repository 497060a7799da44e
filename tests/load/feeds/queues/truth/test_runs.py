"""What a result says about a queue, compared with the server's log."""

import shlex
import sys

import pytest

from swarmproof import QueueStats
from swarmproof.judge.kinds import EMPTY_QUEUE, UNUSED_QUEUE
from swarmproof.records.run_directory import REPORT_HTML
from swarmproof.report.reading import read_contents
from tests.load.feeds.queues.truth.shop import CLEAN_UP, SERVER, logged, start_server, write_script
from tests.supervisor.prometheus.servers import Instance, monitored
from tests.support.real_runs import RealRun, Result

WAYS = pytest.mark.parametrize(("command", "workers"), [("run", 0), ("locust", 2)])


def run_shop(folder, classes: str, *arguments: str, rate=None, **options) -> Result:
    with RealRun(folder) as run:
        script, host = write_script(folder, classes), start_server(run)
        run.start(script, "-H", host, "--tolerate=lag", *arguments, rate=rate, **options)
        return run.finish()


def limits(*texts: str) -> list[str]:
    return [f"--threshold={text}" for text in texts]


def outcomes(result: Result) -> list[bool | None]:
    return [row["holds"] for row in result.check("thresholds")["evidence"]["results"]]


def kinds(result: Result) -> set[str]:
    """Without those of a busy machine."""
    return {row["kind"] for row in result.verdict["observations"] if row["subject"] != "lag"} - {"weak threshold"}


SPARE = """
class Buyer(Shopper):
    load = Load(users=1, iterations=4)
    wait_time = constant(1.5)
    tasks = [Shopper.buy]

class Packer(Shopper):
    load = Load(users=8)

    @task
    def work(self):
        with group("packing"):
            self.pack()
"""


@pytest.mark.extended(keep=["run-0"])
@pytest.mark.further
@WAYS
def test_spare_users_pass_and_their_waits_are_no_time(tmp_path, command, workers):
    times = limits("max{pack} < 1s", "max{task:Packer} < 1s", "max{packing} < 1s", "fail_ratio{packing} < 1%")
    result = run_shop(tmp_path, SPARE, "-t", "60s", *times, command=command, workers=workers)
    assert (result.returncode, kinds(result), outcomes(result)) == (0, set(), [True] * 4)
    assert result.fields.queues == {"orders": QueueStats(4, 4, 0, 0, 0)}
    packers = result.fields.users["Packer"]
    assert (packers.gave_up, packers.idle, packers.without_row, packers.tasks_cut_off) == (0, 0, 0, 0)
    orders = sorted(entry.order for entry in logged(tmp_path, "buy"))
    assert sorted(entry.order for entry in logged(tmp_path, "pack")) == orders
    outputs = [result.console.encode(), *(file.read_bytes() for file in result.directory.path.glob("*.*"))]
    assert not any(b"GIFTGIFT" in output for output in outputs)  # an id may be in the example of a slow request


WHOLE_TASKS = """
class Buyer(Shopper):
    fixed_count, wait_time = 1, constant(2)
    tasks = [Shopper.buy]

class Steps(SequentialTaskSet):
    @task
    def look(self):
        self.user.post("/orders/any/look", "look")

    @task
    def work(self):
        self.user.pack()

class Packer(Shopper):
    tasks = [Steps]

class Visitor(Shopper):
    fresh_session = True
    tasks = [Shopper.pack]
"""


@pytest.mark.extended
@WAYS
def test_sequences_and_visits_that_wait_at_the_end_are_not_cut_off(tmp_path, command, workers):
    times = limits("max{task:Packer} < 1s", "max{task:Visitor} < 1s")
    result = run_shop(tmp_path, WHOLE_TASKS, "-t", "11s", *times, users=5, command=command, workers=workers)
    assert (result.returncode, kinds(result), outcomes(result)) == (0, set(), [True, True])
    assert not any(users.tasks_cut_off or users.tasks_failed or users.idle for users in result.fields.users.values())


RATES = """
class Buyer(Shopper):
    load = Load(rate="{bought} for 5s")
    tasks = [Shopper.buy]

class Packer(Shopper):
    load = Load(rate="10 for 5s", users={users})

    @task
    def work(self):
        self.pack({ms})
"""


@pytest.mark.extended(keep=["100-run-0"])
@pytest.mark.further
@WAYS
@pytest.mark.parametrize("users", [2, 100])
def test_a_rate_without_rows_is_missing_load(tmp_path, command, workers, users):
    script = RATES.format(bought=4, users=users, ms=0)
    result = run_shop(tmp_path, script, *limits("max{pack} < 1s"), command=command, workers=workers)
    assert len(logged(tmp_path, "pack")) == 20
    assert (result.returncode, outcomes(result), kinds(result)) == (2, [None], {EMPTY_QUEUE})
    assert result.fields.requests["POST pack"].percentiles.max_ms < 1000


@pytest.mark.extended
def test_the_tolerance_accepts_a_rate_without_rows(tmp_path):
    script = RATES.format(bought=4, users=2, ms=0)
    result = run_shop(tmp_path, script, "--tolerate=empty-queue{orders}", *limits("max{pack} < 1s"))
    assert (result.returncode, outcomes(result)) == (0, [True])


@pytest.mark.extended
@WAYS
@pytest.mark.parametrize(("ms", "holds"), [(0, True), (400, False)])
def test_with_enough_rows_a_late_start_is_the_servers(tmp_path, command, workers, ms, holds):
    script = RATES.format(bought=20, users=2, ms=ms)
    result = run_shop(tmp_path, script, *limits("max{pack} < 2s"), command=command, workers=workers)
    assert (outcomes(result), EMPTY_QUEUE in kinds(result)) == ([holds], False)
    assert result.fields.queues["orders"] == QueueStats(100, len(logged(tmp_path, "pack")), 0, 50, 0)


COMMON = """
class Buyer(Shopper):
    tasks = [Shopper.buy]

class Packer(Shopper):
    weight = 3
    tasks = [Shopper.pack]
"""


@pytest.mark.extended
def test_the_queue_is_named_under_a_common_rate(tmp_path):
    result = run_shop(tmp_path, COMMON, "-t", "6s", *limits("max{pack} < 1s"), users=4, rate=20)
    assert (result.returncode, outcomes(result), kinds(result)) == (2, [None], {EMPTY_QUEUE})


NO_PUT = """
class Buyer(Shopper):
    load = Load(users=1, iterations=3)

    @task
    def look(self):
        self.post("/orders/any/look", "look")
"""
PACKER = """
class Packer(Shopper):
    load = Load(users=2)
    tasks = [Shopper.pack]
"""


@pytest.mark.extended
@pytest.mark.parametrize(
    ("classes", "options", "code", "kind"),
    [
        (PACKER, (), 2, EMPTY_QUEUE),
        (PACKER, ("--tolerate=empty-queue{orders}",), 0, EMPTY_QUEUE),
        (CLEAN_UP, (), 0, UNUSED_QUEUE),
    ],
    ids=["awaited", "tolerated", "clean-up"],
)
def test_a_queue_without_rows_is_no_silent_pass(tmp_path, classes, options, code, kind):
    result = run_shop(tmp_path, NO_PUT + classes, "-t", "30s", *options)
    assert (result.returncode, kinds(result)) == (code, {kind})


BUYERS = """
class Buyer(Shopper):
    load = Load(users=4, iterations=20)
    tasks = [Shopper.buy]
"""


@pytest.mark.extended
@WAYS
def test_the_rows_of_a_clean_up_are_counted(tmp_path, command, workers):
    result = run_shop(tmp_path, BUYERS + CLEAN_UP, command=command, workers=workers)
    assert (result.returncode, kinds(result), len(logged(tmp_path, "cancel"))) == (0, set(), 20)
    assert result.fields.queues["orders"] == QueueStats(20, 20, 20, 0, 0)


def plan_with_kill(folder, classes: str) -> dict:
    command = shlex.join([sys.executable, str(SERVER), "{port}", str(folder / "orders.log")])
    return {
        "target": [{"kind": "command", "name": "shop", "command": command}],
        "load": {"locustfile": write_script(folder, classes)},
        "fault": [{"kind": "kill", "target": "shop", "at": "6s", "restart_after": "4s"}],
    }


KILLED = """
class Buyer(Shopper):
    load = Load(rate=20)
    tasks = [Shopper.buy]

class Packer(Shopper):
    load = Load(%s)
    tasks = [Shopper.pack]
"""


@pytest.mark.extended
@pytest.mark.parametrize("stays_broken", [False, True])
@pytest.mark.parametrize(("packers", "workers"), [("users=5", 0), ("users=300", 2), ("rate=20, users=10", 0)])
def test_packers_that_wait_during_an_outage(tmp_path, packers, workers, stays_broken):
    plan = plan_with_kill(tmp_path, KILLED % packers)
    with RealRun(tmp_path) as run:
        run.start(plan, "--tolerate=lag", *limits("recovery < 10s"), rate=None, workers=workers)
        run.wait_for(lambda: logged(tmp_path, "pack"))
        if stays_broken:
            (tmp_path / "orders.log.break").touch()
        result = run.finish()
    assert (logged(tmp_path, "pack")[-1].status == 500) == stays_broken
    assert result.returncode == (1 if stays_broken else 0)
    assert result.fields.users["Packer"].tasks_failed <= result.fields.requests["POST pack"].failed
    assert stays_broken or not any(users.gave_up or users.idle for users in result.fields.users.values())


NO_MORE_ROWS = """
class Buyer(Shopper):
    load = Load(rate=20)

    @task
    def work(self):
        if (reply := self.post("/orders", "buy")).ok and not os.path.exists("refused"):
            orders.put(reply.json())
        elif not reply.ok:
            open("refused", "w").close()
"""


@pytest.mark.extended
def test_a_route_that_gets_no_row_after_a_fault_has_shown_no_recovery(tmp_path):
    with RealRun(tmp_path) as run:
        run.start(plan_with_kill(tmp_path, NO_MORE_ROWS + PACKER), "--tolerate=lag", rate=None)
        result = run.finish()
    assert logged(tmp_path, "buy", "pack")[-20:] == logged(tmp_path, "buy")[-20:]
    assert (result.returncode, result.fields.answers["recovery"].value) == (2, "unknown")


BURSTS = """
class Buyer(Shopper):
    fixed_count, wait_time = 1, constant(5)

    @task
    def work(self):
        for _ in range(40):
            self.buy()
            time.sleep(0.03)

class Packer(Shopper):
    tasks = [Shopper.pack]
"""


@pytest.mark.extended
def test_the_silence_between_bursts_of_rows_is_no_outage(tmp_path):
    result = run_shop(tmp_path, BURSTS, "-t", "17s", users=5)
    assert (result.returncode, kinds(result), result.fields.unplanned_outages) == (0, set(), ())


@pytest.mark.extended
def test_iterations_without_rows_are_missing_load(tmp_path):
    result = run_shop(tmp_path, BUYERS + PACKER.replace("users=2", "users=1, iterations=22"))
    assert (result.returncode, kinds(result), len(logged(tmp_path, "pack"))) == (2, {EMPTY_QUEUE}, 20)


@pytest.mark.extended
def test_each_test_of_the_web_ui_has_its_own_counts(tmp_path):
    with RealRun(tmp_path) as run:
        script, host = write_script(tmp_path, BUYERS + PACKER), start_server(run)
        run.start(script, "-H", host, "--tolerate=lag", command="locust", rate=None, workers=2, web=True)
        for packed in (20, 40):
            run.swarm(1)
            run.wait_for(lambda count=packed: len(logged(tmp_path, "pack")) == count)
            run.wait_for(lambda: run.directory.file(REPORT_HTML).exists())
        result = run.finish()
    assert result.fields.queues == {"orders": QueueStats(20, 20, 0, 0, 0)}


REQUESTS = """
from swarmproof import FastHttpUser

class Buyer(Shopper):
    load = Load(rate="1 for 5s")
    tasks = [Shopper.buy]

class Packer(FastHttpUser):
    @task
    def work(self):
        self.client.post(f"/orders/{orders.next()['id']}/pack", name="pack")
"""


@pytest.mark.extended
def test_under_a_rate_of_requests_the_wait_is_no_response_time(tmp_path):
    result = run_shop(tmp_path, REQUESTS, "-t", "6s", "--rate-counts=requests", users=2, rate=10)
    assert (result.returncode, kinds(result), len(logged(tmp_path, "pack"))) == (2, {EMPTY_QUEUE}, 5)
    assert result.fields.requests["POST pack"].percentiles.max_ms < 900


@pytest.mark.extended
def test_the_end_of_a_queue_is_an_end_by_the_schedules(tmp_path):
    result = run_shop(tmp_path, BUYERS + PACKER, "-t", "30s", *limits("max < 9s"))
    assert (result.returncode, kinds(result)) == (0, set())
    assert read_contents(result.directory).info.load.ended_by_schedules


@pytest.mark.extended
def test_an_iteration_that_only_waited_is_not_done(tmp_path):
    result = run_shop(tmp_path, BUYERS + PACKER.replace("users=2", "users=4, iterations=100"))
    assert len(logged(tmp_path, "buy", "pack")) == 40
    assert "40 of 120 iterations" in " ".join(result.console.split())


STAGED = """
class Buyer(Shopper):
    load = Load(rate="{bought}")
    tasks = [Shopper.buy]

class Packer(Shopper):
    load = Load(rate="{packed}")
    tasks = [Shopper.pack]
"""
BY_STAGE = limits(*(f"max{{stage:{number}, class:Packer}} < 9s" for number in (1, 2, 3)))


@pytest.mark.extended
@pytest.mark.parametrize(
    ("bought", "packed", "expected"),
    [
        pytest.param("40 for 4s, 2 for 4s, 20 for 4s", "40 for 4s, 8 for 4s, 10 for 4s", None, id="a twentieth in all"),
        pytest.param("10 for 4s, 10 for 4s, 10 for 4s", "10 for 4s, 30 for 4s, 10 for 4s", None, id="much"),
        pytest.param("40 for 4s, 8 for 4s, 10 for 4s", "40 for 4s, 8 for 4s, 10 for 4s", True, id="just enough"),
    ],
)
def test_a_lack_of_rows_is_judged_in_each_stage(tmp_path, bought, packed, expected):
    result = run_shop(tmp_path, STAGED.format(bought=bought, packed=packed), *BY_STAGE)
    assert outcomes(result) == [True, expected, True]
    assert kinds(result) <= {EMPTY_QUEUE}


@pytest.mark.extended
def test_a_lack_of_rows_cannot_help_a_limit_on_a_query(tmp_path):
    classes = STAGED.format(bought="40 for 8s, 2 for 6s", packed="40 for 8s, 5 for 6s")
    with monitored(tmp_path, a=Instance()) as url:
        query = "--prometheus", url, "--prometheus-query", "pool=sum(pool_waiting)"
        result = run_shop(tmp_path, classes, *query, *limits("max{stage:1, pool} < 1", "max{stage:2, pool} < 1"))
    assert outcomes(result) == [True, None]


ACCOUNTS = """
class Member(Shopper):
    load, wait_time = Load(users="4 for 10s, 6 for 3s, 4 for 3s"), constant(0.2)
    accounts = Feed("accounts.csv", returning=True)

    def on_start(self):
        self.accounts.next()

    @task
    def look(self):
        self.post("/orders/any/look", "look")
"""


@pytest.mark.extended
@pytest.mark.parametrize(("rows", "expected"), [(4, None), (6, True)])
def test_a_lack_of_accounts_is_judged_in_each_stage(tmp_path, rows, expected):
    (tmp_path / "accounts.csv").write_text("user\n" + "".join(f"user{number}\n" for number in range(rows)))
    result = run_shop(tmp_path, ACCOUNTS, *limits("max{stage:1} < 9s", "max{stage:2} < 9s"))
    assert outcomes(result) == [True, expected]


SHARED_ARRIVALS = """
from swarmproof import FastHttpUser

class Buyer(FastHttpUser):
    bought = 0

    @task
    def buy(self):
        self.bought += 1
        orders.put(self.client.post(f"/orders?ms={{{ms}}}", name="buy").json())

class Packer(FastHttpUser):
    weight = 3

    @task
    def pack(self):
        self.client.post(f"/orders/{{orders.next()['id']}}/pack", name="pack")
"""


@pytest.mark.extended
@pytest.mark.parametrize(
    ("ms", "holds"), [("200", None), ("2500 * (self.bought == 10)", False)], ids=["steady", "stall"]
)
def test_waiting_users_make_no_other_class_late(tmp_path, ms, holds):
    script = SHARED_ARRIVALS.format(ms=ms)
    result = run_shop(tmp_path, script, "-t", "6s", *limits("p90{buy} < 900ms"), users=4, rate=20)
    assert outcomes(result) == [holds]
    assert EMPTY_QUEUE in kinds(result)
