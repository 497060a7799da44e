"""An HTTP server with one worker process, whose fate begins with the first request to /load.

    python parent.py PORT FATE [OPTION ...]

`replaces`: a worker that ends gets a successor. `logs`: the log says how it ended. `neglects`: it is never reaped.
The truth is in the file `truth`, one event a line.
"""

import os
import signal
import subprocess
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, HTTPServer

WORKER = "import sys; sys.exit(int(sys.stdin.readline() or 0))"
#: A younger child would count as a job.
WORKS_S = 3.0


def note(event):
    with open("truth", "a") as file:
        file.write(event + "\n")


def start():
    note("started")
    return subprocess.Popen([sys.executable, "-S", "-c", WORKER], stdin=subprocess.PIPE, bufsize=0)


def supervise(worker, fate, options):
    loaded.wait()
    time.sleep(WORKS_S)
    if fate == "grows":
        worker = start()
        time.sleep(WORKS_S)
    if fate in ("freezes", "pauses"):
        os.kill(worker.pid, signal.SIGSTOP)
        note("stopped")
        if fate == "pauses":
            time.sleep(2.5)
            os.kill(worker.pid, signal.SIGCONT)
            note("continued")
    elif fate != "works":
        worker.stdin.write(b"1\n" if fate == "crashes" else b"0\n")
        note("crashed" if fate == "crashes" else "finished")
    if "neglects" not in options:
        code = worker.wait()
        if "logs" in options:
            print(f"worker {worker.pid} exited with code {code}", flush=True)
        if "replaces" in options:
            worker = start()
    threading.Event().wait()


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        if self.path == "/load":
            loaded.set()
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_):
        pass


if __name__ == "__main__":
    loaded, first = threading.Event(), start()
    threading.Thread(target=supervise, args=(first, sys.argv[2], sys.argv[3:]), daemon=True).start()
    HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
