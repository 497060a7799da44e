"""What changes something is taken from pages that were opened under a name of this machine."""

import http.client
import json
import re
import socket
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace

import pytest
from flask import Request
from werkzeug.test import EnvironBuilder

from swarmproof.fleet.web_hosts import problem
from tests.fleet.test_extension import free_port, locust
from tests.processes import wait_until

OWN = socket.gethostname()


def asked(host: str, *, method: str = "POST", from_page: bool = True, **options: str) -> str:
    headers = {"Host": host} | ({"Origin": f"http://{host}"} if from_page else {})
    request = Request(EnvironBuilder(method=method, headers=headers).get_environ())
    return problem(request, SimpleNamespace(**{"web_host": "", "web_allowed_hosts": "", **options}))


@pytest.mark.parametrize("host", ["localhost:8089", "LOCALHOST.", "127.0.0.1:8089", "[::1]:8089", "192.0.2.7", OWN])
def test_names_and_addresses_of_this_machine_are_taken(host: str) -> None:
    assert asked(host) == ""


@pytest.mark.parametrize("host", ["evil.example:8089", "localhost.evil.example", "127.0.0.1.evil.example", "", "[::1"])
def test_a_name_that_somebody_else_may_have_led_here_is_refused(host: str) -> None:
    assert "--web-allowed-hosts" in asked(host)
    assert asked(host, method="GET") == "", "reading is for everybody whom the login lets in"
    assert asked(host, from_page=False) == "", "a program cannot be misled so"


def test_more_names_can_be_allowed() -> None:
    assert asked("load.example", web_host="load.example") == ""
    assert asked("load.example:443", web_allowed_hosts="other.example, Load.example") == ""
    assert asked("evil.example", web_allowed_hosts="other.example, load.example") != ""


@pytest.fixture(scope="module")
def port(tmp_path_factory: pytest.TempPathFactory) -> Iterator[int]:
    port, folder = free_port(), tmp_path_factory.mktemp("web")
    options = ("--web-host", "127.0.0.1", "--web-port", str(port), "--web-allowed-hosts", "load.example")
    with locust(folder, *options):
        wait_until(lambda: answers(port), "the web UI", 60.0)
        yield port


def answers(port: int) -> bool:
    with socket.socket() as sock:
        return sock.connect_ex(("127.0.0.1", port)) == 0


def post(port: int, path: str, host: str) -> tuple[int, str]:
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=30)
    headers = {"Host": host, "Origin": f"http://{host}", "X-Swarmproof": "1", "Content-Type": "application/json"}
    try:
        connection.request("POST", path, json.dumps({"action": "heal"}), headers)
        reply = connection.getresponse()
        return reply.status, reply.read().decode()
    finally:
        connection.close()


@pytest.mark.parametrize("path", ["/swarmproof/act", "/swarm", "/stop", "/stats/reset", "/user"])
def test_every_route_that_changes_something_asks_for_the_name(port: int, path: str) -> None:
    status, text = post(port, path, f"evil.example:{port}")
    assert status == (200 if path == "/swarm" else 403), "as Locust's start form shows what is wrong"
    assert json.loads(text)["success"] is False
    assert re.search(
        r"opened as 'evil\.example', .* allow the name with --web-allowed-hosts", json.loads(text)["error"]
    )
    for host in (f"localhost:{port}", "load.example"):
        assert "--web-allowed-hosts" not in post(port, "/swarmproof/act", host)[1]


def test_a_page_under_a_wrong_name_has_started_nothing(port: int, tmp_path: Path) -> None:
    post(port, "/swarm", "evil.example")
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=30)
    connection.request("GET", "/stats/requests")
    assert json.load(connection.getresponse())["state"] == "ready"
    connection.close()
