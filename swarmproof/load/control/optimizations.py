"""Passes the master's switch for the optimizations to its workers, and records which of them a test lacks."""

import logging
from dataclasses import replace
from typing import Any

from locust.env import Environment
from locust.runners import WorkerRunner

from swarmproof.load.locust_adapter.listeners import prepend_listener
from swarmproof.load.locust_adapter.runtime.optimizations import SWITCH, are_switched_off, follow_master, report_unused
from swarmproof.load.options.run_settings import RunSettings
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.run.load_kinds import OPTIMIZATION_UNUSED

logger = logging.getLogger("swarmproof.fleet")


def listen(events: Any) -> None:
    """Call it after adding the listener that starts the recorder."""
    prepend_listener(events.test_start, _share_switch)  # the script's listeners may send requests
    events.test_start.add_listener(_note_unused)


def _share_switch(environment: Environment, **_: Any) -> None:
    settings = RunSettings.of(options := environment.parsed_options)
    if isinstance(environment.runner, WorkerRunner):
        follow_master(is_off=settings.no_optimizations)
    else:
        replace(settings, no_optimizations=are_switched_off()).store(options)


def _note_unused(**_: Any) -> None:
    report_unused(_record)
    if are_switched_off():
        text = f"all optimizations of Locust and its libraries are off, because {SWITCH} is set"
        logger.info("%s", text)
        _record(SWITCH, text)


def _record(subject: str, text: str) -> None:
    if recorder.run:
        recorder.evidence.observe(OPTIMIZATION_UNUSED, subject, text)
