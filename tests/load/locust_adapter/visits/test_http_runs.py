"""Real runs of visitors, compared with a server's log of connections and cookies."""

import ssl
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from swarmproof.judge.case import Case
from swarmproof.judge.checks.load.check import assess
from swarmproof.judge.kinds import STOPPED_USERS
from tests.load.locust_adapter.visits.shop import Shop, serving
from tests.support.certificates import make_certificates
from tests.support.real_runs import RealRun, Result, real_run

HEADER = """
import http.client, itertools, os, ssl, gc, gevent, locust, swarmproof, urllib3
from locust import task
from locust.exception import StopUser
from swarmproof import Load

urllib3.disable_warnings()

class Visiting:
    def get(self, path):
        self.last = self.client.get(path, **{"verify": False} if isinstance(self, locust.HttpUser) else {})
        return self.last.status_code

    def on_start(self):
        gc.disable()  # it would close forgotten connections
        self.get(f"/{type(self).__name__}")

    def on_stop(self):
        self.get("/bye")

class Buy(locust.SequentialTaskSet):
    wait_time = locust.constant(0.01)
    tasks = [lambda self: self.user.get("/cart"), lambda self: self.user.get("/pay")]
"""
KINDS = """
class Stock(Visiting, locust.HttpUser):
    load, tasks = Load(rate="10 for 1s", fresh_session=True), [Buy]

class Fast(Visiting, locust.FastHttpUser):
    load, tasks = Load(users=3, iterations=10, fresh_session=True), [Buy]

class Ours(Visiting, swarmproof.FastHttpUser):
    load, tasks = Load(rate=20, iterations=10, fresh_session=True), [Buy]

class Other(Visiting, locust.User):
    load, tasks = Load(users=2, iterations_per_user=5, fresh_session=True), [Buy]

    def __init__(self, environment):
        super().__init__(environment)
        self.link = http.client.HTTPSConnection(self.host[8:], context=ssl._create_unverified_context())
        self.link.connect()
        self.headers = {}

    def get(self, path):
        with self.environment.events.request.measure("GET", path):
            self.link.request("GET", path, headers=self.headers)
            with self.link.getresponse() as response:
                self.headers["Cookie"] = response.headers["Set-Cookie"].partition(";")[0]
"""
LATER = """
class Later(locust.HttpUser):
    load, tasks = Load(start="50m", iterations=1), [lambda user: user.client.get("/later", verify=False)]
"""
#: Keeps the processes alive, whose exit would close every connection.
KEEPER = """
class Keeper(locust.User):
    load = Load(iterations=1)

    @task
    def keep(self):
        while not os.path.exists("done"):
            gevent.sleep(1)
"""
REFUSED = """
class Stock(Visiting, locust.HttpUser):
    load, tasks, numbers = Load(fresh_session=True), [Buy], itertools.count()

    def on_start(self):
        self.get("/in")
        if next(self.numbers) % 2:
            raise StopUser

    def __del__(self):
        self.client
"""
BACKGROUND = """
class Stock(Visiting, locust.HttpUser):
    load = Load(iterations=3, fresh_session=True)

    @task
    def order(self):
        gevent.spawn_later(0.2, self.verify)

    def verify(self):
        assert self.get("/verify") == 201
"""
FEEDS = """
class Early(Visiting, swarmproof.FastHttpUser):
    load, tasks, rows = Load(rate="10 for 1s", fresh_session=True), [Buy], swarmproof.Feed("Early.csv")

    def on_start(self):
        self.get("/" + self.rows.next()["name"])

class Closed(Early):
    load, rows = Load(users="2 for 1m", fresh_session=True), swarmproof.Feed("Closed.csv")

class Silent(Early):
    def on_start(self):
        raise StopUser

class Lasting(swarmproof.FastHttpUser):
    load, rows = Load(rate="10 for 1s"), swarmproof.Feed("Lasting.csv")
    tasks = [lambda self: self.client.get("/" + self.rows.next()["name"])]
"""
FREED = """
import pathlib, weakref
alive, kept, numbers = weakref.WeakSet(), {}, itertools.count()

class Ours(swarmproof.FastHttpUser):
    load = Load(iterations=100, fresh_session=True)

    @task
    def visit(self):
        gc.disable()
        alive.add(self)
        with self.client.get("/look", catch_response=True):
            pass
        if (number := next(numbers)) < 2:
            kept[number] = self.client if number else self
        elif number == 99:
            pathlib.Path("alive").write_text(str(len(alive)))
            kept[0].client.get("/user")
            kept[1].user.client.get("/client")
"""
FUNCTIONS = """
def test_plain(session):
    session.get("/plain", verify=False).raise_for_status()

def test_fast(fastsession):
    fastsession.get("/fast")
"""
NAMES = ("Stock", "Fast", "Ours", "Other")


@pytest.fixture(scope="module")
def tls(tmp_path_factory: pytest.TempPathFactory) -> ssl.SSLContext:
    files, context = make_certificates(tmp_path_factory.mktemp("tls")), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(files.server_cert, files.server_key)
    return context


@pytest.fixture
def shop(tls: ssl.SSLContext) -> Iterator[Shop]:
    with serving(tls) as server:
        yield server


def run_script(folder: Path, shop: Shop, script: str, *arguments: str, **options: Any) -> Result:
    (folder / "script.py").write_text(script)
    return real_run(folder, "script.py", "-H", shop.url, *arguments, **{"rate": None} | options)


