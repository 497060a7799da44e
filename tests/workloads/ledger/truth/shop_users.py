"""The locustfile for `shop_cases`: one user makes all writes, and ends the test."""

import asyncio
import itertools
import json
import re
import socket
import sqlite3
import subprocess
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from importlib import import_module
from pathlib import Path
from typing import Any
from urllib.parse import urljoin, urlsplit

import gevent
import locust
import requests
from gevent.event import AsyncResult
from gevent.queue import Queue
from locust.contrib.fasthttp import FastHttpSession

import swarmproof
from swarmproof import Ledger
from swarmproof.workloads.ledger.readers import proof
from tests.workloads.ledger.truth.shop import PAGE
from tests.workloads.ledger.truth.shop_cases import CASES, LATE_S, WRITES, Case

proof.BASELINE_S = 30.0  # on a busy machine, one second is too short to read so many tables before the load

PACKAGES = {
    name: import_module(name)
    for name in ("httpx", "aiohttp", "niquests", "pycurl", "curl_cffi")
    if f"{name}-busy" in CASES
}
JOBS: Queue = Queue()


def reader_of(name: str, case: Case) -> dict[str, Any]:
    path = f"/{case.reads}/{name}"

    def pages(client: Any) -> Iterator[str]:
        for number in itertools.count():
            yield from (refs := client.get(path, params={"page": number}).json())
            if len(refs) < PAGE:
                return

    return {
        "list": {"read": lambda client: client.get(path).json()},
        "wrapped": {"read": lambda client: client.get(path).json()["refs"]},
        "complete": {"read": lambda client: client.get(path).json()["refs"], "complete": True},
        "pages": {"read": pages},
        "lookup": {"lookup": lambda client, key: client.get(f"{path}/{key}").json()},
    }[case.reader]


LEDGERS: dict[str, Ledger] = {}
for _name, _case in CASES.items():
    _follows = LEDGERS[_case.follows] if _case.follows else None
    _statuses = {"acknowledged": _case.acknowledged, "refused": [422] * (_case.client == "cart")}
    LEDGERS[_name] = Ledger(_name, within=_case.within, follows=_follows, **_statuses, **reader_of(_name, _case))


async def with_asyncio(url: str, body: Any) -> None:
    """A client that swarmproof cannot know by name."""
    parts, content = urlsplit(url), json.dumps(body).encode()
    reader, writer = await asyncio.open_connection(parts.hostname, parts.port)
    writer.write(f"POST {parts.path} HTTP/1.1\r\nContent-Length: {len(content)}\r\n\r\n".encode())
    writer.write(content)
    head = (await reader.readuntil(b"\r\n\r\n")).decode()
    writer.close()
    if location := re.search(r"Location: (\S+)", head):
        await with_asyncio(urljoin(url, location[1]), body)


async def with_httpx(url: str, body: Any) -> None:
    async with PACKAGES["httpx"].AsyncClient(follow_redirects=True, verify=False, trust_env=False) as client:
        await client.post(url, json=body)


async def with_aiohttp(url: str, body: Any) -> None:
    async with PACKAGES["aiohttp"].ClientSession() as session, session.post(url, json=body):
        pass


def with_pycurl(url: str, body: Any, *, fires_event: bool = False) -> int:
    curl = PACKAGES["pycurl"].Curl()
    for option, value in ((curl.URL, url), (curl.POSTFIELDS, json.dumps(body)), (curl.WRITEFUNCTION, len)):
        curl.setopt(option, value)
    curl.perform()
    if fires_event:
        locust.events.request.fire(request_type="CURL", name="order", response_time=1, response_length=0)
    return int(curl.getinfo(curl.RESPONSE_CODE))


def with_requests(url: str, body: Any) -> int:
    return requests.post(url, json=body).status_code


def with_curl(url: str, body: Any) -> int:
    return int(subprocess.check_output(["curl", "-s", "-w", "%{http_code}", "-d", json.dumps(body), url])[-3:])


def enqueue(url: str, body: Any) -> AsyncResult:
    JOBS.put((url, body, result := AsyncResult()))
    return result


def work() -> None:
    for url, body, result in JOBS:
        result.set(with_requests(url, body))


