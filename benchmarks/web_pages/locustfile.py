"""A light load, and the routes below /probe that measure and age its process. Stock Locust loads it too."""

import gc
import os
import random
import time
from importlib import import_module
from pathlib import Path
from typing import Any, Final

import gevent
from flask import Response, has_request_context, jsonify, request, url_for
from locust import User, constant, events, stats, task
from locust.env import Environment
from locust.runners import Runner
from locust.web import WebUI

from swarmproof.load.control.environment_state import COMMANDER
from swarmproof.load.locust_adapter.environment.parts import app_of, runner_of, web_ui_of

IS_STOCK: Final = os.environ.get("WEB_PAGES_MODE") == "stock"
if not IS_STOCK:
    import_module("swarmproof.locustfiles.mixed")  # for the options of the main job
    from benchmarks.web_pages.past import add_past

_ERROR_TEXTS: Final = 2_000
_EXCEPTIONS: Final = 20


class Visitor(User):
    wait_time = constant(0.05)

    @task
    def visit(self) -> None:
        events.request.fire(request_type="GET", name="/page/0", response_time=5, response_length=0)


class Probe:
    """Reads the thread's CPU clock each time the event loop polls. Other processes hardly affect that."""

    def __init__(self, environment: Environment) -> None:
        self._environment, self._is_aged = environment, False
        self._polled_s, self._longest_s = time.thread_time(), 0.0
        self._background: list[Any] = []
        self._watcher = gevent.get_hub().loop.check(ref=False)
        self._watcher.start(self._note_poll)
        gevent.Greenlet.add_spawn_callback(self._note_spawn)

    def _note_poll(self) -> None:
        before_s, self._polled_s = self._polled_s, time.thread_time()
        self._longest_s = max(self._longest_s, self._polled_s - before_s)

    def _note_spawn(self, greenlet: Any) -> None:
        if has_request_context() and request.method == "GET":
            self._background.append(greenlet)

    def longest(self) -> Response:
        """Return the longest block since the last call in milliseconds, including the work that requests left."""
        gevent.joinall(self._background)
        gevent.sleep(0.01)
        longest_s, self._longest_s, self._background = self._longest_s, 0.0, []
        return jsonify(longest_s * 1000)

    def process(self) -> Response:
        """Return the process id and its CPU seconds, including the work that requests left."""
        gevent.joinall(self._background)
        return jsonify(os.getpid(), time.process_time())

    def requests(self) -> Response:
        return jsonify(self._environment.stats.num_requests)

    def routes(self) -> Response:
        """Return a path for each GET route. Flask's `static` has no folder, and a new test has no fault."""
        app = app_of(web_ui_of(self._environment))
        largest = max(Path(str(app.template_folder), "assets").iterdir(), key=lambda path: path.stat().st_size)
        values: dict[str, Any] = {"path": largest.name, "name": "page.charts.js", "fault_id": 1}
        values["key"] = "swarmproof-percentiles"  # the largest tab
        paths = {
            rule.rule: url_for(rule.endpoint, **{name: values[name] for name in rule.arguments})
            for rule in app.url_map.iter_rules()
            if "GET" in (rule.methods or ()) and not rule.rule.startswith(("/probe/", "/static/"))
            if self._is_aged or "fault_id" not in rule.arguments
        }
        return jsonify(paths)

    def age(self, seconds: int, names: int) -> str:
        """Give the test a past of so many seconds."""
        paths = [f"/page/{number}" for number in range(names)]
        _age_statistics(runner_of(self._environment), seconds, paths)
        if not IS_STOCK:
            add_past(COMMANDER.require(self._environment), seconds, [f"GET {path}" for path in paths])
        gc.collect()  # a real run would have spread this, and the next second's bookkeeping, over its hours
        gevent.sleep(2)
        self._is_aged = True
        return ""


def _age_statistics(runner: Runner, seconds: int, paths: list[str]) -> None:
    chance = random.Random(1)
    for path in paths:
        for _ in range(200):
            runner.stats.get(path, "GET").log(round(chance.lognormvariate(3, 1)), 0)
    for number in range(_ERROR_TEXTS):
        failure = "GET", chance.choice(paths), f"HTTP 503: order {number} could not be stored. " * (1 + number % 30)
        error = runner.stats.errors[stats.StatsError.create_key(*failure)] = stats.StatsError(*failure)
        error.occurred()
    for number in range(_EXCEPTIONS):
        runner.log_exception("local", "'id'", f'  File "shop.py", line {number}, in order\n' * 10)
    for _ in range(seconds // stats.HISTORY_STATS_INTERVAL_SEC):
        stats.update_stats_history(runner)


def _add_probe(environment: Environment, web_ui: WebUI | None, **_: Any) -> None:
    if web_ui:
        probe = Probe(environment)
        for view in (probe.longest, probe.process, probe.requests, probe.routes):
            app_of(web_ui).add_url_rule(f"/probe/{view.__name__}", view_func=view)
        app_of(web_ui).add_url_rule("/probe/age/<int:seconds>/<int:names>", view_func=probe.age)


events.init.add_listener(_add_probe)
