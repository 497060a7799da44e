"""The faster cookie jar of Locust's FastHttpUser, compared with Python's."""

import random
from http.cookiejar import CookieJar

from geventhttpclient.header import Headers
from geventhttpclient.response import HTTPResponse
from locust.contrib.fasthttp import FastRequest, FastResponse

from swarmproof.load.locust_adapter.http_clients.cookie_jar import speed_up

HOSTS = ("shop.test", "Shop.test", "www.shop.test", "shop.test.other.test", "127.0.0.1:81", "localhost", "[::1]")
ATTRIBUTES = ("Path=/", "Path=/a", "Domain=shop.test", "Secure", "Max-Age=0", "Max-Age=86400", "Version=1")


def conversation(jar, seed):
    """Yield what the jar sends and has after each of some random exchanges."""
    chance = random.Random(seed)
    for number in range(60):
        if number == 50:
            jar._policy.set_blocked_domains(["shop.test"])
        origin = chance.choice(("http://", "https://")) + chance.choice(HOSTS)
        request = FastRequest(origin + chance.choice(("", "/", "/a", "/a/b?c=/", "/ab")), headers=Headers())
        jar.add_cookie_header(request)
        field = chance.choice(("Set-Cookie", "SET-COOKIE", "Set-Cookie2", "Other"))
        value = "; ".join([f"{chance.choice('xyz')}={number}", *chance.sample(ATTRIBUTES, 2)])
        parser = HTTPResponse()
        parser.feed(f"HTTP/1.1 200 OK\r\n{field}: {value}\r\nContent-Length: 0\r\n\r\n".encode())
        jar.extract_cookies(FastResponse(parser, request), request)
        yield request.headers.get("cookie"), [str(cookie) for cookie in jar]
        if jar and chance.random() < 0.2:
            chance.choice(list(jar)).expires = 1


def test_it_stores_and_sends_the_same_cookies():
    for seed in range(10):
        speed_up(jar := CookieJar())
        assert type(jar) is not CookieJar
        expected = list(conversation(CookieJar(), seed))
        assert any(sent for sent, _ in expected)
        assert list(conversation(jar, seed)) == expected
