"""Plans for service.py, and its logs."""

import json
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from swarmproof.supervisor.plan.overrides import Overrides
from swarmproof.supervisor.search.capacity.goal import CapacityOptions, read_goal
from swarmproof.supervisor.search.series import RunSeries, SeriesSettings
from swarmproof.supervisor.search.variants import BasePlan
from tests.supervisor.search.truth import service

#: The runs are mostly idle, so several share the time.
AT_ONCE = 4
VISITOR = """
from locust import task
from swarmproof import FastHttpUser

class Visitor(FastHttpUser):
    @task
    def visit(self):
        self.client.get("/")
"""


def write_plan(folder, locustfile, services, more=""):
    """`services`: the role and arguments of each. The last one gets the load."""
    text = ""
    for name, words in services.items():
        command = [sys.executable, "-S", service.__file__, "{port}", "{data}", *words.split()]
        text += f'[[target]]\nkind = "command"\nname = "{name}"\ncommand = {json.dumps(command)}\n'
    text += f'[load]\nlocustfile = "locustfile.py"\nhost = "http://127.0.0.1:{{{name}.port}}"\n{more}'
    (folder / "locustfile.py").write_text(locustfile)
    (folder / "plan.toml").write_text(text)
    return str(folder / "plan.toml")


def open_search(plan, thresholds, max_users, by=None):
    """The series and the goal of `capacity`. A whole search takes a minute, so the tests make only some steps."""
    base = BasePlan.open(plan, Overrides())
    goal = read_goal(base, CapacityOptions(thresholds, [], by, None, None, max_users, "1s", "4s"))
    return RunSeries("capacity", base, SeriesSettings(Path(plan).with_name("runs"), quiet=True)), goal


def data_of(run, name):
    return Path(run, "nodes", name, "data")


def log_of(run, name):
    return [json.loads(line) for line in (data_of(run, name) / service.LOG).read_text().splitlines()]


def start_cases(request, folders, run):
    """For a module's fixture: call `run(folder, case)` for each selected case, and yield the futures by case."""
    items = [item for item in request.session.items if item.module is request.module and hasattr(item, "callspec")]
    cases = dict.fromkeys(item.callspec.params["case"] for item in items)
    with ThreadPoolExecutor(AT_ONCE) as pool:
        yield {case: pool.submit(run, folders.mktemp("case"), case) for case in cases}
        pool.shutdown(cancel_futures=True)
