"""The jar against `http.cookiejar`: the same Cookie header and the same contents after every step."""

import time
from email.message import Message
from email.utils import formatdate
from http.cookiejar import CookieJar, DefaultCookiePolicy
from types import SimpleNamespace
from unittest.mock import patch
from urllib.request import Request

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from requests.cookies import create_cookie

from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.protocols.http_parsing.heads import head_of
from swarmproof.users.http.cookies import Cookies

START_S = 1_800_000_000
# Nothing connects to these.
ORIGINS = [
    *("http://shop.test", "https://shop.test", "https://a.shop.test:8443", "http://myshop.test", "https://SHOP.test"),
    *("http://localhost:81", "http://127.0.0.1:81", "http://[::1]:81", "HTTPS://shop.test", "http://u:p@shop.test"),
]
PATHS = [
    "",
    "/",
    "/a",
    "/a/",
    "/ab",
    "/a/b",
    "/a/b/c",
    "/a//b",
    "/ü/x",
    "/%c3%bc",
    "/%C3%BC/x",
    "/a b/",
    "/a;b/c",
    "/a ",
]
PAIRS = ["a={}", "b={}", "c={}", 'a="x {}"', " b = {}== ", "a=", "c", "={}", "", "$d=é{}", 'b="x;{}"']
USUAL = [
    *("Path=/", "path=/", "PATH = /a", "Path=/a/", "Path=/a/b", "Path=/ü", "Path=", 'Path="/a"', "Secure", "HttpOnly"),
    *("Domain=shop.test", "domain=.SHOP.test", "Domain=a.shop.test", "Domain=test", "Domain=localhost", "Domain="),
    *("Domain=127.0.0.1", "Max-Age=0", "max-age=-1", "Max-Age=2", "Max-Age=3600", "SameSite=Lax", "Version=1", ""),
    *("Expires=Thu, 01-Jan-1970 00:00:00 GMT", 'expires="Fri, 01-Jan-38 00:00:00 GMT"', "Expires=0", "Comment=x", "=x"),
    *(f"Expires={formatdate(START_S + offset, usegmt=True)}" for offset in (0, 3, 999)),
]
RARE = [
    *("Port", "Port=81", "Discard", "Version=2", 'Version="1"', "Secure=", "secure=1", "Path", "Domain", "Expires"),
    *("Max-Age", "Max-Age=x", f"Max-Age={2**63}", "Expires=Fri, 01 Jaa 2038 00:00:00 GMT", "CommentURL=x"),
]
EDITS = [("value", "new"), ("value", None), ("secure", True), ("version", 1), ("port", "81")]


def head_with(fields):
    lines = "".join(f"{name}: {value}\r\n" for name, value in fields)
    return head_of(f"HTTP/1.1 204 No Content\r\n{lines}\r\n".encode("latin-1"))


class Jars:
    """Ours and the standard library's, given the same input."""

    def __init__(self):
        self.both = self.ours, self.standard = Cookies(), CookieJar()

    def receive(self, url, fields):
        message = Message()
        for name, value in fields:
            message[name] = value
        self.standard.extract_cookies(SimpleNamespace(info=lambda: message), Request(url))
        self.ours.receive(url, head_with(fields))
        assert list(map(repr, self.ours)) == list(map(repr, self.standard)), (url, fields)

    def send(self, url):
        request = Request(url)
        self.standard.add_cookie_header(request)
        value = request.get_header("Cookie")
        line = b"" if self.ours.is_empty else self.ours.line(url)
        assert line == (f"Cookie: {value}\r\n".encode("latin-1") if value else b""), url
        assert list(map(vars, self.ours)) == list(map(vars, self.standard)), url
        return line


def set_cookie(random):
    attributes = random.choices(USUAL * 6 + RARE, k=random.randrange(5))
    text = random.choice(["; ", ";"]).join([random.choice(PAIRS).format(random.randrange(999)), *attributes])
    return random.choice(["Set-Cookie", "set-cookie"] * 20 + ["Set-Cookie2", "Other"]), text


