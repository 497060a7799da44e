"""The start of the main job: what each of its processes imports, and how it ends early."""

import os
import signal
from collections import defaultdict

import psutil
import pytest

from swarmproof.load.startup.hand_over import is_surely_main_job
from tests.support.processes import ROOT
from tests.support.real_runs import RealRun, real_run

#: Notes the program and the imports of each interpreter. The audit event would miss `import_module`.
SITE = """
import os, sys

file = os.open(os.path.join(os.path.dirname(__file__), os.urandom(8).hex() + ".txt"), os.O_WRONLY | os.O_CREAT)
os.write(file, (sys.orig_argv[3] if sys.orig_argv[1:3] == ["-P", "-m"] else "locust").encode())

class Notes:
    def find_spec(self, name, *_, write=os.write):
        write(file, b" " + name.encode())

sys.meta_path.insert(0, Notes())
"""
SUPERVISOR, LOAD = "swarmproof.commands.main_job", "swarmproof.load.process.locust_with_records"
#: By program: how many processes run it, and what none of them imports.
PROGRAMS = {
    "locust": (
        1,
        {"numpy", "swarmproof.client", "swarmproof.users", "swarmproof.records", "swarmproof.core.redaction"},
    ),
    SUPERVISOR: (1, {"locust", "gevent", "typer", "swarmproof.client", "swarmproof.supervisor.dry_run"}),
    LOAD: (1, {"pydantic", "rich", "swarmproof.supervisor", "swarmproof.report", "swarmproof.judge.judging"}),
    "swarmproof.servers.raft": (3, {"subprocess", "prometheus_client", "http", "ssl", "swarmproof.core.redaction"}),
    "swarmproof.servers.envelope": (
        1,
        {"subprocess", "prometheus_client", "http", "ssl", "swarmproof.servers.workers"},
    ),
    "swarmproof.servers.f00d": (1, {"prometheus_client", "swarmproof.servers.workers"}),
    "swarmproof.servers.websocket_echo": (1, {"prometheus_client", "gevent.pywsgi", "swarmproof.servers.workers"}),
    "swarmproof.servers.websocket_rpc": (1, {"prometheus_client", "gevent.pywsgi", "swarmproof.servers.workers"}),
}


@pytest.fixture
def checkout(tmp_path):
    for name in ("pyproject.toml", "locustfiles"):
        (tmp_path / name).symlink_to(ROOT / name)
    return tmp_path


@pytest.mark.further
def test_no_process_imports_what_only_another_needs(checkout):
    """One process of LOAD means that the spare, which started beside the supervisor, has run the load."""
    (site := checkout / "site").mkdir()
    (site / "sitecustomize.py").write_text(SITE)
    with RealRun(checkout, env={"PYTHONPATH": str(site)}) as run:
        run.start(None, "-t", "2s", "--tolerate", "lag", command="locust", users=20, rate=None)
        result = run.finish()
    assert result.verdict["harness_problems"] == [], result.console
    imports = defaultdict(list)
    for program, *modules in (file.read_text().split() for file in site.glob("*.txt")):
        assert "swarmproof.core" in modules
        imports[program].append(set(modules))
    found = {name: (len(sets), PROGRAMS[name][1] & set().union(*sets)) for name, sets in imports.items()}
    assert found == {name: (count, set()) for name, (count, _) in PROGRAMS.items()}


@pytest.mark.extended
@pytest.mark.parametrize(
    ("arguments", "code", "text"),
    [
        (["--kv-hots", "x"], 2, "locust: error: unrecognized arguments: --kv-hots"),
        (["MixedNothing"], 3, "unknown user class MixedNothing"),
        (["--list"], 0, "MixedRaftKv"),
    ],
)
def test_a_command_without_a_test_starts_no_run(checkout, arguments, code, text):
    result = real_run(checkout, None, *arguments, command="locust", rate=None)
    assert (result.returncode, text in result.console, list(checkout.glob("runs/*"))) == (code, True, [])


@pytest.mark.extended
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGKILL])
@pytest.mark.parametrize("processes", [1, 8, 25], ids=["with the spare", "with spare servers", "with the watchdog"])
def test_a_signal_during_the_start_leaves_no_process(checkout, number, processes):
    """`RealRun` looks for those that are left."""
    with RealRun(checkout) as run:
        run.start(None, command="locust", users=20)
        main = psutil.Process(run.main.pid)
        run.wait_for(lambda: len(main.children(recursive=True)) >= processes, "the children")
        started = main.children(recursive=True)
        run.main.signal(number)
        run.main.wait(120)
        assert psutil.wait_procs(started, timeout=30)[1] == []


@pytest.fixture
def plain_checkout(checkout, monkeypatch):
    monkeypatch.chdir(checkout)
    monkeypatch.setenv("HOME", str(checkout / "home"))
    (checkout / "home").mkdir()
    for name in [name for name in os.environ if name.startswith("LOCUST_")]:
        monkeypatch.delenv(name)
    assert is_surely_main_job([])
    return checkout


@pytest.mark.parametrize("arguments", ["--headless -u 20 -t10s", "--master --web-port=0 MixedRaftKv", "-H raft://h:1"])
def test_a_plain_command_is_handed_over_early(plain_checkout, arguments):
    assert is_surely_main_job(arguments.split())


@pytest.mark.parametrize(
    "word", ["-fx.py", "--locustfile=x.py", "--locustf", "--config", "--worker", "-l", "--show-task-ratio", "-h", "-V"]
)
def test_an_option_that_may_change_the_job_is_left_to_locust(plain_checkout, word):
    assert not is_surely_main_job(["--headless", word])


def test_a_variable_of_locust_is_left_to_locust(plain_checkout, monkeypatch):
    monkeypatch.setenv("LOCUST_MODE_WORKER", "1")
    assert not is_surely_main_job([])


@pytest.mark.parametrize(
    ("name", "text"),
    [
        *((name, "") for name in ("locustfile.py", "locust.conf", "home/.locust.conf", "pyproject.toml")),
        ("pyproject.toml", "["),
        ("pyproject.toml", '[tool.locust]\nlocustfile = "locustfiles/_main.py"\nworker = true'),
        ("locustfiles/_main.py", "import locust"),
    ],
)
def test_a_file_of_the_user_is_left_to_locust(plain_checkout, name, text):
    if (link := plain_checkout / name.partition("/")[0]).is_symlink():
        link.unlink()
    (file := plain_checkout / name).parent.mkdir(exist_ok=True)
    file.write_text(text)
    assert not is_surely_main_job([])
