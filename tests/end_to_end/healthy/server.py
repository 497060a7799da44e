"""A sound shop with the habits of real servers: `server.py PORT DATA LOG [HABIT=VALUE ...] [BACKEND_PORT ...]`.

One port speaks HTTP, JSON-RPC in lines, and F00D. With backends, it is a proxy before them. It shares no code with the
product, and its log is the truth: a JSON object for each start, pause and reply.
"""

import asyncio
import contextlib
import itertools
import json
import random
import sys
import time
from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import parse_qsl

#: With this seed, a share of 0.2% fails the 125th request, and never 1% of those so far.
ERROR_SEED = 42
PUSH_INTERVAL_S = 0.1
#: A longer standstill of the event loop is logged as a pause.
PAUSE_S = 2
REDIRECTS = {"/about": "/en/about", "/download": "/files/report.pdf?signature=abc"}


@dataclass(frozen=True)
class Habits:
    """How the shop behaves. Periods count from the first request of a process."""

    base_s: float = 0.01
    jitter_s: float = 0  #: up to this much more
    tail: float = 0  #: the sigma of a log-normal factor
    workers: float = 1000  #: further requests wait for one
    miss_share: float = 0  #: cache misses, which take 250 ms more
    cold_s: float = 0  #: the first request for each item takes this much more
    warm_up_s: float = 0  #: it starts 15 times slower, and speeds up for this long
    gc_every_s: float = 0  #: it stands still for 400 ms
    job_every_s: float = 0  #: from the 8th to the 12th second of each period, replies take 250 ms more
    per_order_s: float = 0  #: each stored order slows the list by this much
    error_share: float = 0
    error_status: float = 503
    rate_limit: float = 0  #: requests a second; the others get 429
    session_s: float = 1e6  #: the life of a cookie or token
    idle_s: float = 1e6  #: it closes a connection that was idle for this long
    mail_batch_s: float = 0  #: mails are sent in batches
    mail_delay_s: float = 0
    mail_refusal_every: float = 0  #: every such read of the mails gets 503


async def read_message(reader, start=b""):
    """Return the first line, the headers and the body of an HTTP message, and all its bytes."""
    head = start + await reader.readuntil(b"\r\n\r\n")
    first, *lines = head.decode().strip().split("\r\n")
    headers = {name.lower(): value for name, value in (line.split(": ", 1) for line in lines)}
    body = await reader.readexactly(int(headers.get("content-length", 0)))
    return first, headers, body, head + body


def http_reply(status, body=None, headers=""):
    text = b"<html>unavailable</html>" if status >= 500 else json.dumps(body).encode()
    return f"HTTP/1.1 {status} -\r\n{headers}Content-Length: {len(text)}\r\n\r\n".encode() + text


def redirect(location, session=None):
    cookie = "" if session is None else f"Set-Cookie: session={session}\r\n"
    return 302, None, f"Location: {location}\r\n{cookie}"


