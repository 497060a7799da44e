"""`run_plan`. The supervisor needs signals and real threads, so it gets a process of its own."""

import codecs
import io
import json
import math
import os
import sys
import tempfile
import time
from collections.abc import Mapping
from contextlib import ExitStack, nullcontext, suppress
from pathlib import Path
from typing import Any, Final, Self, Unpack

from pydantic import TypeAdapter

from swarmproof.core.fleet_key import key_environment
from swarmproof.core.portable import system
from swarmproof.core.portable.text import encodable
from swarmproof.supervisor.api import child
from swarmproof.supervisor.api.errors import OverrideError, RunError, RunTimeout
from swarmproof.supervisor.api.options import RunOptions, as_json, check_options
from swarmproof.supervisor.api.result import RunResult
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.targets.runtime.home import with_home
from swarmproof.targets.runtime.own_python import own_environment, own_program

_POLL_S: Final = 0.05
_KEPT_OUTPUT: Final = 256 * 1024


def run_plan(
    plan: str | os.PathLike[str] | Mapping[str, Any],
    *,
    quiet: bool = True,
    env: Mapping[str, str] | None = None,
    timeout: float | None = None,
    **overrides: Unpack[RunOptions],
) -> RunResult:
    """Run a plan (a path, a built-in name or a dict) and return its result, whatever the verdict.

    `overrides` are the options of `swarmproof run`. `quiet=False` prints progress and the report. `env` adds
    environment variables for this run. After `timeout` seconds the run is stopped.

    Raises PlanError for an invalid plan or override, and RunError if the run ends without a result.
    """
    __tracebackhide__ = True  # pytest would print the arguments, which may hold passwords
    if not isinstance(plan, str | os.PathLike | Mapping):
        raise PlanError(f"the plan must be a path, a built-in name or a dict, not {type(plan).__name__}")
    if timeout is not None and not (isinstance(timeout, int | float) and timeout > 0):
        raise OverrideError(f"timeout must be a positive number of seconds, not {timeout!r}")
    variables = as_json(env or {}, "env")
    if not (isinstance(variables, dict) and all(isinstance(value, str) for value in variables.values())):
        raise OverrideError("env must map names to strings")
    options = check_options(overrides)
    options |= {name: with_home(options[name]) for name in ("out", "markdown") if name in options}
    source = as_json(plan, "plan") if isinstance(plan, Mapping) else with_home(os.fspath(plan))
    request = {"plan": source, "options": options, "variables": list(variables)}
    return run_in_child(request, variables, quiet=quiet, timeout=timeout)


def run_in_child(
    request: Mapping[str, Any], variables: Mapping[str, str], *, quiet: bool = True, timeout: float | None = None
) -> RunResult:
    """`run_plan` with checked arguments; see `child` for the keys of the request."""
    __tracebackhide__ = True
    with ChildRun(request, variables, quiet=quiet) as run:
        in_time = run.wait(timeout or math.inf)
    if not (in_time or run.has_result):
        raise RunTimeout(f"the run did not finish within {timeout:g} s", run.directory)
    return run.result()


class ChildRun:
    """A run in a supervisor process of its own. Entering the block starts it, and leaving the block stops it."""

    def __init__(self, request: Mapping[str, Any], variables: Mapping[str, str], *, quiet: bool = True) -> None:
        self._request, self._variables, self._quiet = request, variables, quiet
        self._reply: dict[str, Any] = {}

    def __enter__(self) -> Self:
        __tracebackhide__ = True
        # Unnamed files, not pipes: the supervisor never blocks on its caller, and can clean up after its death.
        with ExitStack() as files:
            channel, output = (files.enter_context(tempfile.TemporaryFile()) for _ in range(2))
            self._size = channel.write(json.dumps({"caller": os.getpid(), **self._request}).encode())
            channel.seek(0)
            self._channel = channel.fileno()
            self._process = _Process(self._channel, output.fileno(), self._variables, quiet=self._quiet)
            self._files = files.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        with self._files:
            self._process.is_stopping = True
            self._reply = _replies(self._channel, self._size)
            child.stop(self._process.pid, self._process.wait, self.directory)
            self._reply = _replies(self._channel, self._size)

    @property
    def pid(self) -> int:
        return self._process.pid

    @property
    def output(self) -> str:
        """The end of what it had printed at the last `wait`."""
        return self._process.output

    def wait(self, seconds: float) -> bool:
        """Return whether it has ended within that time."""
        return self._process.wait(seconds)

    def send_signal(self, number: int) -> None:
        """Do nothing if it has ended."""
        if not self.wait(0):
            with suppress(ProcessLookupError):
                system.signal_process(self.pid, number)

    # These are known after the block.

    @property
    def directory(self) -> Path | None:
        """None if the plan was refused."""
        return Path(self._reply["directory"]) if "directory" in self._reply else None

    @property
    def has_result(self) -> bool:
        return "result" in self._reply

    def result(self) -> RunResult:
        """Raises PlanError or RunError without one."""
        __tracebackhide__ = True
        reply = self._reply
        if self.has_result:
            return TypeAdapter(RunResult).validate_python(reply["result"] | {"output": self.output})
        if reply.get("refused") or (reply.get("in_plan") and self.directory is None):
            raise PlanError(reply["error"])
        last_lines = "\n".join(self.output.splitlines()[-20:])
        raise RunError(reply.get("error") or f"the supervisor exited without a result:\n{last_lines}", self.directory)


def _replies(channel: int, offset: int) -> dict[str, Any]:
    *lines, _ = system.read_shared(channel, os.fstat(channel).st_size, offset).split(b"\n")
    return {key: value for line in lines for key, value in json.loads(line).items()}


class _Process:
    """The supervisor's process, and the end of its output."""

    def __init__(self, channel: int, output: int, env: Mapping[str, str], *, quiet: bool) -> None:
        self.quiet, self.is_stopping = quiet, False
        self.output = ""
        self._file, self._offset, self._ended = output, 0, False
        self._decoder = io.IncrementalNewlineDecoder(codecs.getincrementaldecoder("utf-8")("replace"), translate=True)
        variables = {**os.environ, **own_environment(), **key_environment(), **env}
        self.pid = system.spawn(own_program(child.__name__), variables, channel, output)

    def wait(self, seconds: float) -> bool:
        """Whether it has ended within that time."""
        deadline = time.monotonic() + seconds
        while True:
            self._ended = self._ended or system.reap(self.pid)
            while data := system.read_shared(self._file, _KEPT_OUTPUT, self._offset):
                self._offset += len(data)
                text = self._decoder.decode(data)
                self.output = (self.output + text)[-_KEPT_OUTPUT:]
                if not self.quiet:
                    with suppress(Exception) if self.is_stopping else nullcontext():  # printing may be what failed
                        print(encodable(text, sys.stdout), end="", flush=True)
            if self._ended or time.monotonic() >= deadline:
                return self._ended
            time.sleep(_POLL_S)
