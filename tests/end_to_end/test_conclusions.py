"""Every way of running gives the same result for the same server, and all outputs of one run agree."""

import json
import re
import signal
from dataclasses import dataclass
from pathlib import Path
from xml.etree import ElementTree

import pytest

from swarmproof import run_plan
from swarmproof.records.run_directory import RunDirectory
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.end_to_end.conclusions.servers import serve
from tests.support.programs import swarmproof
from tests.support.real_runs import RealRun, real_run

SCENARIOS = Path(__file__).with_name("conclusions")
HEADLINES = {0: "VALID", 1: "INVALID", 2: "UNKNOWN", 3: "HARNESS ERROR", 4: "THRESHOLD MISSED"}
THRESHOLD = "p90<500ms"
#: The scripts have a `wait_time`.
LOAD = {"users": 2, "rate": None}
JUNIT = ("--junit-xml", "asked.xml")


@dataclass
class Ran:
    exit_code: int
    console: str
    #: The headlines that only this way of running shows.
    headlines: tuple = ()


def scenario(kind):
    """The locustfile of a kind; a path stands for itself."""
    return str(kind if isinstance(kind, Path) else SCENARIOS / f"{kind}_scenario.py")


def arguments(kind, url):
    return (scenario(kind), "-H", url, *(("--threshold", THRESHOLD) if kind == "threshold" else ()))


def headless(folder, kind, server, *more, **way):
    with RealRun(folder) as run:
        run.start(*arguments(kind, server.url), *more, until_stopped=True, **LOAD, **way)
        for _ in range(way.get("expect_workers", 0)):
            run.add_worker(scenario(kind))
        run.wait_for(server.has_seen_enough)
        result = run.stop()
    return Ran(result.returncode, result.console)


def under_locust(*load):
    return headless(*load, command="locust")


def with_workers(*load):
    return headless(*load, command="locust", expect_workers=2)


def load_from_web_ui(run, server, **form):
    server.begin_test()
    run.swarm(LOAD["users"], **form)
    run.wait_for(server.has_seen_enough)
    run.press("stop")


def headline_of_test(run, server, **form):
    """Run one test, and return the headline on the live page."""
    earlier = run.request("swarmproof/live")["run"]
    load_from_web_ui(run, server, **form)

    def headline():
        page = run.request("swarmproof/live")
        word = page["standing"]["verdict"].upper()
        return word if page["run"] != earlier and word in HEADLINES.values() else None

    return run.wait_for(headline, "the result on the live page")


def in_web_ui(folder, kind, server, *more):
    with RealRun(folder) as run:
        run.start(scenario(kind), "-H", server.url, *more, command="locust", web=True, **LOAD)
        headline = headline_of_test(run, server, **({"threshold": THRESHOLD} if kind == "threshold" else {}))
        result = run.finish()
    return Ran(result.returncode, result.console, (headline,))


def under_swarmproof_run(folder, kind, server, *more):
    ran = headless(folder, kind, server, "--markdown", "summary.md", *more)
    return Ran(ran.exit_code, ran.console, re.findall(r"^### .*<code>(.*)</code>$", read(folder / "summary.md"), re.M))


def through_run_plan(folder, kind, server, *_):
    limits = [THRESHOLD] if kind == "threshold" else []
    result = run_plan(scenario(kind), host=server.url, users=2, run_time="4s", thresholds=limits, out=folder / "runs")
    assert result.ok == (result.exit_code == 0)
    return Ran(result.exit_code, result.output, (result.headline,))


def read(path):
    return path.read_text("utf-8")


def is_green(junit):
    return not any(case.tag in ("failure", "error") for case in ElementTree.parse(junit).iter())


#: Every pair of kind and outcome. The cases of `make test` have each way, kind and outcome.
CELLS = [
    (under_locust, "ledger", "invalid"),
    (with_workers, "store", "unknown"),
    (in_web_ui, "protocol", "valid"),
    (under_swarmproof_run, "threshold", "invalid"),
    (through_run_plan, "ledger", "unknown"),
    pytest.param(under_locust, "store", "valid", marks=pytest.mark.extended),
    pytest.param(with_workers, "protocol", "invalid", marks=pytest.mark.extended),
    pytest.param(with_workers, "threshold", "valid", marks=pytest.mark.extended),
    pytest.param(in_web_ui, "store", "invalid", marks=pytest.mark.extended),
    pytest.param(in_web_ui, "threshold", "unknown", marks=pytest.mark.extended),
    pytest.param(under_swarmproof_run, "protocol", "unknown", marks=pytest.mark.extended),
    pytest.param(through_run_plan, "ledger", "valid", marks=pytest.mark.extended),
]


