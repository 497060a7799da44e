"""`swarmproof try`, compared with the requests that the server has logged."""

import os
import pty
import re
import select
import signal
import time
from pathlib import Path

import pytest

from tests.supervisor.rehearsal import scripts
from tests.supervisor.rehearsal.problems import failed
from tests.support.leftovers import await_nothing_left
from tests.support.processes import wait_until
from tests.support.programs import SWARMPROOF, Command, swarmproof

#: For steps that must not be stopped on an overloaded machine.
PATIENT = ("--task-timeout", "100s")


def try_script(folder: Path, script: str, *arguments: str) -> tuple[int, str]:
    scripts.write_project(folder, script)
    done = swarmproof("try", "plan.toml", *PATIENT, *arguments, directory=folder, timeout_s=240)
    output = done.stdout + done.stderr
    assert not re.search("hunter2|k8Zq3vXw|swarmproof-try-", output), output
    assert not (folder / "runs").exists()
    return done.returncode, output


def served(folder: Path) -> list[str]:
    return (folder / "served").read_text().split()


@pytest.mark.further
def test_each_task_runs_once_in_order(tmp_path):
    code, output = try_script(tmp_path, scripts.HEALTHY, "--colour", "blue", "--exclude-tags", "slow", "-v")
    assert code == 0, output
    assert [path for path in served(tmp_path) if "guest" in path] == ["guest_quits", "guest_stays"]
    assert " ".join(path for path in served(tmp_path) if "guest" not in path).startswith(
        "init test_start /login leave enter first second third exit hub left hub right think /checkout /blue bye "
        "test_stop /login /orders /mails"
    )
    assert "Authorization: Bearer ***" in output
    assert not re.search("REDIRECTED|no master|be tried", output)
    assert re.findall(r"threshold p99\{(.*?)\}", output) == ["/chekout"]


@pytest.mark.further
def test_each_mistake_is_shown_with_its_cause(tmp_path):
    code, output = try_script(tmp_path, scripts.MISTAKES)
    line = (scripts.HEAD + scripts.MISTAKES).partition('{"item": 7}')[0].count("\n") + 1
    causes = {
        "forget": ("422", f"script.py:{line}", '{"item": 7}', "field quantity is required"),
        "misread": ("KeyError: 'total'", '"ref": "old"'),
        "reject": ("not what I wanted",),
        "blank": ("/ok/y",),
        "insist": ("404", "no such path", "assert reply.ok"),
        "deaf": ("KeyError: 'topic'", 'yield {}["topic"]'),
        "other": ("SELECT", "no table"),
        "crash": ("500", '{"a": 1}', "oops"),
        "decode": (b"HTTP/1.0".hex(" "), "bad magic", r"HTTP/1.0\r\n\r\n'"),
        "unmatched": (r"HTTP/1.0\n\n'", "push  HTTP/1.0 200", "accepted none"),
        "denied": ("Authorization: Bearer ***", "POST /login"),
        "secure": ("in TLS", "https://"),
        "tasks": ("No tasks",),
        "tokenless": ('{"unused": "***"}', "who are you?", "login= function"),
        "astray": ("404", "no such path", "POST /checkout"),
        "encrypted": ("in TLS",),
        "unsent": ('"quantity": 2', "lack the text"),
        "shake": ("GET /socket.io/", "404", "not sent"),
        "orders": ("'1'", "has the ref", '"ref": "old"'),
        "anonymous": ("401", "who are you?"),
        "misspelt": ("KeyError: 'reference'", "row[name] for row", "name = 'reference'", '"ref": "old"'),
        "is_empty": ("assert not", "rows = [{'id': 1, 'ref': 'old'}"),
        "unreported": ("/ok/z", "catch_response"),
        "uncounted": ("/ok/w", "catch_response"),
        "awaits": ("async def",),
        "tidy": ("ZeroDivisionError",),
    }
    assert (code, failed(output)) == (1, set(causes)), output
    steps = dict(re.findall(r"(?m)^ {0,2}(\w+)(.*(?:\n {5}.*)*)", output))
    assert not [(name, text) for name, texts in causes.items() for text in texts if text not in steps[name]], output
    assert steps["encrypted"].count("SSLError") == 1
    assert "pool exhausted" in output


@pytest.mark.further
def test_silent_tasks_run_again_and_redirects_do_not_pass(tmp_path):
    code, output = try_script(tmp_path, scripts.GUARDED, "--processes", "2", "--rate", "5")
    assert code == 0, output
    once = ("draft", "publish", "delete", "produce", "consume", "quit", "look", "arrive", "save", "once", "spawned")
    assert [path for path in once if served(tmp_path).count(path) != 1] == [], output
    assert served(tmp_path).count("open") == 2
    _, redirected, untried = next(line for line in output.splitlines() if "steps passed" in line).split("; ")
    assert redirected.count("private to /ok/signin") == served(tmp_path).count("signin") == int(redirected[0]) == 3
    assert output.count("POST /enter -> GET /ok/home") == served(tmp_path).count("home") == 3
    assert untried.endswith(": never, Editor.interrupt, Wizard.interrupt")
    assert re.findall("ignores (.*):", output) == ["--processes, --rate"]
    assert re.findall("no master.* by (.*)", output) == ["never"]


