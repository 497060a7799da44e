"""Makes the same calls with and without the fast path, and prints the differences as JSON.

python -m tests.load.locust_adapter.fast_requests.differential CERTIFICATES FIRST_SEED COUNT
"""

import locust  # isort: skip

import copy
import dataclasses
import functools
import http.client
import json
import logging
import os
import random
import re
import socket
import sys
import traceback
import warnings
import zlib
from collections import Counter
from http.cookiejar import DefaultCookiePolicy
from pathlib import Path
from unittest import mock

import gevent
import requests
import urllib3
from locust.clients import HttpSession
from locust.env import Environment

from swarmproof.load.locust_adapter.attempts.subscription import subscribe
from swarmproof.load.locust_adapter.fast_requests import session as fast_session
from swarmproof.load.locust_adapter.fast_requests.switch import turn_off, turn_on
from swarmproof.load.locust_adapter.http_clients import in_flight
from swarmproof.load.locust_adapter.runtime.optimizations import SWITCH, TESTED
from swarmproof.load.script.exchanges import RawExchange
from swarmproof.load.tracking.call_log import OBSERVERS, CallLog
from swarmproof.load.tracking.greenlet_state import greenlet_state
from tests.load.locust_adapter.fast_requests.server import Server
from tests.load.locust_adapter.fast_requests.traffic import (
    OK,
    CustomAdapter,
    Reply,
    change_session,
    make_call,
    make_reply,
    mark,
)

CALLS_PER_SESSION = 12
CERTIFICATES = Path(sys.argv[1])
PLAIN, TLS = Server(), Server(CERTIFICATES)
REFUSING, SILENT = socket.socket(), socket.create_server(("127.0.0.1", 0))
REFUSING.bind(("127.0.0.1", 0))
#: What the current call has caused, and how often each path was taken and each exception reported.
seen, coverage = [], Counter()


def text_of(value):
    return re.sub(r"0x[0-9a-f]{6,}", "", repr(value))


def brief(data):
    return (data[:600], len(data), zlib.crc32(data)) if isinstance(data, bytes) else text_of(data)


def describe_jar(jar):
    return [dict(vars(cookie)) for cookie in jar]


def describe_request(request):
    if request is None:
        return None
    headers, name = list(request.headers.items()), getattr(request, "_explicit_name", None)
    return request.method, request.url, headers, brief(request.body), describe_jar(request._cookies), name


def describe_response(response):
    described = [type(response), response.status_code, response.reason, response.url, response.encoding, response.links]
    described += [list(response.headers.items()), brief(response.content), describe_jar(response.cookies)]
    described += [describe_request(response.request), describe_request(response.next), bool(response.elapsed)]
    described += [text_of(getattr(response, "error", None)), type(getattr(response, "connection", None))]
    if (raw := response.raw) is not None:
        described += [raw.status, raw.version, raw.reason, list(raw.headers.items()), raw.closed, raw.tell()]
    return described


class BlockLog(CallLog):
    def __init__(self):
        super().__init__()
        self.in_block = True

    def note_traffic(self, data):
        if data:
            seen.append(("traffic without an attempt", brief(data)))


def describe_attempt(call):
    fields = {field.name: getattr(call, field.name) for field in dataclasses.fields(call)}
    return {name: bool(value) if name.endswith(("_ns", "_hop")) else brief(value) for name, value in fields.items()}


def on_request(response, exception, response_time, start_time, **event):
    coverage[type(exception).__name__] += 1
    seen.append(("event", event, text_of(exception)))
    if exception:
        raw = RawExchange(event["request_type"], event["name"], response, exception)
        seen.append(("example", text_of(raw.redacted(raw.credentials()))))


def new_session(server):
    session = HttpSession(server.url, locust.events.request, None)
    session.trust_env, session.verify = False, str(CERTIFICATES / "ca.pem")
    return session


def call(server, session, method, path, *, in_block=True, **named):
    """Return all that the server, the script and the recorders have seen of one call."""

    def run():
        if in_block:
            OBSERVERS[gevent.getcurrent()] = log
        try:
            response = session.request(method, path, **named)
            if named.get("catch_response"):
                with response:
                    response.failure("refused") if response.status_code == 201 else response.success()
            seen.extend(map(describe_response, [*response.history, response]))
            response.close()
        except BaseException as error:
            coverage[type(error).__name__] += 1
            seen.append(("raised", text_of(error)))
        OBSERVERS.pop(gevent.getcurrent(), None)

    log, server.requests = BlockLog(), []
    seen.clear()
    server.caller = gevent.spawn(run)
    server.caller.join(timeout=50)
    assert server.caller.dead, f"{method} {path} hangs: {''.join(traceback.format_stack(server.caller.gr_frame))}"
    attempts = [
        describe_attempt(attempt) for attempt in (greenlet_state(server.caller).call_log or log).calls + log.calls
    ]
    on_wire = [(number, brief(data)) for number, data in server.requests]
    return [on_wire, *seen, describe_jar(session.cookies), *attempts, in_flight.waiting_greenlets()]


