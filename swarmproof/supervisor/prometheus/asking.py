"""Asks all queries of a plan about one period, within bounds on time and size."""

import time
from collections.abc import Callable
from dataclasses import replace
from typing import Final

from swarmproof.core.redaction import redact
from swarmproof.records.prometheus import Answers, QueryAnswer, Series, is_hint
from swarmproof.records.promql import reach_of, selectors_of
from swarmproof.supervisor.plan.prometheus_table import PrometheusTable
from swarmproof.supervisor.prometheus.api import Matrix, PrometheusApi, QueryError
from swarmproof.supervisor.prometheus.period import QueryPeriod
from swarmproof.supervisor.prometheus.scrape_queries import ScrapeQueries, shortest_interval_s
from swarmproof.supervisor.prometheus.scrapes import late_start, scraped_series

#: These bound the record of one query to a few megabytes.
MAX_SERIES: Final = 100
MAX_POINTS: Final = 200_000
_MAX_LABELS: Final = 40
_MAX_GAPS: Final = 1000
_MAX_WARNINGS: Final = 5
#: For all requests together, apart from the plan's `wait`.
WITHIN_S: Final = 90.0
_ASK_AGAIN_S: Final = 2.0
#: While scrapes are awaited, only this much of the load's end is asked about.
_AWAITED_S: Final = 60.0

EMPTY: Final = "the query returned no series"
_CHECK_NAMES: Final = "check its metric names and labels, and that Prometheus scrapes them"


def ask(table: PrometheusTable, begin_s: float, end_s: float, on_wait: Callable[[], None] = lambda: None) -> Answers:
    """Return the answers for this period of the monotonic clock. A failure becomes the `problem` of its answer.

    Ctrl-C ends only the asking.
    """
    api, offset_s = PrometheusApi(table, WITHIN_S + table.wait), 0.0
    found = {
        name: QueryAnswer(redact(query), problem="the query was interrupted") for name, query in table.queries.items()
    }
    try:
        now_s = api.now()
        ahead_s, offset_s = now_s - time.monotonic(), round(now_s - time.time(), 3)
        period = QueryPeriod(begin_s + ahead_s, end_s - begin_s)
        late = {name: query for name, query in table.queries.items() if _update(found, name, api, query, period)}
        if late and table.wait:
            on_wait()
            _await_scrapes(api, list(late.values()), period.last(_AWAITED_S), table.wait)
            for name, query in late.items():
                _update(found, name, api, query, period)
    except QueryError as error:
        found = {name: _failed(answer.query, error) for name, answer in found.items()}
    except KeyboardInterrupt:
        pass
    return Answers({redact(name): answer for name, answer in found.items()}, offset_s)


def _failed(query: str, error: QueryError) -> QueryAnswer:
    return QueryAnswer(redact(query), problem=error.problem.sentence, next_step=error.problem.next_step)


def _update(found: dict[str, QueryAnswer], name: str, api: PrometheusApi, query: str, period: QueryPeriod) -> bool:
    """Ask one query, and return whether a scrape may be still to come. An error keeps an earlier answer."""
    try:
        found[name], is_awaited = _answer(api, query, period)
    except QueryError as error:
        if not found[name].series:
            found[name] = _failed(query, error)
        return False
    return is_awaited


def _await_scrapes(api: PrometheusApi, queries: list[str], period: QueryPeriod, wait_s: float) -> None:
    until_s = time.monotonic() + wait_s
    while queries and (left_s := until_s - time.monotonic()) > 0:
        time.sleep(min(_ASK_AGAIN_S, left_s))
        queries = [query for query in queries if _is_awaited(ScrapeQueries(api, period), query, period)]


def _is_awaited(own: ScrapeQueries, query: str, period: QueryPeriod) -> bool:
    try:
        return any(source.is_awaited for source in own.sources(own.metrics(selectors_of(query)), period.steps()))
    except QueryError:
        return False


def _answer(api: PrometheusApi, query: str, period: QueryPeriod) -> tuple[QueryAnswer, bool]:
    # This shows the query's own errors, and its labels. The values are asked for after their timestamps, because a
    # scrape that arrived in between would get the value before it.
    first, own = api.query_range(query, period.steps()), ScrapeQueries(api, period)
    metrics = own.metrics(selectors_of(query))
    steps = period.steps(shortest_interval_s(metrics))
    if not (sources := own.sources(metrics, steps, first.series)):
        raise _unscraped(query) if first.series else _empty(first)
    matrix = api.query_range(query, steps)
    shifted = map(period.shifted, matrix.series)
    during = [one for one in shifted if any(0 <= step < period.length_s + steps.step for step in one.values)]
    if not during:
        raise _empty(matrix)
    kept, points, before = [], 0, late_start(sources, steps.step)
    for series in scraped_series(during[:MAX_SERIES], sources, period.length_s):
        points += len(series.points)
        if points <= MAX_POINTS:
            kept.append(_bounded(api, replace(series, gaps=before + series.gaps)))
    warnings = sorted(dict.fromkeys([*matrix.warnings, *own.warnings]), key=is_hint)[:_MAX_WARNINGS]
    answer = QueryAnswer(redact(query), tuple(kept), warnings=tuple(warnings), omitted=len(during) - len(kept))
    return answer, any(source.is_awaited for source in sources)


def _empty(matrix: Matrix) -> QueryError:
    return QueryError(EMPTY, next_step=next((one for one in matrix.warnings if not is_hint(one)), _CHECK_NAMES))


def _unscraped(query: str) -> QueryError:
    if reach_of(query).back_s and not selectors_of(query):
        return QueryError("the query does not read the end of the load", next_step="remove its offset")
    return QueryError("the query reads no metric that was scraped during the load", next_step=_CHECK_NAMES)


def _bounded(api: PrometheusApi, series: Series) -> Series:
    labels = {api.shown(key): api.shown(value) for key, value in list(series.labels.items())[:_MAX_LABELS]}
    longest = sorted(series.gaps, key=lambda gap: -gap.missed)[:_MAX_GAPS]
    return replace(series, labels=labels, gaps=tuple(gap._replace(target=api.shown(gap.target)) for gap in longest))
