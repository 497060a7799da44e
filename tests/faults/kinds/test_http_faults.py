"""HTTP faults and external targets with real clients, checked against the service's own log."""

import base64
import json
import os
import shutil
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest
import requests

from swarmproof.faults.schedule import FaultMistake, parse_fault
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run_directory import RunDirectory
from swarmproof.supervisor.load_hosts import hosts_for_own
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.networks import choose_network
from swarmproof.supervisor.plan.overrides import Overrides, override
from swarmproof.supervisor.plan.schema import Plan, parse_plan
from swarmproof.supervisor.search.explore.candidates import candidates_of
from swarmproof.supervisor.testbed import Testbed
from tests.faults.sandbox import PROGRAM, Sandbox, sandbox
from tests.support.processes import Process, wait_until

LOAD = 'load = {locustfile = "raft_kv", run_time = "9s"}\n'
EXTERNAL = '[[target]]\nkind = "external"\nname = "payments"\nurl = "https://sandbox.example.test/v1"\n'
APP = '[[target]]\nkind = "command"\nname = "app"\ncommand = "app {port} {payments.url}"\n'
NGINX = shutil.which("nginx", path=f"{os.defpath}:/usr/sbin")


def planned(targets: str, *faults: str) -> Plan:
    return override(parse_plan(LOAD + targets, "plan"), Overrides(faults=[f"{text} @1s" for text in faults]))


class Rig:
    """A supervisor without a load: the test is the client."""

    def __init__(self, supervisor: Testbed) -> None:
        self.supervisor = supervisor
        self.url = supervisor.targets[0].references()["url"]
        self.port = int(supervisor.targets[0].references()["port"])

    def inject(self, text: str) -> FaultRecord:
        """Return when it is in force; its effect needs a request."""
        spec = parse_fault(f"{text} @0s")
        active = self.supervisor.engine._start_when_allowed(
            FaultRecord(time.monotonic_ns(), spec.kind, spec.target), spec
        )
        assert active is not None
        wait_until(lambda: active._injection.in_force_ns or active.done.is_set(), "the injection")
        return active.record

    def heal(self) -> None:
        self.supervisor.engine.heal()


Start = Callable[..., Rig]


def counts(record: FaultRecord) -> list[float | None]:
    return [record.figures[f"http_{name}"] for name in ("answered", "replaced", "passed")]


@pytest.fixture
def start(run: RunDirectory) -> Iterator[Start]:
    with ExitStack() as stack:

        def started(targets: str, *faults: str) -> Rig:
            tables = planned(targets, *faults).targets_to_start()
            supervisor = stack.enter_context(Testbed(run, tables, seed=1, say=print))
            supervisor.start()
            return Rig(supervisor)

        yield started


@pytest.fixture
def service(tmp_path: Path) -> Iterator[Sandbox]:
    with sandbox(tmp_path) as started:
        yield started


@pytest.fixture
def tls_service(tmp_path: Path) -> Iterator[Sandbox]:
    with sandbox(tmp_path, tls=True) as started:
        yield started


