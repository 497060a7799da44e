"""The main job in a copy of the checkout, changed as docs/guides/main-job.md says, and with a server that fails."""

import json
import re
import shutil
import socketserver
import struct
from contextlib import contextmanager, suppress

import pytest

from swarmproof.records.run.faults import read_faults
from tests.locustfiles.changed_checkout import serving
from tests.support.processes import ROOT
from tests.support.programs import swarmproof
from tests.support.real_runs import RealRun, real_run

GUIDE = (ROOT / "docs/guides/main-job.md").read_text()
LIMIT = "fail_ratio without faults <= 0%"
RESENDS = "resend_ratio without faults < 1%"
WEB_USER = """
from locust import HttpUser, task

class MixedPages(HttpUser):
    host_option = "pages_host"
    wait_time = THINK_TIME

    @task
    def read(self):
        self.client.get("/main.toml")
"""
WEB_SERVER = """
[[target]]
kind = "command"
name = "pages"
command = "python3 -m http.server {port} --bind 127.0.0.1"
"""


@pytest.fixture
def checkout(tmp_path):
    shutil.copytree(ROOT / "locustfiles", tmp_path / "locustfiles")
    shutil.copy(ROOT / "pyproject.toml", tmp_path)
    return tmp_path


def append(file, text):
    file.write_text(file.read_text() + "\n" + text)


def block_with(word):
    (block,) = (text for text in re.findall(r"^```\w+\n(.*?)^```", GUIDE, re.M | re.S) if word in text)
    return block


def limit_of(result, limit=LIMIT):
    rows = result.check("thresholds").get("evidence", {}).get("results", [])
    return next((row for row in rows if row["limit"] == limit), None)


@contextmanager
def envelope_server(fails_every):
    """Yield its address, and whether it answered each request with an error."""
    errors = []

    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            with suppress(ConnectionError):
                while length := self.rfile.read(4):
                    body = bytearray(self.rfile.read(struct.unpack(">I", length)[0]))
                    errors.append(is_error := bool(fails_every) and len(errors) % fails_every == 1)
                    body[1] = 2 if is_error else body[1]
                    self.wfile.write(length + body)

    with serving(Handler) as address:
        yield address, errors


@contextmanager
def f00d_device(drops_every):
    """Yield its address, and whether it dropped each packet. It acknowledges every packet that is sent again."""
    drops, repeating = [], set()

    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            if len(head := self.rfile.read(7)) == 7:
                packet = json.loads(self.rfile.read(int.from_bytes(head[3:])))
                is_repeated = packet["device_id"] in repeating
                drops.append(is_dropped := bool(drops_every) and len(drops) % drops_every == 1 and not is_repeated)
                (repeating.add if is_dropped else repeating.discard)(packet["device_id"])
                if not is_dropped:
                    self.wfile.write(b"ACK")

    with serving(Handler) as address:
        yield address, drops


@pytest.mark.extended
@pytest.mark.parametrize(("source", "workers"), [(None, 0), (None, 2), ("locustfiles/main.toml", 0)])
def test_further_protocols_and_five_nodes(checkout, source, workers):
    assert swarmproof("new", "protocol", "lines", directory=checkout).returncode == 0
    for file in (checkout / "lines").glob("lines_*.py"):
        shutil.copy(file, checkout / "locustfiles")
    plan = checkout / "locustfiles/main.toml"
    plan.write_text(plan.read_text().replace("nodes = 3", "nodes = 5"))
    append(plan, block_with("lines_server.py") + WEB_SERVER)
    append(checkout / "locustfiles/mixed.py", block_with("class MixedLines") + WEB_USER)
    with RealRun(checkout) as run:
        command = "run" if source else "locust"
        run.start(source, "-t", "10s", command=command, users=24, rate=200, expect_workers=workers)
        for _ in range(workers):
            run.add_worker(None)
        result = run.finish()
    assert result.returncode == 0, result.console
    assert result.fields.requests["lines request"].count > 0 < result.fields.requests["GET /main.toml"].count
    assert [fault.took_effect for fault in read_faults(result.directory)] == [True]
    (reads,) = result.directory.read_json("run.json")["final_reads"].values()
    assert len(reads["nodes"]) == 5
    assert "MixedLines" in limit_of(result)["text"]


