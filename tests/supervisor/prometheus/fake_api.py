"""A stand-in for the API of Prometheus."""

import json
import time
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler
from typing import Any
from urllib.parse import parse_qsl, urlsplit

from swarmproof.records.prometheus import QueryAnswer
from swarmproof.supervisor.plan.prometheus_table import PrometheusTable
from swarmproof.supervisor.prometheus import asking
from tests.supervisor.prometheus.servers import Reply, serving

Handler = Callable[[BaseHTTPRequestHandler], Reply]
LENGTH_S = 60


class Fake:
    """Evaluates one gauge as Prometheus does, on a clock that is an hour ahead. Its value is the time of its scrape."""

    def __init__(self, **scrapes: range | list[int]) -> None:
        self.scrapes, self.extra, self.most_steps = scrapes, dict[str, Any](), 0
        self.end_s = time.monotonic() - 1
        self.length_s = LENGTH_S
        self.on_timestamps: Callable[[], None] = lambda: None

    def __call__(self, request: BaseHTTPRequestHandler) -> Reply:
        asked, ahead_s = dict(parse_qsl(urlsplit(request.path).query)), time.time() + 3600 - time.monotonic()
        if "start" not in asked:
            return reply({"result": [{"metric": {}, "value": [time.monotonic() + ahead_s, "1"]}]})
        steps = range(int(asked["start"]), int(asked["end"]) + 1, int(asked["step"]))
        self.most_steps = max(self.most_steps, len(steps))
        if "count_over_time" in asked["query"]:
            return reply({"result": []})
        zero_s, is_timestamp = round(self.end_s - self.length_s + ahead_s, 1), "timestamp(" in asked["query"]
        result = []
        for name, scrapes in self.scrapes.items():
            newest = {
                step: max((at for at in scrapes if 0 <= step - zero_s - at < 300), default=None) for step in steps
            }
            values = [[step, str(at + zero_s * is_timestamp)] for step, at in newest.items() if at is not None]
            result.append({"metric": {"instance": name}, "values": values})
        if is_timestamp:
            self.on_timestamps()
        return reply({"resultType": "matrix", "result": result}, **self.extra)

    def ask(self, **keys: Any) -> QueryAnswer:
        return answer_of(self, self.end_s - self.length_s, self.end_s, **keys)


def reply(data: object, **more: object) -> Reply:
    return Reply(json.dumps({"status": "success", "data": data, **more}).encode())


def answer_of(handler: Handler, begin_s: float = 0, end_s: float = 1, **keys: Any) -> QueryAnswer:
    with serving(handler) as url:
        table = PrometheusTable.model_validate({"url": url, "queries": {"q": "gauge"}, "wait": 0} | keys)
        return asking.ask(table, begin_s, end_s).by_name["q"]
