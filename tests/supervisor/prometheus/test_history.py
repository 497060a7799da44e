"""Limits on hours of history in a real Prometheus. The truth is what the test wrote into that history."""

import json
import random
import subprocess
import time
import urllib.request
from collections.abc import Callable, Iterator
from itertools import accumulate
from urllib.parse import parse_qsl, urlsplit

import pytest

from swarmproof.judge.checks.performance.query_limits import evaluate_query
from swarmproof.judge.checks.performance.query_periods import Period
from swarmproof.judge.limit_language.limits import read_limit, split_limit
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.supervisor.plan.prometheus_table import PrometheusTable
from swarmproof.supervisor.prometheus.asking import ask
from tests.supervisor.prometheus.programs import prometheus
from tests.supervisor.prometheus.servers import Reply, serving
from tests.support.components import require

pytestmark = pytest.mark.further

#: Times are seconds since the start of a load. That of most tests lasts two minutes.
FIRST_S, LOAD_S, LONG_S = -600, 120, 3 * 3600
#: The share of a core that each server used in each second.
CPU: dict[str, Callable[[int], float]] = {
    "saturated": lambda at_s: 1.0 * (0 <= at_s < LOAD_S),
    "healthy": lambda at_s: 0.5 * (0 <= at_s < LOAD_S),
    "busy before": lambda at_s: 1.0 if at_s < 0 else 0.5,
    "slow start": lambda at_s: 8.0 if 0 <= at_s < 6 else 0.5,
}
KUBELET_S, SILENCE = 1200, range(630, 720)


def samples() -> Iterator[tuple[str, float, float]]:
    for name, share in CPU.items():
        used = dict(enumerate(accumulate(map(share, range(FIRST_S, 600)), initial=0.0), FIRST_S))
        yield from ((f'cpu_total{{job="{name}"}}', used[at_s], at_s) for at_s in range(FIRST_S + 7, 600, 15))
    for name, instance, value in ("read", "a", 5), ("read", "b", 0), ("write", "a", 1), ("write", "b", 0):
        yield from ((f'pool_{name}{{instance="{instance}"}}', value, at_s) for at_s in range(FIRST_S, 600, 15))
    yield from (('pool_spare{instance="c"}', 0, at_s) for at_s in range(FIRST_S, 30, 15))
    for instance in range(12):
        times = range(FIRST_S + instance, LONG_S + 60, 15)
        for route in range(12):
            name = f'requests_total{{instance="app{instance}",route="{route}"}}'
            yield from ((name, route * (at_s - FIRST_S), at_s) for at_s in times)
        # One scrape has a peak, and one instance misses two scrapes.
        kept = (at_s for at_s in times if instance or not 9000 <= at_s < 9030)
        yield from ((f'queue{{instance="app{instance}"}}', 9 * (at_s == 4505), at_s) for at_s in kept)
    yield from kubelet_samples()


def kubelet_samples() -> Iterator[tuple[str, float, float]]:
    """The kubelet collects each container's sample after 10 to 20 s, and stamps it. The first pod ends early."""
    rng = random.Random(1)
    for interval_s in (10, 15, 30):
        for node in ("healthy", "silent"):
            for pod in range(6):
                collected = list(accumulate((rng.uniform(10, 20) for _ in range(200)), initial=FIRST_S - 20.0))
                scrapes = range(FIRST_S, KUBELET_S + 60 if pod else 300, interval_s)
                scraped = (at_s for at_s in scrapes if node == "healthy" or at_s not in SILENCE)
                name = f'memory{{job="{interval_s}",instance="{node}",pod="{pod}"}}'
                stamps = {max(one for one in collected if one <= at_s) for at_s in scraped}
                yield from ((name, 1, at_s) for at_s in sorted(stamps))


