"""A cache may repeat a request's id. Crossed replies are found all the same."""

import re
from collections.abc import Sequence
from typing import Any

import pytest

from swarmproof.load.tracking.recorder import recorder
from swarmproof.protocols.http_parsing.heads import head_of
from swarmproof.records.measurements.violations import ViolationLog
from swarmproof.users.http import FastHttpUser, caches
from tests.load.in_process import in_process
from tests.users.http.servers import Scripted, ok

PUBLIC = "Cache-Control: public, max-age=60"


@pytest.fixture(autouse=True)
def own_violations(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(recorder, "violations", ViolationLog())


def violations_of(
    paths: str, owners: Sequence[int | None], field: str, *, method: str = "GET", own_ids: bool = False
) -> int:
    """Request n receives the id of request `owners[n]`; for None, one that another process sent to the first path."""
    ids: list[str] = []

    def answer(head: bytes) -> bytes:
        ids.append(re.findall(r"X-Request-Id: (\S+)", head.decode())[0])
        owner = owners[len(ids) - 1]
        return ok(b"fine", field, f"X-Request-Id: {'5' * 16 + ids[0][16:] if owner is None else ids[owner]}")

    server = Scripted(b"")
    server.on_head = answer
    with server, in_process(FastHttpUser, server.url) as (user, heard):
        for number, path in enumerate(paths.split()):
            user.client.request(method, path, headers={"X-Request-Id": f"own-{number}"} if own_ids else None)
        assert heard.bad.total() == len(recorder.violations.examples)
        user.environment.events.test_stop.fire(environment=user.environment)
    return len(recorder.violations.examples)


@pytest.mark.parametrize("own_ids", [False, True])
@pytest.mark.parametrize(
    ("paths", "owners", "field", "expected"),
    [
        pytest.param("/a /a", [0, 0], PUBLIC, 0, id="one hit"),
        pytest.param("/a /a /a /a /a /b /b", [0, 0, 0, 3, 3, 5, 5], "Server: x", 0, id="a cache without headers"),
        pytest.param("/a?1 /a?2", [0, 0], "X-Cache: Hit from edge", 0, id="a cache that ignores the query"),
        pytest.param("/a?1 /a?2", [0, 0], PUBLIC, 1, id="another query"),
        pytest.param("/a /b /b", [0, 0, 0], "Age: 3", 2, id="another path"),
        pytest.param("/a /a /a", [0, 0, 0], "Cache-Control: private, max-age=60", 2, id="private"),
        pytest.param("/a /a /a /a", [0, 1, 1, 3], "Server: x", 1, id="one replay"),
        pytest.param("/a /a /a /a", [0, 0, 1, 2], "Server: x", 3, id="always one behind"),
        pytest.param("/a /a /a /b /b /b", [0, 0, 0, 3, 3, 4], "Server: x", 1, id="one behind, beside a cache"),
    ],
)
def test_hits_and_crossed_replies(paths: str, owners: list[int], field: str, expected: int, own_ids: bool) -> None:
    assert violations_of(paths, owners, field, own_ids=own_ids) == expected


def test_another_process_may_have_filled_the_cache_but_only_for_its_url() -> None:
    assert violations_of("/a /a /b", [None] * 3, "Server: x") == 1


def test_a_post_is_not_cached() -> None:
    assert violations_of("/a /a /a", [0, 0, 0], PUBLIC, method="POST") == 2


@pytest.mark.parametrize(
    ("received", "field", "expected"),
    [
        pytest.param({"a": "b", "b": "a"}, PUBLIC, ["a", "b"], id="swapped"),
        pytest.param({"a": "c", "b": "c"}, "Server: x", ["a"], id="a global variable"),
        pytest.param({"a": "x", "b": "y", "c": "z"}, "Server: x", ["a", "b", "c"], id="more than are watched"),
    ],
)
def test_concurrent_requests(received: dict[str, str], field: str, expected: list[str], monkeypatch: Any) -> None:
    monkeypatch.setattr(caches, "MAX_WATCHED", 2)
    watch, reported = caches.CacheWatch(), []
    for one, echoed in received.items():
        watch.add(
            echoed, 1, caches.Sighting(one, one, 2, head_of(ok(b"", field)), lambda one=one: reported.append(one))
        )
    watch.settle()
    watch.settle()
    assert reported == expected
