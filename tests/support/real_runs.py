"""The one way to start a real run in a test.

    result = real_run(tmp_path, "shop.py", "-H", url, users=4, until=lambda: served() > 100)

    with RealRun(tmp_path) as run:
        run.start("plan.toml", workers=2, until_stopped=True)
        run.after(50, served)
        run.fault("kill app", for_s=1)
        run.after(50, served)
        result = run.stop()

`served` stands for a count that the product has no part in, such as the lines of a server's log. Give no run time
unless the test is about one. Time only caps each wait, and reaching the cap fails the test.

A test that must choose the whole command line, the streams or the session uses programs.py.
"""

import json
import os
import secrets
import signal
import subprocess
import sys
import tempfile
import time
import urllib.parse
import urllib.request
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, suppress
from dataclasses import replace
from functools import cached_property
from pathlib import Path
from typing import IO, Any

from swarmproof import RunResult
from swarmproof.records.run.faults import read_faults
from swarmproof.records.run.progress import ProgressReader
from swarmproof.records.run_directory import REPORT_HTML, RUN_JSON, VERDICT_JSON, RunDirectory
from swarmproof.report.reading import read_contents
from swarmproof.supervisor.api import from_records
from swarmproof.supervisor.plan.toml import dump_toml
from swarmproof.targets.runtime.control import ask
from swarmproof.targets.runtime.sockets.loopback import accepts
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.leftovers import MARK, await_nothing_left, processes_with
from tests.support.processes import Process, wait_until

#: Requests or tasks per second. They take a few percent of a core.
RATE = 40
#: Below pytest's timeout, so that the failure says what was awaited.
CAP_S = 240.0
#: Most conditions read a log, which can cost more than the load.
POLL_S = 0.1
LOOPBACK = "127.0.0.1"

#: A script, a plan's file or name, or the tables of a plan. With None, Locust looks for its default script.
Source = str | Path | dict[str, Any] | None


def count_in(log: Path, text: str = "\n") -> Callable[[], int]:
    """Return a function that counts the lines of a log, or the occurrences of `text` in it."""
    return lambda: log.read_bytes().count(text.encode()) if log.exists() else 0


class Result(subprocess.CompletedProcess[str]):
    """The `returncode`, `stdout` and `stderr` of a command, and the records of its latest run."""

    def __init__(self, process: Process, stdout: str, directory: RunDirectory) -> None:
        super().__init__(process.command, process.popen.returncode, stdout, process.log())
        self.console = self.stdout + self.stderr
        self.directory = directory

    @cached_property
    def verdict(self) -> dict[str, Any]:
        return json.loads(self.directory.file(VERDICT_JSON).read_text())

    @cached_property
    def fields(self) -> RunResult:
        """What `run_plan` would have returned."""
        return replace(from_records.result(self.returncode, read_contents(self.directory)), output=self.console)

    def check(self, name: str) -> dict[str, Any]:
        return {check["name"]: check for check in self.verdict["checks"]}[name]


