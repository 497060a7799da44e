"""Each row of the table of differences in docs/guides/http.md is shown by a script, on both classes."""

import re
import socket
from pathlib import Path
from typing import Any, NamedTuple

import locust
import pytest
import requests

from swarmproof.users.http import FastHttpUser
from tests.load.in_process import in_process
from tests.users.http.differential.running import run, script_names
from tests.users.http.differential.server import BODIES, RecordingServer
from tests.users.http.servers import Scripted, ok

HERE = Path(__file__).parent


class Difference(NamedTuple):
    script: str
    locust: list[Any]
    ours: list[Any]
    settings: dict[str, Any] | None = None


ROWS = {
    "response time": Difference(
        "c.get('/'); gevent.spawn(time.sleep, 0.2); gevent.sleep(0); began = time.monotonic(); c.get('/')\n"
        "see(events[1]['response_time'] / 1000 > time.monotonic() - began)",
        [False],
        [True],
    ),
    "added headers": Difference(
        "c.get('/'); see(seen[0].headers['user-agent'][0][:13], 'x-request-id' in seen[0].headers)",
        ["python/gevent", False],
        ["python/swarmp", True],
    ),
    "an exception in a `catch_response` block": Difference(
        "try:\n with c.get('/', catch_response=True): 1 / 0\nfinally: see(len(events))",
        [0, "ZeroDivisionError"],
        [1, "ZeroDivisionError"],
    ),
    "an unusual status below 400": Difference(
        "c.get('/status-300'); see(events[0]['exception'] is None)", [False], [True]
    ),
    "connecting fails": Difference(
        "see(min(timeit(lambda: c.get(closed), number=1) for _ in range(8)) > 0.045)", [False], [True]
    ),
    "the default of `insecure`": Difference("see(c.user.insecure)", [True], [None]),
    "a POST when the server is about to close an idle connection": Difference(
        "c.get(other.url + '/keep-1'); first = other.newest_socket; gevent.sleep(1); c.post(other.url, 'x')\n"
        "see(other.newest_socket is first)",
        [True],
        [False],
    ),
    "an unknown argument": Difference("c.get('/', page=3); see(seen[0].target)", ["/?page=3"], ["TypeError"]),
    "a file or an iterator as `data=`": Difference(
        "c.post('/', data=iter([b'a', b'b'])); see(seen[0].body, 'content-length' in seen[0].headers)",
        [b"ab", False],
        [b"ab", True],
    ),
    "the script's `Content-Length`": Difference(
        "c.get('/', headers={'Content-Length': '0'}); see('content-length' in seen[0].headers)", [True], [False]
    ),
    "`Accept-Encoding` in `default_headers`": Difference(
        "c.get('/'); see(*seen[0].headers['accept-encoding'])",
        ["gzip, deflate, br"],
        ["br"],
        {"default_headers": {"Accept-Encoding": "br"}},
    ),
    "`Content-Type` in `default_headers`": Difference(
        "c.post('/', data={'a': 1}); see(seen[0].headers['content-type'] == ['text/csv'])",
        [False],
        [True],
        {"default_headers": {"Content-Type": "text/csv"}},
    ),
    "a name and a password in the host": Difference(
        "c.get(other.url); see('authorization' in other.seen[0].headers)", [True], [False], {"host": "http://a:b@{}"}
    ),
    "headers after a redirect": Difference(
        "c.post('/status-302/to-other', 'x', headers={'Host': 'shop.test', 'Transfer-Encoding': 'chunked'})\n"
        "see(other.seen[0].headers['host'] == ['shop.test'], 'transfer-encoding' in other.seen[0].headers)",
        [True, False],
        [False, False],
    ),
    "301 or 302 after another method than POST": Difference(
        "c.put('/status-302/to-other', 'x'); see(other.seen[0].method)", ["PUT"], ["GET"]
    ),
    "too many redirects": Difference(
        "see(c.get('/status-302/to-loop').status_code, len(seen), bool(events[0]['exception']))",
        [302, 4, True],
        [0, 4, True],
        {"max_redirects": 3},
    ),
    "a `Location` in UTF-8": Difference(
        "other.locations['cafe'] = '/café?q=é'; c.get(other.url + '/status-302/to-cafe'); see(other.seen[1].target)",
        ["/caf%C3%83%C2%A9?q=%C3%83%C2%A9"],
        ["/caf%C3%A9?q=%C3%A9"],
    ),
    "an invalid URL or method": Difference(
        "see(c.request('', '/').status_code, c.get('ftp://x').status_code)", ["ValueError"], [0, 0]
    ),
    "a host that ends with `/`, and a path that begins with it": Difference(
        "c.get('/a'); see(seen[0].target)", ["ValueError"], ["/a"], {"host": "http://{}/"}
    ),
    "`response.url`": Difference(
        "see(c.get('/', params='a').url.removeprefix(url), events[0]['url'].removeprefix(url))",
        ["/?a", "/"],
        ["/?a", "/?a"],
    ),
    "`response.request`": Difference(
        "sent = c.post('/', 'x').request; see(sent.body, 'content-length' in sent.headers, hasattr(sent, 'get_host'))",
        [b"x", True, True],
        ["x", False, False],
    ),
    "`response.error`": Difference(
        "see(type(c.get('/framing-silent').error).__name__, isinstance(c.get(closed).error, ConnectionRefusedError))",
        ["RetriesExceeded", True],
        ["ReplyTimeout", True],
        {"network_timeout": 0.05},
    ),
    "`if response:`": Difference(
        "see(*(attempt(lambda: bool(c.get(path))) for path in ('/status-500', '/body-empty', '/framing-chunked')))",
        [True, False, "TypeError"],
        [True, True, True],
    ),
    "`history` and `elapsed`": Difference(
        "see(len(c.get('/status-302/to-missing').history))\nwith c.get('/', catch_response=True) as r: see(r.history)",
        [0, "AttributeError"],
        [1, []],
    ),
    "a request without a response": Difference("with c.get(closed) as r: see(r.read())", ["AttributeError"], [b""]),
    "reading a body that has been loaded": Difference(
        "see(c.get('/').read(1), c.get('/status-500', stream=True).read(1))", [b"", b""], [b"{", b"{"]
    ),
    "`iter_content(n)` of a stream": Difference(
        "see(len(next(c.get('/body-large/framing-halves', stream=True).iter_content(90_000))) == 90_000)",
        [True],
        [False],
    ),
    "a stream that breaks off": Difference(
        "r = c.get('/framing-cut', stream=True); attempt(lambda: list(r.iter_content()))\n"
        "see(user.environment.stats.total.num_failures)",
        [0],
        [1],
    ),
    "a compressed stream": Difference("see(c.get('/coding-gzip', stream=True).read(1))", [b"\x1f"], [b"{"]),
    "zstd": Difference("see(c.get('/coding-zstd').json()['name'])", ["JSONDecodeError"], ["Zoë"]),
    "an unknown `Content-Encoding`": Difference(
        "see(attempt(lambda: c.get('/coding-unknown', stream=True).content[0]), c.get('/coding-unknown').status_code)",
        [ord("{"), 200],
        ["Undecodable", 0],
    ),
    "assigning `client.cookiejar`": Difference(
        "c.get('/cookie-one'); c.cookiejar = CookieJar(); c.get('/'); see('cookie' in seen[1].headers)", [True], [False]
    ),
    "`self.client.client`": Difference("see(c.client.max_redirects)", [30], ["AttributeError"]),
    "`client_pool`": Difference(
        "type(user).client_pool = HTTPClientPool(block_size=9)\n"
        "see('block_size' in getattr(type(user)(user.environment), 'mistake', ''))",
        [False],
        [True],
    ),
}
#: Corners in which the classes agree.
ALIKE = {
    "the server has closed an idle connection just before a POST": (
        "c.get(other.url); other.newest_socket.shutdown(2); see(c.post(other.url, 'x').status_code, len(other.seen))",
        [200, 2],
    ),
    "empty `params=` after a query": ("c.get('/?a', params={}); see(seen[0].target)", ["/?a"]),
    "a list or `None` in a form": ("c.post('/', data={'a': [1, 2], 'b': None}); see(seen[0].body)", [b"a=1&a=2"]),
    "a header that is `None` or bytes": (
        "c.get('/', headers={'a': None, 'b': b'x'}); see(*map(seen[0].headers.get, 'ab'))",
        [None, ["x"]],
    ),
    "`readline()` at a last line without an end": ("see(c.get('/', stream=True).readline()[:1])", [b"{"]),
    "an error page that is not UTF-8": ("see(c.get('/status-500/body-latin').status_code)", [500]),
    "nested `rename_request`": (
        "with c.rename_request('outer'):\n with c.rename_request('inner'): pass\n see(c.request_name)",
        ["outer"],
    ),
}


