"""`iter_events()` of the three clients, on good and bad responses. Each case counts one request."""

import gzip
import json
import subprocess
import sys
from pathlib import Path

import pytest

from tests.users.http.servers import Scripted, ok

pytestmark = pytest.mark.slow

SSE = "Content-Type: text/event-stream"
HEAD = f"HTTP/1.1 200 OK\r\n{SSE}\r\nConnection: close\r\n".encode()
CHUNKED = HEAD + b"Transfer-Encoding: chunked\r\n\r\n9\r\ndata: a\n\n\r\n"
CLOSE = "Connection: close"
#: A response -> the data of its events, whether the loop raises, and whether the request fails.
CASES = {
    ok(b"data: a\n\ndata: b\n\ndata: c\n", SSE, CLOSE): (["a", "b"], False, False),
    ok(gzip.compress(b"data: a\n\n" * 900), SSE, CLOSE, "Content-Encoding: gzip"): (["a"] * 900, False, False),
    HEAD + b"\r\ndata: a\r\r": (["a"], False, False),
    CHUNKED + b"0\r\n\r\n": (["a"], False, False),
    CHUNKED: (["a"], True, True),
    HEAD + b"Content-Length: 99\r\n\r\ndata: a\n\n": (["a"], True, True),
    ok(b"data: a\n", SSE, CLOSE): ([], False, True),
    ok(b"data: a\n\n", "Content-Type: application/json", CLOSE): ([], True, True),
    ok(b"data: a\n\n", SSE, CLOSE).replace(b"200 OK", b"503 Busy"): ([], True, True),
    HEAD + b"\r\ndata: a\n\ndata: " + b"x" * 9_000_000: (["a"], True, True),
}
# Locust's clients need gevent's patches, and so a process of their own.
SCRIPT = """
import json, sys
import locust, swarmproof
from locust.env import Environment
from swarmproof.load.script.other_clients import record_all_requests

found = []
for base, host in zip((swarmproof.FastHttpUser, locust.HttpUser, locust.FastHttpUser), sys.argv[2:]):
    environment = Environment(host=host)
    environment.create_local_runner()
    record_all_requests(environment)
    client = type("Reader", (base,), {"host": host})(environment).client
    for number in range(int(sys.argv[1])):
        data, raised = [], False
        try:
            if number % 2:
                with client.get("/", stream=True, catch_response=True) as response:
                    for event in response.iter_events():
                        data.append(event.data)
            else:
                for event in client.get("/", stream=True).iter_events():
                    data.append(event.data)
        except Exception:
            raised = True
        swarmproof.load.tracking.recorder.recorder.gather()
        found.append([data, raised, environment.stats.total.num_requests, environment.stats.total.num_failures])
        environment.stats.reset_all()
print(json.dumps(found))
"""


@pytest.mark.extended
def test_all_clients_read_events_and_fail_bad_streams_alike(tmp_path: Path) -> None:
    answers = [answer for answer in CASES for _ in ("without a block", "with one")]
    with (
        Scripted(*answers, then_close=True) as ours,
        Scripted(*answers, then_close=True) as plain,
        Scripted(*answers, then_close=True) as fast,
    ):
        command = [sys.executable, "-c", SCRIPT, str(len(answers)), ours.url, plain.url, fast.url]
        done = subprocess.run(command, capture_output=True, text=True, timeout=100, cwd=tmp_path, check=False)
    assert (done.returncode, done.stderr) == (0, "")
    expected = [[data, raises, 1, fails] for data, raises, fails in map(CASES.__getitem__, answers)] * 3
    pairs = enumerate(zip(json.loads(done.stdout), expected, strict=True))
    assert [(divmod(index, len(answers)), found) for index, (found, wanted) in pairs if found != wanted] == []
