"""`--max-names`: applies the limit of `records.measurements.request_names` to each test and a master's statistics."""

import logging
from dataclasses import replace
from typing import Any

from locust.env import Environment
from locust.runners import MasterRunner, WorkerRunner
from locust.stats import StatsError

from swarmproof.judge.limit_language.limit_names import bare_name
from swarmproof.judge.limit_language.selector_syntax import parse_selector
from swarmproof.load.control.environment_state import COMMANDER
from swarmproof.load.locust_adapter.listeners import prepend_listener
from swarmproof.load.options.own import own_option
from swarmproof.load.options.run_settings import RunSettings
from swarmproof.load.options.thresholds import valid_limits
from swarmproof.load.script.renamed_errors import renamed_error
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.task_runs import TaskRuns
from swarmproof.records.examples.folding import FailureTexts
from swarmproof.records.measurements.request_names import ADVICE, FLEET_FACTOR, MAX_NAMES, OTHER_NAMES, RequestNames
from swarmproof.records.run.run_info import read_run_info

logger = logging.getLogger("swarmproof.fleet")


class NameLimit:
    """Limits the request names of each test, except those that a threshold mentions, and a master's failure texts.

    Create it after the run extension has added its listeners, so that run.json has the thresholds when a test starts.
    """

    def __init__(self, environment: Environment) -> None:
        self._environment = environment
        self._of_fleet, self._texts = RequestNames(), FailureTexts()
        environment.events.test_start.add_listener(self._on_test_start)
        prepend_listener(environment.events.worker_report, self._on_worker_report)  # before Locust adds it up

    def _on_test_start(self, **_: Any) -> None:
        runner, options = self._environment.runner, self._environment.parsed_options
        if not isinstance(runner, WorkerRunner):
            run = COMMANDER.require(self._environment).run
            limits = list(valid_limits(read_run_info(run).to_json())) if run else []
            selectors = [selector for one in limits if (selector := parse_selector(one.operation))]
            written = [*(one.operation for one in limits), *(selector.name for selector in selectors)]
            names = [bare_name(name) for name in written if name]
            times_tasks = any(selector.task for selector in selectors)
            replace(RunSettings.of(options), protected_names=names, times_tasks=times_tasks).store(options)
        TaskRuns.times_all = RunSettings.of(options).times_tasks
        limit, protected = int(own_option(options, "max_names", MAX_NAMES)), RunSettings.of(options).protected_names
        if isinstance(runner, MasterRunner):
            self._of_fleet = RequestNames(FLEET_FACTOR * limit, protected, _warn)
            self._texts = FailureTexts()
        recorder.names = RequestNames(limit, protected, _warn)

    def _on_worker_report(self, data: dict[str, Any], **_: Any) -> None:
        if not COMMANDER.require(self._environment).is_recording:
            return
        for entry in data.get("stats", ()):
            entry["method"], entry["name"] = self._of_fleet.row(entry["method"], entry["name"])
        errors = data.get("errors", {})
        for key, error in list(errors.items()):
            method, name = self._of_fleet.row(error["method"], error["name"])
            text = self._texts.row(f"{method} {name}", renamed_error(error["error"], error["name"], name))
            if (method, name, text) != (error["method"], error["name"], error["error"]):
                del errors[key]
                empty = error | {"method": method, "name": name, "error": text, "occurrences": 0}
                folded = errors.setdefault(StatsError.create_key(method, name, text), empty)
                folded["occurrences"] += error["occurrences"]


def _warn(operation: str) -> None:
    logger.warning("too many request names at %r: further ones count as %s; %s", operation[:200], OTHER_NAMES, ADVICE)