def test_the_table_has_exactly_these_rows() -> None:
    page = (HERE.parents[3] / "docs/guides/http.md").read_text()
    section = page.partition("## What differs from Locust's FastHttpUser")[2].partition("\n## ")[0]
    assert re.findall(r"^\| ([^|]+) \|", section, re.MULTILINE) == list(ROWS)


def test_the_generated_scripts_make_exceptions_only_for_these_rows() -> None:
    source = (HERE / "scripts.py").read_text() + (HERE / "test_generated.py").read_text()
    cited = set(re.findall(r'"(.+?)"', "\n".join(re.findall(r"# [Rr]ows? (.+)", source))))
    assert cited
    assert cited <= set(ROWS)


def seen_by_both(script: str, settings: dict[str, Any] | None = None) -> list[list[Any]]:
    """Return what the script sees with Locust's class, and with ours."""
    found = []
    for base in (locust.FastHttpUser, FastHttpUser):
        with RecordingServer() as server, RecordingServer() as other, socket.socket() as closed:
            closed.bind(("127.0.0.1", 0))
            server.locations["other"] = other.url
            with script_names(base, server, settings or {}) as names:
                names.update(other=other, closed=f"http://127.0.0.1:{closed.getsockname()[1]}/")
                found.append(run(script, names))
    return found


