"""Runs whose measured period is compared with a server's log."""

import sys
from contextlib import closing

from swarmproof.report.reading import read_contents
from tests.support.processes import Process
from tests.support.real_runs import count_in, real_run

SERVER = """
import sys, time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        with open(sys.argv[1], "a") as log:
            log.write(f"{time.monotonic()} {self.path}\\n")
        time.sleep(3 if self.path == "/slower" else 0)
        self.send_response(500 if self.path == "/broken" else 200)
        self.send_header("Content-Length", "0")
        self.end_headers()

server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
print(server.server_port, flush=True)
server.serve_forever()
"""
USER = """
import gevent, locust
import swarmproof.load.process.always_record
from locust.clients import HttpSession

block = gevent.monkey.get_original("time", "sleep")

def get(environment, path, **options):
    HttpSession(environment.host, environment.events.request, None).get(path, name="/", **options)

class Visitor(locust.HttpUser):
    wait_time = locust.constant_pacing(0.25)

    @locust.task
    def visit(self):
        self.client.get("/")
"""


def run(folder, script, *options, way="run", plan="", requests=0):
    """Return the process, the run's contents, and the times at which the users' requests arrived.

    The load ends after so many `requests`, or else by itself.
    """
    (folder / "locustfile.py").write_text(USER + script)
    (folder / "plan.toml").write_text(f'[load]\nlocustfile = "locustfile.py"\n{plan}')
    source, command = ("plan.toml", "run") if way == "run" else ("locustfile.py", "locust")
    served, workers = count_in(folder / "log", " /\n"), 2 * (way == "processes")
    until = (lambda: served() >= requests) if requests else None
    with closing(Process([sys.executable, "-c", SERVER, str(folder / "log")])) as server:
        host = f"http://127.0.0.1:{server.read_line().strip()}"
        done = real_run(folder, source, "-H", host, *options, command=command, workers=workers, rate=None, until=until)
    lines = map(str.split, (folder / "log").read_text().splitlines())
    return done, read_contents(done.directory), [float(at) for at, path in lines if path == "/"]


def held(contents):
    return [result.holds for result in contents.stored.check("thresholds").limits.results]