@pytest.mark.parametrize(("way", "kind", "outcome"), CELLS)
def test_every_output_shows_what_the_server_did(tmp_path, way, kind, outcome):
    expected = {"valid": 0, "invalid": 4 if kind == "threshold" else 1, "unknown": 2}[outcome]
    with serve(kind, outcome) as server:
        ran = way(tmp_path, kind, server, *JUNIT)
    assert ran.exit_code == expected, ran.console
    latest = tmp_path / "runs" / "latest"
    headlines = [
        *ran.headlines,
        re.findall(r"^verdict ([A-Z]+(?: [A-Z]+)?)", ran.console, re.MULTILINE)[-1],
        re.search(r"<h1[^>]*>(.*?)</h1>", read(latest / "report.html"))[1],
    ]
    assert set(headlines) == {HEADLINES[expected]}
    assert json.loads(read(latest / "verdict.json"))["exit_code"] == expected
    assert is_green(latest / "junit.xml") == (expected == 0)
    if way is not through_run_plan:
        assert read(tmp_path / "asked.xml") == read(latest / "junit.xml")


@pytest.mark.extended
@pytest.mark.parametrize("kind", ["store", "protocol"])
def test_a_verdict_needs_no_option(tmp_path, kind):
    with serve(kind, "unknown") as server:
        assert under_locust(tmp_path, kind, server).exit_code == 2


@pytest.mark.extended
@pytest.mark.parametrize("way", [under_locust, with_workers], ids=lambda way: way.__name__)
def test_a_plain_load_test_keeps_its_options_and_files(tmp_path, way):
    script = tmp_path / "script" / "locustfile.py"
    script.parent.mkdir()
    script.write_text(
        read(Path(scenario("threshold")))
        + "from locust import events\n"
        + "events.init_command_line_parser.add_listener(lambda parser: parser.add_argument('--threshold', type=int))\n"
        + "events.quit.add_listener(lambda **_: print('mine is', OPTIONS[0].threshold))\n"
        + "OPTIONS = []\n"
        + "events.init.add_listener(lambda environment, **_: OPTIONS.append(environment.parsed_options))\n"
    )
    folder = tmp_path / "empty"
    folder.mkdir()
    with serve("threshold", "unknown") as server:
        ran = way(folder, script, server, "--threshold", "7", "--json-file", "stats")
    assert ran.exit_code == 0, ran.console
    assert "mine is 7" in ran.console
    assert not re.search("^verdict|Traceback", ran.console, re.MULTILINE)
    assert [path.name for path in folder.iterdir()] == ["stats.json"]
    assert json.loads(read(folder / "stats.json"))[0]["num_requests"] > 0


@pytest.mark.extended
@pytest.mark.parametrize(
    ("kind", "options", "expected"),
    [
        ("load", (), 1),
        ("load", ("--exit-code-on-error", "0"), 0),
        ("protocol", (), 1),
        ("protocol", ("--exit-code-on-error", "0"), 2),
        ("threshold", (), 2),
    ],
)
def test_exit_codes_when_every_request_fails(tmp_path, kind, options, expected):
    url = f"{'tcp' if kind == 'protocol' else 'http'}://127.0.0.1:{free_ports(1)[0]}"
    script = Path(scenario("threshold")) if kind == "load" else kind
    result = real_run(tmp_path, *arguments(script, url), "-t", "4s", *options, command="locust", **LOAD)
    assert result.returncode == expected


@pytest.mark.extended
def test_failed_requests_fail_a_valid_run_in_junit_as_in_the_exit_code(tmp_path):
    script = tmp_path / "locustfile.py"
    script.write_text(read(Path(scenario("ledger"))) + "        self.client.delete('/not-implemented')\n")
    with serve("ledger", "valid") as server:
        ran = under_locust(tmp_path, script, server, *JUNIT, "--tolerate", "failures")
    assert ran.exit_code == 1, ran.console
    assert json.loads(read(tmp_path / "runs" / "latest" / "verdict.json"))["verdict"] == "valid"
    assert [case.get("name") for case in ElementTree.parse(tmp_path / "asked.xml").iterfind(".//failure/..")] == [
        "requests"
    ]


@pytest.mark.further
@pytest.mark.extended(keep=["locust"])
@pytest.mark.parametrize("command", ["locust", "run"], ids=["locust", "swarmproof"])
def test_a_later_test_in_the_web_ui_does_not_hide_an_invalid_one(tmp_path, command):
    with serve("protocol", "invalid") as server, RealRun(tmp_path) as run:
        run.start(*arguments("protocol", server.url), *JUNIT, command=command, web=True, **LOAD)
        assert headline_of_test(run, server) == "INVALID"
        server.outcome = "valid"
        assert headline_of_test(run, server) == "VALID"
        assert run.finish().returncode == 1
    assert not is_green(tmp_path / "asked.xml")


