"""Applies `--fast-requests`. The path itself is in `locust_adapter.fast_requests`."""

import logging
from dataclasses import replace
from typing import Any

from locust import HttpUser
from locust.env import Environment
from locust.runners import MasterRunner, WorkerRunner

from swarmproof.load.locust_adapter.fast_requests.obstacles import find_obstacle
from swarmproof.load.locust_adapter.fast_requests.switch import turn_off, turn_on
from swarmproof.load.locust_adapter.runtime.optimizations import OptimizationObstacle
from swarmproof.load.options.own import own_option
from swarmproof.load.options.run_settings import RunSettings
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.run.load_kinds import FAST_REQUESTS_UNUSED

logger = logging.getLogger("swarmproof.fleet")


def is_requested(options: Any) -> bool:
    return bool(own_option(options, "fast_requests", False))


def would_help(environment: Environment) -> bool:
    """Whether the test has an `HttpUser` and lacks the option, and nothing in this process would prevent its use."""
    return not is_requested(environment.parsed_options) and _has_http_user(environment) and not find_obstacle()


def on_test_start(environment: Environment, **_: Any) -> None:
    """Apply the master's choice. It must follow the listener that starts the recorder."""
    options = environment.parsed_options
    if not isinstance(environment.runner, WorkerRunner):
        replace(RunSettings.of(options), fast_requests=is_requested(options)).store(options)
    if isinstance(environment.runner, MasterRunner) or not RunSettings.of(options).fast_requests:
        turn_off()
    elif _has_http_user(environment):
        turn_on(_report)
    else:
        turn_off()
        _report(OptimizationObstacle("HttpUser", "is the base of no user class"))


def _has_http_user(environment: Environment) -> bool:
    return any(issubclass(user_class, HttpUser) for user_class in environment.user_classes)


def _report(obstacle: OptimizationObstacle) -> None:
    text = f"requests take the usual path despite --fast-requests, because {obstacle.subject} {obstacle.predicate}"
    logger.warning("%s", text)
    if recorder.run:
        recorder.evidence.observe(FAST_REQUESTS_UNUSED, obstacle.subject, text)
