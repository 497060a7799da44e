"""Which streams of the three clients have a total time, and which leave it missing."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from swarmproof import FastHttpUser
from tests.load.in_process import in_process
from tests.users.http.servers import Scripted, ok

pytestmark = pytest.mark.slow

SSE = "Content-Type: text/event-stream"
EVENTS = b"data: a\n\n" * 99
OPEN = f"HTTP/1.1 200 OK\r\n{SSE}\r\nContent-Length: 99999\r\n\r\n".encode() + EVENTS
WHOLE = ok(EVENTS, SSE, "Connection: close")
#: A script -> its response, the number of total times, and the metrics that have lost a value.
CASES = {
    "leaves": (OPEN, 1, []),
    "leaves_content": (OPEN, 1, []),
    "fails_and_leaves": (OPEN, 0, ["stream"]),
    "leaves_and_fails": (OPEN, 0, ["stream"]),
    "fails_content": (OPEN, 0, ["stream"]),
    "raises": (OPEN, 0, ["stream"]),
    "fails_at_the_end": (WHOLE, 1, []),
    "reads_after_the_block": (WHOLE, 1, []),
    "times_out": (b"", 0, ["first event", "stream"]),
    "is_refused": (ok(b"", "Connection: close").replace(b"200 OK", b"503 Busy"), 0, []),
}
# Locust's clients need gevent's patches, and so a process of their own.
SCRIPT = """
import contextlib, gc, json, math, sys
import locust, swarmproof
from locust.env import Environment
from swarmproof.load.script.other_clients import record_all_requests
from swarmproof.records.measurements.stream_waits import lower_bound_s
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.measurements.metrics import TIME

def run(case, client, options):
    with client.get("/", stream=True, catch_response=True, **options) as response:
        if "content" in case:
            next(iter(response.iter_content(4)))
        elif case not in ("reads_after_the_block", "times_out", "is_refused"):
            for _ in response.iter_events():
                if case == "fails_and_leaves":
                    response.failure("no")
                if case == "raises":
                    raise KeyError
                if case != "fails_at_the_end":
                    break
        if case in ("leaves_and_fails", "fails_content", "fails_at_the_end"):
            response.failure("no")
    if case == "reads_after_the_block":
        list(response.iter_events())

gc.freeze()
found, totals = [], []
recorder.metrics.series("stream GET /", TIME).__class__ = type(
    "Spy", (swarmproof.records.measurements.metrics.Series,),
    {"__slots__": (), "add": lambda _, value: totals.append(value)}
)
for base, host in zip((swarmproof.FastHttpUser, locust.HttpUser, locust.FastHttpUser), sys.argv[2:]):
    environment = Environment(host=host)
    environment.create_local_runner()
    record_all_requests(environment)
    for case in sys.argv[1].split():
        timeout_s = 0.2 if case == "times_out" else 30
        client = type("Reader", (base,), {"host": host, "network_timeout": timeout_s})(environment).client
        with contextlib.suppress(KeyError):
            run(case, client, {"timeout": timeout_s} if base is locust.HttpUser else {})
        gc.collect()
        missing = recorder.evidence.streams.take().get("missing", [])
        lost = sorted(name.removesuffix(" GET /") for name, _, one, _ in missing if lower_bound_s(one) == math.inf)
        found.append([base.__module__, case, len(totals), [one for one in lost if one != "first byte"]])
        totals.clear()
print(json.dumps(found))
"""


@pytest.mark.extended
def test_only_a_stream_that_did_not_fail_early_has_a_total_time(tmp_path: Path) -> None:
    answers = [answer for answer, *_ in CASES.values()]
    with Scripted(*answers) as ours, Scripted(*answers) as plain, Scripted(*answers) as fast:
        command = [sys.executable, "-c", SCRIPT, " ".join(CASES), ours.url, plain.url, fast.url]
        done = subprocess.run(command, capture_output=True, text=True, timeout=100, cwd=tmp_path, check=False)
    assert (done.returncode, done.stderr) == (0, "")
    found = json.loads(done.stdout)
    assert len(found) == 3 * len(CASES)
    assert [one for one in found if tuple(one[2:]) != CASES[one[1]][1:]] == []


def test_closing_a_stream_in_the_middle_of_a_line_is_no_failure() -> None:
    with Scripted(OPEN + b"data: b") as server, in_process(FastHttpUser, server.url) as (user, _):
        response = user.client.get("/", stream=True)
        for index, _ in enumerate(response.iter_events()):
            if index == 98:
                response.release()
        assert (index, response.error) == (98, None)