def seeded_calls(seed):
    server = TLS if seed % 2 else PLAIN
    with new_session(server) as session:
        for number in range(CALLS_PER_SESSION):
            chance = random.Random(f"{seed} {number}")
            server.reply_to = functools.partial(make_reply, chance)
            if chance.random() < 0.12:
                change_session(chance, session, PLAIN.url)
            method, path, named = make_call(chance)
            yield call(server, session, method, path, in_block=chance.random() < 0.5, **named)


def special_calls(server):
    """Each one follows an ordinary call, which leaves a connection open."""

    def after_ordinary(reply_to, path="/", **named):
        server.reply_to = lambda _: OK
        call(server, session, "GET", "/")
        server.reply_to = reply_to
        return call(server, session, "POST", path, **named)

    def replace_pools(_):
        session.close()
        session.mount(server.url, requests.adapters.HTTPAdapter())
        return Reply([b"HTTP/1.0 200 OK\r\n\r\n"], "close")

    with new_session(server) as session:
        yield after_ordinary(replace_pools)
        for policy in (DefaultCookiePolicy(blocked_domains=["127.0.0.1"]), DefaultCookiePolicy()):
            session.cookies.set_policy(policy)
            for step, attribute in enumerate(2 * ["Max-Age=50"] + 2 * ["Expires=Thu, 01 Jan 1970 00:05:50 GMT"], 1):
                reply = f"HTTP/1.1 204 OK\r\nSet-Cookie: id = {step} ; Path=/; {attribute}\r\n\r\n".encode()
                with mock.patch("time.time", return_value=100.0 * step):
                    described = after_ordinary(lambda _, reply=reply: Reply([reply]))
                yield described
        large = b"HTTP/1.1 200 OK\r\nContent-Length: 900000\r\n\r\n" + random.Random(0).randbytes(900_000)
        for reply in (Reply([large]), Reply([large[:30_000]], "close")):
            yield after_ordinary(lambda _, reply=reply: reply)
        for ending in ("reset", "close"):
            yield after_ordinary(lambda _, ending=ending: Reply([], ending))
        yield after_ordinary(lambda _: OK, verify=str(CERTIFICATES / "other-ca.pem"))
        yield after_ordinary(lambda _: OK, cert="missing.pem")
        yield after_ordinary(lambda _: OK, server.url.replace("//", "//user:secret@") + "/")
        yield after_ordinary(lambda _: Reply([], "kill"), "/refuse-early", data=bytes(16_000_000))
        if server is PLAIN:  # OpenSSL's error depends on which of its writes meets the reset
            yield after_ordinary(lambda _: Reply([], "reset"), "/refuse-early", data=bytes(16_000_000))
        yield after_ordinary(lambda _: Reply([OK.pieces[0][:-1]], "stall"))
        for timeout in (0.001, (60, 0.001)):
            _, *of_client = after_ordinary(lambda _: Reply([]), timeout=timeout)
            while not server.requests:
                gevent.sleep(0.001)
            yield [server.requests, *of_client]
        for change in (
            lambda other: other.hooks["response"].append(mark),
            lambda other: setattr(other, "trust_env", True),
            lambda other: other.mount(server.url, CustomAdapter()),
            lambda other: other.mount(server.url, requests.adapters.HTTPAdapter(max_retries=1)),
        ):
            server.reply_to = lambda _: OK
            with new_session(server) as other:
                change(other)
                yield from (call(server, other, "GET", "/") for _ in range(2))
        session.verify = False
        with warnings.catch_warnings(record=True, action="always") as caught:
            described = after_ordinary(lambda _: OK)
        yield [*described, sum(one.category is urllib3.exceptions.InsecureRequestWarning for one in caught)]
        yield describe_request(copy.deepcopy(session.get("/").request))


def first_calls(server):
    """Each one has to connect, and is followed by an ordinary call."""

    def first(url="/", **named):
        with new_session(server) as session:
            return [call(server, session, "GET", url, in_block=False, **named), call(server, session, "GET", "/")]

    class OtherSocket(socket.socket):
        pass

    server.reply_to = lambda _: OK
    for verify in (False, "other-ca.pem", "missing.pem", __file__):
        yield first(verify=verify and str(CERTIFICATES / verify))
    for sock in (REFUSING, SILENT):
        url = f"{server.url.partition(':')[0]}://127.0.0.1:{sock.getsockname()[1]}/"
        yield first(url, timeout=0.01 if sock is SILENT else None)
    for error in (gevent.GreenletExit, TimeoutError, socket.gaierror):
        with mock.patch("urllib3.util.connection.create_connection", side_effect=error):
            described = first()
        yield described
    with mock.patch("socket.socket", OtherSocket):
        described = first()
    yield described


