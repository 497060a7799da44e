"""Real runs in which a reference server or a circuit breaker refuses calls."""

import json

import pytest

from swarmproof.records.measurements.latency import FAILED
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.reading import read_contents
from tests.load.process.counts.summary_figures import figures
from tests.support.programs import SWARMPROOF

AGENT = """
import random
from locust import constant, task
from swarmproof import WebSocketToolsUser, group

class Agent(WebSocketToolsUser):
    wait_time = constant(0.05)

    @task
    def echo(self):
        with group("job"):
            outputs = self.client.call_tool("echo", {"text": str(random.random())})
        with open("calls", "a") as log:
            log.write("ok\\n" if outputs else "failed\\n")
"""
further, extended = pytest.mark.further, pytest.mark.extended


def run(folder, kind, arguments, script, *options, load=""):
    (folder / "agent.py").write_text(AGENT)
    (folder / "plan.toml").write_text(
        f'[[target]]\nkind = "{kind}"\narguments = {json.dumps(arguments.split())}\n'
        f'[load]\nlocustfile = "{script}"\n{load}\n[evidence]\nrecovery_within_s = 2\n'
    )
    done = SWARMPROOF.run("run", "plan.toml", *options, cwd=folder, timeout=200)
    print(done.stdout, done.stderr)
    return done, read_contents(RunDirectory(folder / "runs/latest"))


@pytest.mark.parametrize(
    ("kind", "arguments", "options", "code"),
    [
        pytest.param("websocket_tools", "--address-rate=0.01", "-u3 --rate=60", 2, marks=further),
        pytest.param("websocket_tools", "--max-address-connections=10", "-u12 -r12 --rate=8", 0, marks=extended),
        pytest.param(
            "websocket_security",
            "--burst=100 --requests-per-minute=1",
            "-u2 --rate=60 --workers=1",
            2,
            marks=extended,
        ),
        pytest.param("websocket_echo", "--max-clients=2", "-u4 -r4 --rate=20", 0, marks=extended),
        pytest.param("envelope", "--max-clients=2", "-u4 -r4 --rate=20", 0, marks=extended),
    ],
)
def test_a_documented_limit_is_overload(tmp_path, kind, arguments, options, code):
    done, contents = run(tmp_path, kind, arguments, kind, "-t8s", "--exit-code-on-error=0", *options.split())
    store = contents.latency
    assert done.returncode == code
    failed = sum(store.outcomes(name)[FAILED] for name in store.operations())
    assert 0.9 * failed < store.evidence.overloads_of(store.operations()).total() <= failed
    assert "--rate" in done.stdout


@pytest.mark.parametrize(
    ("arguments", "options", "code"),
    [
        pytest.param("--no-limits", "", 0, marks=further),
        pytest.param("--address-burst=40 --address-rate=0.01", "", 4, marks=further),
        pytest.param("--address-burst=40 --address-rate=0.01", "--workers=2 --rate=60", 4, marks=extended),
    ],
)
def test_fail_ratio_is_what_the_script_saw(tmp_path, arguments, options, code):
    limits = [f"--threshold=fail_ratio{name}<40%" for name in ("", "{echo}", "{job}")]
    options = ["-u4", "-r4", "-t4s", "--stop-timeout=5", "--tolerate=overload", *limits, *options.split()]
    done, contents = run(
        tmp_path, "websocket_tools", arguments, "agent.py", *options, load="options = {breaker = true}"
    )
    calls = (tmp_path / "calls").read_text().split()
    assert done.returncode == code
    assert figures(contents) == [pytest.approx(calls.count("failed") / len(calls))] * 3
    refused = calls.count("failed") - contents.latency.outcomes()[FAILED]
    assert (f"refused {refused} further calls" in " ".join(done.stdout.split())) == bool(code)