def test_an_open_connection_gets_the_selected_answers_and_then_works_again(start: Start, tls_service: Sandbox) -> None:
    rig, large = start(tls_service.table.replace("://", "://shop:s3cret-Key-91@")), os.urandom(3_000_000)
    rig.supervisor.service_watch.check_all({}, 0, 0)
    assert tls_service.log.read_text() == ""  # neither the start nor the health check has connected
    with requests.Session() as client:
        assert client.get(f"{rig.url}/charges", timeout=10).status_code == 200
        answering = rig.inject("link payments status=429 method=POST path=/echo first=2 retry_after=7s")
        replacing = rig.inject("link payments replace=503 path=/charges")
        bodies = [large, iter([large, b"x"]), large]
        echoes = [client.post(f"{rig.url}/echo", data=body, timeout=10) for body in bodies]
        assert client.post(f"{rig.url}/charges", data="a", timeout=10).status_code == 503
        rig.heal()
        assert client.post(f"{rig.url}/charges", data="b", timeout=10).status_code == 201
    assert [(one.status_code, one.headers.get("Retry-After")) for one in echoes] == [(429, "7")] * 2 + [(201, None)]
    assert echoes[2].content == large
    assert (counts(answering), counts(replacing)) == ([2, 0, 1], [0, 1, 1])
    assert answering.took_effect
    assert (tls_service.logged("size"), tls_service.logged("charged")) == ([len(large), 1, 1], ["a", "b"])
    assert tls_service.logged("login") == ["Basic " + base64.b64encode(b"shop:s3cret-Key-91").decode()]
    assert tls_service.logged("host") == [f"localhost:{tls_service.port}"]
    assert (set(tls_service.logged("sni")), tls_service.logged("path")[0]) == ({"localhost"}, "/v1/charges")
    assert "s3cret" not in json.dumps(rig.supervisor.status())
    assert hosts_for_own(Path("own.py"), rig.supervisor.targets, None, {}) == {}


@pytest.mark.extended
@pytest.mark.parametrize("wrong", [("ca.pem", "other-ca.pem"), ("localhost", "127.0.0.1")], ids=["ca", "name"])
def test_a_wrong_certificate_gets_no_request_and_is_reported(
    start: Start, tls_service: Sandbox, wrong: tuple[str, str]
) -> None:
    rig = start(tls_service.table.replace(*wrong))
    with pytest.raises(requests.ConnectionError):
        requests.get(rig.url, timeout=10)
    rig.supervisor.service_watch.check_all({}, 0, 0)
    (observation,) = rig.supervisor.service_watch.observations()
    assert (observation.kind, observation.subject) == ("failed harness part", "payments")
    assert "certificate" in observation.text
    assert (tls_service.logged("path"), len(tls_service.logged("connection"))) == ([], 1)


@pytest.mark.extended
def test_no_matching_request_is_no_effect_and_other_protocols_are_named(start: Start, service: Sandbox) -> None:
    rig = start(service.table)
    record = rig.inject("link payments status=503 path=/refunds for 1s")
    assert requests.get(f"{rig.url}/charges", timeout=10).status_code == 200
    with pytest.raises(requests.RequestException):
        requests.get(rig.url.replace("http:", "https:"), timeout=0.3)
    wait_until(lambda: record.healed_ns, "the heal")
    assert (record.took_effect, counts(record)) == (False, [0, 0, 1])
    assert record.figures["http_unparsed_bytes"]
    assert "TLS passed" in record.error


@pytest.mark.extended
def test_answers_pass_the_other_toxics_and_a_partition_cuts_the_way(start: Start, service: Sandbox) -> None:
    rig = start(service.table)
    slow = rig.inject("link payments status=503 latency=200ms retry_after=1s for 0.5s")
    response = requests.get(rig.url, timeout=10)
    assert (response.status_code, response.elapsed.total_seconds() >= 0.2) == (503, True)
    wait_until(lambda: slow.healed_ns, "the heal")
    assert slow.healed_ns - slow.requested_ns >= 1e9  # a client may wait that long
    cut = rig.inject("partition payments")
    with pytest.raises(requests.Timeout):
        requests.get(rig.url, timeout=0.2)
    rig.heal()
    assert (slow.took_effect, cut.took_effect, service.log.read_text()) == (True, True, "")
    assert requests.get(rig.url, timeout=10).status_code == 200


@pytest.mark.extended
def test_a_pipeline_is_answered_in_order_and_a_half_close_ends_it(start: Start, service: Sandbox) -> None:
    rig = start(service.table)
    rig.inject("link payments status=503 path=/bad")
    with socket.create_connection(("127.0.0.1", rig.port), 10) as client:
        client.sendall(b"".join(b"GET /%s HTTP/1.1\r\n\r\n" % path for path in (b"bad", b"a", b"bad", b"b", b"bad")))
        client.shutdown(socket.SHUT_WR)
        replies = client.makefile("rb").read().split(b"HTTP/1.1 ")[1:]
    assert ([int(one[:3]) for one in replies], service.logged("path")) == ([503, 200, 503, 200, 503], ["/a", "/b"])
    control = rig.supervisor.link_control
    wait_until(lambda: not control.counters()["clients>payments"]["connections"], "the end of the connection")


