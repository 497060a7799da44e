"""An optimization runs only with tested versions, after its self-test, and without the switch."""

import _ssl
import re
import tomllib
from unittest.mock import Mock

import locust
import pytest

from swarmproof.load.locust_adapter.connections import openssl
from swarmproof.load.locust_adapter.runtime.optimizations import PYTHON, SWITCH, TESTED, Optimization, report_unused
from swarmproof.records.run.load_kinds import OPTIMIZATION_UNUSED
from swarmproof.report.reading import read_contents
from tests.support.processes import ROOT, ServerProcess
from tests.support.real_runs import RealRun, count_in

SCRIPT = """
import locust
import swarmproof.fleet.extension

class Visitor(swarmproof.EnvelopeUser):
    wait_time = locust.constant(0.02)

    @locust.task
    def visit(self):
        self.client.echo(b"hello")
        with open("visits", "a") as visits:
            print("visit", file=visits)
"""


@pytest.fixture
def notes(monkeypatch):
    monkeypatch.delenv(SWITCH, raising=False)
    monkeypatch.setattr(f"{Optimization.__module__}._notes", {})
    monkeypatch.setattr(f"{Optimization.__module__}._listener", None)
    names = []
    report_unused(lambda name, _: names.append(name))
    return names


@pytest.mark.parametrize("result", [True, False, AttributeError()])
def test_the_self_test_decides_once(notes, result):
    optimization = Optimization("shortcut", (), Mock(side_effect=[result, result is not True]))
    assert [optimization.applies(), optimization.applies()] == [result is True] * 2
    assert notes == ([] if result is True else ["shortcut"])


@pytest.mark.parametrize("version", ["2.5.0", "2.470.0", "3.0.0rc1", "unknown"])
def test_an_untested_version_gets_a_note_and_no_self_test(notes, monkeypatch, version):
    monkeypatch.setattr(locust, "__version__", version)
    assert not Optimization("shortcut", ("locust",), pytest.fail).applies()
    assert notes == ["shortcut"]


@pytest.mark.parametrize(("value", "is_on"), [("", True), ("0", True), ("1", False), ("true", False)])
def test_the_switch_also_prevents_the_self_test(notes, monkeypatch, value, is_on):
    monkeypatch.setenv(SWITCH, value)
    self_test = Mock(return_value=True)
    assert (Optimization("shortcut", (), self_test).applies(), self_test.called, notes) == (is_on, is_on, [])


def test_the_tested_versions_are_those_that_can_be_installed(notes):
    project = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
    for library in TESTED.keys() - {PYTHON}:
        major, minor = TESTED[library]
        pattern = rf"{library}>={major}\.{minor}(\.\d+)?,<{major}\.{minor + 1}"
        assert any(re.fullmatch(pattern, requirement) for requirement in project["dependencies"]), library
    assert Optimization("shortcut", tuple(TESTED), lambda: True).find_obstacle() is None


@pytest.mark.skipif(not hasattr(_ssl, "__file__"), reason="OpenSSL is linked statically")
def test_each_wrong_place_of_the_openssl_pointer_is_rejected_without_a_crash(monkeypatch):
    right, accepted = openssl.POINTER_OFFSET, []
    for offset in (*range(_ssl._SSLContext.__basicsize__), 1 << 60):
        monkeypatch.setattr(openssl, "POINTER_OFFSET", offset)
        if openssl.load_openssl().has_known_layout():
            accepted.append(offset)
    assert accepted == [right]


@pytest.mark.extended
@pytest.mark.parametrize(
    ("source", "variables", "noted"),
    [
        ("plan.toml", {}, set()),
        ("plan.toml", {SWITCH: "1"}, {SWITCH}),
        ("script.py", {SWITCH: "1"}, {SWITCH}),
    ],
    ids=["on", "off-in-plan", "off-in-master"],
)
@pytest.mark.usefixtures("without_details")
def test_a_run_is_valid_without_them_and_says_so(tmp_path, monkeypatch, source, variables, noted):
    monkeypatch.delenv(SWITCH, raising=False)
    (tmp_path / "script.py").write_text(SCRIPT)
    table = "".join(f'{name} = "{value}"\n' for name, value in variables.items())
    (tmp_path / "plan.toml").write_text(f'[load]\nlocustfile = "script.py"\n[load.env]\n{table}')
    is_plain = source == "script.py"
    with ServerProcess("envelope") as server, RealRun(tmp_path, env=variables if is_plain else {}) as run:
        how = {"command": "locust", "expect_workers": 1} if is_plain else {"workers": 1, "until_stopped": True}
        run.start(source, f"--host=tcp://127.0.0.1:{server.port}", users=2, rate=None, **how)
        if is_plain:
            run.add_worker(source, env={SWITCH: ""})
        run.after(100, count_in(tmp_path / "visits"))
        result = run.stop()
    observed = read_contents(result.directory).latency.evidence.observed
    assert (result.returncode, {subject for kind, subject in observed if kind == OPTIMIZATION_UNUSED}) == (0, noted)
    assert any(subject in result.console for subject in noted) == bool(noted)  # the console shows one of each kind
