"""A run that one line of the script or host would mend names that line, and is valid with it."""

import contextlib
import json
import ssl

import pytest

from tests.support.certificates import make_certificates
from tests.support.console import assert_exit
from tests.support.programs import swarmproof
from tests.users.rpc.guests.custom_protocols import on_tcp, on_websocket
from tests.users.rpc.scripted_server import ScriptedServer

pytestmark = pytest.mark.extended

IMPORTS = "import json\nfrom locust import constant, task\nimport swarmproof\n"
ECHO = """
class Guest(swarmproof.JsonRpcUser):
    wait_time = constant(0.1)

    @task
    def echo(self):
        self.client.call("echo", [1], expect=1)
"""
CUTTING = """
class Guest(swarmproof.WebSocketMessagesUser):
    wait_time = constant(0.1)

    def encode(self, request_id, message):
        return json.dumps({"id": request_id % 2**32, "method": "echo", "params": [message]})

    def reply_to(self, received):
        return json.loads(received)["id"]

    @task
    def echo(self):
        self.client.request(1)
"""
BROKEN_LISTENER = """
def events(client):
    yield client.call("echo", [{}])["misspelt"]

seats = swarmproof.Ledger("seats", listen=events, within="1s")

class Guest(swarmproof.JsonRpcUser):
    wait_time = constant(0.1)

    @task
    def book(self):
        with seats.write() as ref:
            self.client.call("echo", [ref])
"""


def first_finding(directory, script, host, exit_code):
    (directory / "guest.py").write_text(IMPORTS + script)
    done = swarmproof("run", "guest.py", "--host", host, "-u", "1", "-t", "3s", directory=directory, timeout_s=120)
    assert_exit(done, exit_code)
    return json.loads((directory / "runs/latest/verdict.json").read_text())["findings"][0]


@on_websocket
def test_cut_ids(server, tmp_path):
    assert "id_bits = 31" in first_finding(tmp_path, CUTTING, server.url, 2)["next_step"]
    first_finding(tmp_path, CUTTING + "    id_bits = 31\n", server.url, 0)


def test_a_self_made_certificate(tmp_path):
    certificates, context = make_certificates(tmp_path), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificates.server_cert, certificates.server_key)
    with contextlib.closing(ScriptedServer("tls", context)) as server:
        assert "tls_verify=false" in first_finding(tmp_path, ECHO, server.url, 2)["next_step"]
        first_finding(tmp_path, ECHO, f"{server.url}?tls_verify=false", 0)


@on_tcp
def test_an_exception_of_a_listener(server, tmp_path):
    assert "misspelt" in first_finding(tmp_path, BROKEN_LISTENER, server.url, 2)["sentence"]