def with_sql_shell(url: str, body: Any) -> None:
    insert = f"PRAGMA synchronous = OFF; INSERT INTO rows VALUES ('sql-shell', '{body['ref']}', 0)"
    subprocess.run(["sqlite3", "-cmd", ".timeout 9000", "rows.db", insert], check=True)


def with_sql(url: str, body: Any) -> None:
    """The request that another greenlet sends later is not the write."""
    with closing(sqlite3.connect("rows.db", isolation_level=None)) as database:
        database.execute("PRAGMA synchronous = OFF")
        database.execute("INSERT INTO rows VALUES ('sql-then-queue', ?, 0)", (str(body["ref"]),))
    enqueue(url, body)


def sometimes_refused(url: str, body: Any) -> None:
    with socket.socket() as unused, suppress(ConnectionError):
        unused.bind(("127.0.0.1", 0))
        closed = f"http://127.0.0.1:{unused.getsockname()[1]}/"
        asyncio.run(with_asyncio(closed if int(body["ref"][-1], 16) % 2 else url, body))


SENDERS: dict[str, Callable[[str, Any], Any]] = {
    "requests": with_requests,
    "asyncio": lambda *request: asyncio.run(with_asyncio(*request)),
    "httpx": lambda url, body: PACKAGES["httpx"].post(url, json=body, follow_redirects=True, verify=False),
    "httpx-async": lambda *request: asyncio.run(with_httpx(*request)),
    "aiohttp": lambda *request: asyncio.run(with_aiohttp(*request)),
    "niquests": lambda url, body: PACKAGES["niquests"].post(url, json=body),
    "pycurl": with_pycurl,
    "pycurl-events": lambda *request: with_pycurl(*request, fires_event=True),
    "pycurl-pool": lambda *request: gevent.get_hub().threadpool.apply(with_pycurl, request),
    "curl_cffi": lambda url, body: PACKAGES["curl_cffi"].post(url, json=body).status_code,
    "curl": with_curl,
    "thread": lambda *request: enqueue(*request).get(),
    "pool": lambda *request: gevent.get_hub().threadpool.apply(with_requests, request),
    "queue": enqueue,
    "sql": with_sql,
    "asyncio-refused": sometimes_refused,
    "sql-shell": with_sql_shell,
}


class Customer(locust.HttpUser):
    @locust.task
    def shop(self) -> None:
        gevent.spawn(work)
        own = type("Own", (swarmproof.FastHttpUser,), {"host": self.host})(self.environment)
        fast = FastHttpSession(base_url=self.host, request_event=self.environment.events.request, user=self)
        self.clients = {"http": self.client, "fast": fast, "own": own.client}
        for _, (name, case) in itertools.product(range(WRITES), CASES.items()):
            if not case.follows:
                with LEDGERS[name].write() as ref:
                    self.order(case.client, f"{self.host}/{case.writes}/{name}", ref)
        gevent.sleep(LATE_S + 0.5)  # however long the writes took, all are overdue in the final read
        Path("ending").touch()
        self.environment.runner.quit()

    def order(self, client: str, url: str, ref: Any) -> None:
        kind = client.rpartition("-")[2]
        if client in self.clients:
            self.clients[client].post(url, json={"ref": ref}, name="order")
        elif client.startswith("graphql"):
            self.clients[kind].post(url, json={"query": "mutation { order }", "variables": {"ref": ref}}, name="order")
        elif client.startswith("checked-graphql"):
            for query in ("mutation { order }", "query { order }"):
                self.checked(kind, url, {"query": query, "variables": {"ref": ref}})
        elif client == "cart":
            for step in (f"{self.host}/cart/items", url):
                self.client.post(step, json={"ref": ref}, name="order")
        elif client == "assigns":
            self.client.post(url, json={"ref": ref}, name="order")
            ref.assign(int(ref[-4:], 16))
        elif client == "rpc":
            for method in ("order", "show"):
                self.checked("http", url, {"method": method, "ref": ref})
        elif client.startswith("script-"):
            status = SENDERS[client.removeprefix("script-")](url, {"ref": ref})
            (ref.acknowledge if status == 201 else ref.unknown)()
        else:
            SENDERS[client](url, {"ref": ref})

    def checked(self, kind: str, url: str, body: Any) -> None:
        with self.clients[kind].post(url, json=body, name="order", catch_response=True) as response:
            if "errors" in response.json():
                response.failure("declined")
