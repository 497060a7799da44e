"""HTTP sessions of the proxy, without sockets."""

from collections.abc import Callable

from swarmproof.targets.network.proxy.http_session import HttpSession
from swarmproof.targets.network.proxy.toxics.http import ActiveRule, split_http

GET = b"GET /bad HTTP/1.1\r\nHost: a\r\n\r\n"
OK = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"


def rule(text: str, seed: int = 1) -> ActiveRule:
    parsed = split_http([text])[0]
    assert parsed is not None
    return ActiveRule(parsed, seed)


def session(*rules: ActiveRule, timers: list[Callable[[], None]] | None = None, host: str = "") -> HttpSession:
    return HttpSession((timers if timers is not None else []).append, rules=rules, host=host)
