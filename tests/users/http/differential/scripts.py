"""Seeded scripts, as source text so that a failure can be pasted into a locustfile.

Where a combination is avoided, a comment names its row in docs/guides/http.md; test_documented.py covers those.
"""

import re
from random import Random
from typing import Any

from tests.users.http.differential.server import BODIES, CODINGS, COOKIES, LOCATIONS

HOSTS = ["http://{}", "http://{}", "http://{}/shop", "http://{}/shop/", "http://{}/", "http://ann:s%40cret@{}"]
DEFAULT_HEADERS = [
    None,
    None,
    {"X-Team": "blue", "User-Agent": "mine"},
    {"Content-Type": "application/xml", "accept": "*/*"},
    {"Authorization": "Bearer class", "Cookie": "of=class"},
    {"X-Number": 7, "X-List": ["a", "b"]},
]
METHODS = ["get", "get", "get", "post", "post", "put", "patch", "delete", "head", "options"]
ENDINGS = [
    "",
    "",
    "/",
    "/a b",
    "/ü/€",
    "/%7Ex%2F",
    "/100%",
    "/a;v=1",
    "/{id}|[0]",
    "?",
    "?q=a b&r=ü",
    "?a=%26",
    "#part",
]
PARAMS = [
    "{'a': 1, 'b': 'x y&z'}",
    "{'a': [1, None, 'ü'], 'b': None}",
    "[('a', 1), ('a', 2)]",
    "'raw=1&b'",
    "{'on': True, 'e': '', 'b': b'\\xff'}",
    "{'n': iter([1, 2])}",
]
HEADERS = [
    {},
    {"X-One": "1", "x-team": "red"},
    {"Host": "shop.test"},
    {"host": "shop.test"},
    {"Cookie": "session=own"},
    {"authorization": "Bearer own"},
    {"Content-Type": "text/csv"},
    {"accept": "text/html", "accept-encoding": "br"},
    {"X-List": ["1", "2"]},
    {"X-Number": 5, "X-Empty": "", "X-Latin": "é 100%"},
    {"X-Request-Id": "mine"},
    {"Transfer-Encoding": "chunked"},
]
PAYLOADS = [
    "json={'a': [1, None, 'ü']}",
    "json=[]",
    "json=0",
    "data='grüße'",
    "data=b'\\x00\\xff%s'",
    "data=''",
    "data={'a': 'b c', 'n': 1, 'ü': '&'}",
    "data='x', json=1",
    "data={}, json={}",
    "data='x' * 70_000",
    "files={'f': ('a.txt', b'abc', 'text/plain')}, data={'of': ['me', 2]}",
    "files=[('f', io.BytesIO(b'abc'))]",
    "files={'f': ('a', 'abc', 'text/plain', {'Expires': '0'}, 'edge')}",
]
OPTIONS = ["name='named'", "auth=('bob', b'p:w')", "allow_redirects=False", "context={'step': 1}", "max_redirects=1"]
CHANGES = [
    "c.auth_header = 'Bearer set'",
    "c.auth_header = None",
    "c.base_url = url + '/v2/'",
    "c.cookiejar.clear()",
    "c.request_name = 'group'",
    "c.request_name = None",
    "for cookie in c.cookiejar: cookie.value = 'edited'",
    "c.request = lambda method, path, inner=c.request, **more: see(sorted(more)) or inner(method, path, **more)",
]
OUTCOMES = [
    "pass",
    "r.success()",
    "r.failure('no')",
    "r.failure(ValueError('no'))",
    "r.failure('no'); r.success()",
    "raise ResponseError('no')",
    "user.visits += 1",
    "see(sorted(r.request_meta))",
    "r.request_meta.update(name='renamed', response_length=3)",
    "r.request_meta.update(request_type='RPC', tenant=7)",
    "r.request_meta['exception'] = ValueError('set')",
]
HEAD = (
    "see(r.status_code, r.ok, r.status, bool(attempt(r.raise_for_status)), "
    "[field for field in r.info().items() if field[0] != 'X-Request-Id'])"
)
WHOLE = [
    "r.content, r.data, r.text, r.encoding",
    "attempt(r.json)",
    "setattr(r, 'encoding', 'cp1252'), r.text",
    "r.headers['X-TWICE'], r.headers.get('absent'), r.isclosed(), r.release()",
    "r.request.method, r.request.url_split.host, r.request.get_header('X-One')",
    "r.ok and (r.history[:0], [one.status_code for one in r.history]), r.elapsed.total_seconds() > 0",
    "r.ok or (r.error.code, r.error.response.status_code, r.error.request.method)",
    "'content-length' in r.headers and len(r)",
]
STREAMED = [
    "r.read(3), r.read(70_000), r.read()",
    "r.readline(), r.stream.readline(b'\\n'), r.content",
    "b''.join(r)",
    "b''.join(r.stream)",
    "b''.join(r.iter_content(700, decode_content=False))",
    "next(r.iter_content(1), None), r.release()",
    "r.text",
]


