"""The scripts of the real runs. SHAPE, PACE and CLIENT select one.

A dead server logs nothing, so each request is numbered and noted in sent.log.
"""

import itertools
import json
import os
import random
import time
from collections.abc import Callable
from typing import Any

import locust

import swarmproof
from tests.judge.outages.shapes import cases
from tests.judge.outages.shapes.cases import Pace, Shape

SHAPE = Shape(os.environ["SHAPE"])
CLIENTS = {"Requests": locust.HttpUser, "Fast": locust.FastHttpUser, "Ours": swarmproof.FastHttpUser}
WEIGHTS = cases.WITH_RARE_TASKS if SHAPE is Shape.RARE_TASKS else cases.WEIGHTS

numbers = itertools.count()
random.seed(os.environ["SEED"])


def page(path: str) -> Callable[[Any], None]:
    def visit(user: Any) -> None:
        request = str(next(numbers))
        with open(os.environ["SENT_LOG"], "a") as log:
            log.write(json.dumps({"request": request, "path": path, "at_s": time.monotonic()}) + "\n")
        if SHAPE is not Shape.LENIENT:
            user.client.get(f"{path}?{request}", name=path)
            return
        with user.client.get(f"{path}?{request}", name=path, catch_response=True) as response:
            if response.status_code >= 500:
                response.failure("server error")
            else:
                response.success()

    return visit


class Form(locust.SequentialTaskSet):
    tasks = list(map(page, cases.STEPS))  # noqa: RUF012


class Visitor(CLIENTS[os.environ["CLIENT"]]):
    wait_time = locust.between(*Pace[os.environ["PACE"]].think_s)
    tasks = [Form] if SHAPE is Shape.SEQUENCE else {page(path): weight for path, weight in WEIGHTS.items()}

    def on_start(self) -> None:
        if SHAPE is Shape.LOGIN:
            page(cases.LOGIN_PATH)(self)
