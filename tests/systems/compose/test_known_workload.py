"""One run of programs that log what they use, send and receive. The run's records must agree with their logs."""

import json
from statistics import median

import pytest

from tests.support.programs import swarmproof

pytestmark = pytest.mark.containers
HELD_MIB, CPU_SHARE = 100, 0.25
PROGRAMS = {
    "busy": f"""
held = b"x" * {HELD_MIB} * 2**20
open("/tmp/cached", "wb").write(held)  # the page cache must not count
while True:
    began, used = time.monotonic(), time.process_time()
    print(time.monotonic_ns(), used)
    while time.process_time() - used < {CPU_SHARE} * 0.1: pass
    time.sleep(max(0, began + 0.1 - time.monotonic()))
""",
    "primary": """
while (link := socket.socket()).connect_ex(("replica", 7000)): time.sleep(0.1)
while True:
    print(now := time.monotonic_ns())
    link.sendall(b"%d\\n" % now)
    time.sleep(0.02)
""",
    "replica": """
class Receiver(socketserver.StreamRequestHandler):
    def handle(self):
        with contextlib.suppress(OSError):
            for line in self.rfile: print(int(line))
socketserver.ThreadingTCPServer(("", 7000), Receiver).serve_forever()
""",
}
LOCUSTFILE = """
from locust import HttpUser, constant, task

class Reader(HttpUser):
    wait_time = constant(0.1)

    @task
    def read(self):
        self.client.get("/hostname")
"""
PLAN = """
target = [{kind = "compose"}]
load = {locustfile = "locustfile.py", host = "http://{web:8080}", users = 1, run_time = "14s"}
fault = [{kind = "kill", target = "primary", at = "2s", cut_links = "1s", restart_after = "1s"}]
"""


@pytest.fixture(scope="module")
def records(python_image, tmp_path_factory):
    folder, imports = tmp_path_factory.mktemp("known"), "import contextlib, socket, socketserver, time"
    commands = {name: ["python", "-uc", imports + program] for name, program in PROGRAMS.items()}
    commands |= {"web": "httpd -f -p 8080 -h /etc", "idle": "sleep 600"}
    services = {name: {"image": python_image, "init": True, "command": one} for name, one in commands.items()}
    services["primary"]["depends_on"] = ["replica"]
    (folder / "compose.yml").write_text(json.dumps({"services": services}))
    (folder / "locustfile.py").write_text(LOCUSTFILE)
    (folder / "plan.toml").write_text(PLAN)
    done = swarmproof("run", "plan.toml", directory=folder, timeout_s=200)
    print(done.stdout, done.stderr)
    return folder / "runs/latest"


def read(path):
    return [json.loads(line) for line in path.read_text().splitlines()]


def test_cpu_and_memory_are_what_the_programs_use(records):
    samples = read(records / "resources.jsonl")[3:-1]
    began, ended = samples[0]["from_ns"], samples[-1]["to_ns"]
    log = map(str.split, (records / "nodes/busy/log").read_text().splitlines())
    own = [float(used) for at, used in log if began <= int(at) <= ended]
    shares = [one["services"]["busy"]["cpu_s"] * 1e9 / (one["to_ns"] - one["from_ns"]) for one in samples]
    assert median(shares) == pytest.approx((own[-1] - own[0]) * 1e9 / (ended - began), rel=0.15)
    assert max(shares) < 1.6 * CPU_SHARE
    for sample in samples:
        busy, idle = sample["services"]["busy"], sample["services"]["idle"]
        assert HELD_MIB < busy["memory_bytes"] / 2**20 < HELD_MIB + 30
        assert idle["cpu_s"] < 0.01
        assert 0 < idle["memory_bytes"] / 2**20 < 10


def test_what_is_sent_between_the_cut_and_the_kill_stays_lost(records):
    fault = read(records / "faults.jsonl")[-1]
    assert fault["took_effect"]
    assert not fault["error"]
    assert fault["figures"]["packets_dropped"] > 0
    logs = ((records / f"nodes/{name}/log").read_text().splitlines() for name in ("primary", "replica"))
    # At the end, the primary prints a traceback if the replica stops first.
    sent, received = ([int(line) for line in lines if line.isdigit()] for lines in logs)
    lost = [at for at in sent if at < received[-1] and at not in received]
    assert received[0] < lost[0] < lost[-1] < fault["healed_ns"] < received[-1]
    assert lost[-1] - lost[0] > 0.7e9
    assert not [at for at in received if lost[0] < at < lost[-1]]
    # The last message before the kill is among them: the next one follows the restart.
    assert sent[sent.index(lost[-1]) + 1] - lost[-1] > 1e9