class History:
    def __init__(self, url: str, zero_s: int) -> None:
        self.url, self.zero_s = url, zero_s

    def judged(self, query: str, *limits: str, begin_s: int = 0, length_s: int = LOAD_S, url: str = "") -> list:
        """Return the figure and the outcome of each limit."""
        start_s = self.zero_s + begin_s - time.time() + time.monotonic()
        table = PrometheusTable(url=url or self.url, queries={"q": query}, wait=0)
        answer, period = ask(table, start_s, start_s + length_s).by_name["q"], Period([(0, length_s)], 0, 0, length_s)
        results = [evaluate_query(read_limit(*split_limit(one)), "q", answer, period, LatencyStore()) for one in limits]
        return [(None if one.measured is None else round(one.measured, 2), one.holds) for one in results]

    def forward(self, path: str) -> bytes:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(self.url + path, timeout=60) as reply:
            return reply.read()


@pytest.fixture(scope="module")
def history(tmp_path_factory: pytest.TempPathFactory) -> Iterator[History]:
    folder, zero_s = tmp_path_factory.mktemp("history"), int(time.time()) - LONG_S - 600
    lines = (f"{name} {value} {zero_s + at_s:.3f}\n" for name, value, at_s in samples())
    (folder / "history").write_text("".join(lines) + "# EOF\n")
    command = [require("promtool"), "tsdb", "create-blocks-from", "openmetrics", "history", "data"]
    subprocess.run(command, cwd=folder, check=True, capture_output=True, timeout=120)
    with prometheus(folder, {}) as (host, port):
        yield History(f"http://{host}:{port}", zero_s)


@pytest.mark.parametrize(
    ("server", "query", "limit", "expected"),
    [
        ("saturated", "rate(CPU[5m])", "max{q} < 0.8", (None, None)),
        ("saturated", "rate(CPU[1m])", "mean{q} < 0.8", (1, False)),
        ("healthy", "rate(CPU[1m])", "mean{q} < 0.8", (0.5, True)),
        ("healthy", "rate(CPU[1m])", "min{q} > 0.4", (0.5, True)),
        ("healthy", "rate(CPU[1m])", "mean{q} over 30s > 0.6", (0.5, False)),
        ("busy before", "rate(CPU[1m])", "max{q} < 0.8", (0.5, True)),
        ("busy before", "rate(CPU[5m])", "max{q} < 0.8", (None, None)),
        ("slow start", "rate(CPU[1m])", "max{q} < 0.8", (0.5, None)),
        ("saturated", "avg_over_time(rate(CPU[30s])[5m:5s])", "max{q} < 0.8", (None, None)),
        ("saturated", "avg_over_time(rate(CPU[30s])[30s:5s])", "mean{q} < 0.9", (1, False)),
        ("healthy", "avg_over_time(rate(CPU[30s])[30s:5s])", "mean{q} < 0.9", (0.5, True)),
        ("saturated", "(CPU - CPU offset 5m) / 300", "max{q} < 0.8", (None, None)),
        ("healthy", "(CPU - CPU offset 1m) / 60", "max{q} < 0.8", (0.5, True)),
        ("saturated", "rate(CPU[30s] offset 3m)", "max{q} < 0.8", (None, None)),
        ("saturated", "(CPU offset -1m - CPU) / 60", "mean{q} < 0.9", (1, False)),
        ("saturated", "CPU * 0 + rate(CPU[30s] @ start())", "max{q} < 0.8", (0, None)),
    ],
)
def test_only_values_that_lie_in_the_load_decide(history, server, query, limit, expected) -> None:
    assert history.judged(query.replace("CPU", f'cpu_total{{job="{server}"}}'), limit) == [expected]


def test_a_query_may_select_several_names(history) -> None:
    limits = "max{q} < 6", "max{q} <= 6"
    assert history.judged('sum({__name__=~"pool_(read|write)"})', *limits) == [(6, False), (6, True)]
    assert history.judged('{__name__=~"pool_(read|write)"}', "max{q} <= 5") == [(5, True)]
    assert history.judged('sum({__name__=~"pool_.*"})', "max{q} <= 6") == [(6, None)], "one exporter has stopped"


