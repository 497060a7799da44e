"""Attaches the extension to Locust when it is imported: adds its options, and a `Commander` or `Worker` per process.

It works the same in a local runner, with ``--master``, ``--worker`` or ``--processes``, and in the web UI. The master
or local runner creates the run directory. Workers on its machine write into that; others send their records with
Locust's reports. `conclusion.claims` decides which tests are recorded.
"""

import atexit
import logging
import os
import sys
import warnings
from importlib import import_module
from typing import Any

import gevent
from locust import events
from locust.env import Environment
from locust.runners import WorkerRunner

from swarmproof.core.details import ask_for_details
from swarmproof.core.exit_codes import EXIT_HARNESS
from swarmproof.core.portable import system
from swarmproof.core.portable.text import escape_unencodable
from swarmproof.load.fleet.conclusion import thresholds, tolerances
from swarmproof.load.fleet.conclusion.claims import needs_records, needs_verdict
from swarmproof.load.fleet.conclusion.script_exit import script_exit
from swarmproof.load.fleet.conclusion.verdict import stream_of
from swarmproof.load.fleet.joining.admission import admit_workers
from swarmproof.load.fleet.joining.channel import secure_channel
from swarmproof.load.fleet.joining.introduction import introduce_workers
from swarmproof.load.fleet.load_control import busy_poll, fast_requests, optimizations
from swarmproof.load.fleet.load_control.interrupts import interrupt_in_main_greenlet
from swarmproof.load.fleet.load_control.pauses import prepare_worker
from swarmproof.load.fleet.load_control.stop_test_handler import StopTestHandler
from swarmproof.load.fleet.load_control.worker_stop import WorkerStop
from swarmproof.load.fleet.measuring import name_limit
from swarmproof.load.fleet.measuring.redacted_output import redact_locust_output
from swarmproof.load.fleet.monitoring.memory_forecast import MemoryWatch
from swarmproof.load.fleet.monitoring.metrics_options import add_options as add_metrics_options
from swarmproof.load.fleet.observing.repeated_tracebacks import repeated_tracebacks
from swarmproof.load.fleet.processes.attached import COMMANDER, EXTENSION
from swarmproof.load.fleet.processes.master import Commander
from swarmproof.load.fleet.processes.worker import Worker
from swarmproof.load.fleet.setups.registry import SETUPS
from swarmproof.load.fleet.setups.sharing import ValueReceiver
from swarmproof.load.fleet.startup.idle_options import refuse_idle_options
from swarmproof.load.fleet.startup.library_use import is_extended
from swarmproof.load.locust_adapter.attempts.sockets import wrap_connects
from swarmproof.load.locust_adapter.channel.surrogates import escape_surrogates_in_messages
from swarmproof.load.locust_adapter.default_options import remember_default_options
from swarmproof.load.locust_adapter.environment.parts import web_ui_of
from swarmproof.load.locust_adapter.html_report import extend_html_report
from swarmproof.load.locust_adapter.http_clients.unreadable_bodies import report_unreadable_bodies
from swarmproof.load.locust_adapter.late_join import before_worker_connects, hold_spawning_until_init
from swarmproof.load.locust_adapter.listeners import listeners_of, prepend_listener
from swarmproof.load.locust_adapter.locust_csv import escape_locust_csv
from swarmproof.load.locust_adapter.loop_clock import update_clock_at_init
from swarmproof.load.locust_adapter.membership.departure import forward_sigterm_to_forks
from swarmproof.load.locust_adapter.runners import keep_monitor_running
from swarmproof.load.own_options import add_own_options, own_option
from swarmproof.load.web_guard import guard_web_ui
from swarmproof.targets.runtime.lost_output import flush_or_drop

logger = logging.getLogger("swarmproof.fleet")


