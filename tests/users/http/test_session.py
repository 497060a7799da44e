"""`self.client` behaves as that of Locust's FastHttpUser, against a server of Python's own."""

import gzip
import json
from typing import Any

import brotli
import gevent
import pytest
from locust.clients import HttpSession
from locust.exception import CatchResponseError, LocustError, ResponseError

from swarmproof.users.http import FastHttpUser
from tests.load.in_process import in_process
from tests.users.http.servers import Scripted, ok, pages


def told(response: Any) -> Any:
    """What the server was asked."""
    return json.loads(response.content)


def test_every_verb_reaches_the_server_with_its_path_and_keeps_the_connection() -> None:
    with pages() as server, in_process(FastHttpUser, server.url) as (user, heard):
        client = user.client
        for verb in ("get", "post", "put", "patch", "delete", "options"):
            assert told(getattr(client, verb)(f"/{verb}"))["method"] == verb.upper()
        response = client.head("/head")
        assert (response.status_code, response.content) == (200, b"")
        assert told(client.request("get", "/lower"))["method"] == "GET"
    assert len({address for address, *_ in server.seen}) == 1
    assert heard.good["/get"] == heard.good["/head"] == 1
    assert not heard.bad


@pytest.mark.parametrize(
    ("arguments", "body", "kind"),
    [
        ({"json": {"a": [1, None]}}, '{"a": [1, null]}', "application/json"),
        ({"data": {"a": "b c", "d": ["1", "2"]}}, "a=b+c&d=1&d=2", "application/x-www-form-urlencoded; charset=utf-8"),
        ({"data": "text"}, "text", "text/plain; charset=utf-8"),
        ({"data": b"\x00\xff"}, "\x00\xff", "application/octet-stream"),
        ({"data": iter(["a", b"b"])}, "ab", "application/octet-stream"),
        ({"data": "{}", "headers": {"content-type": "application/json"}}, "{}", "application/json"),
        ({}, "", None),
    ],
)
def test_bodies_go_with_their_content_type_and_length(arguments: Any, body: str, kind: str | None) -> None:
    with pages() as server, in_process(FastHttpUser, server.url) as (user, _):
        asked = told(user.client.post("/", **arguments))
    assert asked["body"] == body
    assert asked["headers"].get("content-type") == kind
    assert asked["headers"]["content-length"] == str(len(body))


def test_files_go_as_a_form() -> None:
    with pages() as server, in_process(FastHttpUser, server.url) as (user, _):
        asked = told(user.client.post("/", files={"photo": ("me.png", b"PNG", "image/png")}, data={"of": "me"}))
    assert 'name="photo"; filename="me.png"' in asked["body"]
    assert 'name="of"\r\n\r\nme' in asked["body"]
    assert asked["headers"]["content-type"].startswith("multipart/form-data; boundary=")


def test_parameters_headers_and_authorization_go_where_they_belong() -> None:
    class Custom(FastHttpUser):
        abstract = True
        default_headers = {"X-Team": "blue", "Accept-Encoding": "identity"}  # noqa: RUF012

    with pages() as server, in_process(Custom, server.url.replace("//", "//ann:s%40cret@")) as (user, heard):
        asked = told(user.client.get("/a?x=1", params={"y": "ü", "z": None}, headers={"X-One": "1"}))
        assert asked["path"] == "/a?x=1&y=%C3%BC"
        assert asked["headers"]["x-team"] == "blue"
        assert asked["headers"]["x-one"] == "1"
        assert asked["headers"]["accept-encoding"] == "identity"
        assert asked["headers"]["authorization"] == "Basic YW5uOnNAY3JldA=="
        assert "x-one" not in told(user.client.get("/a"))["headers"]
        other = told(user.client.get("/a", auth=("bob", "x")))["headers"]["authorization"]
        assert other == "Basic Ym9iOng="
        assert told(user.client.get("/with space?q=ä#part"))["path"] == "/with%20space?q=%C3%A4"
        assert "s%40cret" not in user.client.base_url
    assert heard.good["/a?x=1"] == 1


def test_a_user_has_headers_of_its_own() -> None:
    with pages() as server, in_process(FastHttpUser, server.url) as (user, _):
        client = user.client
        assert "x-token" not in told(client.get("/"))["headers"]
        client.headers.update({"X-Token": "7"})
        assert told(client.get("/"))["headers"]["x-token"] == "7"
        assert told(client.get("/", headers={"x-token": "8"}))["headers"]["x-token"] == "8"
        client.auth = ("ann", "x")
        assert told(client.get("/"))["headers"]["authorization"] == "Basic YW5uOng="


def test_cookies_are_kept_sent_back_and_can_be_cleared() -> None:
    with pages() as server, in_process(FastHttpUser, server.url) as (user, _):
        client = user.client
        assert client.get("/cookie?name=session&value=7").cookies["session"] == "7"
        assert told(client.get("/"))["headers"]["cookie"] == "session=7"
        client.get("/cookie?name=session&value=8")
        assert told(client.get("/"))["headers"]["cookie"] == "session=8"
        client.cookiejar.clear()
        assert "cookie" not in told(client.get("/"))["headers"]


