"""The engine learns a server's responses, and still notices one that differs."""

from typing import Any

import gevent
import pytest

from swarmproof.client.recording.statistics import statistics_of
from swarmproof.users.http import FastHttpUser
from swarmproof.users.http.exchange import HttpFastPath
from tests.load.in_process import in_process
from tests.users.http.servers import Scripted, ok


@pytest.mark.parametrize("depth", [1, 4])
def test_repeated_responses_are_predicted_and_each_is_counted_once(depth: int, monkeypatch: pytest.MonkeyPatch) -> None:
    class Visitor(FastHttpUser):
        engine_mix = {"/often": 5, "/rarely": 1}  # noqa: RUF012

    learned, learn = set(), HttpFastPath.learn

    def note(self: Any, place: int, *more: Any) -> None:
        learned.add(place)
        learn(self, place, *more)

    def successes(user: Any) -> int:
        statistics_of(user.environment).flush()
        return sum(entry.num_requests for entry in user.environment.stats.entries.values() if entry.method == "GET")

    monkeypatch.setattr(HttpFastPath, "learn", note)
    answers = [*[ok(b"a")] * 200, ok(b"a").replace(b"200", b"500"), *[ok(b"bb")] * 200, b""]
    with (
        Scripted(*answers) as server,
        in_process(Visitor, server.url, engine=True, depth=depth, timeout=60.0) as (user, heard),
    ):
        running = gevent.spawn(user.run)
        try:
            with gevent.Timeout(30):
                while successes(user) < 400:
                    gevent.sleep(0.01)
        finally:
            running.kill()
        counted = successes(user)
    assert learned == {0, 1}
    assert counted == 400
    assert sum(heard.bad.values()) == 1


@pytest.mark.parametrize("header", ["X-Request-Id", "traceparent"])
def test_an_echoed_id_is_predicted(header: str, monkeypatch: pytest.MonkeyPatch) -> None:
    class Visitor(FastHttpUser):
        engine_mix = {"/": 1}  # noqa: RUF012
        request_id_header = header

    learned, learn = [], HttpFastPath.learn
    monkeypatch.setattr(HttpFastPath, "learn", lambda *arguments: learned.append(learn(*arguments)))
    with Scripted(b"") as server, in_process(Visitor, server.url, engine=True, timeout=60.0) as (user, heard):
        server.on_head = lambda head: ok(b"100%", head.decode().splitlines()[-1])
        running = gevent.spawn(user.run)
        try:
            with gevent.Timeout(30):
                while len(server.heads) < 20:
                    gevent.sleep(0.01)
        finally:
            running.kill()
    assert all(header.encode() in head.splitlines()[-1] for head in server.heads)
    assert (len(learned), heard.bad) == (1, {})