def _add_options(parser: Any) -> None:
    # `--rate` serves every user class. By name, because the package `load` is built on this one.
    import_module("swarmproof.load.scheduling.scheduler")
    parser.add_argument(
        "--run-dir",
        default="",
        metavar="DIR",
        help="run directory to write to (default: runs/<time>-<scenario>)",
        env_var="SWARMPROOF_RUN_DIR",
        include_in_web_ui=False,  # the form must not choose where files are written
    )
    parser.add_argument(
        "--details",
        action="store_true",
        help="print every check, failure and traceback before the answers (or set SWARMPROOF_DETAILS=1)",
        include_in_web_ui=False,
    )
    busy_poll.add_options(parser)
    fast_requests.add_options(parser)
    thresholds.add_options(parser)
    tolerances.add_options(parser)
    name_limit.add_options(parser)
    add_metrics_options(parser)
    if refuse_idle_options not in listeners_of(events.init):  # now it follows the listeners of the locustfile
        events.init.add_listener(refuse_idle_options)


def _before_init(environment: Environment, **_: Any) -> None:
    if environment.runner is not None and is_extended(environment):
        script_exit.attach(environment, needs_verdict)


def _on_init(environment: Environment, **_: Any) -> None:
    """Attach one extension to this process's environment (Locust fires init once per process)."""
    if environment.runner is None or not is_extended(environment):
        return  # Locust is used as a library, and its caller decides what happens with the results
    for stream in sys.stderr, stream_of(environment.parsed_options):
        atexit.register(flush_or_drop, stream)  # the exit code is the verdict, also if nobody reads the messages
    is_worker = isinstance(environment.runner, WorkerRunner)
    if own_option(environment.parsed_options, "details"):
        ask_for_details()
    report_unreadable_bodies()
    repeated_tracebacks.watch(environment, is_worker=is_worker)
    extension = Worker(environment) if is_worker else Commander(environment)
    EXTENSION.set(environment, extension)
    if isinstance(extension, Commander):
        COMMANDER.set(environment, extension)
    if needs_records(environment):
        extension.observe_users()
    extension.listen()
    if extension.loading:
        extension.loading.period.listen(environment.events)
    WorkerStop(environment)
    StopTestHandler(
        environment, environment.runner, lambda: extension.run if isinstance(extension, Commander) else None
    )
    if is_worker and SETUPS.declared:
        ValueReceiver(environment.runner)
    name_limit.NameLimit(environment)
    optimizations.listen(environment.events)
    environment.events.test_start.add_listener(fast_requests.on_test_start)
    if isinstance(extension, Commander):
        MemoryWatch(environment)
        extend_html_report(extension.html_sections)
        if environment.web_ui:
            _extend_web_ui(extension)


def _extend_web_ui(extension: Commander) -> None:
    from swarmproof.load.fleet.monitoring.live_run import Live
    from swarmproof.load.fleet.web import attach, login

    attach(extension.environment, Live(extension))

    def check_login() -> None:  # when all listeners of init have run: a locustfile may bring a login of its own
        if sentence := login.problem(web_ui_of(extension.environment)):
            logger.error("%s", sentence)
            logging.shutdown()
            # Nothing has begun yet; a gentle end would let the web server start meanwhile, and complain.
            os._exit(EXIT_HARNESS)

    gevent.spawn(check_login)


escape_unencodable()
system.request_precise_timers()
warnings.filterwarnings("ignore", "libuv only supports millisecond")  # of our short waits, but shown as the script's
secure_channel()
admit_workers()
introduce_workers()
hold_spawning_until_init()
before_worker_connects(prepare_worker)
escape_locust_csv()
remember_default_options()
interrupt_in_main_greenlet()
forward_sigterm_to_forks()
add_own_options(_add_options)
guard_web_ui()
keep_monitor_running()
wrap_connects()
escape_surrogates_in_messages()
update_clock_at_init()
prepend_listener(events.init, _before_init)
events.init.add_listener(_on_init)
redact_locust_output()
