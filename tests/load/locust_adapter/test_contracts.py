"""What the adapter assumes of the installed Locust, observed through Locust's own behavior.

Also see tests/client/test_tasks.py and tests/supervisor/test_locust_help.py.
"""

import csv
import inspect
import io
import sys
import time
from argparse import Namespace
from collections.abc import Callable, Iterator
from importlib.util import module_from_spec
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import gevent
import locust.html
import locust.main
import pytest
from gevent.event import Event
from gevent.pool import Group
from locust import TaskSet, User, argument_parser, between, constant, log, task
from locust.clients import HttpSession, ResponseContextManager
from locust.contrib import fasthttp
from locust.env import Environment
from locust.event import EventHook
from locust.exception import StopUser
from locust.rpc import Message, rpc
from locust.runners import Runner, WorkerRunner
from locust.stats import RequestStats, StatsCSV, StatsCSVFileWriter, StatsError

from swarmproof.load.locust_adapter import (
    final_csv,
    frames,
    html_report,
    late_join,
    listeners,
    locust_csv,
    output,
    parsers,
    runners,
    startup,
    statistics,
    users,
)

Restore = Callable[..., None]


@pytest.fixture
def restore(monkeypatch: pytest.MonkeyPatch) -> Restore:
    """Undo patches of these attributes after the test. Fails if Locust lacks one."""

    def register(owner: Any, *names: str) -> None:
        for name in names:
            monkeypatch.setattr(owner, name, inspect.getattr_static(owner, name))

    return register


@pytest.fixture
def environment(monkeypatch: pytest.MonkeyPatch) -> Iterator[Environment]:
    monkeypatch.setattr(sys, "argv", ["locust"])
    environment = Environment()
    runner = environment.create_local_runner()
    yield environment
    runner.greenlet.kill()


def request(environment: Environment, name: str = "/", exception: Exception | None = None) -> None:
    environment.events.request.fire(
        request_type="GET", name=name, response_time=5, response_length=1, exception=exception
    )


def test_listener_order_and_the_live_list() -> None:
    hook, calls = EventHook(), list[int]()
    live = listeners.listeners_of(hook)
    hook.add_listener(lambda: calls.append(2))
    listeners.prepend_listener(hook, lambda: calls.append(1))
    hook.fire()
    hook.fire(reverse=True)
    assert (calls, len(live)) == ([1, 2, 2, 1], 2)


@pytest.mark.parametrize("kind", [ValueError, AssertionError, *listeners.ENDINGS])
def test_our_fire_treats_exceptions_as_locusts_does(kind: type[Exception], restore: Restore) -> None:
    def fail() -> None:
        raise kind

    def outcome(hook: Any) -> tuple[bool, bool]:
        log.unhandled_greenlet_exception = False
        hook.add_listener(fail)
        try:
            hook.fire()
        except kind:
            return True, log.unhandled_greenlet_exception
        return False, log.unhandled_greenlet_exception

    restore(EventHook, "fire")
    restore(log, "unhandled_greenlet_exception")
    unpatched = module_from_spec(locust.event.__spec__)
    unpatched.__spec__.loader.exec_module(unpatched)
    reported: list[Exception] = []
    listeners.report_listener_errors(reported.append, lambda *_: False, lambda _: False)
    assert outcome(EventHook()) == outcome(unpatched.EventHook())
    assert len(reported) == (kind not in listeners.ENDINGS)


def test_the_statistics_listener_is_recognized_and_intercepted(environment: Environment) -> None:
    (listener,) = listeners.listeners_of(environment.events.request)
    assert listeners.feeds_statistics(listener, environment.runner)
    assert not listeners.feeds_statistics(listener, object())
    callers = []

    def note(*_: Any) -> None:
        callers.append(sys._getframe(1).f_code.co_qualname)

    statistics.intercept_logging(environment.stats, note, note)
    request(environment, exception=ValueError())
    assert callers == [frames.STATISTICS_LISTENER] * 2