def visits_in(result: Result) -> dict[str, dict[str, int]]:
    return {row["name"]: row["visits"] for row in result.check("load")["evidence"]["classes"] if "visits" in row}


@pytest.mark.further
@pytest.mark.extended(keep=["alone"])
@pytest.mark.parametrize("options", [(), ("--workers=2", "--fast-requests")], ids=["alone", "workers"])
def test_each_visit_is_one_session(tmp_path: Path, shop: Shop, options: tuple[str, ...]) -> None:
    (tmp_path / "script.py").write_text(HEADER + KINDS + KEEPER)
    with RealRun(tmp_path) as run:
        run.start("script.py", "-H", shop.url, *options, rate=None)
        run.wait_for(lambda: sum(not one.is_open for one in shop.connections if one.paths) >= 40)
        (tmp_path / "done").touch()
        result = run.finish()
    assert Counter(shop.sessions()) == {f"/{name}/cart/pay/bye": 10 for name in NAMES}
    assert all(connection.is_one_session for connection in shop.connections)
    assert visits_in(result) == {name: {"begun": 10, "ended_early": 0} for name in NAMES}
    assert result.returncode == 0


@pytest.mark.further
def test_visitors_who_leave_before_their_task_are_missing_load(tmp_path: Path, shop: Shop) -> None:
    result = run_script(tmp_path, shop, HEADER + REFUSED, "--iterations=12", users=2)
    assert Counter(shop.sessions()) == {"/in/cart/pay/bye": 6, "/in/bye": 6}
    assert visits_in(result) == {"Stock": {"begun": 12, "ended_early": 6}}
    assert (result.returncode, STOPPED_USERS in str(result.verdict)) == (2, True)


@pytest.mark.extended
def test_visitors_are_freed_without_the_garbage_collector_unless_they_are_kept(tmp_path: Path, shop: Shop) -> None:
    result = run_script(tmp_path, shop, HEADER + FREED, users=1)
    assert (Counter(shop.sessions()), result.returncode) == ({"/look": 100, "/user": 1, "/client": 1}, 0)
    assert int((tmp_path / "alive").read_text()) < 60  # the candidates for the slowest request keep some


@pytest.mark.extended
@pytest.mark.parametrize(("command", "visits"), [("run", 3), ("try", 1)])
def test_a_visit_waits_for_a_check_in_the_background(tmp_path: Path, shop: Shop, command: str, visits: int) -> None:
    result = run_script(tmp_path, shop, HEADER + BACKGROUND, command=command)
    assert (shop.sessions(), result.returncode) == (["/Stock/verify/bye"] * visits, 1)


@pytest.mark.extended
def test_try_gives_each_task_a_visitor_at_once(tmp_path: Path, shop: Shop) -> None:
    script = HEADER + "def look(user): user.get('/look')\n" + KINDS.replace("[Buy]", "[Buy, look]") + LATER
    result = run_script(tmp_path, shop, script, command="try")
    wanted = [f"/{name}{paths}/bye" for name in NAMES for paths in ("/cart/pay", "/look")]
    assert (Counter(shop.sessions()), result.returncode) == (Counter([*wanted, "/later"]), 0)
    assert all(connection.is_one_session for connection in shop.connections)


@pytest.mark.extended
@pytest.mark.parametrize("option", ["--rate=6 for 2s", "--iterations=12"])
def test_pytest_functions_are_scheduled(tmp_path: Path, shop: Shop, option: str) -> None:
    result = run_script(tmp_path, shop, FUNCTIONS, option, users=2)
    assert (sum(len(connection.paths) for connection in shop.connections), result.returncode) == (12, 0)


@pytest.mark.extended
def test_a_class_that_replaces_run_sends_nothing(tmp_path: Path, shop: Shop) -> None:
    script = HEADER + "class Stock(Visiting, locust.HttpUser):\n    tasks = [Buy]\n    def run(self): self.get('/')"
    result = run_script(tmp_path, shop, script, "-t", "5s", rate=5)
    assert (shop.sessions(), result.returncode) == ([], 3)
    assert "Stock.run" in result.stderr


@pytest.mark.extended
def test_arrivals_without_a_row_are_missing_load(tmp_path: Path, shop: Shop) -> None:
    names = "Early", "Closed", "Lasting"
    for name in names:
        (tmp_path / f"{name}.csv").write_text("name\n" + f"{name}\n" * 3)
    result = run_script(tmp_path, shop, HEADER + FEEDS)
    assert ["".join(shop.sessions()).count(name) for name in names] == [3, 3, 3]
    case = Case.of_run(result.directory)
    assert [case.latency.evidence.load.classes[name].without_row for name in names] == [7, 2, 7]
    stopped = {one.subject for one in assess(case).observations if one.kind == STOPPED_USERS}
    assert (stopped, result.returncode) == ({"Early", "Silent", "Lasting"}, 2)


@pytest.mark.extended
def test_a_plan_gives_pytest_functions_fresh_sessions(tmp_path: Path, shop: Shop) -> None:
    (tmp_path / "script.py").write_text(FUNCTIONS)
    (tmp_path / "plan.toml").write_text(f"""
        [load]
        locustfile = "script.py"
        host = "{shop.url}"
        classes.test_plain = {{iterations = 3, fresh_session = true}}
        classes.test_fast = {{rate = "4 for 1s", fresh_session = true}}
    """)
    assert real_run(tmp_path, "plan.toml", rate=None).returncode == 0
    assert Counter(shop.sessions()) == {"/plain": 3, "/fast": 4}