@pytest.mark.extended
def test_an_open_stream_goes_on_and_a_new_one_is_replaced_without_its_end(start: Start, tls_service: Sandbox) -> None:
    rig = start(tls_service.table)
    with requests.get(f"{rig.url}/events", stream=True, timeout=10) as earlier:
        record = rig.inject("link payments replace=503")
        replaced = requests.get(f"{rig.url}/events", timeout=10)
        assert (replaced.status_code, replaced.headers["Connection"]) == (503, "close")
        wait_until(lambda: tls_service.logged("left"), "the end of the replaced stream")
        assert (earlier.raw.read(7), len(tls_service.logged("left"))) == (b"data: 1", 1)
    rig.heal()
    assert counts(record) == [0, 1, 0]


@pytest.mark.extended
def test_a_client_that_never_reads_its_answers_is_stopped(start: Start, service: Sandbox) -> None:
    rig, batch = start(service.table), b"GET / HTTP/1.1\r\n\r\n" * 10_000
    record = rig.inject("link payments status=503")
    with socket.create_connection(("127.0.0.1", rig.port), 2) as client, pytest.raises(TimeoutError):  # noqa: PT012
        for _ in range(1000):
            client.sendall(batch)
    rig.heal()
    assert 0 < record.figures["http_answered"] < 100_000  # the sockets' buffers, and 2 MiB


NODE = """
const http = require("http"), agent = new http.Agent({keepAlive: true, maxSockets: 1});
for (const path of ["/charges", "/echo", "/charges"]) {
  const request = http.request(process.argv[1] + path, {method: "POST", agent}, (reply) => {
    console.log(reply.statusCode); reply.resume(); });
  request.write("a"); request.end("b");
}
"""
CURL = ["curl", "-s", "-H", "Expect: 100-continue", "-d", "ab", "-w", "%{http_code}\n"]


@pytest.mark.parametrize("client", ["curl", "node"])
@pytest.mark.parametrize(("toxic", "charged"), [("status", []), ("replace", ["ab", "ab"])])
@pytest.mark.extended
def test_other_clients_keep_their_place(
    start: Start, service: Sandbox, client: str, toxic: str, charged: list[str]
) -> None:
    if not shutil.which(client):
        pytest.skip(f"{client} is not installed")
    rig = start(service.table)
    rig.inject(f"link payments {toxic}=503 path=/charges")
    urls = [word for path in ("/charges", "/echo", "/charges") for word in ("-o", os.devnull, rig.url + path)]
    command = [*CURL, *urls] if client == "curl" else ["node", "-e", NODE, rig.url]
    assert subprocess.check_output(command, timeout=30).split() == [b"503", b"201", b"503"]
    assert service.logged("charged") == charged
    assert rig.supervisor.link_control.counters()["clients>payments"]["accepted"] == 1


