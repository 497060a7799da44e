"""A locustfile with every kind of option. Each request appends its class and options to the file `truth`."""

import json
from pathlib import Path
from typing import Any

from locust import User, constant, events, task

from swarmproof import Ledger  # noqa: F401  (it brings the extension)

NAMES = ("shop", "pin", "api_token", "mirror", "items", "gift", "regions", "s3_v10_bucket", "rate", "swarmproof_rate")


@events.init_command_line_parser.add_listener
def add_options(parser: Any) -> None:
    parser.add_argument("--shop", default="", is_required=True, help="the shop to <b>visit</b>")
    parser.add_argument("--pin", default="Canary7default", is_secret=True, help="of the card (default: %(default)s)")
    parser.add_argument("--api-token", default="")
    parser.add_argument("--mirror", default="")
    parser.add_argument("--items", type=int, default=1)
    parser.add_argument("--gift", action="store_true")
    parser.add_argument("--regions", choices=["eu", "us", "asia"], default=["eu"], is_multiple=True)
    parser.add_argument("--s3-v10-bucket", default="old")
    parser.add_argument("--rate", default="standard", help="shipping rate")


class Buyer(User):
    host = "http://127.0.0.1"
    wait_time = constant(0.1)

    @task
    def buy(self) -> None:
        options = {name: getattr(self.environment.parsed_options, name) for name in NAMES}
        with Path("truth").open("a") as truth:
            truth.write(json.dumps([type(self).__name__, options]) + "\n")
        self.environment.events.request.fire(request_type="shop", name="buy", response_time=1, response_length=0)


class Guest(Buyer):
    pass


class Robot(Buyer):
    pass
