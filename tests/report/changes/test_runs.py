"""The table of changes and the chart of users in real runs, against the log of a server with known delays."""

import json
import sys
from pathlib import Path
from statistics import median

import pytest

from swarmproof.commands.runs import report_runs
from swarmproof.report.pages.series import served_series
from swarmproof.report.reading import read_contents
from swarmproof.report.text.printer import Printer
from tests.support.real_runs import real_run

SERVER = Path(__file__).with_name("server.py")
USERS = 20
SCRIPT = """
from locust import HttpUser, between, task

class Member(HttpUser):
    wait_time = between(1, 2)

    def on_start(self):
        self.client.get("/login")

    @task
    def chat(self):
        self.client.get("/rooms")
        self.client.get("/send")

    @task
    def search(self):
        self.client.get("/search")
"""
#: What a busy machine adds between the server's clock reading and the client's.
DELAY_S = 0.1


@pytest.mark.further
@pytest.mark.parametrize(("files", "workers"), [("harmless", 0), ("slow broken", 2)], ids=["healthy", "harmed"])
def test_the_figures_are_those_of_the_log(tmp_path, capsys, files, workers):
    (tmp_path / "chat.py").write_text(SCRIPT)
    commands = {"command": f"touch {files}", "check": f"ls {files}", "heal": f"rm {files}"}
    plan = {
        "target": [
            {"kind": "command", "name": "app", "command": [sys.executable, str(SERVER), "{port}", str(tmp_path)]}
        ],
        "load": {"locustfile": "chat.py", "users": USERS},
        "fault": [{"kind": "command", "target": "database", "at": "10s", "for": "8s", **commands}],
    }
    result = real_run(tmp_path, plan, "--tolerate", "lag", rate=None, workers=workers)
    assert result.returncode == 0
    capsys.readouterr()
    report_runs([result.directory.path], Printer(), html=None, as_json=True)
    rows = {row["name"]: row for row in json.loads(capsys.readouterr().out)["runs"][0]["changes"]["rows"]}
    contents, log = read_contents(result.directory), (tmp_path / "log.jsonl").read_text().splitlines()
    fault, span = contents.faults[0], contents.latency.span()
    edges_s = span.begin_s, fault.requested_ns / 1e9, fault.healed_ns / 1e9, span.end_s

    for path in ("/send", "/rooms", "/search"):
        logged = [entry[1:] for entry in map(json.loads, log) if entry[0] == path]
        phases = rows[f"GET {path}"]["phases"]
        assert sum(figures["failed"] for figures in phases.values()) == sum(status == 500 for *_, status in logged)
        for figures, from_s, to_s in zip(phases.values(), edges_s, edges_s[1:], strict=False):
            took_s = [ended_s - began_s for began_s, ended_s, _ in logged if from_s <= began_s < to_s]
            successes = sum(from_s <= ended_s < to_s and status == 200 for _, ended_s, status in logged)
            assert figures["p50_us"] / 1e6 == pytest.approx(median(took_s), abs=DELAY_S)
            assert figures["ok_per_s"] == pytest.approx(successes / (to_s - from_s), rel=0.35)
    assert [figures["count"] for figures in rows["GET /login"]["phases"].values()] == [USERS, 0, 0]
    during = {name: row["phases"]["during"] for name, row in rows.items()}
    both_us = during["GET /rooms"]["p50_us"] + during["GET /send"]["p50_us"]
    assert during["Member.chat"]["p50_us"] == pytest.approx(both_us, abs=DELAY_S * 1e6)
    assert during["Member.search"]["failed"] == pytest.approx(during["GET /search"]["failed"], abs=1)

    worse = {
        name for name, row in rows.items() if any(c["is_major"] and c["measure"] != "rate" for c in row["changes"])
    }
    users = served_series(contents)
    if files == "harmless":
        assert not worse
        assert (median(users["served"]), median(users["unserved"])) == (USERS, 0)
    else:
        assert set(list(rows)[:4]) == worse == {"GET /search", "Member.search", "GET /send", "Member.chat"}
        assert all(name in result.fields.answers["replies"].text for name in ("GET /search", "GET /send"))
        assert max(users["unserved"]) > 0
        assert float(contents.outages[0]["worst_client_gap_s"]) >= 1.4
