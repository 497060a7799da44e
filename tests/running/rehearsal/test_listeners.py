"""An endless listener passes `swarmproof try` only while it receives something."""

import pytest

from swarmproof.core.units import NS_PER_S
from swarmproof.load.rehearsal.journal import OpenStep
from swarmproof.records.examples.steps import Step
from tests.running.rehearsal.test_try import failed
from tests.support.real_runs import real_run

SCRIPT = r"""
import gevent, locust, swarmproof
from gevent.pywsgi import WSGIServer

def serve(environ, start):
    start("200 OK", [("Content-Type", "text/event-stream")])
    yield b"data: hello\n\n"
    for _ in range(600):
        gevent.sleep(0.2)
        yield b"data: tick\n\n" if environ["PATH_INFO"] == "/ticks" else b": heartbeat\n\n"

server = WSGIServer(("127.0.0.1", 0), serve, log=None)
server.start()
HOST = f"http://127.0.0.1:{server.server_port}"

class Caught(swarmproof.FastHttpUser):
    host = HOST

    @locust.task
    def caught(self):
        with self.client.get(PATH, stream=True, catch_response=True) as response:
            list(response.iter_events())

class Plain(swarmproof.FastHttpUser):
    host = HOST

    @locust.task
    def plain(self):
        list(self.client.get(PATH, stream=True).iter_events())

class Stock(locust.HttpUser):
    host = HOST

    @locust.task
    def stock(self):
        list(self.client.get(PATH, stream=True).iter_lines())
"""


@pytest.mark.extended
@pytest.mark.parametrize(("path", "code"), [("/ticks", 0), ("/heartbeats", 1)])
def test_an_endless_stream_passes_while_it_has_events(tmp_path, path, code):
    (tmp_path / "listeners.py").write_text(f"PATH = {path!r}\n{SCRIPT}")
    done = real_run(tmp_path, "listeners.py", "--task-timeout", "5s", command="try")
    output = done.console
    assert done.returncode == code, output
    assert failed(output) == {"caught", "plain", "stock"} if code else "3 steps passed" in output, output


@pytest.mark.parametrize(("seconds", "expected"), [([], False), ([1], False), ([1, 2, 3], False), ([2, 5, 8], True)])
def test_pushes_count_until_they_are_overdue(seconds, expected):
    step = OpenStep(Step("Listener", "listen"))
    for second in seconds:
        step.note_push(second * NS_PER_S)
    assert step.gets_pushes(10 * NS_PER_S) == expected