def test_redirects_are_followed_with_the_method_that_the_status_asks_for() -> None:
    with pages() as server, in_process(FastHttpUser, server.url) as (user, heard):
        client = user.client
        moved = client.post("/redirect?to=/there&status=302", json={"a": 1})
        assert (told(moved)["method"], told(moved)["body"]) == ("GET", "")
        assert "content-type" not in told(moved)["headers"]
        assert [one.status_code for one in moved.history] == [302]
        assert (moved.url, moved.request.method) == (f"{server.url}/there", "GET")
        assert moved.history[0].url.endswith("/redirect?to=/there&status=302")
        kept = told(client.post("/redirect?to=there&status=307", json={"a": 1}))
        assert (kept["method"], kept["path"], kept["body"]) == ("POST", "/there", '{"a": 1}')
        stays = client.get("/redirect?to=/there", allow_redirects=False)
        assert (stays.status_code, stays.headers["location"]) == (302, "/there")
        round_and_round = client.get("/redirect?to=/redirect%3Fto%3D%2Fthere", max_redirects=1)
        assert str(round_and_round.error) == "redirected more than 1 times"
    assert sum(heard.good.values()) == 3
    assert sum(heard.bad.values()) == 1


def test_names_of_blocks_within_blocks_and_a_second_client() -> None:
    with pages() as server, in_process(FastHttpUser, server.url) as (user, heard):
        with user.client.rename_request("outer"):
            with user.client.rename_request("inner"):
                user.client.get("/")
            user.client.get(b"/")
        HttpSession(server.url, user.client.request_event, user).get("/second")
    assert heard.good == {"inner": 1, "outer": 1, "/second": 1}


def test_authorization_does_not_follow_to_another_server() -> None:
    with pages() as server, pages() as stranger, in_process(FastHttpUser, server.url) as (user, _):
        asked = told(user.client.get(f"/redirect?to={stranger.url}/x", auth=("ann", "secret")))
    assert "authorization" not in asked["headers"]


@pytest.mark.parametrize(("encoding", "pack"), [("gzip", gzip.compress), ("br", brotli.compress)])
def test_compressed_bodies_are_unpacked(encoding: str, pack: Any) -> None:
    text = b"a fine text " * 50
    answer = ok(pack(text), f"Content-Encoding: {encoding}", "Content-Type: text/plain")
    with Scripted(answer) as server, in_process(FastHttpUser, server.url) as (user, _):
        assert user.client.get("/").text == text.decode()


def test_the_outcome_is_what_a_with_block_says() -> None:
    with pages() as server, in_process(FastHttpUser, server.url) as (user, heard):
        client = user.client
        with client.get("/status?code=404", name="found", catch_response=True) as response:
            response.success()
        with client.get("/", name="lost", catch_response=True) as response:
            response.failure("no")
        with client.get("/status?code=500", name="bad", catch_response=True):
            pass
        with client.get("/", name="raised", catch_response=True):
            raise ResponseError("raised")
        with pytest.raises(KeyError), client.get("/", name="handled", catch_response=True):
            raise KeyError("mine")
        with client.get("/", name="first", catch_response=True) as response:
            response.request_meta["name"] = "renamed"
        with pytest.raises(LocustError):
            client.get("/").failure("without catch_response")
    assert dict(heard.good) == {"found": 1, "renamed": 1, "/": 1, "handled": 1}
    assert set(heard.bad) == {
        ("lost", str(CatchResponseError("no"))),
        ("bad", f"URL {server.url}/status?code=500: code=500"),
        ("raised", "raised"),
    }


def test_rest_parses_json_and_makes_assertions_failures() -> None:
    with pages() as server, in_process(FastHttpUser, server.url) as (user, heard):
        with user.rest("POST", "/orders", json={"a": 1}) as response:
            assert json.loads(response.js["body"]) == {"a": 1}
        with user.rest_("GET", "/orders") as response:
            raise AssertionError(f"method {response.js['method']}")
    assert heard.good["/orders"] == 1
    assert heard.bad["/orders?_=...", "method GET"] == 1


def test_a_stream_is_read_while_it_comes() -> None:
    head = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
    lines = head + b"4\r\none\n\r\n8\r\ntwo\nthre\r\n1\r\ne\r\n0\r\n\r\n"
    with Scripted(lines, ok(b"next")) as server, in_process(FastHttpUser, server.url) as (user, heard):
        assert list(user.client.iter_lines("/lines")) == ["one", "two", "three"]
        assert user.client.get("/").text == "next"
        assert len(server.peers) == 1, "the connection is used again"
    assert not heard.bad


def test_several_greenlets_of_one_task_have_connections_of_their_own() -> None:
    with pages() as server, in_process(FastHttpUser, server.url) as (user, _):
        jobs = [gevent.spawn(user.client.get, f"/{number}") for number in range(25)]
        gevent.joinall(jobs)
        assert [told(job.value)["path"] for job in jobs] == [f"/{number}" for number in range(25)]
    assert 1 < len({address for address, *_ in server.seen}) <= FastHttpUser.concurrency


def test_what_only_requests_knows_is_refused_by_name() -> None:
    with pages() as server, in_process(FastHttpUser, server.url) as (user, _):
        with pytest.raises(TypeError, match="no timeout=: set network_timeout"):
            user.client.get("/", timeout=3)
        with pytest.raises(AttributeError, match="verify: set insecure"):
            user.client.verify = False
        with pytest.raises(TypeError, match="parameters of the URL go into params="):
            user.client.get("/", page=3)
    assert server.seen == []
