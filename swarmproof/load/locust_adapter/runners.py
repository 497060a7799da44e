"""Worker reports, the start of users, shutdown and the CPU warning of Locust's runners."""

from collections.abc import Callable
from functools import partial
from typing import Any

import gevent
from locust import log, runners
from locust.env import Environment
from locust.runners import Runner, WorkerRunner

from swarmproof.load.locust_adapter import patches
from swarmproof.load.locust_adapter.owners import observe_starts
from swarmproof.load.tracking.recorder import recorder

#: Is called with the method that it replaces.
Wrapper = Callable[[Callable[[], None]], None]


def master_of(environment: Environment) -> runners.MasterRunner:
    """Return the runner, in code that runs only in a master."""
    if not isinstance(environment.runner, runners.MasterRunner):
        raise RuntimeError("this Locust process is not a master")
    return environment.runner


def worker_of(environment: Environment) -> runners.WorkerRunner:
    """Return the runner, in code that runs only in a worker."""
    if not isinstance(environment.runner, runners.WorkerRunner):
        raise RuntimeError("this Locust process is not a worker")
    return environment.runner


def send_report(worker: WorkerRunner) -> None:
    """Send the master a report now, without waiting for the next interval."""
    worker._send_stats()


def wrap_shutdown(runner: Runner, stop: Wrapper, quit_: Wrapper) -> None:
    patches.replace(runner, "stop", partial(stop, runner.stop))
    patches.replace(runner, "quit", partial(quit_, runner.quit))


def keep_monitor_running() -> None:
    """Restart Locust's CPU monitor when it cannot open a file. Without workers, its end would end the test."""

    @patches.around(runners.Runner, "monitor_cpu_and_memory")
    def restarting(monitor: patches.Function, self: runners.Runner) -> None:
        while True:
            try:
                monitor(self)
            except OSError as error:
                if not recorder.evidence.note_shortage(error):
                    raise
            gevent.sleep(runners.CPU_MONITOR_INTERVAL)


def watch_users(runner: Runner, on_asked: Callable[[dict[str, int]], None], on_start: Callable[[Any], None]) -> None:
    """Call `on_asked` with the number of users that classes are to have, and `on_start` before each user runs.

    Locust passes on only the difference between those numbers and the users that are still running.
    """
    spawn, stop = runner.spawn_users, runner.stop_users

    def spawn_users(user_classes_spawn_count: dict[str, int], wait: bool = False) -> Any:
        running = runner.user_classes_count
        on_asked({name: count + user_classes_spawn_count.get(name, 0) for name, count in running.items()})
        return spawn(user_classes_spawn_count, wait)

    def stop_users(user_classes_stop_count: dict[str, int]) -> None:
        if user_classes_stop_count:
            running = runner.user_classes_count
            on_asked({name: max(0, running[name] - count) for name, count in user_classes_stop_count.items()})
        stop(user_classes_stop_count)

    patches.replace(runner, "spawn_users", spawn_users)
    patches.replace(runner, "stop_users", stop_users)
    observe_starts(on_start)


def watch_failures(stats: Any, on_failure: Callable[[str, str, object], None]) -> None:
    """Call `on_failure` with the method, name and error of each addition to Locust's table of failures."""
    log_error = stats.log_error

    def log_and_report(method: str, name: str, error: object) -> None:
        log_error(method, name, error)
        on_failure(method, name, error)

    patches.replace(stats, "log_error", log_and_report)


def set_cpu_warning_threshold(percent: int) -> None:
    patches.replace(runners, "CPU_WARNING_THRESHOLD", percent)


def set_cpu_usage(runner: Runner, percent: float) -> None:
    """In a `usage_monitor` listener: replace the measurement that Locust reports."""
    runner.current_cpu_usage = percent


def note_unhandled_exception() -> None:
    """Give Locust the exit code that follows an exception in a greenlet or listener."""
    log.unhandled_greenlet_exception = True


def forget_unhandled_exception() -> None:
    """Clear the flag with which Locust remembers an exception in a greenlet or listener for its exit code."""
    log.unhandled_greenlet_exception = False
