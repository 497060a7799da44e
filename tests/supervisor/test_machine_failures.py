"""What the generator's machine refuses is named first and with its remedy, and never as a bug or a pass."""

import errno
import json
import os
import shutil
import subprocess

import pytest

from swarmproof.core.machine_errors import (
    cannot_write,
    failure_in,
    failure_printed_as,
    machine_failure,
    remedy_for,
    remedy_in,
)
from swarmproof.judge import judge, kinds
from swarmproof.judge.answers import decide, harness_error
from swarmproof.judge.finding import Finding
from swarmproof.judge.questions import HARNESS_ERROR, INVALID, UNKNOWN
from swarmproof.load.tracking.internal_errors import InternalErrors, log_text
from swarmproof.records.run.load_kinds import INTERNAL_ERROR, MACHINE_FAILURE
from swarmproof.supervisor.launcher.last_words import why_not_loaded
from swarmproof.targets.runtime.sockets.loopback import accepts
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.judge.synthetic import simulate, write_run
from tests.support.processes import wait_until
from tests.support.real_runs import RealRun

NAMES = ("ENOSPC", "EDQUOT", "EACCES", "EROFS", "EFBIG", "EMFILE", "ENFILE")


def error_of(name):
    return OSError(number := getattr(errno, name), os.strerror(number), "runs/a/run.json")


@pytest.mark.parametrize("name", NAMES)
def test_a_refused_file_comes_first_with_its_remedy(name):
    error = error_of(name)
    problems = [harness_error("Locust exited with code 2"), harness_error(cannot_write("run.json", error))]
    decision = decide([*problems, Finding.of(kinds.UNFINISHED_RUN, UNKNOWN, "no end")])
    assert [found.kind for found in decision.problems] == [MACHINE_FAILURE, HARNESS_ERROR]
    assert (decision.exit_code, decision.next_steps[0]) == (3, remedy_for(error.errno))
    assert decide([*problems, Finding.of("durability", INVALID, "lost")]).exit_code == 1


def test_the_same_words_in_the_log_of_a_service_are_no_such_failure():
    assert harness_error(f"db exited with code 1: {os.strerror(errno.ENOSPC)}").kind == HARNESS_ERROR


def test_a_shortage_comes_before_what_it_may_have_caused():
    gap = Finding.of(kinds.COUNTS_DIFFER, UNKNOWN, "the records lack an outcome")
    shortage = Finding.of(kinds.GENERATOR_TROUBLE, UNKNOWN, "no files", subject=kinds.SHORTAGE)
    lag = Finding.of(kinds.GENERATOR_TROUBLE, UNKNOWN, "late", subject=kinds.LAG)
    assert (decide([gap, shortage]).reason, decide([lag, gap]).reason) == (shortage.sentence, gap.sentence)


@pytest.mark.parametrize("name", [*NAMES, "EBADF"])
def test_only_other_errors_of_our_code_are_bugs(name):
    errors, error, is_bug = InternalErrors(), error_of(name), name == "EBADF"
    assert "\n" in log_text(error, "in the script")
    errors.add(error)
    (observed,) = (one.observation() for one in errors.take())
    assert (observed.kind, observed.next_step) == (
        INTERNAL_ERROR if is_bug else MACHINE_FAILURE,
        remedy_for(error.errno),
    )
    assert ("\n" in log_text(error, "ours")) == is_bug
    logged = failure_in([f"[time] ERROR: {log_text(error, 'ours')}"])
    assert logged == ("" if is_bug else machine_failure(error).sentence)


@pytest.mark.parametrize(("name", "is_bug"), [("EPERM", True), ("EACCES", True), ("EMFILE", False), ("ENOSPC", False)])
def test_a_refused_signal_or_socket_is_no_refused_file(name, is_bug):
    errors, error = InternalErrors(), OSError(number := getattr(errno, name), os.strerror(number))
    errors.add(error)
    assert [one.observation().kind for one in errors.take()] == [INTERNAL_ERROR if is_bug else MACHINE_FAILURE]
    assert ("\n" in log_text(error, "ours")) == is_bug
    assert (failure_printed_as(f"OSError: {error}", is_ours=True) is None) == is_bug


