"""A locustfile for several tests in one web UI. Files in the working directory steer its listeners."""

from pathlib import Path
from typing import Any

import gevent
from locust import User, constant, events, task
from locust.env import Environment

from swarmproof import Ledger  # noqa: F401  (it brings the extension)


def hold(name: str) -> None:
    while Path(name).exists():
        Path(f"{name}.reached").touch()
        gevent.sleep(0.05)


@events.init_command_line_parser.add_listener
def add_options(parser: Any) -> None:
    parser.add_argument("--colour", default="red")


@events.test_start.add_listener
def on_start(**_: Any) -> None:
    hold("hold-start")


@events.test_stop.add_listener
def on_stop(environment: Environment, **_: Any) -> None:
    hold("hold-stop")
    if environment.parsed_options.colour == "failing":
        environment.process_exit_code = 7


class Ticker(User):
    host = "http://127.0.0.1"
    wait_time = constant(0.1)

    @task
    def tick(self) -> None:
        name = self.environment.parsed_options.colour
        with Path("truth").open("a") as truth:
            truth.write(f"{name}\n")
        self.environment.events.request.fire(request_type="clock", name=name, response_time=1, response_length=0)
