"""A plan is resolved once, and what its locustfile defines is learned by importing it."""

import subprocess
import sys
from collections import Counter
from pathlib import Path

import pytest

from swarmproof import PlanError, run_plan
from swarmproof.supervisor.plan.overrides import Overrides, override
from swarmproof.supervisor.plan.schema import parse_plan
from swarmproof.supervisor.resolved import ResolvedPlan
from swarmproof.supervisor.search.explore.candidates import candidates_of
from tests.support.programs import swarmproof

COUNTING = """
import runpy, sys
from swarmproof.faults import needs
from swarmproof.faults import schedule
from swarmproof.supervisor.plan import aims, graph, networks

COUNTED = {
    graph.DependencyGraph.__init__.__code__: "graph",
    aims.Aims.__init__.__code__: "aims",
    needs.resolve_fault.__code__: "fault",
    networks.choose_network.__code__: "network",
    schedule.build_schedule.__code__: "schedule",
}

def count(frame, event, _):
    if frame.f_code in COUNTED:
        with open("counts", "a") as file:
            print(COUNTED[frame.f_code], file=file)

sys.settrace(count)
runpy.run_module("swarmproof", run_name="__main__")
"""
SERVICES = """
[[target]]
kind = "envelope"
[[target]]
kind = "f00d"
depends_on = ["envelope"]
[load]
locustfile = "envelope"
run_time = "2s"
rate = 50
[[fault]]
kind = "link"
target = "envelope"
toxics = ["latency=5ms"]
at = "0.5s"
for = "0.5s"
"""
SCRIPT = """
from pathlib import Path
from locust import User, constant, events, task
with Path(__file__).with_name("imports").open("a") as file:
    file.write("x")

class Visitor(User):
    wait_time = constant(0.05)
    @task
    def visit(self):
        events.request.fire(request_type="X", name="visit", response_time=1, response_length=0)
"""
OPTION = """
@events.init_command_line_parser.add_listener
def _(parser):
    parser.add_argument("--colour")
"""
STAGES = """
from locust import LoadTestShape
class Stages(LoadTestShape):
    def tick(self):
        return (1, 1) if self.get_run_time() < 0.9 else None
"""
#: The first has a shape without the word; the second has the word without a shape.
IMPORTED, MENTIONED = "from stages import Stages\n", "# This has no LoadTestShape.\n"


def write_plan(folder: Path, extra: str, load: str = "") -> str:
    (folder / "stages.py").write_text(STAGES)
    (folder / "script.py").write_text(SCRIPT + extra)
    (folder / "plan.toml").write_text(f'[load]\nlocustfile = "script.py"\n{load}\n')
    return str(folder / "plan.toml")


def imports(folder: Path) -> int:
    return len((folder / "imports").read_text()) if (folder / "imports").exists() else 0


