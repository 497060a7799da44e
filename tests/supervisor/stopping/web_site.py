"""A plan with a web server that logs its requests, and users that need it in order to stop."""

import sys
from pathlib import Path

from tests.supervisor.latest_runs import latest

PLAN = f"""\
[[target]]
kind = "command"
name = "app"
command = "{sys.executable} -m http.server -b 127.0.0.1 {{port}}"
ready = "http://127.0.0.1:{{port}}/"

[load]
locustfile = "visitors.py"
users = 3
host = "{{app.url}}"
"""

SCRIPT = """\
import locust, requests

class Visitor(locust.HttpUser):
    wait_time = locust.constant(0.1)

    @locust.task
    def visit(self):
        self.client.get("/?visit", name="page")

    def on_stop(self):
        self.client.get("/?logout", name="page")

@locust.events.test_stop.add_listener
def clean_up(environment, **_):
    requests.get(environment.host + "/?clean-up")
"""


def write_plan(folder: Path, more_script: str = "") -> str:
    (folder / "visitors.py").write_text(SCRIPT + more_script)
    (folder / "plan.toml").write_text(PLAN)
    return "plan.toml"


def served(folder: Path, query: str) -> int:
    return (latest(folder).nodes_dir / "app" / "log").read_text().count(f'"GET /?{query} ')
