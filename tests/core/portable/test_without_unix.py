"""Finds on Linux the changes that would break Windows. `.ci/windows` has the real runs."""

import ast
import os
import re
import subprocess
import sys
from functools import cache
from pathlib import Path

import pytest

import swarmproof
from swarmproof.core.portable import unix, windows
from tests.core.portable.without_unix.unix_names import ATTRIBUTES, MODULES
from tests.support.processes import ROOT

WITHOUT_UNIX = {"PYTHONPATH": os.pathsep.join((str(Path(__file__).with_name("without_unix")), str(ROOT)))}
SUPERVISOR = ("supervisor.", "targets.", "faults")
#: The parts of those packages that scripts need too.
SHARED = re.compile(r"supervisor\.(api|plan)\b|targets\.(stores\b|runtime\b(?!\.(guard|process)$))")
#: They start targets or inject faults.
FOR_UNIX = (
    *("faults/", "systems/", "targets/", "core/portable/unix.py"),
    *("commands/new/kubernetes/", "commands/new/protocol.py", "supervisor/launcher/pods/", "supervisor/search/shrink/"),
)
#: The other uses of Unix, which Windows does not reach. Prefer `core.portable.system` to a new entry.
GUARDED = {
    "core/cores.py": {"os.sched_getaffinity"},
    "core/open_files.py": {"import resource"},
    "core/process_identity.py": {"os.getuid"},
    "core/redaction/sent/folder.py": {"os.pwrite"},
    "client/connections/request_ids.py": {"os.register_at_fork"},
    "load/fleet/distributed/sent_secrets.py": {"os.register_at_fork"},
    "load/locust_adapter/connections/stock_clients.py": {"select.POLLIN"},
    "load/locust_adapter/fast_requests/pools.py": {"select.POLLIN"},
    "load/tracking/hidden_failures.py": {"import fcntl"},
    "load/locust_adapter/http_clients/unread_replies.py": {"select.POLLIN"},
    "load/locust_adapter/membership/forks.py": {"os.kill", "os.WNOHANG", "signal.SIGKILL"},
    "load/process/preparation/spare.py": {"os.setsid"},
    "load/scheduling/timing/due_timer.py": {"os.timerfd_create", "time.CLOCK_MONOTONIC"},
    "protocols/websocket.py": {"os.register_at_fork"},
    "load/tracking/sockets/peer_watch.py": {"select.POLLIN"},
    "load/tracking/sockets/receive_stamps.py": {"socket.CMSG_SPACE"},
    "supervisor/launcher/spare.py": {"import resource", "os.sched_getaffinity"},
    "workloads/ledger/readers/read_client.py": {"signal.ITIMER_VIRTUAL", "signal.SIGVTALRM", "signal.setitimer"},
    "workloads/mixed_load/clean_up.py": {"os.kill", "signal.SIGHUP"},
}
UNIX_NAME = re.compile(
    "|".join(rf"{module.__name__}\.(?:{'|'.join(names.split())})\b" for module, names in ATTRIBUTES.items())
    + rf"|import (?:{'|'.join(MODULES)})\n|pass_fds|start_new_session|os\.kill\b|shlex\.(?:quote|join)"
)
#: The position of the argument `encoding`.
TEXT_CALLS = {"read_text": 0, "write_text": 1, "open": 3, "fdopen": 3}


@cache
def portable_sources() -> dict[str, str]:
    paths = (path for folder in ("swarmproof", "users", "locustfiles") for path in (ROOT / folder).rglob("*.py"))
    named = {path.relative_to(ROOT).as_posix().removeprefix("swarmproof/"): path for path in paths}
    return {name: path.read_text() for name, path in named.items() if not name.startswith(FOR_UNIX)}


def python(*arguments: str) -> subprocess.CompletedProcess[str]:
    command, environment = [sys.executable, *arguments], os.environ | WITHOUT_UNIX
    return subprocess.run(command, env=environment, cwd=ROOT, capture_output=True, text=True, timeout=240, check=False)


def uses_locale(node: ast.AST) -> bool:
    if not isinstance(node, ast.Call):
        return False
    name = getattr(node.func, "attr", "") or getattr(node.func, "id", "")
    if name not in TEXT_CALLS or len(node.args) > TEXT_CALLS[name] or "encoding" in {one.arg for one in node.keywords}:
        return False
    if name.endswith("_text") or (isinstance(node.func, ast.Name) and len(node.args) == 1):
        return True
    return any(re.fullmatch(r"'[rwax][t+]*'", ast.unparse(argument)) for argument in node.args)


def test_both_systems_define_the_same_names() -> None:
    def names(module: object) -> set[str]:
        return set(re.findall(r"(?m)^(?:def )?([a-zA-Z]\w*)(?:\(|: \S+.* = )", Path(module.__file__).read_text()))

    assert names(unix) == names(windows) >= {"KILL", "spawn"}


def test_only_known_places_use_what_windows_lacks() -> None:
    found = {name: {use.strip() for use in UNIX_NAME.findall(text)} for name, text in portable_sources().items()}
    assert {name: uses for name, uses in found.items() if uses} == GUARDED


def test_no_file_is_opened_in_the_encoding_of_the_locale() -> None:
    sources = {name: text for name, text in portable_sources().items() if any(f"{one}(" in text for one in TEXT_CALLS)}
    sources["control"] = "open(a)\nopen(a, 'rb')\na.open('w')\na.read_text()\na.read_text('utf-8')"
    calls = [(name, node) for name, text in sources.items() for node in filter(uses_locale, ast.walk(ast.parse(text)))]
    assert [f"{name}:{node.lineno}" for name, node in calls] == ["control:1", "control:3", "control:4"]


@pytest.mark.slow
@pytest.mark.parametrize(
    "command", ["swarmproof run demo", pytest.param("locust --headless", marks=pytest.mark.extended)]
)
def test_a_run_with_targets_is_refused_in_one_line(command: str) -> None:
    done = python("-m", *command.split())
    assert (done.returncode, done.stderr.count("\n")) == (3, 1), done.stderr
    assert "WSL" in done.stderr


@pytest.mark.further
def test_every_name_is_imported_and_only_run_plan_needs_the_supervisor() -> None:
    script = f"""
import signal, sys
from swarmproof import {", ".join(name for name in swarmproof.__all__ if name != "run_plan")}
assert not hasattr(signal, "SIGVTALRM")
print(*sys.modules)
from swarmproof import run_plan
import swarmproof.supervisor.launcher.worker_host, swarmproof.supervisor.rehearsal.rehearse
import pwd
"""
    done = python("-c", script)
    assert re.search(r"line 8, in <module>\n(?!(?s:.*)<module>)(?s:.*)'pwd'.*\n\Z", done.stderr), done.stderr
    assert "swarmproof.workloads.ledger.ledger" in done.stdout.split()
    loaded = re.findall(r"\bswarmproof\.(\S+)", done.stdout)
    assert [name for name in loaded if name.startswith(SUPERVISOR) and not SHARED.match(name)] == []
