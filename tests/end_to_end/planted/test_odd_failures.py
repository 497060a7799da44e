"""However an HTTP request fails, making its example is no internal error."""

import socket

import pytest

from swarmproof.records.run.load_kinds import INTERNAL_ERROR
from swarmproof.records.run.observations import read_observations
from tests.end_to_end.planted.sweep import serving
from tests.support.real_runs import real_run

FAILING_REQUESTS = """
import contextlib, io, locust, swarmproof
from locust.exception import CatchResponseError

class Strict:
    def __getattr__(self, name):
        raise KeyError(name)

def browse(user):
    client = user.client
    client.get("/")
    for number, body in enumerate([b"\\xff\\x00", io.BytesIO(b"file"), {"a": "b"}]):
        client.post(f"/body{number}", data=body, headers={"X-Name": "caf\\xe9"})
    for number, url in enumerate(["/ok?a=%zz", CLOSED]):
        client.get(url, stream=True, name=f"stream{number}")
        for message in ("half \\ud800", OSError(Strict()), CatchResponseError(b"\\xff"), None):
            with client.get(url, name=f"{number} {type(message).__name__}", catch_response=True) as response:
                response.failure(message)
    user.environment.events.request.fire(
        request_type="SOAP", name="stock", response_time=1, response_length=0, response=Strict(), exception="\\ud800"
    )
    with contextlib.suppress(TypeError, ValueError, AttributeError):  # the script's mistake stays the script's
        client.get("/", headers=5)

class Requests(locust.HttpUser):
    load, tasks = swarmproof.Load(users=1, iterations=1), [browse]

class Fast(locust.FastHttpUser):
    load, tasks = swarmproof.Load(users=1, iterations=1), [browse]

class Ours(swarmproof.FastHttpUser):
    load, tasks = swarmproof.Load(users=1, iterations=1), [browse]
"""


@pytest.mark.extended
@pytest.mark.parametrize("user", ["Requests", "Fast", "Ours"])
def test_odd_failures_are_no_internal_errors(tmp_path, user):
    with serving(tmp_path) as address, socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        (tmp_path / "script.py").write_text(f"CLOSED = 'http://127.0.0.1:{closed.getsockname()[1]}/'{FAILING_REQUESTS}")
        result = real_run(tmp_path, "script.py", "-H", f"http://{address}", user, rate=None, command="locust")
    assert [one for one in read_observations(result.directory) if one.kind == INTERNAL_ERROR] == []
    assert not result.directory.read_json("run.json")["load"].get("user_errors")
    assert result.fields.total.count == 15
