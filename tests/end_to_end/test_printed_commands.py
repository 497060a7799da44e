"""The report's "to repeat" and the commands of `next` run as they are printed, in each way of running.

The script logs what each run was really given, which is the truth that a repetition is compared with.
"""

import html
import json
import re
import shlex

import pytest

from swarmproof import run_plan
from swarmproof.records.run_directory import REPORT_HTML, RunDirectory
from swarmproof.report.advice.next_steps import completed
from swarmproof.report.reading import read_contents
from tests.support.processes import ROOT
from tests.support.real_runs import RealRun, count_in, real_run

pytestmark = pytest.mark.extended

SCRIPT = """
import json, locust, swarmproof.fleet.extension

@locust.events.init_command_line_parser.add_listener
def options(parser):
    parser.add_argument("--shop", default="north")
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--gift", action="store_true")
    parser.add_argument("--pin", default="", is_secret=True)

class Buyer(locust.User):
    wait_time = locust.constant(0.05)

    def on_start(self):
        options = self.environment.parsed_options
        with open("users", "a") as log:
            print(json.dumps([type(self).__name__, self.host, options.shop, options.seed, options.gift]), file=log)

    @locust.task
    def buy(self):
        error = Exception("sold out") if self.environment.parsed_options.shop == "it's closed" else None
        self.environment.events.request.fire(
            request_type="shop", name="buy", response_time=1, response_length=0, exception=error
        )
        open("tasks", "a").write("\\n")

class Visitor(Buyer):
    pass
"""
LIMIT = ("--threshold", "p50 < 5s", "--tolerate", "lag")
PLAN = {"load": {"locustfile": "my shop.py", "users": 2, "run_time": "2s"}, "tolerate": ["lag"]}


@pytest.fixture(autouse=True)
def script(tmp_path):
    (tmp_path / "my shop.py").write_text(SCRIPT)


def to_repeat(directory):
    page = directory.file(REPORT_HTML).read_text()
    return html.unescape(re.search(r"to repeat</th><td><code>(.*?)</code>", page)[1])


def execute(folder, command, workers=0, script="my shop.py"):
    with RealRun(folder) as run:
        run.start_printed(command)
        for _ in range(workers):
            run.add_worker(script, "--master-port", re.search(r"--master-bind-port=(\d+)", command)[1])
        return run.wait()


def take_users(folder):
    """Return what each user of the last run was given."""
    users = sorted(map(json.loads, (folder / "users").read_text().splitlines()), key=str)
    (folder / "users").unlink()
    return users


def assert_repeats(folder, directory, **options):
    users, first = take_users(folder), read_contents(directory).info
    again = execute(folder, to_repeat(directory), **options)
    second = read_contents(again.directory).info
    assert again.returncode == 0
    assert again.directory.path != directory.path
    assert take_users(folder) == users
    assert (second.seed, second.all_thresholds, second.load.rate) == (first.seed, first.all_thresholds, first.load.rate)
    return users


@pytest.mark.parametrize(
    ("command", "options"),
    [("locust", {}), ("locust", {"workers": 2}), ("locust", {"expect_workers": 1}), ("run", {"workers": 2})],
)
def test_a_headless_run_is_repeated(tmp_path, command, options):
    rest = ["--run-dir", "first"] if command == "locust" else ["--"]
    arguments = ["-t", "2s", *LIMIT, *rest, "--shop", "a 'b' $c", "--seed", "7"]
    with RealRun(tmp_path) as run:
        run.start("my shop.py", *arguments, command=command, users=2, **options)
        if workers := options.get("expect_workers", 0):
            run.add_worker("my shop.py")
        result = run.finish()
    directory = RunDirectory(tmp_path / "first") if command == "locust" else result.directory
    assert assert_repeats(tmp_path, directory, workers=workers)[0][2:4] == ["a 'b' $c", 7]


@pytest.mark.parametrize("command", ["locust", "run"])
def test_a_test_of_the_web_ui_is_repeated_with_the_values_of_its_form(tmp_path, command):
    form = {"host": "tcp://127.0.0.1:1", "shop": "a b", "seed": 5, "gift": "false", "rate": "30", "pin": ""}
    with RealRun(tmp_path) as run:
        arguments = ["--class-picker", "--gift", "--shop", "south", "--tolerate", "lag"]
        run.start("my shop.py", *arguments, command=command, users=1, web=True)
        run.swarm(3, user_classes="Visitor", threshold="p50 < 4s", **form)
        run.after(40, count_in(tmp_path / "tasks"))
        result = run.stop()
    assert run.web_url.rpartition(":")[2] not in to_repeat(result.directory)
    users = assert_repeats(tmp_path, result.directory)
    assert users == [["Visitor", "tcp://127.0.0.1:1", "a b", 5, False]] * 3
    assert execute(tmp_path, try_command(result.directory)).returncode == 0
    assert take_users(tmp_path) == users[:1]