def script_action(random):
    domain, path = random.choice(["", "shop.test", ".shop.test"]), random.choice(PATHS)
    expires = random.choice([None, 1, START_S + 5])
    actions = {
        lambda jar: jar.set_cookie(create_cookie("a", "own", domain=domain, path=path, expires=expires)): 20,
        lambda jar: jar.clear(): 3,
        lambda jar: jar.clear_session_cookies(): 3,
        lambda jar: jar.set_policy(DefaultCookiePolicy(rfc2965=True, strict_ns_set_path=True)): 1,
        lambda jar: jar._policy.set_blocked_domains([domain]): 1,
    }
    return random.choices(list(actions), list(actions.values()))[0]


@pytest.mark.extended
@pytest.mark.filterwarnings("ignore:http.cookiejar bug")
@settings(max_examples=150, deadline=None, derandomize=True, suppress_health_check=list(HealthCheck))
@given(st.randoms(use_true_random=True), st.sampled_from([0, 0, 0, 20]))
def test_any_history_matches_the_standard_jar(random, directories):
    jars, now_s, held = Jars(), START_S + 0.25, []
    origins = random.sample(ORIGINS, 3)
    with patch.object(time, "time", lambda: now_s):
        for number in range(directories):
            jars.receive(f"{origins[0]}/{number}/x", [("Set-Cookie", f"a=1; Max-Age={number + 1}")])
        for _ in range(30):
            url = random.choice(origins) + random.choice(PATHS) + random.choice(["", "", "?q=/a/b", "#/a/"])
            jars.send(url)
            jars.receive(url, [set_cookie(random) for _ in range(random.randrange(4))])
            now_s += random.choice([0, 0, 0.75, 1])
            if random.random() < 0.1:
                action = script_action(random)
                for jar in jars.both:
                    action(jar)
            if held and random.random() < 0.1:
                edit = random.choice(EDITS)
                for cookie in random.choice(held):
                    setattr(cookie, *edit)
            held = list(zip(*jars.both, strict=True))


@pytest.mark.parametrize(
    "edit", [("value", "new"), ("expires", 0), ("name", "z"), ("path", "/ab"), ("domain", "x.test")]
)
def test_changing_a_cookie_obtained_earlier_affects_the_next_request(edit):
    jars, url = Jars(), "http://shop.test/"
    jars.receive(url, [("Set-Cookie", "a=1"), ("Set-Cookie", "b=2")])
    held = [list(jar)[1] for jar in jars.both]
    before = jars.send(url)
    for cookie in held:
        setattr(cookie, *edit)
    assert jars.send(url) != before


def test_users_share_no_cookie_attributes():
    one, other = Cookies(), Cookies()
    for jar in (one, other):
        jar.receive("http://shop.test/", head_with([("Set-Cookie", "a=1; SameSite=Lax")]))
    next(iter(one)).set_nonstandard_attr("SameSite", "None")
    assert next(iter(other)).get_nonstandard_attr("SameSite") == "Lax"


@pytest.mark.parametrize("attribute", USUAL)
def test_usual_cookies_avoid_the_slow_methods(attribute):
    jars = Jars()
    jars.ours.extract_cookies = jars.ours.add_cookie_header = None
    jars.receive("https://shop.test/a/1", [("Set-Cookie", f'a="1"; {attribute}'), ("Set-Cookie", "b=2")])
    assert b"b=2" in jars.send("https://shop.test/a/2")


@pytest.mark.parametrize("text", ["x\r\nX-Other: 1", "x\ny", "x\ry", "x\0y"])
@pytest.mark.parametrize("part", ["name", "value"])
@pytest.mark.parametrize("own_policy", [False, True])
def test_a_cookie_cannot_add_header_lines(text: str, part: str, own_policy: bool) -> None:
    jar, cookie = Cookies(), create_cookie("a", "b")
    if own_policy:
        jar.set_policy(DefaultCookiePolicy())
    jar.set_cookie(cookie)
    with pytest.raises(LocalProtocolError):
        jar.set_cookie(create_cookie(**{"name": "a", "value": "c", part: text}))
    assert jar.line("http://127.0.0.1/") == b"Cookie: a=b\r\n"
    setattr(cookie, part, text)
    with pytest.raises(LocalProtocolError):
        jar.line("http://127.0.0.1/")