class RealRun(ExitStack):
    """The processes of one run in `folder`. Leaving the block ends them, and prints their output for pytest to show."""

    main: Process

    def __init__(self, folder: Path, *, env: Mapping[str, str] | None = None, cap_s: float = CAP_S) -> None:
        super().__init__()
        self.folder, self._cap_s = folder, cap_s
        self._master_port, self._web_port = free_ports(2)
        self.web_url = ""
        self._env = {"no_proxy": LOOPBACK, **(env or {})}
        self._mark = secrets.token_hex(8)
        self._outputs: dict[Process, IO[bytes]] = {}
        self.callback(self._kill_leftovers)

    @property
    def directory(self) -> RunDirectory:
        """The latest run's directory. Until this run has begun, it is missing, or that of an earlier run there."""
        return RunDirectory((self.folder / self._env.get("SWARMPROOF_RUN_DIR", "runs/latest")).resolve())

    def start(
        self,
        source: Source,
        *arguments: str,
        command: str = "run",
        users: int | None = None,
        rate: float | str | None = RATE,
        workers: int = 0,
        expect_workers: int = 0,
        web: bool = False,
        until_stopped: bool = False,
        prefix: Sequence[str] = (),
    ) -> None:
        """Start a script or a plan with `command`: "locust", or swarmproof's "run", "try", "capacity" and so on.

        `rate` replaces the script's `wait_time` and the plan's rate. Pass None if those pace the load, or if the script
        does a fixed amount of work. The command forks its `workers`, but awaits `expect_workers` from `add_worker`.
        With `web`, the load begins at `swarm`. `until_stopped` replaces the end of a headless `swarmproof run`
        with a run time that is never reached; the verdict then notes an early end. `prefix` is a command that runs
        this one, such as `ip netns exec NAME`.
        """
        self._is_plain, self._workers = command == "locust", workers + expect_workers
        if isinstance(source, dict):
            (self.folder / "plan.toml").write_text(dump_toml(source))
            source = "plan.toml"
        words = ["locust", "--only-summary"] if self._is_plain else ["swarmproof", command]
        if source is not None:
            words += [*["-f"] * self._is_plain, str(source)]
        if users is not None:
            words += [f"--users={users}", *[f"--spawn-rate={users}"] * self._is_plain]
        if rate is not None and command in ("run", "locust", "explore"):
            words.append(f"--rate={rate}")
        if until_stopped and command == "run" and not web:
            words.append("--run-time=1h")
        binding = [f"--master-bind-host={LOOPBACK}", f"--master-bind-port={self._master_port}"]
        if workers and self._is_plain:
            words += [f"--processes={workers}", *binding, f"--master-port={self._master_port}"]
        elif workers:
            words.append(f"--workers={workers}")
        if expect_workers:
            words += [*["--master"] * self._is_plain, f"--expect-workers={expect_workers}", *binding]
        if web:
            words += [*["--web"] * (not self._is_plain), f"--web-host={LOOPBACK}", f"--web-port={self._web_port}"]
        elif self._is_plain:
            words.append("--headless")
        self.main = self.python("-m", *words, *arguments, env={MARK: self._mark}, prefix=prefix)
        if web:
            self.web_url = f"http://{LOOPBACK}:{self._web_port}"
            self.wait_for(lambda: accepts(LOOPBACK, self._web_port), "the web UI")

    def start_printed(self, command: str) -> Process:
        """Give a command that swarmproof has printed to a shell. The latest one is the main process."""
        self._is_plain, self._workers, self.web_url = command.startswith("locust"), 0, ""
        path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
        shell = "import os, sys; os.execvp('sh', ['sh', '-c', 'exec ' + sys.argv[1]])"
        self.main = self.python("-c", shell, command, env={MARK: self._mark, "PATH": path})
        return self.main

    def add_worker(
        self,
        script: str | Path | None,
        *arguments: str,
        env: Mapping[str, str] | None = None,
        prefix: Sequence[str] = (),
    ) -> Process:
        """Start a worker, at any time. To make it leave, signal or kill it."""
        words = ["locust", *["-f", str(script)] * bool(script), "--worker", f"--master-port={self._master_port}"]
        return self.python("-m", *words, *arguments, env={MARK: self._mark, **(env or {})}, prefix=prefix)

    def python(self, *arguments: str, env: Mapping[str, str] | None = None, prefix: Sequence[str] = ()) -> Process:
        """Start another program in the folder, such as a server. It may run until the block is left."""
        output = self.enter_context(tempfile.TemporaryFile())  # noqa: SIM115 (this stack closes it)
        command = [*prefix, sys.executable, *arguments]
        process = Process(command, env=self._env | dict(env or {}), cwd=self.folder, stdout=output)
        self._outputs[process] = output
        self.callback(process.close)
        self.callback(lambda: print("---", *arguments, f"\n{self.stdout(process)}{process.log()}"))
        return process

    def stdout(self, process: Process | None = None) -> str:
        """Return what a process has printed so far; by default the main one."""
        descriptor = self._outputs[process or self.main].fileno()
        return os.pread(descriptor, os.fstat(descriptor).st_size, 0).decode(errors="replace")

    def read_json(self, name: str) -> dict[str, Any]:
        """Return a file of the run, or {} if it is not written yet."""
        return self.directory.read_json(name) or {}

    def requests(self) -> int:
        """Return the run's count of requests so far. Use it only if the server keeps no log."""
        return max((line["count"] for line in ProgressReader(self.directory).read_new()), default=0)

    def wait_for[T](self, condition: Callable[[], T], what: str = "the evidence") -> T:
        """Return the condition's first true value. Fails at once if the command ends without one."""

        def unless_ended() -> T:
            was_running, value = self.main.running, condition()
            assert value or was_running, f"the run ended with {self.main.popen.returncode} before {what}"
            return value

        return wait_until(unless_ended, what, self._cap_s, POLL_S)

    def after(self, operations: int, seen: Callable[[], int]) -> None:
        """Wait until the count `seen` has grown by so many operations."""
        wanted = seen() + operations
        self.wait_for(lambda: seen() >= wanted, f"{operations} more operations")

    def hold(self, seconds: float) -> None:
        """Keep the load on, where the evidence is a length of time: a deadline that passes, or a silence."""
        end_s = time.monotonic() + seconds
        self.wait_for(lambda: time.monotonic() >= end_s, f"{seconds:g} s had passed")

    def wait_for_heals(self, faults: int = 1) -> None:
        self.wait_for(lambda: sum(bool(fault.healed_ns) for fault in read_faults(self.directory)) >= faults, "the heal")

    def fault(self, words: str, *, for_s: float | None = None) -> None:
        """Inject a fault as `swarmproof fault` does, and wait for its effect. By default it lasts until `heal`."""
        kind, _, target = words.partition(" ")
        reply = ask(self.directory, {"command": "fault", "kind": kind, "target": target, "heal_after": for_s})
        assert reply["took_effect"], reply

    def heal(self) -> None:
        assert ask(self.directory, {"command": "heal"}, self._cap_s)["healed"]

    def swarm(self, users: int, **form: object) -> None:
        """Press Start in the web UI, once it lists the workers."""
        if self._workers:
            self.wait_for(lambda: len(self.request("stats/requests")["workers"]) >= self._workers, "the workers")
        self.press("swarm", **{"user_count": users, "spawn_rate": users} | form)

    def press(self, button: str, **form: object) -> None:
        reply = self.request(button, urllib.parse.urlencode(form).encode())
        assert reply["success"], reply

    def request(self, route: str, body: bytes | None = None, *, as_page: bool = False) -> Any:
        """Return the web UI's JSON reply to a GET, or with a body to a POST."""
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        opener.addheaders += [("Origin", self.web_url)] if as_page else []
        with opener.open(f"{self.web_url}/{route}", body, self._cap_s) as response:
            return json.load(response)

    def stop(self, number: int = signal.SIGINT) -> Result:
        """End the load as a user would, with the Stop button or a signal."""
        if self.web_url:
            self.press("stop")
            self.wait_for(self._is_judged, "the verdict")
        self.main.signal(number)
        return self.wait()

    def finish(self) -> Result:
        """Wait until the load has ended by itself and is judged, and close the web UI."""
        if self.web_url:
            self.wait_for(self._is_judged, "the verdict")
            self.main.signal(signal.SIGINT)
        return self.wait()

    def wait(self) -> Result:
        """Wait for the command's exit. It must leave no process behind."""
        self.main.wait(self._cap_s)
        await_nothing_left(self._mark)
        result = Result(self.main, self.stdout(), self.directory)
        assert self._is_plain or "Traceback" not in result.stderr  # Locust logs those of the script there
        return result

    def _is_judged(self) -> bool:
        return self.directory.file(REPORT_HTML).exists() if self._is_plain else "exit" in self.read_json(RUN_JSON)

    def _kill_leftovers(self) -> None:
        """The run's watchdog gets time to clean up first."""
        with suppress(AssertionError):
            await_nothing_left(self._mark)
        for line in processes_with(self._mark):
            with suppress(ProcessLookupError):
                os.kill(int(line.split()[0]), signal.SIGKILL)


def real_run(
    folder: Path,
    source: Source,
    *arguments: str,
    until: Callable[[], object] | None = None,
    env: Mapping[str, str] | None = None,
    cap_s: float = CAP_S,
    **options: Any,
) -> Result:
    """Run until the condition holds, or without one until the run ends by itself. See `RealRun.start` for `options`."""
    with RealRun(folder, env=env, cap_s=cap_s) as run:
        run.start(source, *arguments, until_stopped=until is not None, **options)
        if run.web_url:
            run.swarm(options["users"])
        if until is None:
            return run.finish()
        run.wait_for(until)
        return run.stop()
