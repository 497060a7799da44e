"""A WSGI application that spends 50 ms on each call in the way that its path names, and logs the CPU time of that."""

import contextlib
import os
import resource
import subprocess
import sys
import threading
import time

import psycopg

LOG = os.open(os.environ["CPU_LOG"], os.O_WRONLY | os.O_APPEND | os.O_CREAT)
WORK_S = 0.05
COMMITS = "do $$ begin for n in 1..300 loop insert into orders default values; commit; end loop; end $$"
local = threading.local()


def compute():
    began_s = time.thread_time()
    while time.thread_time() - began_s < WORK_S:
        sum(range(1000))
    return time.thread_time() - began_s


def start_child():
    before_s = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    subprocess.run([sys.executable, "-ISc", f"import time\nwhile time.process_time() < {WORK_S}: pass"], check=True)
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before_s


def commit():
    if not hasattr(local, "connection"):
        local.connection = psycopg.connect(os.environ["DB"], autocommit=True)
        with contextlib.suppress(psycopg.Error):  # another thread was first
            local.connection.execute("create table orders (id serial)")
    local.connection.execute(COMMITS)


WAYS = {"/compute": compute, "/child": start_child, "/sleep": lambda: time.sleep(WORK_S), "/commit": commit}


def application(environ, start_response):
    used_s = WAYS.get(environ["PATH_INFO"], float)() or 0
    os.write(LOG, f"{time.monotonic_ns()} {used_s}\n".encode())
    start_response("200 OK", [("Content-Length", "2")])
    return [b"ok"]