@pytest.mark.extended
def test_a_load_test_in_the_web_ui_is_recorded_once_it_has_a_threshold(tmp_path):
    with serve("threshold", "invalid") as server, RealRun(tmp_path) as run:
        run.start(scenario("threshold"), "-H", server.url, command="locust", web=True, **LOAD)
        load_from_web_ui(run, server)
        run.wait_for(lambda: run.request("stats/requests")["state"] == "stopped", "the end of the load test")
        assert list(tmp_path.iterdir()) == []
        assert headline_of_test(run, server, threshold=THRESHOLD) == "THRESHOLD MISSED"
        assert run.finish().returncode == 4


@pytest.mark.extended
def test_a_killed_run_does_not_leave_the_junit_file_of_an_earlier_one(tmp_path):
    (tmp_path / "asked.xml").write_text("<testsuites/>")
    with serve("ledger", "valid") as server, RealRun(tmp_path) as run:
        run.start(*arguments("ledger", server.url), *JUNIT, command="locust", **LOAD)
        run.wait_for(lambda: server.orders, "the first order")
        run.stop(signal.SIGKILL)
    assert not is_green(tmp_path / "asked.xml")


@pytest.mark.extended
def test_a_run_that_is_interrupted_before_its_check_does_not_pass(tmp_path):
    script = tmp_path / "locustfile.py"
    invariant = "@swarmproof.invariant\ndef slow(client):\n    open('reading', 'w').close()\n    time.sleep(600)\n"
    script.write_text(f"import time, swarmproof\n{read(Path(scenario('ledger')))}\n{invariant}")
    with serve("ledger", "valid") as server, RealRun(tmp_path) as run:
        run.start(*arguments(script, server.url), "-t", "4s", *JUNIT, command="locust", **LOAD)
        run.wait_for((tmp_path / "reading").exists, "the final reads")
        assert run.stop().returncode == 2
    assert not is_green(tmp_path / "asked.xml")


@pytest.mark.extended
def test_the_junit_file_of_a_series_is_not_that_of_its_last_run(tmp_path):
    with serve("ledger", "invalid") as server, RealRun(tmp_path) as run:
        run.start(*arguments("ledger", server.url), "-t", "4s", "--repeat", "2", *JUNIT, **LOAD)
        run.wait_for(lambda: list(tmp_path.glob("runs/*/001-*/verdict.json")), "the first verdict")
        server.outcome = "valid"
        ran = run.finish()
    (last,) = tmp_path.glob("runs/*repeat*/002-*/junit.xml")
    assert (ran.returncode, is_green(last), is_green(tmp_path / "asked.xml")) == (1, True, False), ran.console


@pytest.mark.extended
def test_checking_a_run_again_updates_its_reports(tmp_path):
    with serve("ledger", "valid") as server:
        assert under_locust(tmp_path, "ledger", server).exit_code == 0
    latest = tmp_path / "runs" / "latest"
    RunDirectory(latest).update_json("run.json", {"thresholds": {"rate": "> 1000000"}})
    assert swarmproof("check", str(latest), directory=tmp_path).returncode == 4
    assert not is_green(latest / "junit.xml")
    assert ">THRESHOLD MISSED</h1>" in read(latest / "report.html")


@pytest.mark.extended
@pytest.mark.parametrize(("command", "expected"), [("locust", 7), ("run", 4)], ids=["locust", "swarmproof"])
def test_an_exit_code_that_a_task_sets_in_a_worker_fails_the_run(tmp_path, command, expected):
    script = tmp_path / "locustfile.py"
    script.write_text(read(Path(scenario("protocol"))) + "        self.environment.process_exit_code = 7\n")
    with serve("protocol", "valid") as server:
        if command == "locust":
            ran = with_workers(tmp_path, script, server, *JUNIT)
        else:
            ran = headless(tmp_path, script, server, *JUNIT, workers=2)
    assert (ran.exit_code, is_green(tmp_path / "asked.xml")) == (expected, False), ran.console


@pytest.mark.extended
@pytest.mark.parametrize(("line", "expected"), [("assert int(value) % 7", 1), ("int(value) % 7 or self.typo", 2)])
def test_an_error_of_the_script_in_a_store_method_is_not_taken_for_the_stores(tmp_path, line, expected):
    script = tmp_path / "locustfile.py"
    put = "    def put(self, key, value):\n"
    script.write_text(read(Path(scenario("store"))).replace(put, f"{put}        {line}\n"))
    with serve("store", "valid") as server:
        ran = under_locust(tmp_path, script, server, "--exit-code-on-error", "0")
    assert ran.exit_code == expected, ran.console
