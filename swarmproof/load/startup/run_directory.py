"""Chooses each test's run directory. A restart from the web UI gets a new one, from the supervisor if there is one."""

import secrets
from pathlib import Path
from typing import Any

from swarmproof.load.options.own import own_option
from swarmproof.records.run_directory import CONTROL_SOCKET, RunDirectory, RunDirectoryError, make_ignored_folder
from swarmproof.targets.runtime.control import ControlError, ask

_TOKEN = ".token"


class RunHome:
    """Made when the process begins: the options change with each test."""

    def __init__(self, parsed_options: Any) -> None:
        given = own_option(parsed_options, "run_dir")
        self._given = Path(given).absolute() if given else None
        self._last: RunDirectory | None = None

    @property
    def is_given(self) -> bool:
        """Whether the command line said where the records go."""
        return self._given is not None

    def next(self, options: Any) -> RunDirectory:
        """The directory of the test that begins now. Errors: RunDirectoryError."""
        self._last = self._choose(options)
        return self._last

    def _choose(self, options: Any) -> RunDirectory:
        if self._given is not None and self._last is not None:
            return _next_of_supervisor(self._given, options)
        if not (self._given or own_option(options, "run_dir")):
            return RunDirectory.create("runs", scenario_of(options))
        path = self._given or Path(own_option(options, "run_dir"))
        if self._last is not None and path.absolute() == self._last.path.absolute():
            # Started again from the web UI, and the option still has the directory of the last test.
            return RunDirectory.create(path.parent, scenario_of(options))
        return unused_directory(path)


def scenario_of(options: Any) -> str:
    """Return the name of the first locustfile, without its suffix."""
    name = getattr(options, "locustfile", "") or "locust"
    return Path(str(name).split(",", maxsplit=1)[0]).stem


def unused_directory(path: Path) -> RunDirectory:
    """The directory of `--run-dir`, created if necessary. Errors: RunDirectoryError."""
    run = RunDirectory(path.absolute())
    if any(run.latency_dir.glob("*")):
        raise RunDirectoryError(f"--run-dir {path} already contains a run; choose another directory")
    try:
        make_ignored_folder(run.path)
        run.prepare()
    except OSError as error:
        raise RunDirectoryError(f"cannot use --run-dir {path}: {error.strerror}; choose another directory") from error
    return run


def _next_of_supervisor(home: Path, options: Any) -> RunDirectory:
    if not (home / CONTROL_SOCKET).exists():
        return RunDirectory.create(home.parent, scenario_of(options))
    try:
        return RunDirectory(Path(ask(RunDirectory(home), {"command": "next-run"})["run"]))
    except (ControlError, KeyError) as error:
        raise RunDirectoryError(f"cannot start the test: {error}") from error


def mark(run: RunDirectory) -> str:
    """Leave a token in the directory by which workers find out whether it is this machine's."""
    token = secrets.token_hex(8)
    run.file(_TOKEN).write_text(token, encoding="ascii")
    return token


def is_same_directory(directory: Path, token: str) -> bool:
    """Whether the master's run directory is this machine's too: its token is there to be read."""
    return bool(token) and token_in(directory) == token


def token_in(directory: Path) -> str:
    """Return the token that `mark` left in a run directory, or ""."""
    try:
        return (directory / _TOKEN).read_text(encoding="ascii")
    except OSError:
        return ""