@pytest.mark.parametrize(
    ("file", "name", "is_of_machine"),
    [(os.__file__, "EACCES", True), ("/shop/script.py", "EMFILE", True), ("/shop/script.py", "EACCES", False)],
)
def test_a_start_that_the_machine_prevents_blames_nobody_else(file, name, is_of_machine):
    lines = [f'  File "{file}", line 3, in <module>', f"OSError: {error_of(name)}"]
    assert bool(remedy_in(why_not_loaded(lines))) == is_of_machine


@pytest.mark.parametrize(("marker", "kind"), [("ENOSPC", MACHINE_FAILURE), (None, kinds.UNFINISHED_RUN)])
def test_a_later_check_names_the_cause_only_if_it_was_stored(tmp_path, marker, kind):
    load = {"role": "standalone", "start_ns": 1}
    run = write_run(tmp_path, simulate(3, seconds=1.0, kills_s=()), facts={"load": load})
    if marker:
        run.file(f"stopped.{marker}.progress.jsonl").touch()
    verdict = judge(run, write=False)
    assert (verdict.exit_code, verdict.decision.problems[0].kind) == (2, kind)


SHOP = """
from locust import constant, task
from swarmproof import FastHttpUser

class Shopper(FastHttpUser):
    wait_time = constant(0.1)

    @task
    def look(self):
        self.client.get("/")
"""
OPTIONS = ("--threshold", "fail_ratio < 1%", "--tolerate", "lag")


def without_privileges():
    """Return the prefix of a command that obeys permissions, even for root."""
    if os.geteuid():
        return []
    prefix = ["setpriv", "--bounding-set=-dac_override"]
    if not shutil.which("setpriv") or subprocess.call([*prefix, "true"]):
        pytest.skip("root cannot give up its privileges here")
    return prefix


def serve(run):
    (run.folder / "shop.py").write_text(SHOP)
    (port,) = free_ports(1)
    server = run.python("-m", "http.server", "--protocol=HTTP/1.1", "--bind", "127.0.0.1", str(port))
    wait_until(lambda: accepts("127.0.0.1", port), "the server")
    return f"http://127.0.0.1:{port}", lambda: server.log().count("GET / ")


@pytest.mark.extended
@pytest.mark.parametrize("command", ["run", "locust"])
@pytest.mark.parametrize("is_writable", [False, True])
def test_a_directory_that_becomes_unwritable_still_gives_a_result(tmp_path, command, is_writable):
    with RealRun(tmp_path) as run:
        url, served = serve(run)
        prefix = without_privileges()
        run.start("shop.py", "-H", url, *OPTIONS, command=command, users=2, until_stopped=True, prefix=prefix)
        run.after(20, served)
        run.wait_for(run.requests)
        run.callback(subprocess.call, ["chmod", "-R", "u+w", tmp_path])
        subprocess.check_call(["chmod", "-R", "u+w" if is_writable else "a-w", tmp_path / "runs"])
        result = run.stop()
    assert result.returncode == (0 if is_writable else 3)
    assert "Traceback" not in result.console
    assert "bug" not in result.console
    steps = [line.removeprefix("next").strip() for line in result.stdout.splitlines() if line.startswith("next")]
    assert (steps[0] == remedy_for(errno.EACCES)) != is_writable
    assert judge(result.directory, write=False).exit_code == (0 if is_writable else 2)


@pytest.mark.extended
@pytest.mark.parametrize(("users", "exit_code"), [(100, 2), (2, 0)])
def test_users_without_a_descriptor_leave_no_gap_in_the_records(tmp_path, users, exit_code):
    with RealRun(tmp_path) as run:
        url, _ = serve(run)
        limited = ["sh", "-c", 'ulimit -n 48; exec "$@"', "sh"]
        run.start("shop.py", "-H", url, *OPTIONS, "-t", "3s", users=users, rate=None, prefix=limited)
        result = run.finish()
    first = result.verdict["findings"][0]
    assert result.returncode == exit_code
    assert ((first["kind"], first["subject"]) == (kinds.GENERATOR_TROUBLE, kinds.SHORTAGE)) == bool(exit_code)
    assert kinds.COUNTS_DIFFER not in json.dumps(result.verdict)