@pytest.mark.parametrize(
    ("extra", "expected"),
    [
        ({"isPartial": False}, [True, False]),
        ({"isPartial": True}, [None, None]),
        ({"warnings": [f"PromQL info: hint {number}" for number in range(9)]}, [True, False]),
        ({"warnings": [*(f"PromQL info: hint {number}" for number in range(9)), "a store is down"]}, [None, None]),
    ],
)
def test_a_partial_answer_decides_nothing_and_a_hint_changes_nothing(history, extra, expected) -> None:
    with serving(lambda request: Reply(json.dumps(json.loads(history.forward(request.path)) | extra).encode())) as url:
        assert [holds for _, holds in history.judged("pool_read", "mean{q} < 6", "max{q} < 1", url=url)] == expected


@pytest.mark.parametrize("interval_s", [10, 15, 30])
@pytest.mark.parametrize("query", ["max by (pod) (memory{%s})", "max(memory{%s})", 'memory{pod="1",%s}'])
def test_the_times_of_a_kubelet_are_no_gaps_but_its_silence_is(history, query, interval_s) -> None:
    healthy, silent = (query % f'job="{interval_s}",instance="{node}"' for node in ("healthy", "silent"))
    for begin_s, length_s in (*((at_s, LOAD_S) for at_s in range(0, KUBELET_S, LOAD_S)), (0, KUBELET_S)):
        assert history.judged(healthy, "max{q} < 2", begin_s=begin_s, length_s=length_s) == [(1, True)]
    assert history.judged(silent, "max{q} < 2", begin_s=600, length_s=180) == [(1, None)]


def test_our_own_queries_stay_small_on_a_run_of_hours(history) -> None:
    query, sizes = "sum by (route) (rate(requests_total[1m]))", {True: 0, False: 0}

    def answer(request) -> Reply:
        body = history.forward(request.path)
        sizes[dict(parse_qsl(urlsplit(request.path).query))["query"] == query] += len(body)
        return Reply(body)

    with serving(answer) as url:
        found = history.judged(query, "max{q} < 133", "mean{q} < 131", length_s=LONG_S, url=url)
    assert found == [(12 * 11, True), (12 * 11, False)]
    assert sizes[False] < 1e6


def test_the_long_steps_of_such_a_run_lose_neither_a_scrape_nor_a_gap(history) -> None:
    assert history.judged('queue{instance!="app0"}', "max{q} < 9", "max{q} <= 9", length_s=LONG_S) == [
        (9, False),
        (9, True),
    ]
    assert history.judged("queue", "max{q} <= 9", length_s=LONG_S) == [(9, None)]


def test_a_server_that_hides_its_last_seconds_shows_the_end_of_the_load(history) -> None:
    """It does as VictoriaMetrics: unless a query ends in the future, its last 30 s repeat the value before them."""
    now_s = history.zero_s + 4510

    def answer(request) -> Reply:
        asked = dict(parse_qsl(urlsplit(request.path).query))
        content = json.loads(history.forward(request.path))
        if "end" not in asked:
            content["data"]["result"][0]["value"][0] = now_s
        elif int(asked["end"]) <= now_s + int(asked["step"]):
            for series in content["data"]["result"]:
                shown = [point for point in series["values"] if point[0] <= now_s - 30]
                series["values"] = shown + [[at_s, shown[-1][1]] for at_s, _ in series["values"][len(shown) :]]
        return Reply(json.dumps(content).encode())

    with serving(answer) as url:
        table = PrometheusTable(url=url, queries={"q": 'queue{instance="app5"}'}, wait=0)
        (series,) = ask(table, time.monotonic() - 60, time.monotonic()).by_name["q"].series
    assert (series.points[-1][1], series.gaps) == (9, ())