def generate(seed: int) -> tuple[dict[str, Any], list[str]]:
    """Attributes of the user class, and the steps of its task."""
    random = Random(seed)
    host = random.choice(HOSTS)
    settings = {
        "host": host,
        "default_headers": random.choice(DEFAULT_HEADERS),
        "max_redirects": random.choice([3, 3, 3, 0]),
        "max_retries": random.choice([0, 0, 0, 1]),
    }
    steps = []
    for _ in range(5):
        step = request(random, "" if host.endswith("/") else "/")
        if "Content-Type" in (settings["default_headers"] or ()):  # row "`Content-Type` in `default_headers`"
            step = step.replace("data={'a'", "json={'a'")
        if "/to-again" in step:  # row "too many redirects"
            step = step.replace("max_redirects=1", "max_redirects=2")
        # From the third time on, a request takes the prepared path, which must notice changes to the client.
        steps += [step] * random.choice([1, 3])
        if random.random() < 0.4:
            steps += [random.choice(CHANGES), step]
    return settings, [
        *steps,
        "see(c.base_url, c.auth_header, sorted((one.name, one.value, one.path) for one in c.cookiejar))",
    ]


def path(random: Random, *, streams: bool) -> str:
    parts = [random.choice(["shop", "page"])]
    bodies = list(BODIES)
    kind = random.random()
    if kind < 0.3:
        # Rows "reading a body that has been loaded" and "a request without a response".
        places = [name for name in LOCATIONS if not (streams and name in ("missing", "again"))]
        places.remove("loop")  # row "too many redirects"
        parts += [f"status-{random.choice([301, 302, 303, 307, 308])}", f"to-{random.choice(places)}"]
    elif kind < 0.55 and not streams:  # row "reading a body that has been loaded"
        parts.append(f"status-{random.choice([201, 204, 206, 302, 304, 400, 401, 404, 429, 500, 503])}")
    choices = {"body": bodies, "cookie": list(COOKIES), "framing": ["chunked", "close"]}
    if not streams:  # row "a compressed stream"
        choices["coding"] = list(CODINGS)
    parts += [f"{name}-{random.choice(values)}" for name, values in choices.items() if random.random() < 0.35]
    return "/".join(parts) + random.choice(ENDINGS)


def request(random: Random, slash: str) -> str:
    style = random.choice(["plain", "plain", "bare", "caught", "caught", "rest", "stream", "with", "lines", "renamed"])
    method = "get" if style in ("bare", "lines") else random.choice(METHODS)
    target = path(random, streams=style in ("stream", "with", "lines"))
    arguments = [f"url + {'/' + target!r}" if random.random() < 0.15 else repr(slash + target)]
    if style != "bare":
        if random.random() < 0.3:
            empty = ["{}", "{'kind': [None]}"]
            arguments.append(f"params={random.choice(PARAMS + empty)}")
        if random.random() < 0.5:
            headers = random.choice(HEADERS)
            if not ("Transfer-Encoding" in headers and "/to-" in target):  # row "headers after a redirect"
                arguments.append(f"headers={headers}")
        if random.random() < (0.8 if method.startswith("p") else 0.1):
            arguments.append(random.choice(PAYLOADS))
        arguments += [option for option in OPTIONS if random.random() < 0.15]
    given = ", ".join(arguments)
    call = f"c.{method}({given}"
    if random.random() < 0.1:
        call = f"c.request({random.choice([method, 'PURGE'])!r}, {given}"
    if not call.startswith("c.post("):
        # Row "301 or 302 after another method than POST". HEAD also keeps its body after a 303.
        status = "status-307/to-" if method == "head" else "status-303/to-"
        call, given = (re.sub("status-30[123]/to-", status, text) for text in (call, given))
    # Rows "`response.url`" and "a request without a response".
    url = "" if "params=" in given else ", r.url"
    looks = [one for one in WHOLE if style != "caught" or "history" not in one]  # row "`history` and `elapsed`"
    whole = f"r.status_code and ({HEAD}, see({random.choice(looks)}{url}))"
    streamed = f"r.status_code and ({HEAD}, see({random.choice(STREAMED)}))"
    return {
        "caught": f"with {call}, catch_response=True) as r: {whole}; {random.choice(OUTCOMES)}",
        "rest": f"with user.rest({method.upper()!r}, {given}) as r: see(r.js); assert {random.random() < 0.7}, 'no'",
        "stream": f"r = {call}, stream=True); {streamed}",
        "with": f"with {call}, stream=True) as r: {streamed}",
        "lines": f"see(list(c.iter_lines({given})))",
        "renamed": f"c.request_name = None\nwith c.rename_request('block'): {call})",
    }.get(style, f"r = {call}); see(r.status_code, r.content); {whole}")
