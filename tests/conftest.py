"""What the whole suite shares: an unpatched test process, and the performance report of a session.

Locust monkey-patches whatever process imports it. A test process is an observer: with its threads, sleeps and
subprocesses turned into greenlets it would hang where the programs under test do not. So Locust is imported here
first, told to leave this process alone (and its pytest plugin is switched off in pyproject.toml); the processes that
tests start patch themselves as ever.
"""

import os

os.environ["LOCUST_SKIP_MONKEY_PATCH"] = "1"
import locust  # noqa: F401

del os.environ["LOCUST_SKIP_MONKEY_PATCH"]

import gc
import signal
from collections.abc import Generator
from typing import Any

import pytest
from hypothesis import settings

from swarmproof.redaction.known import forget
from tests import performance

if not os.environ.get("CI"):  # there hypothesis has a profile of its own, which has no deadline either
    settings.register_profile("unhurried", deadline=None)
    settings.load_profile("unhurried")
settings.register_profile("quick", deadline=None, max_examples=15)

#: Workers take these first, so that no long file is left running alone at the end.
LONGEST_FIRST = (
    "running/test_run.py",
    "fleet/",
    "load/timing/",
    "documents/",
    "load/engine/",
    "end_to_end/",
    "ground_truth/",
    "locustfiles/",
    "running/",
    "faults/",
    "dishonest/",
    "users/",
    "new/",
    "seeds/",
    "zoo/",
    "targets/",
    "servers/",
    "test_",
)


@pytest.fixture(autouse=True)
def no_remembered_secrets() -> None:
    """The password of one test must not be hidden in the output of the next."""
    forget()


def pytest_configure(config: pytest.Config) -> None:
    # A shell starts background jobs with SIGINT ignored, and the processes under test would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    performance.begin(config)


@pytest.hookimpl(wrapper=True)
def pytest_pycollect_makeitem() -> Generator[None, Any, Any]:
    """Apply `extended_except`. An unknown id is an error, or renaming a case would remove it from `make test`."""
    cases = yield
    if isinstance(cases, list) and cases and (marker := cases[0].get_closest_marker("extended_except")):
        if unknown := set(marker.args) - {case.callspec.id for case in cases}:
            raise pytest.Collector.CollectError(f"{cases[0].originalname} has no cases {sorted(unknown)}")
        for case in cases:
            if case.callspec.id not in marker.args:
                case.add_marker(pytest.mark.extended)
    return cases


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if hasattr(config, "workerinput"):
        items.sort(key=lambda item: [not item.nodeid.startswith(f"tests/{prefix}") for prefix in LONGEST_FIRST])


def pytest_collection_finish() -> None:
    # Scanning thousands of collected tests would make garbage collection pauses long enough to fail timing tests.
    gc.collect()
    gc.freeze()


def pytest_sessionfinish(session: pytest.Session) -> None:
    performance.hand_over(session.config)


@pytest.hookimpl(optionalhook=True)  # of pytest-xdist
def pytest_testnodedown(node: Any) -> None:
    performance.take_over(node.config, getattr(node, "workeroutput", {}))


def pytest_terminal_summary(terminalreporter: Any, config: pytest.Config) -> None:
    block = performance.report(config)
    if block:
        terminalreporter.write_line("")
        terminalreporter.write_line(block)


def pytest_make_parametrize_id(val: object, argname: str) -> str | None:
    """All workers must collect the same ids, but bytes can contain a gzip timestamp or a random WebSocket mask."""
    return argname if isinstance(val, bytes) else None
