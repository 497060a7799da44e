"""Run every job in .ci/ on a clone of HEAD, and print one table.

Results are kept in build/release-check/ for each state of the source, so the same command continues where it ended and
repeats only what failed; tests/support/resume.py does that within a job. Only the standard library is imported: the
jobs make their environments.
"""

import argparse
import fcntl
import hashlib
import json
import os
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Final, TypedDict

#: Jobs that run one after another in one clone, and so share its environment.
Lane = Sequence[str]
#: The lanes of a stage run side by side. Each job of the first stage needs the machine to itself. Those of the second
#: wait for much of their time.
STAGES: Final[Sequence[Sequence[Lane]]] = (
    [("workflow", "run", "healthy", "field", "windows", "extended")],
    [("containers", "kubernetes"), ("stores", "newest-stores", "soak")],
)
JOBS: Final = tuple(name for stage in STAGES for lane in stage for name in lane)
#: These test the manual. The results of the others stay valid when only the manual changes.
READ_THE_MANUAL: Final = ("run", "extended")
#: How long an interrupted job may take to remove its servers and containers.
STOP_TIMEOUT_S: Final = 60
POLL_S: Final = 0.05
FOLDER: Final = "build/release-check"
#: The variable that names the file in which a job notes the tests that have passed.
PASSED_TESTS: Final = "PASSED_TESTS"
#: The variable that names the folder in which a job notes the functions that each long test executes.
RECORD_FUNCTIONS: Final = "RECORD_FUNCTIONS"
#: The check merges those into this file, for `make test-changed`. No result depends on it.
FUNCTION_RECORD: Final = "tests/support/covering/record.json.xz"


class Attempt(TypedDict):
    """One finished run of a job."""

    commit: str
    exit_code: int
    seconds: float


def _git(folder: Path, *arguments: str | Path) -> str:
    return subprocess.run(["git", *arguments], cwd=folder, check=True, capture_output=True, text=True).stdout.strip()


def is_manual(path: str) -> bool:
    """Return whether this file of the repository is documentation."""
    return path.endswith(".md") or path.startswith("docs/")


class Job:
    """One script of .ci/ and its attempts on the source of one commit."""

    def __init__(self, root: Path, commit: str, name: str) -> None:
        self.name, self._root, self._commit = name, root, commit
        files = _git(root, "ls-tree", "-r", commit).splitlines()
        files = [line for line in files if line.partition("\t")[2] != FUNCTION_RECORD]
        if name not in READ_THE_MANUAL:
            files = [line for line in files if not is_manual(line.partition("\t")[2])]
        digest = hashlib.sha256("\n".join(files).encode()).hexdigest()[:12]
        self._folder = root / FOLDER / f"{name}-{digest}"
        self.recording = root / FOLDER / f"{name}.functions"

    def attempts(self) -> list[Attempt]:
        stored = self._folder / "attempts.json"
        return json.loads(stored.read_text()) if stored.exists() else []

    def has_passed(self) -> bool:
        return any(attempt["exit_code"] == 0 for attempt in self.attempts())

    def log(self, number: int) -> Path:
        return self._folder / f"{number}.log"

    def run_unless_passed(self, clone: Path, interrupted: threading.Event) -> None:
        self._folder.mkdir(parents=True, exist_ok=True)
        with (self._folder / "lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)  # another release check may be running this job
            if self.has_passed() or interrupted.is_set():
                return
            attempts = self.attempts()
            log = self.log(len(attempts) + 1)
            print(f"running .ci/{self.name}, output in {log.relative_to(self._root)}", flush=True)
            if attempt := self._attempt(clone, log, interrupted):
                (self._folder / "attempts.new").write_text(json.dumps([*attempts, attempt]))
                (self._folder / "attempts.new").replace(self._folder / "attempts.json")

    def _attempt(self, clone: Path, log: Path, interrupted: threading.Event) -> Attempt | None:
        env = os.environ | {PASSED_TESTS: str(self._folder.with_name(f"{self.name}.passed"))}
        env[RECORD_FUNCTIONS] = str(self.recording)
        began = time.monotonic()
        with log.open("w") as output:
            command = [clone / ".ci" / self.name]
            process = subprocess.Popen(
                command, cwd=clone, env=env, stdin=subprocess.DEVNULL, stdout=output, stderr=output
            )
        while not interrupted.wait(POLL_S):
            if (exit_code := process.poll()) is not None:
                return Attempt(commit=self._commit[:8], exit_code=exit_code, seconds=time.monotonic() - began)
        process.wait(STOP_TIMEOUT_S)  # the terminal has sent the signal to the job as well
        return None


def _run_lane(root: Path, commit: str, jobs: Sequence[Job], interrupted: threading.Event) -> None:
    (root / FOLDER).mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="clone-", dir=root / FOLDER, ignore_cleanup_errors=True) as folder:
        Path(folder).chmod(0o755)  # some tests run programs as another user
        clone = Path(folder, "source")
        _git(root, "clone", "--quiet", "--no-checkout", root, clone)
        _git(clone, "checkout", "--quiet", "--detach", commit)
        if (shared := root.parent / "shared").is_dir():
            Path(folder, "shared").symlink_to(shared)  # the compatibility cases and public histories
        for job in jobs:
            job.run_unless_passed(clone, interrupted)


