"""Runs each case with each client against a scripted server, in a process patched by gevent. Prints the records."""

import locust  # isort: skip

import copy
import gzip
import json
import socket
import sys
import urllib.request
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from importlib.util import find_spec
from pathlib import Path
from types import ModuleType

import gevent
import requests
from gevent.event import Event
from locust.env import Environment
from urllib3 import Retry

LOCUST = ("http", "fast", "own")
ALL = (*LOCUST, "requests", "urllib", *(["httpx"] if find_spec("httpx") else []))
#: By name: the function, its clients, the expected statuses in the order of the blocks, and the ledger's arguments.
CASES = {}


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def answer(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.received[self.command] += 1
        action = self.server.script.pop(0)
        if action == "hang":
            self.server.hangs.set()
            self.rfile.read(1)
        if action == "crash":
            self.server.socket.close()
        if action == "truncate":
            self.wfile.write(b"HTTP/1.1 201 Created\r\nContent-Length: 9\r\n\r\n{")
        if action in ("data", "errors"):
            body = gzip.compress(json.dumps({action: ["sold out"] * 20}).encode())
            head = b"HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\nContent-Length: %d\r\n\r\n" % len(body)
            self.wfile.write(head + body)
            return
        if isinstance(action, str):
            self.close_connection = True
            return
        location = {303: "/page", 307: "/login", 308: "/orders/"}.get(action)
        header = f"Location: {location}\r\n" if location else ""
        self.wfile.write(f"HTTP/1.1 {action} X\r\n{header}Content-Length: 2\r\n\r\n{{}}".encode())

    do_GET = do_POST = do_PUT = answer


class Shop:
    """A server of its own and one client for it."""

    def __init__(self, kind, environment):
        from swarmproof import FastHttpUser

        self.kind = kind
        self.server = server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        server.script, server.received, server.hangs = [], Counter(), Event()
        gevent.spawn(self._accept)
        self.host = f"http://127.0.0.1:{server.server_port}"
        self._unused = socket.socket()
        self._unused.bind(("127.0.0.1", 0))
        self.closed = f"127.0.0.1:{self._unused.getsockname()[1]}"
        if base := {"http": locust.HttpUser, "fast": locust.FastHttpUser, "own": FastHttpUser}.get(kind):
            self.user = type("Customer", (base,), {"host": self.host})(environment)
            self.client = self.user.client

    def _accept(self):
        with suppress(OSError):
            while True:
                self.server.process_request(*self.server.get_request())

    def send(self, body, *script, to="/orders", method="POST", **named):
        self.server.script += script
        url, data = to if "://" in to else self.host + to, body.encode() or None
        if self.kind in LOCUST:
            return self.client.request(method, url, data=data, name="one name", **named)
        with suppress(Exception):
            if self.kind == "urllib":
                urllib.request.urlopen(urllib.request.Request(url, data, method=method)).close()
            elif self.kind == "httpx":
                sys.modules["httpx"].request(method, url, content=data, follow_redirects=True, verify=False)
            else:
                requests.request(method, url, data=data)
        return None


def case(expected, clients=ALL, **arguments):
    return lambda function: CASES.update({function.__name__: (function, clients, expected, arguments)})


def sequence(name, expected, steps, clients=ALL, **arguments):
    """Each step is `METHOD URL BODY ANSWER...`."""

    def run(shop, orders):
        with orders.write() as ref:
            for step in steps.format(ref=ref, closed=shop.closed).split("; "):
                method, to, body, *script = step.split()
                shop.send(body.strip("-"), *(int(a) if a.isdigit() else a for a in script), to=to, method=method)

    CASES[name] = run, clients, expected, arguments


ORDER = "POST /orders {ref}"
sequence("created", "ok", "POST /orders?key=hunter22 {ref} 201")
sequence("gateway_timeout", "info", f"{ORDER} 504")
sequence("reset", "info", f"{ORDER} close")
sequence("truncated", "info", f"{ORDER} truncate", LOCUST)
sequence("unlisted", "info", f"{ORDER} 422")
sequence("listed", "fail", f"{ORDER} 422", refused=422)
sequence("conflict", "ok", f"{ORDER} 409", acknowledged=[409])
sequence("accepted", "info", f"{ORDER} 202")
sequence("accepted_within", "ok", f"{ORDER} 202", within="1s")
sequence("no_connection", "fail", "POST /login - 200; POST http://{closed}/orders {ref}")
sequence("no_tls_connection", "fail", "POST https://{closed}/orders {ref}")
sequence("other_host", "ok", f"POST http://{{closed}}/orders {{ref}}; {ORDER} 201")
sequence("retried", "ok", f"{ORDER} 504; {ORDER} 201")
sequence("repeated", "ok", f"{ORDER} 201; {ORDER} 500")
sequence("refusal_after_timeout", "info", f"{ORDER} 504; {ORDER} 422", refused=[422])
sequence("form", "info", f"GET /orders - 200; {ORDER} 500; GET /orders - 200")
sequence("only_read", "info", "GET /orders - 200")
sequence("login", "info", f"POST /login - 200; {ORDER} 500")
sequence("login_without_ref", "info", "POST /graphql login 200; POST /graphql order 500")
sequence("login_then_no_form", "info", "POST /login - 200; GET /form - 500")
sequence("failed_beacon_first", "ok", f"POST /beacon - 500; {ORDER} 201")
sequence("login_again", "ok", f"{ORDER} 401; POST /login - 200; {ORDER} 201")
sequence("audit", "info", f"{ORDER} 500; POST /audit {{ref}} 200")
sequence("checkout", "info", "POST /cart {ref} 200; POST /checkout - 500")
sequence("failed_update", "info", f"{ORDER} 200; PUT /orders {{ref}} 404")
sequence("refused_step", "info", f"POST /validate {{ref}} 200; {ORDER} 422", refused=[422])
sequence("failover", "info", f"POST /v2/orders {{ref}} 503; {ORDER} 201")
sequence("redirect", "info", f"{ORDER} 303 200")
sequence("listed_redirect", "ok", f"{ORDER} 303 500", acknowledged=[303])
sequence("redirect_to_login", "info", f"{ORDER} 307 200")
sequence("redirect_to_slash", "ok", f"{ORDER} 308 201", LOCUST)
sequence("redirect_that_creates", "ok", f"{ORDER} 307 201", LOCUST)
sequence("redirect_with_prefix", "ok", "POST /old/orders {ref} 308 200", LOCUST)
sequence("redirect_elsewhere", "info", "POST /login/new {ref} 308 200", LOCUST)
RESEND = "GET / - 200; PUT /orders {ref}"
sequence("resent", "ok", f"{RESEND} close 201", ("fast", "own"))
sequence("resent_and_refused", "info", f"{RESEND} close 409", ("fast", "own"), refused=[409])
sequence("resent_to_dead_server", "info", f"{RESEND} crash")


@case("ok info", ["http"])
def urllib3_retries(shop, orders):
    retry = Retry(2, allowed_methods=None, status_forcelist=[503])
    shop.client.mount("http://", requests.adapters.HTTPAdapter(max_retries=retry))
    for script in ([503, "close", 201], ["crash"]):
        with orders.write() as ref:
            shop.send(ref, *script)


@case("ok info info info info ok ok", LOCUST, acknowledged=[303, 409])
def caught(shop, orders):
    for script, act in [
        ([201], lambda _: None),
        ([200], lambda response: response.failure("sold out")),
        ([500], lambda response: response.success()),
        ([200], lambda response: response.json()["id"]),
        ([303, 200], lambda response: response.failure("login page")),
        ([303, 200], lambda _: None),
        ([409], lambda _: None),
    ]:
        with orders.write() as ref, suppress(KeyError), shop.send(ref, *script, catch_response=True) as response:
            act(response)


@case("info ok info", LOCUST)
def compressed_graphql_answer(shop, orders):
    for answer in ("errors", "data", "errors"):  # on a new connection, and on an open one
        with orders.write() as ref:
            shop.send(json.dumps({"query": "mutation { order }", "variables": {"ref": ref}}), answer)


@case("info info", LOCUST)
def rejected(shop, orders):
    for status in (200, 201):
        with orders.write() as ref, shop.send(ref, status, catch_response=True) as response:
            response.failure("no")


@case("info", LOCUST)
def failed_after_another_request(shop, orders):
    with orders.write() as ref, shop.send(ref, 200, catch_response=True) as response:
        shop.send("", 200, method="GET")
        response.failure("sold out")


@case("ok info", ["fast", "own"])
def rest(shop, orders):
    for expected in ({}, {"id": 1}):
        shop.server.script.append(200)
        with orders.write() as ref, shop.user.rest("POST", "/orders", json={"ref": ref}) as response:
            assert response.js == expected


@case("ok", LOCUST)
def redirect_that_gives_an_id(shop, orders):
    with orders.write() as ref:
        shop.send(ref, 307, 200)
        ref.assign(7)


@case("info", ["own"])
def unexpected(shop, orders):
    with orders.write() as ref:
        shop.send(ref, 200, expect=201)


@case("info ok")
def raises(shop, orders):
    for reads_back in (False, True):
        with suppress(KeyError), orders.write() as ref:
            shop.send(ref, 200)
            if reads_back:
                shop.send("", 404, method="GET")
            raise KeyError


@case("ok ok ok")
def interrupted_read_back(shop, orders):
    for error in (None, AssertionError, gevent.GreenletExit):
        with suppress(AssertionError, gevent.GreenletExit), orders.write() as ref:
            shop.send(ref, 201)
            shop.send("", 200, method="GET")
            if error:
                raise error


@case("ok info info info")
def left_early(shop, orders):
    for count in (4, 3, 1, 0):
        with orders.write() as ref:
            steps = [("POST", "/login", ""), ("POST", "/cart", ref), ("GET", "/form", ""), ("POST", "/pay", "")]
            for method, to, body in steps[:count]:
                shop.send(body, 500 if (method, count) == ("GET", 3) else 200, to=to, method=method)


@case("info")
def stopped(shop, orders):
    def task():
        with orders.write() as ref:
            shop.send(ref, "hang")

    user = gevent.spawn(task)
    shop.server.hangs.wait()
    user.kill()


@case("ok info ok ok info ok")
def nested(shop, orders):
    with orders.write() as outer:
        shop.send(outer, 201)
        with orders.write() as inner:
            shop.send(outer + inner, 500, to="/payments")
    with orders.write() as outer, orders.write() as inner:
        shop.send(outer + inner, 201)
    with orders.write() as outer, orders.write() as inner:
        shop.send(outer, 500)
        shop.send(inner, 201)


@case("ok info info ok info info")
def spawned(shop, orders):
    with orders.write() as ref:
        gevent.spawn(shop.send, ref, 201).join()
    with orders.write() as ref:
        gevent.spawn(lambda: gevent.spawn(shop.send, ref, 500).join()).join()
    with orders.write() as ref:
        late = gevent.spawn(shop.send, ref, 500)
    late.join()
    with ThreadPoolExecutor(1) as executor:
        with orders.write() as ref:
            executor.submit(shop.send, ref, 201).result()
        with orders.write() as ref:
            executor.submit(shop.send, ref, 500).result()
    go = Event()
    background = gevent.spawn(lambda: go.wait() and shop.send(ref, 201))
    with orders.write() as ref:
        shop.send(ref, 500)
        go.set()
        background.join()


@case("ok info ok info info info info", ["requests"])
def other_clients(shop, orders):
    measure = locust.events.request.measure
    with orders.write():
        pass
    with suppress(OSError), orders.write():
        raise OSError
    with orders.write(), measure("SQL", "insert"):
        pass
    with orders.write(), measure("SQL", "insert"):
        raise OSError
    with orders.write(), gevent.Timeout(0.001, False), measure("SQL", "insert"):
        Event().wait()
    with orders.write() as ref, measure("SDK", "order"):
        shop.send(ref, 500)
    with orders.write() as ref, measure("SDK", "order"):
        shop.send(ref, 200)
        raise ValueError


@case("ok", ["requests"])
def package_named_like_a_client(_shop, orders):
    package = sys.modules["http_settings"] = ModuleType("http_settings")
    exec("def store(ref): pass", vars(package))  # noqa: S102
    with orders.write() as ref:
        package.store(ref)


@case("info info ok ok", ["requests"])
def native_library_is_imported(shop, orders):
    sys.modules["acurl"] = ModuleType("acurl")
    with orders.write():
        pass
    with orders.write():
        shop.send("", 200, to="/login")
    with orders.write() as ref:
        shop.send(ref, 200)
    with orders.write(), locust.events.request.measure("CURL", "order"):
        pass
    del sys.modules["acurl"]


@case("ok fail info", ["http"])
def overridden(shop, orders):
    for number, (status, method) in enumerate([(500, "acknowledge"), (200, "refuse"), (200, "unknown")]):
        with orders.write(number) as ref:
            shop.send(copy.deepcopy(ref), status)
            ref.assign(number + 7)
            getattr(ref, method)()


def outside_blocks(shop):
    """Return what a subscriber hears of requests that no block covers."""
    from swarmproof.load.locust_adapter.attempts.subscription import subscribe
    from swarmproof.load.tracking.call_log import LISTENERS, CallMoment, unobserved

    heard = []
    subscribe(heard.append)
    shop.send("", 200, method="GET")
    shop.send("one", 303, 200, to="/orders?key=7")
    with unobserved():
        shop.send("hidden", 200)
    shop.send("", to=f"http://{shop.closed}/closed")
    if shop.kind in LOCUST:
        with shop.send("two", 200, catch_response=True) as response:
            response.failure("no")
    with locust.events.request.measure("SQL", "insert"):
        pass
    LISTENERS[CallMoment.ENDED].pop()
    assert not any(call.in_block or call.ended_ns < call.sent_ns for call in heard)
    return [
        [call.path + call.query, call.request.decode(), call.delivery.name, call.code, call.destination, call.name]
        + ([call.decision.name] if call.decision else [])
        for call in heard
    ]


def frequent_requests(shop):
    """Return how many requests outside blocks were examined, and how many only counted."""
    from swarmproof.load.locust_adapter.attempts.subscription import subscribe, unsubscribe
    from swarmproof.load.tracking.call_log import WATCHED, CallMoment
    from swarmproof.workloads.ledger.recording import untracked

    WATCHED.clear()
    untracked.FIRST_REQUESTS, collector = 2, untracked.Untracked()
    subscribe(collector.on_attempt, CallMoment.BEGUN)
    for number in range(40):
        shop.send("", 200 if number % 9 else "close", to=f"/orders/{number}")
    unsubscribe(collector.on_attempt, CallMoment.BEGUN)
    (kind,) = collector.about([])
    return len(kind.ends_ns), kind.omitted


def misuse():
    from swarmproof import Ledger

    orders = Ledger("misused", read=list)
    with orders.write(7) as ref:
        pass
    arguments = [
        *({"name": name} for name in ("", 5, "a\nb", "misused")),
        *({"read": read} for read in (None, "/orders", lambda: 1)),
        *({"within": within} for within in ("soon", -1, 0, True)),
        *({"refused": refused} for refused in ("4xx", [4.2], [True])),
        {"refused": [409], "acknowledged": 409},
        {"follows": "misused"},
        {"host": "shop"},
    ]
    calls = [lambda given=given: Ledger(**{"name": "bad", "read": list} | given) for given in arguments]
    calls += [lambda value=value: orders.write(value) for value in ("7", "", {}, True, object())]
    calls += [ref.acknowledge, lambda: ref.assign({"id": 1}), Ledger("follower", read=list, follows=orders).write]
    for call in calls:
        try:
            yield f"accepted: {call()!r}"
        except (TypeError, ValueError, RuntimeError) as error:
            yield str(error)


def main(directory):
    from swarmproof import Ledger
    from swarmproof.load.tracking.recorder import recorder
    from swarmproof.records.histories.events import read_events
    from swarmproof.records.histories.ledgers import trace_of
    from swarmproof.records.run_directory import RunDirectory
    from swarmproof.workloads.ledger.recording.blocks import SCOPES

    if "httpx" in ALL:
        __import__("httpx")
    environment = Environment(events=locust.events)
    environment.create_local_runner()
    recorder.start(directory, "cases")
    results = {}
    for name, (function, clients, _, arguments) in CASES.items():
        for kind in clients:
            shop = Shop(kind, environment)
            function(shop, Ledger(f"{name} {kind}", read=list, **arguments))
            shop.server.socket.close()
            results[f"{name} {kind}"] = {"received": shop.server.received, "writes": [], "causes": []}
    results["outside"] = {kind: outside_blocks(Shop(kind, environment)) for kind in ALL}
    results["frequent"] = {kind: frequent_requests(Shop(kind, environment)) for kind in ("own", "http")}
    recorder.stop()
    for event in sorted(read_events(RunDirectory(directory)), key=lambda event: event.call_ns):
        if event.what == "write":
            results[event.key]["writes"].append(event._asdict() | {"error": str(trace_of(event.error))})
        elif event.what == "detail":
            results[event.key]["causes"] += event.value[3:]
    json.dump(results | {"misuse": list(misuse()), "scopes": len(SCOPES)}, sys.stdout)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