def differences(label, make_calls):
    turn_off()
    expected = list(make_calls())
    turn_on(lambda obstacle: coverage.update([obstacle.subject]))
    for number, (usual, fast) in enumerate(zip(expected, list(make_calls()), strict=True)):
        if usual != fast:
            pair = next((pair for pair in zip(usual, fast, strict=False) if pair[0] != pair[1]), (usual, fast))
            return [{"case": label, "call": number, "usual": repr(pair[0]), "fast": repr(pair[1])}]
    return []


class Proxy:
    """Like wrapt's wrappers, it passes for the function."""

    def __init__(self, function):
        self.function = function

    def __eq__(self, other):
        return self.function.__wrapped__ == other

    def __hash__(self):
        return hash(self.function.__wrapped__)

    def __getattr__(self, name):
        return getattr(self.function.__wrapped__, name)

    def __get__(self, instance, owner):
        return self if instance is None else functools.partial(self.function, instance)


def with_wrapper(owner, name, *, is_late, disguise=lambda function: function):
    """Return how many of three requests a wrapper has seen, and the subjects of the reports."""
    calls, reports, session = [], [], new_session(PLAIN)
    original = getattr(owner := owner or session, name)

    @functools.wraps(original)
    def wrapper(*arguments, **named):
        calls.append(name)
        return original(*arguments, **named)

    turn_on(reports.append)
    for _ in range(2):
        session.get("/")
    with mock.patch.object(owner, name, disguise(wrapper)):
        if not is_late:
            turn_on(reports.append)
        for _ in range(3):
            session.get("/")
    return [len(calls), *(report.subject for report in reports)]


def with_version(library, version):
    """Return how many requests took the fast path, and the subjects of the reports."""
    reports, session, before = [], new_session(PLAIN), coverage["SocketExchange"]
    with mock.patch.object(library, "__version__", version):
        turn_on(reports.append)
    for _ in range(3):
        session.get("/")
    return [coverage["SocketExchange"] - before, *(report.subject for report in reports)]


def spy(module, name, note):
    original = getattr(module, name)
    setattr(module, name, lambda *arguments, **keywords: (note(name), original(*arguments, **keywords))[1])


def main(first_seed, count):
    os.environ.pop(SWITCH, None)  # both paths are compared here in any case
    for library in (locust, requests, urllib3):  # a new release is compared before its bound is raised
        TESTED[library.__name__] = tuple(map(int, library.__version__.split(".")[:2]))
    logging.disable()
    urllib3.disable_warnings()
    for name in [name for name in os.environ if name.lower().endswith(("_proxy", "_ca_bundle"))]:
        del os.environ[name]
    os.environ.update(http_proxy=PLAIN.url, NETRC=os.devnull)
    urllib3.filepost.choose_boundary = lambda: "boundary"
    subscribe(lambda attempt: seen.append(("ended", attempt.request_type)))
    in_flight.track_stock_clients(Environment())
    locust.events.request.add_listener(on_request)
    for name in ("SocketExchange", "finish_in_libraries"):
        spy(fast_session, name, lambda name: coverage.update([name]))
    for name in ("_cancel", "record_request", "observe_unfinished_body", "observe_resend"):
        spy(in_flight, name, seen.append)
    found = []
    for seed in range(first_seed, first_seed + count):
        found += differences(seed, functools.partial(seeded_calls, seed))
    for server in (TLS, PLAIN):
        found += differences(server.url, functools.partial(special_calls, server))
        found += differences(f"first, {server.url}", functools.partial(first_calls, server))
    wrappers = [
        [
            with_wrapper(requests.Session, "send", is_late=is_late),
            with_wrapper(http.client.HTTPConnection, "putrequest", is_late=is_late),
            with_wrapper(urllib3.HTTPConnectionPool, "urlopen", is_late=is_late, disguise=Proxy),
            with_wrapper(None, "send", is_late=is_late),
        ]
        for is_late in (False, True)
    ]
    versions = [with_version(requests, "3.0.0"), with_version(urllib3, "1.26.20")]
    versions.append(with_version(locust, locust.__version__))
    os.environ[SWITCH] = "1"
    versions.append(with_version(locust, locust.__version__))
    json.dump({"differences": found, "coverage": coverage, "wrappers": wrappers, "versions": versions}, sys.stdout)


if __name__ == "__main__":
    main(*map(int, sys.argv[2:]))
