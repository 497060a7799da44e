"""A real run, in which replies take every way into the results. None may reach a file for CI."""

import html
import json
import sys
import urllib.request
from pathlib import Path
from xml.etree import ElementTree

import pytest

from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.programs import swarmproof
from tests.support.real_runs import RealRun, count_in

HERE = Path(__file__).parent
WAYS = ("example", "failure", "assert", "raise", "refusal", "result", "log")
LIMIT = "max{GET /items/0b9f6c1e-52d7-4a83-9c41-7e2d5f8a6b30}"


def plan_in(folder, **load):
    (port,) = free_ports(1)
    command = f"{sys.executable} {HERE / 'server.py'} {{port}} {port} {folder / 'tokens'}"
    return {
        "target": [{"kind": "command", "name": "app", "command": command}],
        "load": {"locustfile": str(HERE / "locustfile.py"), "users": 2, "env": {"CALLS": f"tcp://127.0.0.1:{port}"}}
        | load,
        "thresholds": {LIMIT: "< 200s"},
    }


def leaks(folder, texts):
    words = ["canary", "try again", *(folder / "tokens").read_text().split()]
    return [(name, word) for name, text in texts.items() for word in words if word in html.unescape(text)]


@pytest.mark.further
def test_replies_are_on_the_console_and_in_the_report_but_in_no_file_for_ci(tmp_path):
    (port,) = free_ports(1)
    steps = tmp_path / "steps.md"
    steps.write_text("an earlier command")

    def metrics():
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://127.0.0.1:{port}/metrics") as r:
            return r.read().decode()

    with RealRun(tmp_path, env={"GITHUB_STEP_SUMMARY": str(steps)}) as run:
        options = (
            "--details",
            "--markdown=steps.md",
            f"--metrics-port={port}",
            "--metrics-wait=0",
            "--junit-xml=a.xml",
        )
        run.start(plan_in(tmp_path), *options, rate=None, until_stopped=True)
        run.after(5, count_in(tmp_path / "tokens"))
        run.wait_for(lambda: 'error="error -32602"' in metrics() and "payload mismatch" in metrics())
        published = {"metrics": metrics()}
        result = run.stop()
    assert result.returncode == 1
    report, tokens = result.directory.file("report.html").read_text(), (tmp_path / "tokens").read_text().split()
    assert [way for way in WAYS if f"canary_{way}" not in report] == []
    assert [way for way in WAYS[:4] if f"canary_{way}" not in result.console] == []
    assert tokens[0] in report

    published |= {"junit.xml": result.directory.file("junit.xml").read_text()}
    swarmproof("report", "runs/latest", "--markdown=report.md", directory=tmp_path)
    limits = ("--fail-if=p50{*} > +25%", "--fail-if=fail_ratio > +1%")
    swarmproof("compare", "runs/latest", "runs/latest", *limits, "--markdown=compare.md", directory=tmp_path)
    published |= {name: (tmp_path / name).read_text() for name in ("steps.md", "a.xml", "report.md", "compare.md")}
    assert leaks(tmp_path, published) == []

    assert published["steps.md"].startswith("an earlier command\n\n### ")
    for name in ("steps.md", "junit.xml"):
        for words in ("GET /example: status 409", "GET /failure: rejected, with status 422", "/invite/***: status 404"):
            assert words in published[name]
        assert "Visitor.visit, locustfile.py:25: ValueError" in published[name]
    assert 'errors_total{error="status 404",operation="/invite/***"}' in published["metrics"]
    case = ElementTree.fromstring(published["junit.xml"]).find(f".//testcase[@name='threshold {LIMIT} < 200s']")
    assert case[0].tag == "system-out"
    assert (tmp_path / "runs/.gitignore").is_file()


@pytest.mark.extended
@pytest.mark.parametrize(
    "words",
    [("run", "--repeat=2"), ("explore",), ("capacity", "--hold=4s", "--warm-up=1s", "--by=users", "--max-users=2")],
    ids=lambda words: words[0],
)
def test_a_series_quotes_replies_except_in_markdown(tmp_path, words):
    with RealRun(tmp_path) as run:
        run.start(plan_in(tmp_path, run_time="3s"), *words[1:], "--markdown=out.md", command=words[0], rate=None)
        run.wait()
    (folder,) = (path.parent for path in tmp_path.glob("runs/2*/summary.json"))
    assert "canary" in json.loads((folder / "summary.json").read_text())["runs"][0]["reason"]
    files = [tmp_path / "out.md", folder / "summary.md", *folder.glob("*/junit.xml")]
    assert leaks(tmp_path, {path: path.read_text() for path in files}) == []
    assert "INVALID" in (tmp_path / "out.md").read_text()
