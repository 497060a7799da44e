"""Limits on a stage in real runs, compared with a server's log and with the table by stage."""

from urllib.error import HTTPError

import pytest

from swarmproof.core.exit_codes import EXIT_HARNESS, EXIT_THRESHOLD, EXIT_VALID
from swarmproof.report.causes.slowest import missed_limits
from swarmproof.report.comparison.gate import FAILED, KEPT, GateError, judge_changes, read_change
from swarmproof.report.reading import read_contents
from swarmproof.targets.runtime.sockets.loopback import accepts
from swarmproof.targets.runtime.sockets.ports import free_ports
from swarmproof.web.panels import VERDICT
from tests.judge.limits.selectors.server_log import ROUNDING, SERVER, lines_of, percentile, results_of
from tests.support.processes import wait_until
from tests.support.real_runs import RealRun

#: Pauses separate the levels, so that the server's log shows the stage of each request.
SCRIPT = """
import os
import time

from locust import HttpUser, constant, task
from swarmproof import Load, Metric, group

items, first = Metric("items"), []


class Shopper(HttpUser):
    load = Load(rate="5 for 2s, 0 for 2s, 10 for {length}s, 0 for 2s, 20 for 2s")

    @task
    def look(self):
        first.append(time.monotonic())
        stage = 1 + 2 * sum(first[-1] - first[0] > at_s for at_s in (3, 5 + {length}))
        ms = int(os.environ["SLOW_MS"]) if stage == int(os.environ["SLOW_STAGE"]) else 20
        with group("visit"):
            self.client.get(f"/search?ms={{ms}}&status=200&class=Shopper&stage={{stage}}", name="search")
        items.add(2)


class Admin(HttpUser):
    load = Load(users="1 for 8s")
    wait_time = constant(0.2)

    @task
    def look(self):
        self.client.get("/search?ms=700&status=200&class=Admin&stage=0", name="search")
"""


def shop(folder, *limits, slow_stage, length_s=3, **options):
    folder.mkdir(exist_ok=True)
    (folder / "shop.py").write_text(SCRIPT.format(length=length_s))
    (port,) = free_ports(1)
    with RealRun(folder, env={"SLOW_STAGE": str(slow_stage), "SLOW_MS": "600"}) as run:
        run.python(str(SERVER), str(port), "server.log")
        wait_until(lambda: accepts("127.0.0.1", port), "the server")
        arguments = [f"--threshold={limit}" for limit in limits]
        run.start(folder / "shop.py", f"--host=http://127.0.0.1:{port}", *arguments, rate=None, **options)
        return run.wait()


@pytest.mark.parametrize(
    ("slow_stage", "options"),
    [
        pytest.param(5, {}, id="healthy", marks=pytest.mark.further),
        pytest.param(3, {"workers": 2}, id="slow", marks=pytest.mark.further),
        pytest.param(3, {"command": "locust"}, id="locust", marks=pytest.mark.extended),
    ],
)
def test_a_stage_has_the_figures_of_the_log(tmp_path, slow_stage, options):
    selectors = ["stage:3", "search, Class:shopper, stage:3", "stage:3, class:Shopper, *", "stage:3, task:Shopper.look"]
    timed = [*selectors, "stage:3, visit"]
    limits = [*(f"p50{{{one}}} < 400ms" for one in timed), *(f"count{{{one}}} > 20" for one in timed)]
    limits += ["rate{stage:3} > 5/s", "sum{stage:3, items} > 0", "min{class:Admin, search} > 600ms"]
    result = shop(tmp_path, *limits, slow_stage=slow_stage, **options)
    rows, is_slow = results_of(result), slow_stage == 3
    served = [entry for entry in lines_of(tmp_path / "server.log") if entry["stage"] == "3"]
    median_s = percentile([entry["ended_s"] - entry["began_s"] for entry in served], 50)

    assert result.returncode == (EXIT_THRESHOLD if is_slow else EXIT_VALID)
    assert len(served) == 30
    carried_over = 7 if is_slow else 1  # these end in the pause
    for one in timed:
        assert rows[f"p50{{{one}}}"]["holds"] is not is_slow
        assert median_s / ROUNDING <= rows[f"p50{{{one}}}"]["measured"] < median_s + 0.3
        assert len(served) - carried_over <= rows[f"count{{{one}}}"]["measured"] <= len(served)
    assert rows["sum{stage:3, items}"]["measured"] == pytest.approx(
        2 * rows["count{stage:3, visit}"]["measured"], abs=2
    )
    assert rows["min{class:Admin, search}"]["holds"]

    contents = read_contents(result.directory)
    (row,) = (stage.figures.summary for stage in contents.breakdown.stages if stage.number == 3)
    measured = [rows[f"{figure}{{stage:3}}"]["measured"] for figure in ("count", "rate", "p50")]
    assert measured == pytest.approx([row.count, row.rate, row.p50_us / 1e6])
    examples = [missed.example for missed in missed_limits(contents)]
    assert bool(examples) is is_slow
    assert all(example.user_class == "Shopper" for example in examples)


@pytest.mark.extended
@pytest.mark.parametrize("command", ["run", "locust"])
def test_a_stage_that_does_not_exist_is_refused_before_the_load(tmp_path, command):
    result = shop(tmp_path, "p95{stage:6} < 1s", slow_stage=0, command=command)
    assert result.returncode == (1 if command == "locust" else EXIT_HARNESS)
    assert not lines_of(tmp_path / "server.log")


@pytest.mark.extended
def test_two_runs_are_compared_in_one_stage(tmp_path):
    base, run = (
        read_contents(shop(tmp_path / str(stage), "p50 < 9s", slow_stage=stage, length_s=14).directory)
        for stage in (5, 3)
    )

    def outcome(limit, *runs):
        return judge_changes([read_change(limit)], *runs)[0].outcome

    for selector in ("stage:3", "stage:3, class:Shopper, search", "stage:3, class:Shopper, *", "stage:3, visit"):
        assert outcome(f"p50{{{selector}}} > +200%", base, run) == FAILED
        assert outcome(f"p50{{{selector}}} > +200%", run, base) == KEPT
    assert outcome("rate{stage:3} < -20%", base, run) == KEPT
    for selector in ("stage:6", "task:Shopper, search", "class:Shopper, other"):
        with pytest.raises(GateError):
            outcome(f"p50{{{selector}}} > +10%", base, run)


@pytest.mark.extended
def test_the_web_ui_checks_the_stage_of_its_form_and_shows_it_live(tmp_path):
    script = "from locust import HttpUser, task\nclass U(HttpUser):\n    @task\n    def get(self):\n"
    (tmp_path / "plain.py").write_text(script + "        self.client.get('/?ms=50&status=200')\n")
    (port,) = free_ports(1)
    with RealRun(tmp_path) as run:
        run.python(str(SERVER), str(port), "server.log")
        wait_until(lambda: accepts("127.0.0.1", port), "the server")
        run.start("plain.py", f"--host=http://127.0.0.1:{port}", command="run", rate=None, web=True)
        form = {"rate": "5 for 2s, 10 for 6s", "run_time": "8s"}
        with pytest.raises(HTTPError, match="400"):
            run.swarm(3, threshold="p50{stage:3} < 1s", **form)
        run.swarm(3, threshold="p50{stage:2, *} < 5ms", **form)
        run.wait_for(lambda: "(stage 2, 2 to" in str(run.request(f"swarmproof/tabs/{VERDICT}")), "the figure so far")
        assert not run.request("swarmproof/standing")["final"]
        assert results_of(run.finish())["p50{stage:2, *}"]["holds"] is False