class Shop:
    def __init__(self, data, log, habits, backends):
        self.habits, self.backends = habits, backends
        self._log = log.open("a", buffering=1)
        self._store = (data / "orders").open("a+", buffering=1)
        self._store.seek(0)
        self._orders = [json.loads(line) for line in self._store]
        self._workers = asyncio.Semaphore(int(habits.workers))
        self._errors = random.Random(ERROR_SEED)
        self._cached, self._first_request = set(), None
        self._allowance, self._allowance_at = habits.rate_limit, time.time()
        self._mail_reads, self._turns = itertools.count(1), itertools.count()
        self._idle_connections = defaultdict(list)

    def note(self, event, **fields):
        self._log.write(json.dumps({"event": event, "at": time.time(), **fields}) + "\n")

    def note_reply(self, path, status, began):
        self.note("reply", path=path, status=status, seconds=time.time() - began)

    def _service_s(self, path):
        habits, age_s = self.habits, time.time() - self._first_request
        seconds = habits.base_s * random.lognormvariate(0, habits.tail) + random.uniform(0, habits.jitter_s)
        if random.random() < habits.miss_share:
            seconds += 0.25
        if path.startswith("/item/") and path not in self._cached:
            self._cached.add(path)
            seconds += habits.cold_s
        if age_s < habits.warm_up_s:
            seconds *= 15 - 14 * age_s / habits.warm_up_s
        if habits.gc_every_s:
            seconds += max(0, 0.4 - age_s % habits.gc_every_s)
        if habits.job_every_s and 8 < age_s % habits.job_every_s < 12:
            seconds += 0.25
        if path == "/orders":
            seconds += habits.per_order_s * len(self._orders)
        return seconds

    async def _work(self, path, seconds=None):
        async with self._workers:
            await asyncio.sleep(self._service_s(path) if seconds is None else float(seconds))

    def _is_over_limit(self):
        limit, now = self.habits.rate_limit, time.time()
        self._allowance = min(limit, self._allowance + (now - self._allowance_at) * limit)
        self._allowance_at = now
        if self._allowance < 1:
            return limit > 0
        self._allowance -= 1
        return False

    def _order(self, ref):
        self._orders.append([ref, time.time()])
        self._store.write(json.dumps(self._orders[-1]) + "\n")
        return 201, None

    def _mails(self):
        habits, until = self.habits, time.time() - self.habits.mail_delay_s
        if habits.mail_refusal_every and next(self._mail_reads) % habits.mail_refusal_every == 0:
            return 503, None
        if habits.mail_batch_s:
            until -= until % habits.mail_batch_s
        return 200, [ref for ref, at in self._orders if at <= until]

    def _immediate_answer(self, method, path, headers, body):
        """Return the status, body and headers of a reply that takes no work, or None."""
        now = time.time()
        logged_in = float(headers.get("token") or headers.get("cookie", "=0").partition("=")[2])
        has_expired = now - logged_in > self.habits.session_s
        match method, path:
            case "GET", "/mails":
                return self._mails()
            case "GET", "/all":
                return 200, [ref for ref, _ in self._orders]
            case "POST", "/orders":
                return self._order(json.loads(body)["ref"])
            case _ if self._is_over_limit():
                return 429, None, "Retry-After: 1\r\n"
            case "POST", "/login":
                return redirect("/home", session=now)
            case "POST", "/token":
                return 200, str(now)
            case "GET", "/logout":
                return redirect("/login", session=0)
            case "GET", "/account" if has_expired:
                return redirect("/login?next=/account")
            case "GET", "/notes" if has_expired:
                return 400, "the token has expired"
            case "GET", _ if path in REDIRECTS:
                return redirect(REDIRECTS[path])
        return None

    async def _worked_answer(self, path, query):
        await self._work(path, query.get("wait"))
        if self._errors.random() < self.habits.error_share:
            return int(self.habits.error_status), None
        return 200, {"items": [1, 2, 3]}

    async def _push(self, writer, path, template):
        with contextlib.suppress(OSError):
            for number in itertools.count():
                began = time.time()
                writer.write(template % number)
                await writer.drain()
                self.note_reply(path, 200, began)
                await asyncio.sleep(PUSH_INTERVAL_S)

    async def _serve_http(self, start, reader, writer):
        first, headers, body, _ = await read_message(reader, start)
        began, (method, target, _) = time.time(), first.split()
        path, _, query = target.partition("?")
        if path == "/events":
            writer.write(b"HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\nTransfer-Encoding: chunked\r\n\r\n")
            await self._push(writer, path, b"10\r\ndata: %08d\n\n\r\n")
            return
        answer = self._immediate_answer(method, path, headers, body)
        answer = answer or await self._worked_answer(path, dict(parse_qsl(query)))
        writer.write(http_reply(*answer))
        self.note_reply(path, answer[0], began)

    async def _serve_rpc(self, start, reader, writer):
        call, began = json.loads(start + await reader.readline()), time.time()
        await self._work(call["method"])
        writer.write(json.dumps({"jsonrpc": "2.0", "id": call["id"], "result": True}).encode() + b"\n")
        self.note_reply(call["method"], 200, began)
        if call["method"] == "subscribe":
            tick = b'{"jsonrpc": "2.0", "method": "tick", "params": [%d]}\n'
            writer.pushing = asyncio.create_task(self._push(writer, "tick", tick))  # the loop's reference is weak

    async def _serve_f00d(self, _, reader, writer):
        header, began = await reader.readexactly(6), time.time()
        packet = json.loads(await reader.readexactly(int.from_bytes(header[2:])))
        await self._work(packet["opcode"])
        writer.write(b"ACK")
        self.note_reply(packet["opcode"], 200, began)

    async def _forward(self, start, reader, writer):
        """Ask the backends in turn, on connections that are kept alive. After a failure, the next one is asked."""
        *_, request = await read_message(reader, start)
        began = time.time()
        for _ in range(2 * len(self.backends)):
            port = self.backends[next(self._turns) % len(self.backends)]
            idle = self._idle_connections[port]
            try:
                backend = idle.pop() if idle else await asyncio.open_connection("127.0.0.1", port)
                backend[1].write(request)
                *_, reply = await read_message(backend[0])
            except OSError, asyncio.IncompleteReadError:
                idle.clear()
            else:
                idle.append(backend)
                writer.write(reply)
                return
        writer.write(http_reply(502))
        self.note_reply("proxy", 502, began)

    async def serve(self, reader, writer):
        protocols = {b"{": self._serve_rpc, b"\xf0": self._serve_f00d}
        with contextlib.closing(writer), contextlib.suppress(OSError, asyncio.IncompleteReadError):
            while start := await asyncio.wait_for(reader.read(1), self.habits.idle_s):
                self._first_request = self._first_request or time.time()
                await protocols.get(start, self._forward if self.backends else self._serve_http)(start, reader, writer)


async def main(port, data, log, *words):
    habits = {name: float(value) for name, value in (word.split("=") for word in words if "=" in word)}
    shop = Shop(Path(data), Path(log), Habits(**habits), [int(word) for word in words if "=" not in word])
    server = await asyncio.start_server(shop.serve, "127.0.0.1", int(port), backlog=512)
    shop.note("start")
    print(server.sockets[0].getsockname()[1], flush=True)
    while True:
        before = time.monotonic()
        await asyncio.sleep(0.2)
        if time.monotonic() - before > PAUSE_S:
            shop.note("pause")


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
