"""Where the master and the web UI listen, and what the user is told. The truth is the kernel's list of sockets.

Every run that might listen beyond loopback has a network namespace of its own.
"""

import secrets
import shlex
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from locust import argument_parser, events
from locust.rpc.zmqrpc import Server

from swarmproof.core.fleet_key import KEY_VARIABLE
from swarmproof.load.fleet.listening import protect_ports
from swarmproof.load.startup.bind_hosts import MASTER_NOTICE, WEB_NOTICE
from swarmproof.load.web_guard.login import PASSWORD_VARIABLE
from swarmproof.targets.runtime.sockets.loopback import accepts
from swarmproof.targets.runtime.sockets.ports import free_ports, is_free
from tests.load.fleet.network import Host, Network, ip, require_namespaces
from tests.support.processes import ROOT
from tests.support.real_runs import RealRun, count_in

MASTER, WEB = 5557, 8089
LOOPBACKS = {"127.0.0.1", "[::1]"}
SCRIPT = """
from locust import User, constant, task

class Ticker(User):
    wait_time = constant(0.1)

    @task
    def tick(self):
        self.environment.events.request.fire(request_type="clock", name="tick", response_time=1, response_length=0)
        with open("ticks", "a") as log:
            print(file=log)
"""
IMPORTS = {
    "stock": "",
    "bare": "import swarmproof",
    "codec": "from swarmproof import Reply",
    "extended": "from swarmproof.fleet import extension",
}
#: The ways to start a master and a web UI.
COMMANDS = {
    "plain": "locust -f extended.py --master",
    "bare-import": "locust -f bare.py --master",
    "codec-import": "locust -f codec.py --master",
    "processes": "locust -f extended.py --processes 1",
    "shipped": f"locust -f {ROOT}/locustfiles/envelope.py --master",
    "main-job": f"locust -f {ROOT}/locustfiles/_main.py --master",
    "run": "swarmproof run stock.py --web --expect-workers 1",
}


def addresses(*words: str) -> tuple[str, str]:
    protect_ports()
    options = argument_parser.get_parser().parse_args(words)
    return options.master_bind_host, options.web_host