@pytest.mark.extended
@pytest.mark.skipif(not NGINX, reason="nginx is not installed")
def test_from_selects_the_pool_of_nginx_also_while_the_service_is_down(start: Start, tmp_path: Path) -> None:
    log, paths = (
        tmp_path / "log",
        "".join(f"{one}_temp_path {tmp_path};" for one in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")),
    )
    (tmp_path / "nginx.conf").write_text(
        f"daemon off; master_process off; pid {tmp_path}/pid; events {{ }} http {{ access_log off; {paths}\n"
        "upstream up { server 127.0.0.1:{payments.port}; keepalive 2; }\n"
        "server { listen 127.0.0.1:{port}; location / {\n"
        'proxy_pass http://up; proxy_http_version 1.1; proxy_set_header Connection ""; } } }\n'
    )
    rig = start(
        f'[[target]]\nkind = "command"\nname = "nginx"\nhost = "http://127.0.0.1:{{port}}"\n'
        f'command = "{NGINX} -e stderr -c {{files}}/nginx.conf"\nfiles = ["{tmp_path}/nginx.conf"]\n'
        f'[[target]]\nkind = "command"\nname = "payments"\nhost = "http://127.0.0.1:{{port}}"\n'
        f"command = {json.dumps([*PROGRAM, 'service', '{port}', str(log)])}\n",
        "link payments status=503 from=nginx",
    )
    urls = rig.url, rig.supervisor.targets[1].address
    assert requests.get(rig.url, timeout=10).status_code == 200
    record = rig.inject("link payments status=503 from=nginx")
    assert [requests.get(url, timeout=10).status_code for url in urls] == [503, 200]
    rig.supervisor.engine.inject("kill", "payments")
    assert requests.get(rig.url, timeout=10).status_code == 503
    rig.heal()
    assert requests.get(rig.url, timeout=10).status_code == 200
    assert (counts(record), log.read_text().count("GET")) == ([2, 0, 0], 3)


@pytest.mark.further
def test_the_standalone_proxy_answers_too(service: Sandbox) -> None:
    options = ["--listen", "127.0.0.1:0", "--upstream", f"127.0.0.1:{service.port}", "--toxic", "status=500 first=1"]
    process = Process([sys.executable, "-m", "swarmproof.commands.cli", "proxy", *options])
    try:
        url = f"http://{process.read_line().split()[3]}/"
        assert [requests.get(url, timeout=10).status_code for _ in range(2)] == [500, 200]
    finally:
        process.close()
    assert service.logged("path") == ["/"]


@pytest.mark.parametrize(
    ("targets", "fault"),
    [
        *((EXTERNAL + APP, f"{kind} payments") for kind in ("kill", "pause", "term", "rolling-restart", "power")),
        *((EXTERNAL + APP, f"{kind} payments") for kind in ("clock", "disk-full", "reject", "kill-child")),
        (EXTERNAL, "kill all"),
        (EXTERNAL, "link payments loss=5%"),
        (EXTERNAL, "link payments status=503 peers"),
        (EXTERNAL.replace("https", "redis"), "link payments status=503"),
        (EXTERNAL + APP + 'host = "https://127.0.0.1:{port}"\n', "link app status=503"),
        ('[[target]]\nkind = "raft"\n', "link leader replace=503"),
    ],
)
def test_what_cannot_work_is_refused_before_the_run(targets: str, fault: str) -> None:
    with pytest.raises((PlanError, FaultMistake)):
        planned(targets, fault)


def test_all_leaves_out_an_external_target_which_namespaces_could_not_reach() -> None:
    plan = planned(EXTERNAL + APP, "kill all", "link app loss=5%")
    assert [one.name for one in plan.resolved_faults()[0].targets] == ["app"]
    with pytest.raises(PlanError, match="payments"):
        choose_network(plan, probe=lambda: None)


@pytest.mark.parametrize("url", ["example.test", "tcp://a", "https://u:hunter2@a:b", "https://{app.host}", "udp://a:1"])
def test_a_wrong_url_is_refused_without_its_login(url: str) -> None:
    with pytest.raises(PlanError) as error:
        planned(EXTERNAL.replace("https://sandbox.example.test/v1", url))
    assert "hunter2" not in str(error.value)


@pytest.mark.parametrize(("scheme", "is_http"), [("https", True), ("redis", False)])
def test_explore_tries_only_the_way_to_an_external_target(scheme: str, is_http: bool) -> None:
    found = candidates_of(planned(EXTERNAL.replace("https", scheme) + APP), {"payments"}, all_faults=True)
    specs = [one.spec for one in found if one.service == "payments"]
    assert {one.kind for one in specs} == {"link", "partition", "partition-in", "partition-out", "disconnect"}
    http = {one.spec.what for one in found if "503" in one.label}
    assert http == {f"link payments {toxic}=503 from=app" for toxic in ("status", "replace") if is_http}