@pytest.mark.extended
def test_sleeps_are_think_time_and_other_waits_are_not(tmp_path):
    code, output = try_script(tmp_path, scripts.SLEEPERS, "--task-timeout", "2s")
    assert (code, failed(output)) == (1, {"library", "meet", "register"}), output
    assert [served(tmp_path).count(path) for path in ("page2", "status")] == [1, 4]
    assert "could not be tried: loop\n" in output
    assert set(re.findall("no master.* by (.*)", output)[0].split(", ")) == {"meet", "register", "loop"}


@pytest.mark.extended
def test_repeated_users_show_bad_rows_and_missed_writes(tmp_path):
    code, output = try_script(tmp_path, scripts.REPEATED, "--repeat", "9")
    assert (code, failed(output)) == (1, {"buy", "orders"}), output
    assert [served(tmp_path).count(path) for path in ("/checkout", "guest", "admin")] == [6, 9, 2]
    once = ('"amount"', "/ok/guest ", "people.csv, line 4", "3 of 6 times", "write 3: POST", "write 2: POST", "exceeds")
    assert [text for text in once if output.count(text) != 1] == [], output


@pytest.mark.extended
def test_edits_that_a_run_could_not_check_fail(tmp_path):
    code, output = try_script(tmp_path, scripts.OPEN_EDITS)
    assert (code, failed(output)) == (1, {"orders", "notes"}), output
    assert "not tried: DELETE /notes/{id}" in output


@pytest.mark.extended
def test_endless_steps_are_stopped_and_named(tmp_path):
    code, output = try_script(tmp_path, scripts.ENDLESS, "--task-timeout", "1s")
    assert (code, failed(output)) == (1, {"waits", "computes", "swallows", "on_start"}), output


@pytest.mark.extended
@pytest.mark.parametrize(
    ("script", "arguments", "code", "paths"),
    [
        (scripts.HEALTHY, ["--task", "second"], 0, "init test_start /login enter first second exit bye test_stop"),
        (scripts.HEALTHY, ["--task", "unknown"], 1, "init test_start test_stop"),
        (scripts.PYTEST, ["-H", "http://127.0.0.1:{shop.port}"], 1, "first second"),
        (scripts.RESOURCE, [], 0, "/notes /notes/1 /notes/1"),
        (scripts.FORM_EDITS, [], 1, "/notes /notes/1"),
        ("class Idle(User):\n    tasks = [lambda user: None]\nopen('served', 'w')", [], 1, ""),
    ],
    ids=["selected", "unknown", "pytest", "resource", "unchecked", "idle"],
)
def test_what_runs(tmp_path, script, arguments, code, paths):
    exit_code, output = try_script(tmp_path, script, *arguments)
    assert exit_code == code, output
    assert " ".join(served(tmp_path)).startswith(paths)


@pytest.mark.extended
def test_a_target_that_does_not_start_shows_its_log(tmp_path):
    scripts.write_project(tmp_path, scripts.HEALTHY)
    (tmp_path / "server.py").write_text("raise SystemExit('no database' + '\\nusage' * 50)")
    done = swarmproof("try", "plan.toml", directory=tmp_path)
    assert (done.returncode, "no database" in done.stderr, "usage" in done.stdout) == (1, True, False)


@pytest.mark.extended
def test_the_debugger_works_on_a_terminal_beyond_the_time_limit(tmp_path):
    scripts.write_project(tmp_path, scripts.BREAKPOINT)
    ours, theirs = pty.openpty()
    arguments, screen = ["try", "plan.toml", "--task-timeout", "3s"], bytearray()

    def shows(text: bytes) -> bool:
        if select.select([ours], [], [], 0)[0]:
            screen.extend(os.read(ours, 65536))
        return text in screen

    with SWARMPROOF.popen(*arguments, cwd=tmp_path, stdin=theirs, stdout=theirs, stderr=theirs) as process:
        try:
            wait_until(lambda: shows(b"(Pdb)"), "the prompt", 120)
            time.sleep(3.5)
            os.write(ours, b"number *= 2\np number\n")
            wait_until(lambda: shows(b"2468"), "the value", 60)
            os.write(ours, b"continue\n")
            assert process.wait(60) == 0
        finally:
            process.kill()
            os.close(ours)
            os.close(theirs)
    assert served(tmp_path) == ["2468"]


@pytest.mark.extended
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
def test_a_signal_leaves_nothing_behind(tmp_path, monkeypatch, number):
    scripts.write_project(tmp_path, "class Slow(HttpUser):\n    tasks = [visit('a', lambda _: time.sleep(99))]")
    (temporary := tmp_path / "tmp").mkdir()
    monkeypatch.setenv("TMPDIR", str(temporary))
    command = Command("try", "plan.toml", *PATIENT, directory=tmp_path)
    try:
        wait_until((tmp_path / "served").exists, "the first request", 120)
        assert any(temporary.iterdir())
        command.signal(number)
        assert command.wait(60) != 0
        await_nothing_left(command.mark)
    finally:
        command.close()
    assert not list(temporary.iterdir())
