"""The extension of Locust: `attach` adds its options, and a `RunExtension` per process.

It works the same in a local runner, with ``--master``, ``--worker`` or ``--processes``, and in the web UI. The master
or local runner creates the run directory. Workers on its machine write into that; others send their records with
Locust's reports. `verdicts.claims` decides which tests are recorded.

A spare process imports this module before it has a job, so only `attach` may read the job's arguments and variables.
"""

import atexit
import sys
import warnings
from typing import Any

import gevent.resolver.thread  # gevent would import these two in the first request to a host name
import gevent.threadpool  # noqa: F401
from locust import events
from locust.env import Environment
from locust.runners import WorkerRunner

from swarmproof.core.details import ask_for_details
from swarmproof.core.portable import system
from swarmproof.core.portable.text import escape_unencodable
from swarmproof.load.control import fast_requests, optimizations
from swarmproof.load.control.environment_state import COMMANDER
from swarmproof.load.control.interrupts import interrupt_in_main_greenlet
from swarmproof.load.control.pairing import PairedLoad
from swarmproof.load.control.pauses import prepare_worker
from swarmproof.load.control.worker_stop import WorkerStop
from swarmproof.load.fleet.joining.admission import admit_workers
from swarmproof.load.fleet.joining.introduction import introduce_workers
from swarmproof.load.fleet.listening import protect_ports
from swarmproof.load.locust_adapter.attempts.sockets import wrap_connects
from swarmproof.load.locust_adapter.channel.surrogates import escape_surrogates_in_messages
from swarmproof.load.locust_adapter.html_report import extend_html_report
from swarmproof.load.locust_adapter.http_clients.unreadable_bodies import report_unreadable_bodies
from swarmproof.load.locust_adapter.late_join import before_worker_connects, hold_spawning_until_init
from swarmproof.load.locust_adapter.listeners import listeners_of, prepend_listener
from swarmproof.load.locust_adapter.locust_csv import escape_locust_csv
from swarmproof.load.locust_adapter.parsers import decode_config_files
from swarmproof.load.locust_adapter.runners import keep_monitor_running
from swarmproof.load.locust_adapter.runtime.loop_clock import update_clock_at_init
from swarmproof.load.options.option import Scope
from swarmproof.load.options.own import add_own_options, own_option
from swarmproof.load.options.parser import add_scope
from swarmproof.load.process.library_use import is_extended
from swarmproof.load.process.measuring.memory_forecast import MemoryWatch
from swarmproof.load.process.output import name_limit
from swarmproof.load.process.output.redacted_output import redact_locust_output
from swarmproof.load.process.preparation.idle_options import refuse_idle_options
from swarmproof.load.process.processes.attached import EXTENSION
from swarmproof.load.process.processes.master import Commander
from swarmproof.load.process.processes.stop_test_handler import StopTestHandler
from swarmproof.load.process.verdicts.claims import needs_records, needs_verdict
from swarmproof.load.process.verdicts.verdict import stream_of
from swarmproof.load.script.repeated_tracebacks import repeated_tracebacks
from swarmproof.load.script.script_exit import script_exit
from swarmproof.load.setups.registry import SETUPS
from swarmproof.load.setups.sharing import ValueReceiver
from swarmproof.targets.runtime.lost_output import flush_or_drop
lazy from swarmproof.core.features import FEATURES
lazy from swarmproof.load.process.processes.worker import WorkerExtension


def _add_options(parser: Any) -> None:
    # The import adds `--rate` for every user class. A program that builds no parser does not need the scheduler.
    from swarmproof.load.scheduling import scheduler  # noqa: F401

    add_scope(Scope.EXTENSION, parser)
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
    extension = WorkerExtension(environment) if is_worker else Commander(environment)
    EXTENSION.set(environment, extension)
    if isinstance(extension, Commander):
        COMMANDER.set(environment, extension)
    if needs_records(environment):
        extension.observe_users()
    PairedLoad(environment).listen()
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
            FEATURES["web-ui"](extension)


def attach() -> None:
    """Patch Locust and listen to its events. Only `attachment` calls it, so that it happens once."""
    escape_unencodable()
    system.request_precise_timers()
    # It concerns our short waits, but is shown as the script's.
    warnings.filterwarnings("ignore", "libuv only supports millisecond")
    protect_ports()
    admit_workers(needs_records)
    introduce_workers(is_extended)
    hold_spawning_until_init()
    before_worker_connects(prepare_worker)
    escape_locust_csv()
    interrupt_in_main_greenlet()
    add_own_options(_add_options)
    keep_monitor_running()
    wrap_connects()
    escape_surrogates_in_messages()
    update_clock_at_init()
    decode_config_files()  # for `run_single_user` and other programs that use the parser; `locust` has it already
    prepend_listener(events.init, _before_init)
    events.init.add_listener(_on_init)
    redact_locust_output()