@pytest.mark.further(keep=4)
@pytest.mark.parametrize("row", ROWS)
def test_the_classes_differ_as_documented(row: str) -> None:
    difference = ROWS[row]
    assert seen_by_both(difference.script, difference.settings) == [difference.locust, difference.ours]
    assert difference.locust != difference.ours


@pytest.mark.further
@pytest.mark.parametrize("corner", ALIKE)
def test_the_classes_agree_in_other_corners(corner: str) -> None:
    script, expected = ALIKE[corner]
    assert seen_by_both(script) == [expected, expected]


@pytest.mark.parametrize(
    "call",
    [
        "iter_lines()",
        "iter_lines(decode_unicode=True)",
        "iter_lines(delimiter=b'zwei')",
        "iter_content(3, decode_unicode=True)",
        "iter_content(3, decode_unicode=False)",
    ],
)
@pytest.mark.parametrize("body", ["text", "latin"])
def test_iterating_gives_what_requests_gives(call: str, body: str) -> None:
    kind, content = BODIES[body]
    with (
        Scripted(ok(content, f"Content-Type: {kind}"), then_close=True) as server,
        in_process(FastHttpUser, server.url) as (user, _),
        requests.Session() as session,
    ):
        session.trust_env = False
        ours, theirs = (
            run(f"see(*r.{call})", {"r": one.get(server.url, stream=True)}) for one in (user.client, session)
        )
    assert ours == theirs
