"""A codec and a user of one's own get connections, depth, checks, records and failures for nothing."""

import json
from pathlib import Path
from typing import Any

import pytest
from gevent.server import StreamServer

from swarmproof.protocols.calls.messages import Reply
from swarmproof.records.measurements import violations
from swarmproof.users.framed import FramedUser
from tests.load.in_process import in_process
from tests.locustfiles.runs import run_locust
from tests.users.line_server import GARBAGE, LOWER, SCENARIO, TWICE, LineServer

QUOTA = 10


def test_a_protocol_of_ones_own_runs_with_many_requests_in_flight(tmp_path: Path) -> None:
    with LineServer() as server:
        result = run_locust(
            SCENARIO, tmp_path, "--host", f"tcp://127.0.0.1:{server.port}", "--depth", "8", requests=1001
        )
    assert result.errors == {}
    assert result.requests("capitals") > 1000
    assert result.exit_code == 0
    assert "line capitals" in (result.run.path / "requests.csv").read_text()


@pytest.mark.further
def test_its_own_check_and_the_cores_checks_find_what_is_wrong(tmp_path: Path) -> None:
    with LineServer((LOWER, TWICE, GARBAGE), quota=QUOTA) as server:
        server.throttles = True
        host = f"tcp://127.0.0.1:{server.port}"
        result = run_locust(SCENARIO, tmp_path, "--host", host, until=(3 * QUOTA, 0))
    assert server.is_done
    assert result.violations == {
        violations.PAYLOAD: QUOTA,
        violations.DUPLICATE: QUOTA,
        violations.SHAPE: QUOTA,
    }
    assert result.errors["malformed reply: the codec cannot read it"] == QUOTA
    assert result.exit_code == 1
    assert "Traceback" not in result.log, "a codec that raises is the server's failure, not ours"


class JsonCodec:
    """A JSON text a line, with the id as a number."""

    error = None

    def __init__(self) -> None:
        self._rest = b""

    def encode(self, request_id: int, payload: str) -> bytes:
        return json.dumps({"id": request_id, "text": payload}).encode() + b"\n"

    def receive_data(self, data: bytes) -> list[Reply]:
        *lines, self._rest = (self._rest + data).split(b"\n")
        replies = map(json.loads, lines)
        return [Reply(reply["id"], reply["text"]) for reply in replies]


class JsonUser(FramedUser):
    abstract = True
    codec = JsonCodec

    def next_payload(self) -> str:
        return "again"


def keep_numbers_in_doubles(sock: Any, _: Any) -> None:
    """Answers as a server in JavaScript does: an integer that a double cannot hold is rounded."""
    codec = JsonCodec()
    while data := sock.recv(65_536):
        for request_id, text in codec.receive_data(data):
            sock.sendall(codec.encode(int(float(request_id)), text))


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("engine", [False, True], ids=["scripted", "engine"])
def test_a_server_that_keeps_numbers_in_doubles_gives_ids_back_unchanged(engine: bool) -> None:
    server = StreamServer(("127.0.0.1", 0), keep_numbers_in_doubles)
    server.start()
    try:
        with in_process(JsonUser, f"tcp://127.0.0.1:{server.server_port}", engine=engine) as (user, told):
            assert [user.client.request(str(number)) for number in range(200)] == [str(n) for n in range(200)]
            assert not told.bad
    finally:
        server.stop(timeout=0.1)