@pytest.mark.extended
@pytest.mark.slow
def test_the_command_resolves_each_part_once(tmp_path: Path) -> None:
    (tmp_path / "plan.toml").write_text(SERVICES)
    command = [sys.executable, "-c", COUNTING, "run", "plan.toml", "--fault", "pause f00d @1s for 0.1s"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 0, done
    counts = Counter((tmp_path / "counts").read_text().split())
    assert counts == {"graph": 1, "aims": 1, "fault": 2, "network": 1, "schedule": 1}


def test_copies_of_a_plan_share_the_analysis_of_its_targets() -> None:
    plan = parse_plan(SERVICES, "plan")
    services = plan.services
    assert override(plan, Overrides(users=3, faults=["kill f00d @1s"])).services is services
    assert candidates_of(plan, set(), all_faults=False)
    assert len(services.aims._faults) > 10  # `explore` resolved its candidates here
    assert plan == parse_plan(SERVICES, "plan")
    fewer = plan.model_copy(update={"target": plan.target[:1]})
    assert list(fewer.services.graph.dependencies) == ["envelope"]
    assert plan.services is services


def test_the_resolved_plan_has_each_faults_targets_and_equips_only_those() -> None:
    resolved = ResolvedPlan(parse_plan(SERVICES, "plan"))
    (fault,) = resolved.faults
    assert ([target.nodes for target in fault.targets], fault.links) == ([["envelope"]], "clients")
    assert [table.links for table in resolved.tables] == ["clients", False]
    assert resolved.start_order == {"envelope": [], "f00d": ["envelope"]}


@pytest.mark.extended
@pytest.mark.slow
def test_the_word_shape_is_no_shape_and_nothing_is_started(tmp_path: Path) -> None:
    done = swarmproof("run", write_plan(tmp_path, MENTIONED), directory=tmp_path)
    assert (done.returncode, "run_time" in done.stderr, (tmp_path / "runs").exists()) == (3, True, False), done


@pytest.mark.extended
@pytest.mark.slow
@pytest.mark.parametrize("extra", [IMPORTED, MENTIONED], ids=["shape", "no shape"])
def test_a_dry_run_says_whether_a_shape_ends_the_load(extra: str, tmp_path: Path) -> None:
    done = swarmproof("run", write_plan(tmp_path, extra), "--dry-run", directory=tmp_path)
    assert (done.returncode, imports(tmp_path)) == (0, 1), done
    assert ("load shape" in done.stdout, "run_time" in done.stderr) == (extra == IMPORTED, extra == MENTIONED)


@pytest.mark.extended
@pytest.mark.slow
def test_a_run_with_a_run_time_imports_the_locustfile_only_in_locust(tmp_path: Path) -> None:
    plan = write_plan(tmp_path, IMPORTED, 'run_time = "1s"')
    assert (swarmproof("run", plan, directory=tmp_path).returncode, imports(tmp_path)) == (0, 1)


@pytest.mark.extended
@pytest.mark.parametrize(("extra", "code"), [(IMPORTED, 0), (MENTIONED, 3)], ids=["shape", "no shape"])
def test_locust_decides_for_a_script_whose_import_needs_the_services(extra: str, code: int, tmp_path: Path) -> None:
    connects = 'import os, socket\nsocket.create_connection(("127.0.0.1", int(os.environ["PORT"]))).close()\n'
    load = 'env = { PORT = "{envelope.port}" }\n[[target]]\nkind = "envelope"'
    done = swarmproof("run", write_plan(tmp_path, connects + extra, load), directory=tmp_path)
    assert done.returncode in ((0, 2) if code == 0 else (3,)), done  # 2: its requests do not reach the target
    assert "Connection" not in done.stderr


@pytest.mark.extended
def test_run_plan_needs_a_run_time_or_a_real_shape(tmp_path: Path) -> None:
    assert run_plan(write_plan(tmp_path, IMPORTED), out=tmp_path / "runs").exit_code == 0
    with pytest.raises(PlanError, match="run_time"):
        run_plan(write_plan(tmp_path, MENTIONED), out=tmp_path / "refused")
    assert not (tmp_path / "refused").exists()


@pytest.mark.extended
@pytest.mark.parametrize(("extra", "expected"), [(IMPORTED, (0, 3)), (MENTIONED, (3, 1))], ids=["shape", "no shape"])
def test_repeat_looks_for_the_shape_once(extra: str, expected: tuple[int, int], tmp_path: Path) -> None:
    done = swarmproof("run", write_plan(tmp_path, extra), "--repeat", "2", directory=tmp_path)
    assert (done.returncode, imports(tmp_path)) == expected, done


@pytest.mark.extended
@pytest.mark.parametrize("extra", [IMPORTED, MENTIONED], ids=["shape", "no shape"])
def test_capacity_imports_the_locustfile_once_and_refuses_only_a_real_shape(extra: str, tmp_path: Path) -> None:
    plan = write_plan(tmp_path, OPTION + extra, 'options = { colour = "red" }')
    done = swarmproof("capacity", plan, "--threshold", "p99 < 1s", "--for", "1s", directory=tmp_path)  # no step fits
    assert (done.returncode, imports(tmp_path)) == (3 if extra == IMPORTED else 2, 1), done


@pytest.mark.extended
@pytest.mark.parametrize("flag", ["--seed", "--colour"])
def test_an_option_from_an_imported_module_is_reported_if_swarmproof_takes_it(flag: str, tmp_path: Path) -> None:
    (tmp_path / "flags.py").write_text("from locust import events" + OPTION.replace("--colour", flag))
    plan = write_plan(tmp_path, "import flags\n", 'run_time = "1s"')
    done = swarmproof("run", plan, "--seed", "3", "--only-summary", "--out", "runs", directory=tmp_path)
    warned = [line.split()[1] for line in done.stderr.splitlines() if line.startswith("warning: -")]
    assert (done.returncode, warned, imports(tmp_path)) == (0, ["--seed"] if flag == "--seed" else [], 1), done


@pytest.mark.extended
def test_a_script_that_only_mentions_a_scenarios_options_gets_the_plain_host(tmp_path: Path) -> None:
    (tmp_path / "hostile.py").write_text(SCRIPT + "# envelope_host f00d_host echo_host\n")
    done = swarmproof("run", "hostile.py", "-t", "1s", "--host", "tcp://127.0.0.1:0", directory=tmp_path)
    assert done.returncode == 0, done
