"""Real runs against a server whose reasons and secrets are known."""

import re
import shutil
import signal
import sys
from pathlib import Path

import pytest
from playwright.sync_api import expect

from swarmproof.records.examples.logs import read_example_logs
from swarmproof.records.examples.stored import read_examples
from swarmproof.records.run_directory import RunDirectory
from tests.core.redaction.outputs import files_in, output_of, showing
from tests.support.browser import chromium, keep
from tests.support.processes import wait_until
from tests.support.programs import Command, swarmproof
from tests.web.page_actions import answers, live

pytestmark = pytest.mark.slow

REASON = "field quantity is required"
PLAN = f"""
[[target]]
kind = "command"
name = "app"
command = "{sys.executable} server.py {{port}}"
[load]
locustfile = "scenario.py"
users = 3
spawn_rate = 100
run_time = "3s"
options = {{ stop-timeout = 60 }}
"""


@pytest.fixture(autouse=True)
def files(tmp_path):
    for name in ("server.py", "scenario.py"):
        shutil.copy(Path(__file__).with_name(name), tmp_path)
    (tmp_path / "plan.toml").write_text(PLAN)


def run_in(folder, *options):
    """Return the run, and everything of it that may be published."""
    done = swarmproof(
        "run", "plan.toml", "--markdown", "summary.md", "--details", *options, directory=folder, timeout_s=250
    )
    assert done.returncode == 2, done.stdout + done.stderr
    outputs = {"console": done.stdout + done.stderr, "summary.md": (folder / "summary.md").read_text()}
    outputs |= {path: text for path, text in files_in(folder / "runs").items() if "/nodes/" not in path}
    return RunDirectory.open(folder / "runs/latest"), outputs


def check_examples(run):
    examples, logs = read_examples(run), read_example_logs(run)
    for client in ("Stock", "Fast", "Ours"):
        by_name = {one.operation.partition("/")[2]: one.exchange for one in examples if client in one.operation}
        replies = {"login": "unknown *** *** ***", "page": "down for repairs", "stock": "sold out", "stream": ""}
        assert {name: by_name[name].reply for name in replies} == replies
        assert (by_name["login"].request, by_name["login"].status) == ("POST /login", "401")
        assert len(by_name["huge"].reply) == 1_000
        assert "\\x1b[2J\\u202elong long" in by_name["huge"].reply
        checkouts = [one.exchange.reply for one in examples if one.operation == f"POST {client}/checkout"]
        assert [REASON in reply for reply in checkouts] == [True, True, True, False]
        assert "pool exhausted" in checkouts[-1]
    first = next(one for one in examples if REASON in one.exchange.reply)
    assert f"rejected {dict(first.exchange.ids)['X-Trace-Id']}" in [line.text for line in logs[first.at_ns]["app"]]


@pytest.mark.further
def test_each_reason_of_each_client_has_examples_and_no_success_has(tmp_path):
    run, outputs = run_in(tmp_path)
    check_examples(run)
    assert {"console", "report.html"} <= showing(outputs, REASON)
    assert "\x1b[2J" not in outputs["console"]
    assert not showing(outputs, "Canary7")
    assert "GET /" not in {example.operation for example in read_examples(run)}


@pytest.mark.extended
def test_both_pages_show_those_of_a_remote_worker_as_text(tmp_path, monkeypatch):
    monkeypatch.setenv("REMOTE", "1")
    command = Command("run", "plan.toml", "--web", "--workers", "1", directory=tmp_path)
    try:
        with chromium(tmp_path / "profile") as browser:
            address = re.findall(r"http://\S+(?=;)", command.read_until("web UI at "))[0]
            wait_until(lambda: answers(address), "the web UI", 90.0)
            page = browser.page()
            page.goto(f"{address}/swarmproof")
            wait_until(lambda: page.request.get(f"{address}/stats/requests").json()["workers"], "the worker", 90.0)
            page.request.post(f"{address}/swarm", form={"user_count": 3, "spawn_rate": 100, "run_time": "3s"})
            wait_until(lambda: live(address)["report"], "the report", 120.0, poll_s=1.0)
            check_examples(RunDirectory.open(tmp_path / "runs/latest"))
            check_page(page, "live")
            page.goto(f"{address}/swarmproof/report", timeout=120_000)
            check_page(page, "report")
            assert browser.complaints == []
        command.signal(signal.SIGINT)
        command.wait(60)
    finally:
        command.close()


def check_page(page, name):
    expect(page.locator("#failures")).to_contain_text("sold out")
    expect(page.locator("#examples")).to_contain_text("<img src=x id=injected>")
    group = page.locator("#examples details", has_text=REASON).first
    group.locator("summary").click()
    expect(group.locator("pre:visible").nth(1)).to_contain_text("rejected")
    expect(page.locator("#injected")).to_have_count(0)
    keep(page, f"examples-{name}")


@pytest.mark.extended
def test_private_examples_stay_in_nodes(tmp_path):
    run, outputs = run_in(tmp_path, "--private-logs", "--workers", "1")
    outputs |= output_of("report", run.path) | output_of("check", run.path)
    outputs["rebuilt"] = run.file("report.html").read_text()
    assert not showing(outputs, REASON)
    assert not read_example_logs(run)
    assert REASON in (run.nodes_dir / "examples.jsonl").read_text()