@pytest.mark.parametrize("source", ["command", "variables", "locust.conf", "pyproject.toml"])
@pytest.mark.parametrize("host", ["*", "0.0.0.0", "192.0.2.7", ""])
def test_an_address_from_any_source_replaces_loopback(source, host, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert addresses() == ("127.0.0.1", "127.0.0.1")
    words = []
    for name in ("master-bind-host", "web-host"):
        if source == "command":
            words.append(f"--{name}={host}")
        elif source == "variables":
            monkeypatch.setenv(f"LOCUST_{name.upper().replace('-', '_')}", host)
    if source == "locust.conf":
        Path(source).write_text(f"master-bind-host = {host or '""'}\nweb-host = {host or '""'}\n")
    elif source == "pyproject.toml":
        Path(source).write_text(f'[tool.locust]\nmaster-bind-host = "{host}"\nweb-host = "{host}"\n')
    assert addresses(*words) == (host or "127.0.0.1",) * 2


def test_a_script_may_set_its_own_default():
    listener = events.init_command_line_parser.add_listener(lambda parser: parser.set_defaults(web_host="*"))
    try:
        assert addresses() == ("127.0.0.1", "*")
    finally:
        events.init_command_line_parser.remove_listener(listener)


def test_a_master_on_loopback_has_both_addresses_of_localhost():
    protect_ports()
    (port,) = free_ports(1)
    has_ipv6 = is_free(port, "::1")
    server = Server("127.0.0.1", port)
    try:
        assert (accepts("127.0.0.1", port), accepts("::1", port)) == (True, has_ipv6)
    finally:
        server.close(linger=0)


@pytest.fixture
def network(tmp_path: Path) -> Iterator[Network]:
    require_namespaces()
    for name, line in IMPORTS.items():
        (tmp_path / f"{name}.py").write_text(line + SCRIPT)
    with Network("master", "other") as network:
        yield network


def start(run: RealRun, host: Host, command: str) -> None:
    run.start_printed(f"ip netns exec {host.namespace} {command}")


def listeners(host: Host, port: int) -> set[str]:
    rows = ip("netns", "exec", host.namespace, "ss", "-Hltn", f"sport = :{port}").splitlines()
    return {row.split()[3].rpartition(":")[0] for row in rows}


def reaches(source: Host, target: Host, port: int) -> bool:
    connect = f"import socket, sys; sys.exit(socket.socket().connect_ex(({target.address!r}, {port})))"
    command = ["ip", "netns", "exec", source.namespace, sys.executable, "-S", "-c", connect]
    return subprocess.run(command, timeout=60, check=False).returncode == 0


def observe(run: RealRun, network: Network, command: str) -> tuple[list[bool], list[int], list[int]]:
    """Return for the master and the web UI: whether another machine reaches it, its notices, and its warnings."""
    master = network.host("master")
    start(run, master, command)
    run.wait_for(lambda: listeners(master, MASTER) and listeners(master, WEB), "both ports")
    reached = [reaches(network.host("other"), master, port) for port in (MASTER, WEB)]
    assert reached == [not listeners(master, port) <= LOOPBACKS for port in (MASTER, WEB)]
    console = run.stop().console
    notices = [console.count(text) for text in (MASTER_NOTICE, WEB_NOTICE)]
    return reached, notices, [console.count(name) for name in (KEY_VARIABLE, PASSWORD_VARIABLE)]


@pytest.mark.root
@pytest.mark.extended
@pytest.mark.parametrize("way", COMMANDS)
def test_by_default_no_other_machine_reaches_either_port(way, network, tmp_path):
    with RealRun(tmp_path) as run:
        assert observe(run, network, COMMANDS[way]) == ([False, False], [1, 1], [0, 0])


@pytest.mark.root
@pytest.mark.extended
@pytest.mark.parametrize("is_protected", [False, True], ids=["open", "protected"])
@pytest.mark.parametrize("way", [way for way in COMMANDS if way not in ("shipped", "codec-import")])
def test_the_advised_options_open_the_ports_with_one_warning_each(way, is_protected, network, tmp_path):
    advice = " ".join(notice.partition(" add ")[2] for notice in (MASTER_NOTICE, WEB_NOTICE))
    env = {KEY_VARIABLE: secrets.token_hex(32), PASSWORD_VARIABLE: "tell nobody"} if is_protected else {}
    with RealRun(tmp_path, env=env) as run:
        command = f"{COMMANDS[way]} {advice} {'--web-login' * is_protected}"
        assert observe(run, network, command) == ([True, True], [0, 0], [0, 0] if is_protected else [1, 1])


@pytest.mark.root
@pytest.mark.extended
@pytest.mark.parametrize("way", ["plain", "main-job"])
def test_a_star_in_locusts_settings_opens_the_ports(way, network, tmp_path):
    (tmp_path / "locust.conf").write_text("master-bind-host = *\n")
    with RealRun(tmp_path, env={"LOCUST_WEB_HOST": "*"}) as run:
        assert observe(run, network, COMMANDS[way]) == ([True, True], [0, 0], [1, 1])


@pytest.mark.root
@pytest.mark.extended
def test_a_built_in_plan_without_workers_warns_about_its_web_ui(network, tmp_path):
    with RealRun(tmp_path) as run:
        start(run, network.host("master"), "swarmproof run envelope --web --web-host 0.0.0.0")
        run.wait_for(lambda: listeners(network.host("master"), WEB), "the web UI")
        assert run.stop().console.count(PASSWORD_VARIABLE) == 1


@pytest.mark.root
@pytest.mark.extended
def test_a_script_without_swarmproof_keeps_locusts_addresses(network, tmp_path):
    with RealRun(tmp_path) as run:
        assert observe(run, network, "locust -f stock.py --master") == ([True, True], [0, 0], [0, 0])


@pytest.mark.root
@pytest.mark.extended
@pytest.mark.parametrize(
    ("option", "place"),
    [("", "master"), ("--master-bind-host 0.0.0.0", "master"), ("--master-bind-host 0.0.0.0", "other")],
)
def test_a_worker_of_plain_locust_joins_where_localhost_has_two_addresses(option, place, network, tmp_path):
    (tmp_path / "hosts").write_text("127.0.0.1 localhost\n::1 localhost\n")
    name = "localhost" if place == "master" else network.host("master").address
    worker = f"mount --bind hosts /etc/hosts && exec locust -f stock.py --worker --master-host {name}"
    with RealRun(tmp_path) as run:
        start(run, network.host(place), f"unshare --mount sh -c {shlex.quote(worker)}")
        start(run, network.host("master"), f"locust -f bare.py --master --headless {option}")
        run.after(3, count_in(tmp_path / "ticks"))
        assert run.stop().returncode == 0