def _run_stage(root: Path, commit: str, lanes: Sequence[Sequence[Job]]) -> None:
    interrupted = threading.Event()
    with ThreadPoolExecutor(len(lanes)) as pool:
        try:
            for lane in [pool.submit(_run_lane, root, commit, jobs, interrupted) for jobs in lanes if jobs]:
                lane.result()
        except KeyboardInterrupt:
            interrupted.set()
            raise


def _renew_record(root: Path, jobs: Sequence[Job]) -> None:
    folders = [str(job.recording) for job in jobs if job.recording.is_dir()]
    if folders and subprocess.call([sys.executable, "-m", "tests.support.covering.record", *folders], cwd=root):
        print(f"{FUNCTION_RECORD} was not renewed", file=sys.stderr)


def _print_table(root: Path, jobs: Sequence[Job], wall_s: float) -> None:
    """A job that passed only after failing has a flaky test, so the attempts are shown."""
    print(f"\n{'job':15}{'result':9}{'minutes':>7}{'attempts':>10}  commit    log")
    for job in jobs:
        if not (attempts := job.attempts()):
            print(f"{job.name:15}not run")
            continue
        last, log = attempts[-1], job.log(len(attempts)).relative_to(root)
        result = "passed" if job.has_passed() else "FAILED"
        print(f"{job.name:15}{result:9}{last['seconds'] / 60:7.1f}{len(attempts):10}  {last['commit']}  {log}")
    print(f"{'wall time of this call':24}{wall_s / 60:7.1f}")


def check(root: Path, selected: Sequence[str], stages: Sequence[Sequence[Lane]] = STAGES) -> int:
    """Run the selected jobs. Returns 0 only if all jobs have passed on this source."""
    if _git(root, "status", "--porcelain", "--", f":!{FUNCTION_RECORD}"):
        print("commit or remove your changes first: the jobs test HEAD", file=sys.stderr)
        return 2
    commit = _git(root, "rev-parse", "HEAD")
    jobs = {name: Job(root, commit, name) for stage in stages for lane in stage for name in lane}
    due = {name for name in selected if not jobs[name].has_passed()}
    began = time.monotonic()
    try:
        for stage in stages:
            _run_stage(root, commit, [[jobs[name] for name in lane if name in due] for lane in stage])
    except KeyboardInterrupt:
        print("interrupted; the same command continues from here", file=sys.stderr)
    _renew_record(root, [jobs[name] for name in sorted(due)])
    _print_table(root, list(jobs.values()), time.monotonic() - began)
    return int(not all(job.has_passed() for job in jobs.values()))


def main() -> None:
    """Run the jobs that are named, or all."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("jobs", nargs="*", metavar="JOB", help=f"run only these, of: {', '.join(JOBS)}")
    selected = parser.parse_args().jobs
    if unknown := set(selected) - set(JOBS):
        parser.error(f"there is no job {min(unknown)!r}")
    signal.signal(signal.SIGINT, signal.default_int_handler)  # a shell starts background jobs with it ignored
    sys.exit(check(Path(__file__).resolve().parents[1], selected or JOBS))


if __name__ == "__main__":
    main()