def test_secrets_of_the_command_line_and_of_the_form_stay_out(tmp_path):
    with RealRun(tmp_path) as run:
        run.start("my shop.py", *LIMIT, "--shop", "http://me:hunter2x@h", "--pin", "4711", command="locust", web=True)
        run.swarm(1, run_time="2s", pin="0815", host="tcp://me:hunter2x@127.0.0.1:1")
        result = run.finish()
    stored = json.dumps(run.read_json("run.json")["invocation"])
    for text in (to_repeat(result.directory), try_command(result.directory), stored):
        assert "***" in text
        assert not re.search(r"\b4711\b|\b0815\b|hunter2x", text)


@pytest.mark.parametrize("plan", [PLAN, "my shop.py"], ids=["dict", "script"])
def test_a_run_of_run_plan_is_repeated(tmp_path, monkeypatch, plan):
    monkeypatch.chdir(tmp_path)
    result = run_plan(plan, users=3, run_time=2, seed=9, tolerate=["lag"], options={"shop": "a b", "gift": True})
    assert len(assert_repeats(tmp_path, RunDirectory(result.directory))) == 3
    assert execute(tmp_path, try_command(RunDirectory(result.directory))).returncode == 0


def test_a_step_of_a_search_is_repeated(tmp_path):
    search = ["--threshold", "p50 < 5s", "--max-users", "1", "--warm-up", "1s", "--hold", "4s", "-o", "shop=a b"]
    real_run(tmp_path, "my shop.py", *search, "-H", "tcp://127.0.0.1:1", command="capacity")
    (page,) = tmp_path.glob(f"runs/2*/001-*/{REPORT_HTML}")
    users = {json.dumps(user) for user in take_users(tmp_path)}
    assert execute(tmp_path, to_repeat(RunDirectory(page.parent))).returncode == 0
    assert {json.dumps(user) for user in take_users(tmp_path)} == users


def try_command(directory):
    return completed(["`swarmproof try`"], read_contents(directory))[0].strip("`")


@pytest.mark.parametrize("web", [False, True], ids=["headless", "web"])
def test_the_main_job_is_repeated_and_tried(tmp_path, web):
    (tmp_path / "locustfiles").symlink_to(ROOT / "locustfiles")
    (tmp_path / "pyproject.toml").write_text('[tool.locust]\nlocustfile = "locustfiles/_main.py"\n')
    with RealRun(tmp_path) as run:
        arguments = ["--tolerate", "lag", *([] if web else ["-t", "4s", "MixedEnvelope"])]
        run.start(None, *arguments, command="locust", users=None if web else 2, web=web, rate=None)
        if web:
            run.swarm(10, run_time="6s", rate="100")
        first = run.finish()
    assert "127.0.0.1" not in to_repeat(first.directory)
    again = execute(tmp_path, to_repeat(first.directory))
    before, after = (read_contents(result.directory) for result in (first, again))
    assert again.returncode == 0
    assert (after.info.load.users, after.info.load.rate) == ((10, "100") if web else (2, ""))
    assert len(after.faults) == len(before.faults) == web
    assert execute(tmp_path, try_command(first.directory)).returncode == 0


@pytest.mark.parametrize("command", ["locust", "run"])
def test_the_command_of_next_shows_the_same_failure(tmp_path, command):
    arguments = ["Visitor", "--shop", "it's closed", "-t", "2s", "--csv", "table", *LIMIT]
    result = real_run(tmp_path, "my shop.py", *arguments, command=command, users=2)
    (printed,) = set(re.findall(r"`(swarmproof try .*?)`", result.stdout))
    users = take_users(tmp_path)
    tried = execute(tmp_path, printed)
    assert (tried.returncode, "sold out" in tried.console, "warning" in tried.console) == (1, True, False)
    assert take_users(tmp_path) == users[:1]
    assert shlex.split(printed)[2] == "my shop.py"
