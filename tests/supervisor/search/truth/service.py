"""HTTP services that log what they did, with monotonic times. They share no code with swarmproof.

    python service.py PORT DATA ROLE [ARGUMENT...]

gateway STORE_PORT              passes orders on, and answers 503 if the store does not answer
store sound|damaging            `damaging` loses some orders and repeats others when it restarts
worker HOW CPU_MS [NEXT_PORT]   computes for each request, in a thread or in a child process, and calls the next
queue MODE CAPACITY             serves so many requests a second without the CPU; see `Queue` for the modes
"""

import contextlib
import http.client
import json
import math
import os
import signal
import sys
import threading
import time
import warnings
from collections import deque
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

LOG = "truth.jsonl"
LOST, REPEATED = 7, 3


def log(**entry):
    """One write, so that threads and children need no lock."""
    file = os.open(Path(sys.argv[2], LOG), os.O_WRONLY | os.O_APPEND | os.O_CREAT)
    os.write(file, json.dumps({"at_s": time.monotonic(), **entry}).encode() + b"\n")
    os.close(file)


def call(port, method, body):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", int(port))) as connection:
        connection.request(method, "/", body)
        return connection.getresponse().read()


def compute(cpu_s):
    until_s = time.thread_time() + cpu_s
    while time.thread_time() < until_s:
        sum(range(1000))


class CpuLog:
    """Logs the CPU time that the process has used since its last entry."""

    def __init__(self):
        self._lock, self._logged_s = threading.Lock(), time.process_time()

    def write(self, **entry):
        with self._lock:
            before_s, self._logged_s = self._logged_s, time.process_time()
            log(cpu_s=self._logged_s - before_s, **entry)


class Gateway:
    def __init__(self, store_port):
        self._store_port = store_port

    def answer(self, method, body):
        try:
            status, reply = 200, call(self._store_port, method, body)
        except OSError, http.client.HTTPException:
            status, reply = 503, b""
        log(method=method, order=body.decode(), status=status)
        return status, reply


class Store:
    def __init__(self, mode):
        self._file, self._lock = Path(sys.argv[2], "orders"), threading.Lock()
        self._file.touch()
        if mode == "damaging":
            orders = self._file.read_text().splitlines(keepends=True)
            self._file.write_text("".join(orders[LOST:] + orders[LOST : LOST + REPEATED]))

    def answer(self, method, body):
        with self._lock, self._file.open("ab") as file:
            if method == "GET":
                return 200, json.dumps(self._file.read_text().split()).encode()
            file.write(body + b"\n")
        return 200, b""


class Worker:
    """HOW is `thread`, `child` (which is waited for), or `unreaped` (a child, with SIGCHLD ignored)."""

    def __init__(self, how, cpu_ms, next_port=None):
        self._how, self._cpu_s, self._next_port = how, float(cpu_ms) / 1000, next_port
        self._log = CpuLog()
        warnings.filterwarnings("ignore", ".*multi-threaded, use of fork", DeprecationWarning)  # a child takes no lock
        if how == "unreaped":
            signal.signal(signal.SIGCHLD, signal.SIG_IGN)

    def answer(self, method, body):
        if self._how == "thread":
            compute(self._cpu_s)
        elif pid := os.fork():
            with contextlib.suppress(ChildProcessError):
                os.waitpid(pid, 0)
        else:
            compute(self._cpu_s)
            log(cpu_s=time.process_time())
            os._exit(0)
        if self._next_port:
            call(self._next_port, method, body)
        self._log.write()
        return 200, b""


class Queue:
    """First come, first served. It is overloaded while the last second's requests exceed its capacity by a fifth.

    plain       works off its backlog
    metastable  runs at half its speed while it has a backlog, which therefore stays
    sheds       refuses what would have to wait, so it has no backlog; the following modes do too
    cools       is slow until 6 s after an overload
    errors      answers 503 at once, for ever after an overload
    relapses    does so from 13 s after an overload
    absorbs     serves any load at once, but answers 503 from 3 s after an overload
    """

    def __init__(self, mode, capacity):
        self._mode, self._capacity, self._lock = mode, float(capacity), threading.Lock()
        self._free_s, self._overloaded_s, self._log = 0.0, None, CpuLog()
        self._arrivals_s = deque(maxlen=round(1.2 * self._capacity))

    def answer(self, _method, _body):
        with self._lock:
            arrived_s = time.monotonic()
            status, delay_s = self._admit(arrived_s)
            self._log.write(arrived=True)
        time.sleep(delay_s)
        self._log.write(status=status, took_s=time.monotonic() - arrived_s)
        return status, b""

    def _admit(self, now_s):
        mode, arrivals_s = self._mode, self._arrivals_s
        arrivals_s.append(now_s)
        if len(arrivals_s) == arrivals_s.maxlen and now_s - arrivals_s[0] < 1:
            self._overloaded_s = now_s
        since_s = -1 if self._overloaded_s is None else now_s - self._overloaded_s
        wait_s = max(0.0, self._free_s - now_s)
        if since_s >= {"errors": 0, "relapses": 13, "absorbs": 3}.get(mode, math.inf):
            return 503, 0
        if mode == "absorbs":
            return 200, 0
        if mode not in ("plain", "metastable") and wait_s > 0.1:
            return 503, 0
        self._free_s = now_s + wait_s + (2 if mode == "metastable" and wait_s > 0.3 else 1) / self._capacity
        return 200, self._free_s - now_s + (0.6 if mode == "cools" and 0 <= since_s < 6 else 0)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self):
        status, body = self.server.role.answer(self.command, self.rfile.read(int(self.headers["Content-Length"] or 0)))
        with contextlib.suppress(ConnectionError):
            self.wfile.write(b"HTTP/1.1 %d -\r\nContent-Length: %d\r\n\r\n%s" % (status, len(body), body))

    def do_POST(self):
        self.do_GET()


if __name__ == "__main__":
    role = {"gateway": Gateway, "store": Store, "worker": Worker, "queue": Queue}[sys.argv[3]](*sys.argv[4:])
    ThreadingHTTPServer.request_queue_size = 1024
    server = ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler)
    server.role = role
    server.serve_forever()
