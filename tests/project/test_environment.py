"""The tests do not depend on the shell or the account that starts them."""

import os
import subprocess
import sys
import warnings
from pathlib import Path

import pytest

from tests.support import components
from tests.support.processes import ROOT

CHILD = """
import os, signal
assert {name for name in os.environ if name.startswith("PYTHON")} <= {"PYTHONWARNINGS"}
assert not {"COLUMNS", "FORCE_COLOR"} & set(os.environ)
assert signal.SIG_IGN not in map(signal.getsignal, (signal.SIGHUP, signal.SIGINT))
"""
CASE = f"""
import signal, subprocess, sys

def test_it():
    signal.raise_signal(signal.SIGHUP)  # nohup still protects pytest itself
    subprocess.run([sys.executable, "-c", {CHILD!r}], check=True)
"""


@pytest.mark.extended
def test_children_inherit_no_python_settings_and_no_ignored_signals(tmp_path: Path) -> None:
    (case := tmp_path / "test_case.py").write_text(CASE)
    script = 'trap "" HUP INT; PYTHONUNBUFFERED=1 PYTHONHASHSEED=1 exec "$0" -m pytest -p tests.conftest "$1"'
    env = os.environ | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "COLUMNS": "40", "FORCE_COLOR": "1"}
    subprocess.run(["sh", "-c", script, sys.executable, case], cwd=ROOT, env=env, check=True, timeout=120)


@pytest.mark.parametrize("category", [DeprecationWarning, PendingDeprecationWarning])
def test_a_deprecation_fails_a_test(category):
    with pytest.raises(category):
        warnings.warn("old", category, stacklevel=1)


@pytest.mark.parametrize(("module", "code"), [("swarmproof.client.base", 1), ("__main__", 1), ("testscenarios", 0)])
def test_a_deprecation_ends_a_child_if_our_module_causes_it(module, code):
    script = f"import warnings; warnings.warn_explicit('old', DeprecationWarning, 'file.py', 1, {module!r})"
    assert subprocess.run([sys.executable, "-c", script], check=False, timeout=60).returncode == code


@pytest.mark.parametrize(("ci", "outcome"), [("", pytest.skip.Exception), ("true", pytest.fail.Exception)])
@pytest.mark.parametrize("requirement", ["require_root", "require_disks"])
def test_a_missing_permission_skips_a_test_but_fails_it_in_ci(
    requirement: str, ci: str, outcome: type[BaseException], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("CI", ci)
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    monkeypatch.setattr(components, "why_unavailable", lambda: "this user may not open /dev/fuse")
    with pytest.raises((pytest.skip.Exception, pytest.fail.Exception)) as raised:
        getattr(components, requirement)()
    assert raised.type is outcome
