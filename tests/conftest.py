"""What the whole suite shares: an unpatched test process, and the performance report of a session.

Locust monkey-patches whatever process imports it. A test process is an observer: with its threads, sleeps and
subprocesses turned into greenlets it would hang where the programs under test do not. So Locust is imported here
first, told to leave this process alone (and its pytest plugin is switched off in pyproject.toml); the processes that
tests start patch themselves as ever.
"""

import os

os.environ["LOCUST_SKIP_MONKEY_PATCH"] = "1"
import locust

del os.environ["LOCUST_SKIP_MONKEY_PATCH"]

import faulthandler
import gc
import signal
import sys
from collections import Counter
from collections.abc import Generator, Iterator
from typing import Any
from weakref import WeakSet

import gevent
import pytest
from _pytest.faulthandler import fault_handler_stderr_fd_key
from hypothesis import HealthCheck, settings

from swarmproof.core.details import DETAILS_VARIABLE, ask_for_details
from swarmproof.core.redaction.known import forget
from swarmproof.load.tracking.call_log import LISTENERS
from swarmproof.load.tracking.recorder import recorder as load_recorder
from tests.support import components, cpu_times, jobs, performance, resume
from tests.support.covering import recorder
from tests.support.processes import ROOT

# So that failed comparisons in shared modules show their values too. tests.support is imported already.
_PACKAGES = {file.parent.name for file in ROOT.glob("tests/*/__init__.py")} - {"support"}
pytest.register_assert_rewrite("tests.support.truth.expected", *(f"tests.{name}" for name in _PACKAGES))

settings.register_profile("repeatable", deadline=None, derandomize=True, suppress_health_check=[HealthCheck.too_slow])
settings.load_profile("repeatable")
settings.register_profile("quick", settings.get_profile("repeatable"), max_examples=15)

SKIP_REASONS_SHOWN = 5

#: With these, Rich, Typer and argparse change the width and the colours of output that tests read.
CONSOLE_VARIABLES = (
    *("COLUMNS", "LINES", "TERMINAL_WIDTH", "TERM", "COLORTERM", "TTY_COMPATIBLE", "TTY_INTERACTIVE"),
    *("NO_COLOR", "FORCE_COLOR", "PY_COLORS", "GITHUB_ACTIONS"),
)

#: Workers take these first, so that no long file is left running alone at the end.
LONGEST_FIRST = (
    "supervisor/test_run.py",
    "examples/",
    "load/process/",
    "web/",
    "load/fleet/",
    "load/script/",
    "load/scheduling/timing/",
    "documents/",
    "client/engine/",
    "end_to_end/",
    "workloads/",
    "judge/",
    "locustfiles/",
    "supervisor/",
    "faults/",
    "users/dishonest/",
    "users/",
    "commands/new/",
    "end_to_end/seeds/",
    "commands/zoo/",
    "targets/",
    "servers/",
    "project/",
)


@pytest.fixture
def without_details(monkeypatch: pytest.MonkeyPatch) -> None:
    """The console output that users get by default."""
    monkeypatch.delenv(DETAILS_VARIABLE)


@pytest.fixture(autouse=True)
def no_remembered_secrets() -> None:
    """The password of one test must not be hidden in the output of the next."""
    forget()


@pytest.fixture(autouse=True)
def default_limit_on_digits() -> None:
    """An RPC client raises it for its process."""
    sys.set_int_max_str_digits(sys.int_info.default_max_str_digits)


@pytest.fixture(autouse=True, scope="module")
def no_leaked_subscribers() -> Iterator[None]:
    """They would keep the clients of later tests off their fast paths."""
    yield
    LISTENERS.clear()


@pytest.fixture(autouse=True)
def no_held_events() -> Iterator[None]:
    """A load that was prepared but not recorded would pass the ledger events of later tests to the next run."""
    yield
    if load_recorder.is_holding:
        load_recorder.stop()


@pytest.fixture(autouse=True, scope="module")
def no_leaked_runners() -> Iterator[None]:
    """The greenlets of a Locust runner that outlived its file would fire its listeners inside an unrelated test."""
    started: WeakSet[gevent.Greenlet] = WeakSet()

    def remember(greenlet: gevent.Greenlet) -> None:
        if isinstance(getattr(greenlet._run, "__self__", None), locust.runners.Runner):
            started.add(greenlet)

    gevent.Greenlet.add_spawn_callback(remember)
    yield
    gevent.Greenlet.remove_spawn_callback(remember)
    gevent.killall([greenlet for greenlet in started if not greenlet.dead], timeout=30)


