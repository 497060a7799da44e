"""A locustfile for the tests of the web guard, with options and routes of its own. IMPORTS says what it imports."""

import importlib
import os
from typing import Any

from locust import User, constant, events, tag, task
from locust.env import Environment

if name := os.environ.get("IMPORTS"):
    getattr(importlib.import_module("swarmproof"), name)


@events.init_command_line_parser.add_listener
def add_options(parser: Any) -> None:
    parser.add_argument("--colour", default="red")
    parser.add_argument("--s3-v10-bucket", default="old")  # the page sends this name in another spelling
    parser.add_argument("--program", default="true", include_in_web_ui=False)


@events.init.add_listener
def add_routes(environment: Environment, web_ui: Any, **_: Any) -> None:
    if web_ui is None:
        return
    changes = []
    base = environment.parsed_options.web_base_path

    @web_ui.app.route(f"{base}/change", methods=["GET", "POST", "PUT", "DELETE"])
    def change() -> str:
        changes.append(1)
        return "changed"

    @web_ui.app.get(f"{base}/inspect")
    def inspect() -> dict[str, Any]:
        rules = list(web_ui.app.url_map.iter_rules())
        return {
            "routes": [[rule.build(dict.fromkeys(rule.arguments, 1))[1], sorted(rule.methods)] for rule in rules],
            "options": {name: str(value) for name, value in vars(environment.parsed_options).items()},
            "state": environment.runner.state,
            "users": environment.runner.user_count,
            "requests": environment.stats.total.num_requests,
            "environment": [environment.stop_timeout, environment.reset_stats],
            "tasks": [task.__name__ for task in Ticker.tasks],
            "changes": len(changes),
            "weight": Ticker.weight,
        }


class Ticker(User):
    host = "http://127.0.0.1"
    wait_time = constant(0.1)

    @tag("second")
    @task
    def tock(self) -> None:
        self.tick()

    @task
    def tick(self) -> None:
        self.environment.events.request.fire(request_type="clock", name="tick", response_time=1, response_length=0)
