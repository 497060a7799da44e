"""Every scenario with plain Locust against the reference servers, and what users get for their mistakes."""

import socket
import urllib.request
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.locustfiles.runs import free_port, run_locust
from tests.support.processes import ROOT, ServerProcess, wait_until
from tests.support.programs import LOCUST

SERVERS = ("envelope", "f00d", "websocket_echo", "websocket_rpc", "raft")
SCHEMES = {"envelope": "tcp", "f00d": "f00d", "websocket_echo": "ws", "websocket_rpc": "ws", "raft_kv": "kv"}
OPERATIONS = {
    "envelope": ["echo"],
    "f00d": ["toggle"],
    "websocket_echo": ["echo text", "echo binary"],
    "websocket_rpc": ["echo", "add", "get_time", "error_test"],
    "raft_kv": ["append", "get", "put", "cas"],
}


@pytest.fixture(scope="module")
def hosts() -> Iterator[dict[str, str]]:
    """One reference server of each kind, for the whole module."""
    with ExitStack() as stack:
        ports = {name: stack.enter_context(ServerProcess(name)).port for name in SERVERS}
        ports["raft_kv"] = ports["raft"]
        yield {name: f"{scheme}://127.0.0.1:{ports[name]}" for name, scheme in SCHEMES.items()}


@pytest.mark.extended
@pytest.mark.parametrize(
    ("scenario", "options"),
    [
        ("envelope", ("--depth", "16", "--codec", "msgpack", "--payload-bytes", "1000")),
        ("envelope", ("--depth", "4", "--stop-timeout", "5")),
        ("f00d", ("--f00d-connections", "reuse", "--depth", "4")),
        ("websocket_echo", ("--depth", "8", "--payload-bytes", "4")),
        ("websocket_rpc", ("--depth", "8", "--dialect", "jsonrpc")),
        ("raft_kv", ("--depth", "4", "--stale-reads", "20", "--keys", "8")),
    ],
)
def test_a_scenario_runs_clean_against_its_reference_server(
    tmp_path: Path, hosts: dict[str, str], scenario: str, options: tuple[str, ...]
) -> None:
    result = run_locust(scenario, tmp_path, "--host", hosts[scenario], *options, requests=300)
    assert result.exit_code == 0, result.log
    assert result.errors == {}
    assert result.violations == {}
    for name in OPERATIONS[scenario]:
        assert result.requests(name) > 0, name
    assert "Traceback" not in result.log


def mixed_options(hosts: dict[str, str]) -> list[str]:
    names = {"envelope": "envelope", "f00d": "f00d", "echo": "websocket_echo", "rpc": "websocket_rpc", "kv": "raft_kv"}
    return [option for name, host in names.items() for option in (f"--{name}-host", hosts[host])]


@pytest.mark.extended
def test_the_mixed_scenario_loads_all_five_at_once(tmp_path: Path, hosts: dict[str, str]) -> None:
    result = run_locust("mixed", tmp_path, *mixed_options(hosts), "--processes", "2", users=20, seconds=3)
    assert result.exit_code == 0, result.log
    assert result.errors == {}
    for names in OPERATIONS.values():
        assert all(result.requests(name) > 0 for name in names)


@pytest.mark.extended
@pytest.mark.parametrize("scenario", ["envelope", "f00d", "websocket_rpc", "raft_kv"])
def test_a_host_that_refuses_is_a_failure_in_words_and_an_exit_code(tmp_path: Path, scenario: str) -> None:
    with socket.socket() as bound:  # not listening, and no server of another test can take the port
        bound.bind(("127.0.0.1", 0))
        host = f"{SCHEMES[scenario]}://127.0.0.1:{bound.getsockname()[1]}"
        result = run_locust(scenario, tmp_path, "--host", host, until=(0, 1))
    assert result.exit_code == (2 if scenario == "raft_kv" else 1), result.log  # a store gets a verdict
    assert result.errors.keys() == {"connection refused: nothing listens at the host's port"}
    assert "Traceback" not in result.log


@pytest.mark.extended
@pytest.mark.extended(
    keep=["envelope-ws://127.0.0.1:9000-Echo needs a host that starts with tcp:// or tls://, not 'ws://127.0.0.1:9000'"]
)
@pytest.mark.parametrize(
    ("scenario", "host", "sentence"),
    [
        (
            "envelope",
            "ws://127.0.0.1:9000",
            "Echo needs a host that starts with tcp:// or tls://, not 'ws://127.0.0.1:9000'",
        ),
        ("raft_kv", "kv://127.0.0.1", "lacks a port in '127.0.0.1'"),
    ],
)
def test_a_host_that_cannot_work_ends_the_run_with_one_sentence(
    tmp_path: Path, scenario: str, host: str, sentence: str
) -> None:
    result = run_locust(scenario, tmp_path, "--host", host)
    assert result.exit_code == 1
    assert sentence in result.log
    assert "Traceback" not in result.log


@pytest.mark.extended
def test_an_option_out_of_range_is_refused_with_its_range(tmp_path: Path) -> None:
    result = run_locust("envelope", tmp_path, "--depth", "0")
    assert result.exit_code == 2
    assert "argument --depth: 0 is not between 1 and 10000" in result.log


@pytest.mark.extended
def test_master_and_workers_divide_the_users_and_workers_learn_the_options(
    tmp_path: Path, hosts: dict[str, str]
) -> None:
    port = free_port()
    scenario = str(ROOT / "locustfiles" / "envelope.py")
    arguments = ["-f", scenario, "--worker", "--master-port", str(port)]
    workers = [LOCUST.start(*arguments) for _ in range(2)]
    try:
        master = ("--master", "--master-bind-port", str(port), "--expect-workers", "2", "--enable-rebalancing")
        options = ("--host", hosts["envelope"], "--payload-bytes", "321", *master)
        result = run_locust("envelope", tmp_path, *options, seconds=4)
        assert result.exit_code == 0, result.log
        assert result.errors == {}
        echo = next(row for row in result.table if row["name"] == "echo")
        assert echo["num_requests"] > 100
        assert echo["total_content_length"] == 321 * echo["num_requests"]
        for worker in workers:
            assert worker.wait() == 0
    finally:
        for worker in workers:
            worker.close()


def test_the_web_form_shows_the_scenarios_options(hosts: dict[str, str]) -> None:
    port = free_port()
    scenario = str(ROOT / "locustfiles" / "envelope.py")
    arguments = ["-f", scenario, "--web-host", "127.0.0.1", "--web-port", str(port)]
    process = LOCUST.start(*arguments, "--host", hosts["envelope"])
    try:
        process.wait_for_log("Starting Locust")

        def page() -> str:
            try:
                with urllib.request.urlopen(f"http://127.0.0.1:{port}/", timeout=5) as reply:
                    text: str = reply.read().decode()
                    return text
            except OSError:
                return ""

        text = wait_until(page, "the web page")
        for name in ("payload_bytes", "depth", "codec", "timeout"):
            assert name in text
        assert "f00d_connections" not in text, "another protocol's option"
    finally:
        process.stop()
        process.close()
