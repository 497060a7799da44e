"""Seeded calls and replies, ordinary and broken."""

import functools
import gzip
import http
import io
import random
import zlib
from typing import NamedTuple

import brotli
from requests.adapters import HTTPAdapter
from requests.auth import HTTPDigestAuth
from urllib3 import Retry, Timeout
from urllib3.util import SKIP_HEADER


class Reply(NamedTuple):
    pieces: list[bytes]
    #: What the server does next: "keep", "close", "reset", "corrupt", "stall", "timeout", "interrupt" or "kill".
    ending: str = "keep"


gzipped = functools.partial(gzip.compress, mtime=0)
OK = Reply([b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"])
PATHS = ["/", "/a", "/a/b", "/ab", "/a/b/c.json?x=1", "/a;v=1/@x:y,z", "/a?u=/b?c"]
ODD_PATHS = ["", "?q", "/a b", "/é", "/%7e%2f", "/%zz", "/a/../b/.", "//a", "/a#f", "/a?", "/a?k[]=1", "/a;", "/a;?b"]
FIELDS = [
    *("Content-Type: application/json", "content-type: text/html; charset=UTF-8", "Content-Type: text/plain"),
    *("Vary: a", "vary: b", "Vary: a", "X-Empty:", "X-Space: \t v \t", "X-Latin: é\x85x", "Link: </n>; rel=next"),
    *("Connection: keep-alive", "Retry-After: 0", "X-Request-Id: 7", "Keep-Alive: timeout=5"),
    *("Set-Cookie: id={}; Path=/; HttpOnly", "Set-Cookie: id={}; Path=/a", "set-cookie: here={}", "Set-Cookie: e="),
    *("Set-Cookie: s={}; Secure; Path=/", "Set-Cookie: id=; Max-Age=0; Path=/", 'Set-Cookie: q="a b"; Path=/a/'),
    *("Set-Cookie: far=1; Expires=Fri, 01 Jan 2100 00:00:00 GMT", "Set-Cookie: alien=1; Domain=example.invalid"),
]
ODD_FIELDS = [
    *("Connection: close", "Connection: Close, x", "X-Fold: a\r\n b", "no colon", "X Y: z", "Content-Length: 1"),
    *("Set-Cookie: bare", "Set-Cookie: v=1; Version=1", "Set-Cookie: p=1; Port=1", "Set-Cookie2: two=2; Version=1"),
    *("Content-Encoding: identity", "Content-Encoding: gzip", "Content-Encoding: other", "Content-Encoding: br "),
    *("\r\n".join(["X-Many: 1"] * count) for count in (95, 96, 97, 98, 99)),
    'WWW-Authenticate: Basic realm="r"',
]
CODINGS = [
    *(("gzip", gzipped), ("GZIP", gzipped), ("deflate", zlib.compress)),
    ("br", lambda body: brotli.compress(body, quality=1)),
    ("br", lambda body: brotli.compress(body, quality=1)[:-2]),
    ("deflate", lambda body: zlib.compress(body)[2:-4]),
    ("gzip", lambda body: gzipped(body) * 2),
    ("gzip", lambda body: gzipped(body)[:-5]),
    ("gzip", lambda body: gzipped(body) + b"garbage"),
    ("gzip, deflate", lambda body: zlib.compress(gzipped(body))),
]


class CustomAdapter(HTTPAdapter):
    def add_headers(self, request, **_):
        request.headers["X-Adapter"] = "1"


def sign(request):
    request.headers["Authorization"] = f"Signed {request.method}"
    request.url += "&s=1" if "?" in request.url else "?s=1"
    return request


def mark(response, **_):
    response.headers["X-Hook"] = "1"


def change_session(chance: random.Random, session, proxy: str) -> None:
    scheme = session.base_url.partition("//")[0] + "//"
    changes = [
        lambda: session.headers.update({"Authorization": "Bearer t", "accept": "text/html"}),
        lambda: setattr(session, "headers", {"X-Only": "1"}),
        lambda: setattr(session, "auth", ("user", "päss")),
        lambda: setattr(session, "params", {"key": "k", "n": 0}),
        lambda: setattr(session, "max_redirects", 1),
        lambda: setattr(session, "trust_env", True),
        lambda: session.proxies.update(http=proxy),
        lambda: session.hooks["response"].append(mark),
        lambda: session.cookies.set("mine", "1"),
        lambda: session.cookies.set("old", "1", expires=1),
        lambda: session.cookies.set("elsewhere", "1", domain="example.invalid"),
        lambda: [setattr(cookie, "value", "changed") for cookie in session.cookies],
        lambda: session.mount(scheme, HTTPAdapter(pool_maxsize=1, pool_block=True)),
        lambda: session.mount(scheme, HTTPAdapter(max_retries=Retry(1, status_forcelist=[503]))),
        lambda: session.mount(f"{session.base_url}/a", CustomAdapter()),
        session.cookies.clear,
        session.close,
    ]
    chance.choice(changes)()


def make_call(chance: random.Random) -> tuple[str, str, dict]:
    choices = {
        "params": [
            *({"q": "a b&é~*", "n": 1, 2: 1e20, "t": True}, {"n": None, "l": [1, None, "x"]}, {"n": None}),
            *([("a", "1"), ("a", "2")], "raw=a b", b"b=1", {}),
        ],
        "json": [{"a": [1, "é"]}, {}, [], 0, {"query": "mutation { a }"}, float("nan"), {1}],
        "data": [
            b"\0\xff",
            "é",
            {"a": "b c", "n": 1},
            {"l": [1, 2]},
            b"x" * 70_000,
            "",
            io.BytesIO(b"f"),
            iter([b"g"]),
        ],
        "headers": [
            *({"X-A": "1", "x-a": "2"}, {"ACCEPT": "a/b", "content-type": "c/d"}, {"X-E": "", "X-T": "a "}),
            *({"Accept-Encoding": None, "User-Agent": None}, {"Host": "example.invalid"}, {"cookie": "given=1"}),
            *(
                {"X-B": b"b"},
                {"X-L": "é"},
                {"X-N": 1},
                {"X-I": "a\r\nb: c"},
                {"X-S": " a"},
                {"User-Agent": SKIP_HEADER},
            ),
        ],
        "auth": [("u", "p"), sign, HTTPDigestAuth("u", "p"), ()],
        "timeout": [60, 60.5, (60, 70), (None, 60), None, Timeout(60)],
        "allow_redirects": [True, False],
        "name": ["named"],
        "catch_response": [True],
    }
    rare = {"stream": [True, False], "hooks": [{"response": mark}], "cookies": [{"id": "given"}], "unknown": [1]}
    rare |= {"files": [{"f": ("f.txt", b"text")}], "timeout": [0, "1", (1,)]}
    named = {name: chance.choice(values) for name, values in choices.items() if chance.random() < 0.2}
    named |= {name: chance.choice(values) for name, values in rare.items() if chance.random() < 0.02}
    method = chance.choice(["GET", "GET", "POST", "POST", "put", "DELETE", "HEAD", "OPTIONS", http.HTTPMethod.PATCH])
    return method, chance.choice(ODD_PATHS if chance.random() < 0.15 else PATHS), named


def make_reply(chance: random.Random, method: str) -> Reply:
    status = chance.choice(
        [*["200 OK"] * 8, "201", "200  Fine ", "204 None", "304 Same", "404 Né", "503 Busy", "300 Or"]
    )
    fields = [field.format(chance.randrange(100)) for field in chance.sample(FIELDS, chance.randrange(5))]
    if chance.random() < 0.1:
        status = f"{chance.choice([301, 302, 303, 307, 308])} Moved"
        fields.append(f"Location: {chance.choice(PATHS)}")
    body = chance.choice([b"", b'{"a": "\xc3\xa9"}', b'{"errors": [{"message": "no"}]}', b"text\r\n" * 50])
    is_odd, is_broken = chance.random() < 0.12, chance.random() < 0.12
    is_large = not (is_odd or is_broken) and chance.random() < 0.05  # a close could not overtake such a body
    if is_odd:
        fields.append(chance.choice(ODD_FIELDS))
    elif is_large:
        body = chance.randbytes(150_000)
    if chance.random() < 0.2:
        coding, compress = chance.choice(CODINGS)
        body = compress(body)
        fields.append(f"Content-Encoding: {coding}")
    ending, has_body = "keep", method != "HEAD" and status[:3] not in ("204", "304")
    if (framing := chance.random()) < 0.3:
        fields.append("Transfer-Encoding: chunked")
        body, has_body = _chunked(chance, body), method != "HEAD"
    elif framing < 0.97 or is_large:
        fields.append(f"Content-Length: {len(body)}")
    else:
        ending = "close"
    start = chance.choice(["HTTP/1.1"] * 40 + ["HTTP/1.0", "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1", "ICY"])
    data = "\r\n".join([f"{start} {status}", *fields, "", ""]).encode("latin-1") + body * has_body
    if is_odd:  # the framing may be lost
        return Reply([data + chance.choice([b"", b"", b"surplus"])], "close")
    if is_broken:
        cut = chance.choice([0, chance.randrange(len(data)), len(data) - 1, len(data) - 6])
        return Reply([data[:cut]], chance.choice(["close", "reset", "corrupt", "timeout", "interrupt", "kill"]))
    cut = chance.randrange(len(data)) if chance.random() < 0.2 else 0
    return Reply([data[:cut], data[cut:]], "close" if chance.random() < 0.03 and not is_large else ending)


def _chunked(chance: random.Random, body: bytes) -> bytes:
    size = len(body) // chance.choice([1, 2, 20]) + 1
    line = chance.choice([b"%x"] * 8 + [b"%X", b"0%x", b"%x;e=1", b"%x ", b"z%x"]) + b"\r\n%b\r\n"
    chunks = [body[at : at + size] for at in range(0, len(body), size)]
    trailer = chance.choice([b"", b"", b"", b"X-Sum: 1\r\n"])
    return b"".join(line % (len(chunk), chunk) for chunk in chunks) + b"0\r\n" + trailer + b"\r\n"
