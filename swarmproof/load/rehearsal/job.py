"""The `try` job: an ordinary test with all of Locust's events and the final reads, in which each task runs once."""

from typing import Any, Final

import gevent
from locust import events
from locust.env import Environment

from swarmproof.load.control.environment_state import COMMANDER, SCHEDULER
from swarmproof.load.locust_adapter.attempts.subscription import subscribe
from swarmproof.load.locust_adapter.environment.parts import options_of, runner_of
from swarmproof.load.locust_adapter.http_clients.session_calls import INTERCEPTORS
from swarmproof.load.locust_adapter.listeners import after_listeners, prepend_listener
from swarmproof.load.locust_adapter.runners import watch_failures
from swarmproof.load.locust_adapter.runtime.debugger import debug_on
from swarmproof.load.locust_adapter.runtime.sleeps import intercept_sleeps
from swarmproof.load.locust_adapter.task_walk import dispatch_no_users, walk_task_sets
from swarmproof.load.options.own import own_name
from swarmproof.load.rehearsal.console import DebuggerConsole
from swarmproof.load.rehearsal.hooks import Rehearsal
from swarmproof.load.rehearsal.journal import Journal
from swarmproof.load.rehearsal.sleeps import ScriptSleeps
from swarmproof.load.rehearsal.time_limit import TimeLimits
from swarmproof.load.rehearsal.users import rehearse_users
from swarmproof.load.script.script_source import is_script_function
from swarmproof.load.startup.jobs import TryJob
from swarmproof.records.examples.steps import Finished, write_entry

#: The values of swarmproof's options that make a user send one request at a time.
_WITHOUT_LOAD: Final = {"depth": 1, "engine": False, "rate": "", "iterations": 0, "busy_poll": False}


def rehearse_instead_of_loading(job: TryJob) -> None:
    """Call it before Locust imports the locustfile."""
    _Listeners(job).install()


class _Listeners:
    def __init__(self, job: TryJob) -> None:
        self._job, self._journal = job, Journal(is_verbose=job.is_verbose)
        self._limits = TimeLimits(job.task_timeout_s)
        self._environment: Environment  # set at `init`
        self._users: Any = None  # the greenlet that runs them

    def install(self) -> None:
        journal = Rehearsal.journal = self._journal
        walk_task_sets()
        intercept_sleeps(ScriptSleeps(journal, self._limits).sleeping)
        gevent.Greenlet.add_spawn_callback(journal.on_spawn)
        debug_on(DebuggerConsole(self._job.commands_file), self._on_break)
        prepend_listener(events.init, self._before_init)
        after_listeners(events.init, self._after_init)
        prepend_listener(events.request, journal.on_request)
        prepend_listener(events.user_error, journal.on_exception)
        after_listeners(events.spawning_complete, self._start_users)
        prepend_listener(events.test_stopping, self._on_stopping)
        after_listeners(events.quit, self._finish)

    def _on_break(self) -> None:
        Rehearsal.is_debugged = True
        self._journal.flush()

    def _before_init(self, environment: Environment, **_: Any) -> None:
        self._environment, options = environment, options_of(environment)
        for name, value in _WITHOUT_LOAD.items():
            if hasattr(options, own_name(options, name)):
                setattr(options, own_name(options, name), value)
        options.run_time = None  # the scheduler would refuse a class that starts later
        self._journal.is_partial = bool(self._job.task or options.tags or options.exclude_tags or options.user_classes)
        watch_failures(environment.stats, self._journal.on_logged_failure)

    def _after_init(self, environment: Environment, **_: Any) -> None:
        dispatch_no_users(environment)
        options_of(environment).run_time = None
        COMMANDER.require(environment).measures_latency = SCHEDULER.require(environment).is_enabled = False
        INTERCEPTORS.append(self._journal.on_http_call)
        subscribe(lambda _: None)  # interceptors are called only while there is a subscriber
        prepend_listener(events.test_start, self._before_test_start)

    def _before_test_start(self, **_: Any) -> None:
        self._journal.begin("", "test_start", is_optional=True)

    def _start_users(self, **_: Any) -> None:
        """They start after `spawning_complete`, for which a script's users may wait."""
        self._journal.end()
        if self._users is None:
            self._users = gevent.spawn(self._run_users)

    def _run_users(self) -> None:
        handlers = runner_of(self._environment).custom_messages.values()
        self._journal.expects_messages = any(is_script_function(handler) for handler, _ in handlers)
        rehearse_users(self._environment, self._job, self._journal, self._limits)
        runner_of(self._environment).quit()

    def _on_stopping(self, **_: Any) -> None:
        if self._users not in (None, gevent.getcurrent()):  # the script ends the test
            self._users.kill()
            after_listeners(events.test_stop, lambda **_: gevent.spawn(runner_of(self._environment).quit))

    def _finish(self, **_: Any) -> None:
        journal, extension = self._journal, COMMANDER.require(self._environment)
        for place, raised in extension.recorded().evidence.raised.items() if extension.run else ():
            if (place.exception, place.line) not in journal.reported:  # in a listener, greenlet or thread
                with journal.step(place.task) as step:
                    step.fail(f"{': '.join(filter(None, (place.exception, raised.message)))} ({place.line})")
        with journal.step("test", is_optional=True) as step:
            if not (journal.has_activity or journal.has_failure):
                step.fail("no request was reported; use self.client, or fire Locust's request event")
        journal.finish()
        write_entry(Finished())
