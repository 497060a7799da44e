"""A result says for which period a metric has values, if they ceased before the load of 20 s did."""

import socketserver

import pytest

from swarmproof.records.measurements.metrics import COMPLETE, GROUP, TIME
from swarmproof.records.run.span import Span
from swarmproof.report.reading import read_contents
from tests.judge.checks.cases.metrics import SECONDS, add, run
from tests.judge.limits.load import judged
from tests.locustfiles.changed_checkout import serving
from tests.support.real_runs import real_run

START_S = SECONDS.start
LOAD = Span(SECONDS.start, SECONDS.stop)


def with_values(seconds):
    return add(run(), "price", [5], at=[START_S + at_s for at_s in seconds])


@pytest.mark.parametrize(("seconds", "first_s", "end_s"), [(range(3), 0, 3), (range(5, 12, 2), 5, 12), ([0], 0, 1)])
def test_values_that_cease_get_a_note_and_still_pass(seconds, first_s, end_s):
    store = with_values(seconds)
    assert store.metrics.stopped(LOAD) == {"price": (START_S + first_s, START_S + end_s)}
    (note,) = store.metrics.notes(LOAD)
    assert f"from {first_s} s to {end_s} s" in note
    assert judged(store, "mean{price} < 10") == (True, 5)


@pytest.mark.parametrize(
    "seconds",
    [range(20), range(18), range(0, 16, 5), range(12, 20), [20], []],
    ids=["throughout", "until the last think time", "rarely", "after a late start", "in test_stop", "never"],
)
def test_values_that_go_on_get_none(seconds):
    store = with_values(seconds)
    assert not list(store.metrics.notes(LOAD))


def test_a_short_silence_after_a_long_load_gets_none():
    assert not with_values(range(15)).metrics.stopped(Span(START_S - 600, START_S + 20))


def test_metrics_that_stop_together_share_a_note_and_a_group_has_none():
    store = add(with_values([0]), "tax", [1], at=[START_S])
    add(store, "login", [1], (TIME, GROUP, COMPLETE), at=[START_S])
    assert (list(store.metrics.stopped(LOAD)), len(list(store.metrics.notes(LOAD)))) == (
        ["price", "tax"],
        1,
    )


SCRIPT = """
import itertools
from locust import HttpUser, constant, task
from swarmproof import Metric

numbers = itertools.count()

class Visitor(HttpUser):
    wait_time = constant(0.1)

    def on_start(self):
        Metric("login").add(1)

    @task
    def look(self):
        self.client.get("/")
        Metric("size").add(1)
        if next(numbers) < 20:
            Metric("price").add(5)
"""


@pytest.mark.extended
def test_the_result_of_a_real_run_has_the_note(tmp_path):
    (tmp_path / "shop.py").write_text(SCRIPT)
    served = []

    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            while self.rfile.readline().strip():
                pass
            served.append(1)
            self.wfile.write(b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 0\r\n\r\n")

    limits = "; ".join(f"mean{{{name}}} < 10" for name in ("login", "size", "price"))
    with serving(Handler) as address:
        arguments = ["-H", address.replace("tcp", "http"), "--threshold", limits, "--tolerate", "lag"]
        result = real_run(tmp_path, "shop.py", *arguments, users=2, rate=None, until=lambda: len(served) > 160)
    notes = " ".join(read_contents(result.directory).warnings)
    assert (result.returncode, "login" in notes, "price" in notes, "size" in notes) == (0, True, True, False)
    assert "values only from" in result.console