@pytest.mark.extended
@pytest.mark.parametrize(
    ("fails_every", "options", "code"), [(0, [], 0), (3, [], 4), (10**6, [], 4), (3, ["--tolerate", "failures"], 0)]
)
def test_a_server_without_a_fault_may_not_fail(checkout, fails_every, options, code):
    with envelope_server(fails_every) as (address, errors):
        arguments = ["-t", "8s", "--envelope-host", address, *options]
        result = real_run(checkout, None, *arguments, command="locust", users=20, rate=200)
    assert (result.returncode, len(read_faults(result.directory))) == (code, 1), result.console
    if code:
        assert limit_of(result)["measured"] == pytest.approx(sum(errors) / len(errors), rel=0.05)


@pytest.mark.extended(keep=["lossy", "healthy"])
@pytest.mark.further
@pytest.mark.parametrize(
    ("drops_every", "options", "code"),
    [(10, [], 4), (0, [], 0), (10, ["--tolerate", "resends"], 0)],
    ids=["lossy", "healthy", "tolerated"],
)
def test_a_device_without_a_fault_may_not_drop_packets(checkout, drops_every, options, code):
    with f00d_device(drops_every) as (address, drops):
        arguments = ["MixedF00D", "--f00d-host", address, "--tolerate", "lag", *options]
        result = real_run(checkout, None, *arguments, command="locust", users=4, until=lambda: len(drops) > 100)
    assert (result.returncode, limit_of(result)["holds"]) == (code, True), result.console
    share = 0 if options else sum(drops) / len(drops)
    assert limit_of(result, RESENDS)["measured"] == pytest.approx(share, rel=0.05)


@pytest.mark.extended
def test_a_device_may_drop_packets_in_a_fault(checkout):
    fault = '[[fault]]\nkind = "mode"\ntarget = "f00d"\nmode = "DISCONNECT*2,SUCCESS"\nat = "2s"\nfor = "1s"\n'
    append(checkout / "locustfiles/main.toml", fault)
    result = real_run(checkout, None, "MixedEnvelope", "MixedF00D", "-t", "8s", command="locust", users=6)
    assert "request sent again" in {
        found["kind"] for found in result.directory.read_json("verdict.json")["observations"]
    }
    assert (result.returncode, limit_of(result, RESENDS)["measured"]) == (0, 0), result.console


@pytest.mark.extended
@pytest.mark.parametrize(("classes", "users", "is_judged"), [([], 2, True), (["MixedRaftKv"], 4, False)])
def test_the_limit_applies_only_to_the_classes_that_ran(checkout, classes, users, is_judged):
    result = real_run(checkout, None, *classes, "-t", "8s", command="locust", users=users, rate=100)
    assert (result.returncode, limit_of(result) is not None) == (0, is_judged), result.console


@pytest.mark.extended
def test_a_server_that_a_button_kills_may_fail(checkout):
    with RealRun(checkout) as run:
        run.start(None, "MixedEnvelope", "MixedF00D", command="locust", rate=None, web=True)
        run.swarm(4, rate="60")
        run.after(120, run.requests)
        run.fault("kill envelope", for_s=1)
        run.wait_for_heals()
        run.after(240, run.requests)
        result = run.stop()
    assert result.fields.requests["envelope connect"].failed > 0
    assert (result.returncode, limit_of(result)["holds"]) == (0, True), result.console
    assert "MixedEnvelope" not in limit_of(result)["text"]


@pytest.mark.extended
@pytest.mark.parametrize(("depends", "holds"), [("", False), ('depends_on = ["other"]', True)])
def test_a_fault_on_an_added_server_excuses_only_those_that_depend_on_it(checkout, depends, holds):
    other = WEB_SERVER.replace("pages", "other") + '[[fault]]\nkind = "kill"\ntarget = "other"\nat = "3s"\n'
    append(checkout / "locustfiles/main.toml", f'{WEB_SERVER}{depends}\n{other}restart_after = "1s"')
    failing = WEB_USER.replace('"/main.toml"', 'random.choice(["/main.toml"] * 20 + ["/none"]), name="page"')
    append(
        checkout / "locustfiles/mixed.py",
        "import random" + failing + WEB_USER.replace("Pages", "Other").replace("pages", "other"),
    )
    classes = ["MixedEnvelope", "MixedPages", "MixedOther"]
    result = real_run(checkout, None, *classes, "-t", "10s", command="locust", users=6, rate=None)
    assert result.fields.requests["GET page"].failed > 0
    assert limit_of(result)["holds"] is holds, result.console