def pytest_runtest_setup(item: pytest.Item) -> None:
    if item.get_closest_marker("root"):
        components.require_root()
    # `faulthandler_timeout` is one limit for all tests, and would end a test that has a longer `timeout`.
    if marker := item.get_closest_marker("timeout"):
        limit_s = marker.args[0] + float(item.config.getini("faulthandler_timeout"))
        faulthandler.dump_traceback_later(limit_s, file=item.config.stash[fault_handler_stderr_fd_key], exit=True)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_call() -> None:
    # The event loop's clock stops while tests do not use gevent. `joinall` and `wait` count their timeouts from that
    # clock, so they would expire at once.
    gevent.get_hub().loop.update_now()


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--job", action="append", choices=jobs.JOBS, help="run only the tests of this job; repeatable")
    parser.addoption("--unrecorded", action="store_true", help="continue the recording in $RECORD_FUNCTIONS")
    parser.addoption("--variant", help="name a repetition of tests with other versions, so that it can be resumed")


def pytest_configure(config: pytest.Config) -> None:
    # A shell starts background jobs with SIGINT ignored, and the processes under test would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    # The same for SIGHUP under `nohup`. A handler protects this process as well, but is not inherited.
    if signal.getsignal(signal.SIGHUP) == signal.SIG_IGN:
        signal.signal(signal.SIGHUP, lambda *_: None)
    # Workers and the processes under test run with Python's defaults: PYTHONUNBUFFERED, for one, hides a missing flush.
    for name in [name for name in os.environ if name.startswith("PYTHON")]:
        del os.environ[name]
    # Most of the product runs in those processes, so deprecations are errors there too.
    filters = (line.rpartition(":") for line in config.getini("filterwarnings") if line.startswith("error:"))
    os.environ["PYTHONWARNINGS"] = ",".join(f"{start}:/{modules}/" for start, _, modules in filters)
    ask_for_details()  # many tests read the lines of single checks; see `without_details`
    cpu_times.begin(config)
    performance.begin(config)
    recorder.begin(config)
    resume.begin(config)


@pytest.hookimpl(tryfirst=True)
def pytest_sessionstart() -> None:
    # Not earlier, so that pytest has chosen its own colours.
    for name in CONSOLE_VARIABLES:
        os.environ.pop(name, None)


@pytest.hookimpl(wrapper=True)
def pytest_pycollect_makeitem() -> Generator[None, Any, Any]:
    cases = yield
    if isinstance(cases, list) and cases:
        jobs.divide_cases(cases)
        jobs.check_cases(cases)
    return cases


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    jobs.select(config, items)
    resume.select(config, items)
    if hasattr(config, "workerinput"):
        items.sort(key=lambda item: [not item.nodeid.startswith(f"tests/{prefix}") for prefix in LONGEST_FIRST])


def pytest_collectstart() -> None:
    gc.disable()  # nearly all that is allocated now stays alive


def pytest_collection_finish() -> None:
    # Scanning thousands of collected tests would make garbage collection pauses long enough to fail timing tests.
    gc.collect()
    gc.freeze()
    gc.enable()


def pytest_sessionfinish(session: pytest.Session) -> None:
    performance.hand_over(session.config)


@pytest.hookimpl(optionalhook=True)  # of pytest-xdist
def pytest_testnodedown(node: Any) -> None:
    performance.take_over(node.config, getattr(node, "workeroutput", {}))


def pytest_terminal_summary(terminalreporter: Any, config: pytest.Config) -> None:
    skips = Counter(
        report.longrepr[2].removeprefix("Skipped: ") for report in terminalreporter.stats.get("skipped", ())
    )
    for reason, count in skips.most_common(SKIP_REASONS_SHOWN):
        terminalreporter.write_line(f"skipped {count}: {reason}")
    if others := skips.most_common()[SKIP_REASONS_SHOWN:]:
        terminalreporter.write_line(f"skipped {sum(count for _, count in others)} for other reasons; -rs lists them")
    block = performance.report(config)
    if block:
        terminalreporter.write_line("")
        terminalreporter.write_line(block)


def pytest_make_parametrize_id(val: object, argname: str) -> str | None:
    """All workers must collect the same ids, but bytes can contain a gzip timestamp or a random WebSocket mask."""
    return argname if isinstance(val, bytes) else None
