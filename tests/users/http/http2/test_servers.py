"""nginx, haproxy and Node: what the client reports is in their logs."""

from collections import Counter

import gevent
import pytest

from swarmproof.client.recording.failures import ConnectFailed
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.measurements.evidence import Evidence
from swarmproof.users.http import FastHttpUser
from tests.load.in_process import in_process
from tests.support.processes import wait_until
from tests.users.http.http2.servers import REQUESTS_PER_CONNECTION, Http2User, haproxy, nginx, node, node_log
from tests.users.http.servers import pages


@pytest.fixture(autouse=True)
def evidence(monkeypatch):
    monkeypatch.setattr(recorder, "evidence", Evidence())
    return recorder.evidence


def store_at_once(client, count):
    posts = [gevent.spawn(client.post, f"/store?ref={number}", name="store") for number in range(count)]
    return [one.get(timeout=30) for one in posts]


def nginx_log(folder, count):
    path = folder / "access.log"
    wait_until(lambda: len(path.read_text().splitlines()) >= count, "nginx's log")
    return [line.split() for line in path.read_text().splitlines()]


@pytest.mark.extended
@pytest.mark.parametrize("server", [node, haproxy, nginx])
def test_concurrent_requests_are_each_carried_out_once(server, tmp_path, evidence):
    with server(tmp_path) as url, in_process(Http2User, url) as (user, heard):
        responses = store_at_once(user.client, 60)
        assert [(one.text, one.http_version) for one in responses] == [(str(n), "HTTP/2") for n in range(60)]
        if server is nginx:
            log = nginx_log(tmp_path, 60)
            stored = [uri.partition("=")[2] for _, _, uri in log]
            assert max(Counter(connection for _, connection, _ in log).values()) == REQUESTS_PER_CONNECTION
        else:
            stored = [ref for _, ref in node_log(tmp_path)]
    assert sorted(map(int, stored)) == list(range(60))
    assert (heard.good, heard.bad, evidence.observed) == ({"store": 60}, {}, {})


@pytest.mark.extended
@pytest.mark.parametrize("server", [node, haproxy, nginx])
def test_bodies_larger_than_any_window_arrive(server, tmp_path):
    with server(tmp_path) as url, in_process(Http2User, url) as (user, _):
        unread = user.client.get("/large", stream=True)
        if server is not haproxy:  # it would block its own connection to Node
            assert user.client.get("/large").content.count(b"a") == 9_000_000, "an unread stream holds up no other"
        assert unread.stream._unread_bytes < 4_000_000
        assert len(unread.read()) == 9_000_000
        upload = user.client.post("/upload", data=bytes(3_000_000))
        assert (upload.status_code, upload.text[:7]) == ((413, "<html>\r") if server is nginx else (200, "3000000"))
        head = user.client.head("/large")
        assert (head.status_code, head.content) == (200, b"")


def test_requests_wait_for_a_free_stream(tmp_path):
    single = type("Single", (Http2User,), {"concurrency": 1})
    with node(tmp_path) as url, in_process(single, url) as (user, heard):
        store_at_once(user.client, 30)
        assert (heard.good, heard.bad, len(user.client._home._lanes.multiplexer._connections)) == ({"store": 30}, {}, 1)


@pytest.mark.extended
def test_a_refused_or_reset_stream_fails_and_is_not_sent_again(tmp_path):
    with node(tmp_path) as url, in_process(Http2User, url) as (user, _):
        errors = [type(user.client.get(path).error).__name__ for path in ("/", "/refuse", "/reset", "/")]
    assert errors == ["NoneType", "StreamRefused", "StreamReset", "NoneType"]
    assert node_log(tmp_path) == [("refused", None), ("stored", None)]


@pytest.mark.extended
def test_a_server_without_alpn_for_it_gets_http1_and_the_run_says_so(tmp_path, evidence):
    with nginx(tmp_path, has_http2=False) as url, in_process(Http2User, url) as (user, heard):
        assert {one.http_version for one in store_at_once(user.client, 30)} == {"HTTP/1.1"}
        assert len(nginx_log(tmp_path, 30)) == 30
    assert (heard.good, [kind for kind, _ in evidence.observed]) == ({"store": 30}, ["other protocol"])


def test_the_default_stays_http1_beside_users_of_http2(tmp_path):
    with nginx(tmp_path) as url, in_process(Http2User, url) as (new, _), in_process(FastHttpUser, url) as (old, _):
        versions = [user.client.get("/store").http_version for user in (new, old)]
        assert (versions, [line[0] for line in nginx_log(tmp_path, 2)]) == (
            ["HTTP/2", "HTTP/1.1"],
            ["HTTP/2.0", "HTTP/1.1"],
        )


def test_connection_close_gives_each_request_a_connection(tmp_path):
    with nginx(tmp_path) as url, in_process(Http2User, url) as (user, heard):
        for _ in range(3):
            user.client.post("/store", headers={"Connection": "close"})
        assert (len({line[1] for line in nginx_log(tmp_path, 3)}), heard.bad) == (3, {})


def test_prior_knowledge_fails_before_a_request_is_sent_to_an_http1_server():
    with pages() as server, in_process(Http2User, server.url) as (user, _):
        assert isinstance(user.client.post("/", "x").error, ConnectFailed)
        assert not server.seen