def test_a_batch_equals_single_requests_in_every_field(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(time, "time", lambda: 1000.0)
    single, batched = RequestStats().total, RequestStats().total
    for now in (1000, 1002):
        monkeypatch.setattr(time, "time", now.__float__)
        single.log(3, 10)
        single.log(7, 10)
        statistics.log_batch(
            [batched],
            2,
            total_ms=10,
            shortest_ms=3,
            longest_ms=7,
            lengths_sum=20,
            seconds=[(now, 2)],
            buckets=[(3, 1), (7, 1)],
        )
    assert vars(batched) | {"stats": None} == vars(single) | {"stats": None}


@pytest.mark.parametrize("interruptible", [False, True])
def test_only_a_waiting_user_is_stopped_at_once(interruptible: bool, environment: Environment) -> None:
    started, release, seen = Event(), Event(), []

    class Waiter(User):
        @task
        def block(self) -> None:
            seen.append(frames.calls_tasks(sys._getframe(1)) and not frames.calls_tasks(sys._getframe()))
            started.set()
            users.wait_interruptibly(self, release) if interruptible else release.wait()

        def on_stop(self) -> None:
            seen.append(frames.caught_by_locust(sys.exception()))

    user = Waiter(environment)
    greenlet = user.start(Group())
    assert started.wait(10)
    assert user.stop() is interruptible
    assert users.state_of(user) == (users.WAITING if interruptible else users.STOPPING)
    release.set()
    greenlet.get(timeout=10)
    assert seen == [True, True]


def test_a_replaced_task_set_runs_and_all_its_think_time_is_seen(environment: Environment, restore: Restore) -> None:
    slept = []

    def sleep(_: Any, seconds: float) -> None:
        slept.append(seconds)
        if len(slept) == 2:
            raise StopUser

    class Replacement(TaskSet):
        @task
        def think(self) -> None:
            self.user.wait()

    class Thinker(User):
        wait_time = constant(60)

        def on_start(self) -> None:
            users.set_task_set(self, Replacement(self))

    restore(TaskSet, "_sleep")
    users.wrap_sleep(lambda _: sleep)
    user = Thinker(environment)
    greenlet = gevent.spawn(user.run)
    users.set_greenlet(user, greenlet)
    user.greenlet.get(timeout=10)
    assert slept == [60, 60]


def test_zero_think_time_is_recognized() -> None:
    waits = [User.wait_time, constant(0), constant(1), between(0, 1)]
    assert [users.never_thinks(SimpleNamespace(wait_time=one)) for one in waits] == [True, True, False, False]


def test_quit_goes_through_the_wrapped_stop(environment: Environment) -> None:
    calls = []

    def wrapper(method: Callable[[], None]) -> None:
        calls.append(method.__name__)
        method()

    runners.wrap_shutdown(environment.runner, wrapper, wrapper)
    environment.runner.quit()
    assert calls == ["quit", "stop"]


def test_the_cpu_monitor_uses_our_threshold_and_keeps_our_figure(environment: Environment, restore: Restore) -> None:
    measured = Event()

    def replace(**_: Any) -> None:
        runners.set_cpu_usage(environment.runner, 12.5)
        measured.set()

    restore(locust.runners, "CPU_WARNING_THRESHOLD", "CPU_MONITOR_INTERVAL")
    locust.runners.CPU_MONITOR_INTERVAL = 0.01
    runners.set_cpu_warning_threshold(-1)
    environment.events.usage_monitor.add_listener(replace)
    assert measured.wait(10)
    assert (environment.runner.cpu_warning_emitted, environment.runner.current_cpu_usage) == (True, 12.5)


def test_a_worker_reports_on_demand_and_holds_spawning_until_init(monkeypatch: pytest.MonkeyPatch) -> None:
    master, handled = rpc.Server("127.0.0.1", 0), Event()
    environment = Environment(parsed_options=Namespace(web_base_path=""), parsed_locustfiles=["locustfile.py"])
    monkeypatch.setattr(WorkerRunner, "connect_to_master", lambda _: None)
    monkeypatch.setattr(WorkerRunner, "stats_reporter", lambda _: None)
    monkeypatch.setattr(WorkerRunner, "handle_message", lambda *_: handled.set())
    monkeypatch.setattr(late_join, "events", environment.events)
    monkeypatch.setattr(late_join, "_initialised", Event())
    late_join.hold_spawning_until_init()
    worker = environment.create_worker_runner("127.0.0.1", master.port)
    try:
        request(environment)
        runners.send_report(worker)
        with gevent.Timeout(10):
            while (report := master.recv_from_client()[1]).type != "stats":
                pass
        assert report.data["stats_total"]["num_requests"] == 1
        master.send_to_client(Message("spawn", {}, worker.client_id))
        assert not handled.wait(0.1)
        environment.events.init.fire()
        assert handled.wait(10)
    finally:
        worker.greenlet.kill()
        for end in (worker.client, master):
            end.socket.context.destroy(linger=0)  # Locust's `close` leaves the context


def test_errors_are_filtered_and_request_names_are_not(environment: Environment, restore: Restore) -> None:
    restore(StatsError, "parse_error", "to_name")
    restore(Runner, "log_exception")
    output.filter_errors(lambda text: text.replace("secret", "***"))
    request(environment, "/secret", ValueError("secret"))
    environment.runner.log_exception("local", "secret", "secret")
    (error,), (exception,) = environment.stats.errors.values(), environment.runner.exceptions.values()
    assert error.to_name() == "GET /secret: ValueError('***')"
    assert error.serialize()["error"] == "ValueError('***')"
    assert exception["msg"] == exception["traceback"] == "***"


def test_the_start_form_and_the_html_report_can_be_edited(environment: Environment, restore: Restore) -> None:
    restore(locust.html, "render_template_from")
    html_report.extend_html_report(lambda _: "<p>added-section</p>")
    web_ui = environment.create_web_ui("127.0.0.1", 0, delayed_start=True)
    output.edit_template_arguments(web_ui, lambda shown: shown.update(host="edited-host"))
    assert "edited-host" in web_ui.app.test_client().get("/").text
    assert "added-section" in locust.html.get_html_report(environment)


@pytest.mark.further
def test_csv_files_are_complete_and_escaped(environment: Environment, restore: Restore, tmp_path: Path) -> None:
    for owner in (StatsCSV, StatsCSVFileWriter):
        restore(owner, *(name for name, value in vars(owner).items() if inspect.isfunction(value)))
    locust_csv.escape_locust_csv.__wrapped__()
    final_csv.close_csv_files_safely()
    writer = StatsCSVFileWriter(environment, [0.5], str(tmp_path / "run"), full_history=True)
    request(environment, "=1+1", ValueError())
    periodic = gevent.spawn(writer.stats_writer)
    gevent.sleep(0)  # it writes once before its first pause
    request(environment, "=1+1", ValueError())
    environment.runner.log_exception("local", "=2+2", "")
    writer.close_files()
    writer.close_files()
    periodic.get(timeout=30)

    def first_row(name: str) -> dict[str, str]:
        return next(csv.DictReader(io.StringIO((tmp_path / f"run_{name}.csv").read_text())))

    assert [first_row(name)["Name"] for name in ("stats", "failures", "stats_history")] == ["'=1+1"] * 3
    assert (first_row("stats")["Request Count"], first_row("exceptions")["Message"]) == ("2", "'=2+2")


def test_every_method_that_writes_csv_rows_is_known() -> None:
    """A new one would write text that is not escaped. The public ones only add the header."""
    takes_a_writer = {
        (owner, name)
        for owner in (StatsCSV, StatsCSVFileWriter)
        for name, method in vars(owner).items()
        if inspect.isfunction(method) and list(inspect.signature(method).parameters)[1:2] == ["csv_writer"]
    }
    public = {(StatsCSV, name) for name in ("requests_csv", "failures_csv", "exceptions_csv")}
    assert takes_a_writer - public == set(locust_csv.ROW_WRITERS)


def test_the_http_clients_have_what_in_flight_tracking_reads() -> None:
    for session in (HttpSession, fasthttp.FastHttpSession):
        assert list(inspect.signature(session.request).parameters)[:4] == ["self", "method", "url", "name"]
    assert HttpSession("http://127.0.0.1", EventHook(), None)._build_url("/a") == "http://127.0.0.1/a"
    manager: Any
    for manager in (ResponseContextManager, fasthttp.ResponseContextManager):
        response = SimpleNamespace(_entered=True, _catch_response=True, _manual_result=None)
        manager.success(response)
        assert response._manual_result is True


def test_options_are_merged_after_all_listeners(monkeypatch: pytest.MonkeyPatch) -> None:
    def add(parser: Any) -> None:
        assert "--late" in parsers.actions_by_flag(parser)
        ours = parsers.empty_like(parser)
        ours.add_argument("--token", is_secret=True)
        parsers.merge_options(parser, ours)

    hook = EventHook()
    monkeypatch.setattr(locust.events, "init_command_line_parser", hook)
    parsers.after_parser_listeners(add)
    hook.add_listener(lambda parser: (parser.add_argument("--late"), parser.set_defaults(token="x")))
    parser = argument_parser.get_parser(default_config_files=[])
    assert parser.parse_args([]).token == "x"
    assert parsers.secret_names(parser) == ["token"]


def test_parsing_is_intercepted(restore: Restore, tmp_path: Path) -> None:
    def parse(parser: Any, original: Any, *arguments: Any, **named: Any) -> Any:
        return original(parser, *arguments, **named | {"env_vars": {"LOCUST_SPAWN_RATE": "9"}})

    restore(argument_parser.LocustArgumentParser, "parse_known_args", "error")
    restore(argument_parser.LocustConfigParser, "parse")
    parsers.intercept_parsing(parse, lambda items, _: {"users": items["users"]}, sys.exit)
    (tmp_path / "locust.conf").write_text("users = 3\nhost = ignored\n")
    parser = argument_parser.get_parser(default_config_files=[str(tmp_path / "locust.conf")])
    options = parser.parse_args([])
    assert (options.num_users, options.host, options.spawn_rate) == (3, None, 9)
    assert parsers.setting_sources(parser) == {
        "users": str(tmp_path / "locust.conf"),
        "spawn-rate": "LOCUST_SPAWN_RATE",
    }
    with pytest.raises(SystemExit, match="many"):
        parser.parse_args(["--users", "many"])


def test_main_calls_the_replaced_steps(restore: Restore, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    script = tmp_path / "startup_contract.py"
    script.write_text("import pathlib, locust\nFOLDER = pathlib.Path.cwd()\nclass One(locust.User): pass\n")
    monkeypatch.setattr(sys, "argv", ["locust", "-f", str(script), "--list"])
    monkeypatch.setattr(sys, "path", sys.path[:])
    restore(locust.main, "load_locustfile", "setup_logging")
    startup.load_without_working_directory()
    startup.wrap_logging_setup(lambda original, *_: sys.exit(original.__name__))
    with pytest.raises(SystemExit, match="setup_logging"):
        locust.main.main()
    assert tmp_path.samefile(sys.modules.pop(script.stem).FOLDER)
