"""The run directory: everything that a run leaves behind, and the files through which its parts share facts.

Users, supervisor, judge and report never call each other: they write and read files here. Every process of a
run writes files of its own (``operations/<process>.msgpack`` and so on), so nothing is shared for writing and
whatever was written survives the process that wrote it.
"""

import contextlib
import json
import os
import re
import shutil
import tempfile
import time
import zlib
from collections.abc import Callable, Hashable, Iterator
from functools import lru_cache
from pathlib import Path
from typing import Any

from swarmproof.core.portable import system
from swarmproof.core.redaction import redact_data, remember
from swarmproof.core.redaction.known import redaction_state
from swarmproof.core.redaction.options import plan_without_option_values, remember_secret_flags

#: Where run directories are created by default.
RUNS = Path("runs")

RUN_JSON = "run.json"
#: The key of run.json that has the checksum of its other values. Readers do not see it.
_CHECKSUM = "crc32"
FAULTS_JSONL = "faults.jsonl"
VERDICT_JSON = "verdict.json"
COUNTEREXAMPLE_JSON = "counterexample.json"
LOST_WRITES_CSV = "lost-writes.csv"
PROGRESS_JSONL = "progress.jsonl"
LEADERSHIP_JSONL = "leadership.jsonl"
LATENCY_HLOG = "latency.hlog"
REQUESTS_CSV = "requests.csv"
REQUESTS_JSON = "requests.json"
OUTAGES_CSV = "outages.csv"
PERFORMANCE_REPORT_JSON = "performance-report.json"
REPORT_HTML = "report.html"
JUNIT_XML = "junit.xml"
#: The plan of a run that has no other file of it: a step of a search, the main job, or a dict of `run_plan`.
PLAN_TOML = "plan.toml"
CONTROL_SOCKET = "control.sock"
#: Begins the name of a folder in `nodes/NAME/` that has the user's data as it was before a fault.
ORIGINALS_PREFIX = "swarmproof-originals-"

#: The name under the root that always points at the newest run.
LATEST = "latest"


class RunDirectoryError(Exception):
    """A run directory that is missing or cannot be used; the text is one sentence for a person."""


class RunDirectory:
    """One run's folder. ``create`` makes a new one under ``root``; ``open`` takes an existing one."""

    def __init__(self, path: Path) -> None:
        self.path = path

    @classmethod
    def create(cls, root: Path | str, name: str) -> RunDirectory:
        """Make ``root/<time>-<name>`` and point ``root/latest`` at it. Errors: RunDirectoryError."""
        root = Path(root)
        run = cls(new_folder(root, name))
        with _creating_under(root):
            run.prepare()
            point_latest_at(root, run.path)
        return run

    @classmethod
    def open(cls, path: Path | str) -> RunDirectory:
        """Take an existing run directory. Errors: RunDirectoryError when there is none."""
        path = follow_latest(Path(path))
        if not path.exists():
            raise RunDirectoryError(f"there is no run directory {path}; `ls runs/` lists the runs")
        if not path.is_dir():
            raise RunDirectoryError(f"{path} is a file, not a run directory")
        run = cls(path.resolve())
        if not run.operations_dir.is_dir() and not run.file(RUN_JSON).exists():
            raise RunDirectoryError(f"{path} is not a run directory: it has neither {RUN_JSON} nor operations/")
        return run

    def prepare(self) -> None:
        """Make the folders that several processes write into."""
        for folder in (self.operations_dir, self.latency_dir, self.violations_dir, self.nodes_dir):
            folder.mkdir(parents=True, exist_ok=True)

    @property
    def operations_dir(self) -> Path:
        return self.path / "operations"

    @property
    def events_dir(self) -> Path:
        """Made with the first event: most runs have none."""
        return self.path / "events"

    @property
    def latency_dir(self) -> Path:
        return self.path / "latency"

    @property
    def violations_dir(self) -> Path:
        return self.path / "violations"

    @property
    def nodes_dir(self) -> Path:
        return self.path / "nodes"

    @property
    def originals(self) -> list[Path]:
        """The folders that may have the only undamaged copy of the user's data. Nothing may remove or publish them."""
        return sorted(self.nodes_dir.glob(f"*/{ORIGINALS_PREFIX}*"))

    def file(self, name: str) -> Path:
        return self.path / name

    def write_json(self, name: str, value: Any) -> None:
        """Write ``name`` so that a reader sees the old file or the new one, never a half."""
        if name == RUN_JSON:
            value = _with_checksum(_without_secrets(value))
        write_atomically(self.path / name, json.dumps(value, indent=2, default=str) + "\n")

    def read_json(self, name: str, object_hook: Callable[[dict[str, Any]], Any] | None = None) -> Any:
        """The parsed file, or None when it does not exist. Errors: RunDirectoryError when it is not JSON."""
        path = self.path / name
        try:
            text = system.when_unused(path.read_bytes).decode()
            return json.loads(
                _redacted_run_json(text, redaction_state()) if name == RUN_JSON else text, object_hook=object_hook
            )
        except FileNotFoundError:
            return None
        except (ValueError, RecursionError) as error:
            raise RunDirectoryError(f"{path} is not valid JSON: {error}") from error

    def update_json(self, name: str, values: dict[str, Any]) -> None:
        """Merge ``values`` into the object in ``name`` (one writer at a time is assumed)."""
        self.write_json(name, {**(self.read_json(name) or {}), **values})


@lru_cache(maxsize=1)
def _redacted_run_json(text: str, _state: Hashable) -> str:
    """Earlier releases stored secrets. The search for them is slow, and most steps of a command read the same text."""
    return json.dumps(_without_secrets(_without_checksum(json.loads(text))))


def _with_checksum(facts: Any) -> Any:
    """The checksum is of the values as they are read back, so the layout of the file does not matter."""
    if not isinstance(facts, dict):
        return facts
    stored = json.loads(json.dumps(_without_checksum(facts), default=str))
    return {**stored, _CHECKSUM: zlib.crc32(json.dumps(stored, sort_keys=True).encode())}


def _without_checksum(facts: Any) -> Any:
    return {key: value for key, value in facts.items() if key != _CHECKSUM} if isinstance(facts, dict) else facts


def unedited_run_json(run: RunDirectory) -> dict[str, Any] | None:
    """Return run.json as it is stored; None unless it can be read and has the right checksum."""
    with contextlib.suppress(OSError, ValueError, RecursionError):
        facts = json.loads(system.when_unused(run.file(RUN_JSON).read_bytes).decode())
        if isinstance(facts, dict) and facts.get(_CHECKSUM) == _with_checksum(facts)[_CHECKSUM]:
            return facts
    return None


def _without_secrets(facts: Any) -> Any:
    """Secrets among the inputs of a run are remembered, so that they are also hidden in its other records."""
    for part in (facts, facts.get("load")) if isinstance(facts, dict) else ():
        if isinstance(part, dict):
            remember({name: part.get(name) for name in ("plan", "arguments", "host")})
    if isinstance(facts, dict):
        # Only Locust may know these options, and it adds them after the supervisor has written their values.
        flags = invocation.get("secret_flags") if isinstance(invocation := facts.get("invocation"), dict) else None
        remember_secret_flags(map(str, flags) if isinstance(flags, list) else ())
        if isinstance(text := facts.get("plan_text"), str):
            facts = facts | {"plan_text": plan_without_option_values(text)}
    return redact_data(facts)


def is_stream(path: Path) -> bool:
    """Whether it must not be replaced by a file, like a pipe or /dev/stdout. Files in /dev/shm are ordinary."""
    return path.parent in (Path("/dev"), Path("/dev/fd")) or (path.exists() and not path.is_file())


def write_atomically(path: Path, text: str, *more: str) -> None:
    if is_stream(path):
        with path.open("a", encoding="utf-8") as file:
            file.writelines((text, *more))
        return
    handle, temporary = tempfile.mkstemp(dir=path.parent, prefix=f".{path.name}.")
    try:
        with os.fdopen(handle, "w", encoding="utf-8", newline="") as file:
            file.writelines((text, *more))
        os.chmod(temporary, 0o644)
        system.when_unused(lambda: os.replace(temporary, path))
    except BaseException:
        Path(temporary).unlink(missing_ok=True)  # Ctrl-C may come when it has taken its place already
        raise


def slug_of(name: str) -> str:
    return re.sub(r"[^A-Za-z0-9_.-]+", "-", name).strip("-") or "run"


def make_ignored_folder(path: Path) -> None:
    """Create a folder for runs that git ignores, since they hold replies and logs. An existing one is left as it is."""
    try:
        path.mkdir(parents=True)
    except FileExistsError:
        if not path.is_dir():
            raise
    else:
        _hide_from_git(path)


def make_originals_folder(parent: Path) -> Path:
    """Create a folder for copies of the user's data, which only this user can read and git ignores."""
    folder = Path(tempfile.mkdtemp(prefix=ORIGINALS_PREFIX, dir=parent))
    try:
        _hide_from_git(folder)
    except BaseException:
        shutil.rmtree(folder, ignore_errors=True)
        raise
    return folder


def _hide_from_git(folder: Path) -> None:
    (folder / ".gitignore").write_text("# Created by swarmproof: this holds replies, logs or data.\n*\n", "utf-8")


def new_folder(root: Path, name: str) -> Path:
    """Make ``root/<time>-<name>``. Errors: RunDirectoryError."""
    with _creating_under(root):
        make_ignored_folder(root)
        return _make_unique(root, f"{time.strftime('%Y%m%d-%H%M%S')}-{slug_of(name)}")


@contextlib.contextmanager
def _creating_under(root: Path) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise RunDirectoryError(
            f"cannot create a run directory under {root}: {error.strerror or error}; "
            "choose another with --out, or under `locust` with --run-dir"
        ) from error


def _make_unique(root: Path, stem: str) -> Path:
    for number in range(1, 1000):
        path = root / (stem if number == 1 else f"{stem}-{number}")
        try:
            path.mkdir()
        except FileExistsError:
            continue
        return path
    raise FileExistsError(0, f"a thousand directories named {stem} exist already")


def point_latest_at(root: Path, path: Path) -> None:
    """Move the ``latest`` link; a file of that name which is not ours is left alone."""
    link = root / LATEST
    with contextlib.suppress(OSError, ValueError):
        if link.exists():
            link.readlink()  # unlike `is_symlink`, it accepts a junction
        try:
            system.link_folder(link, path)
        except OSError:  # as on file systems without links; no link is better than one to an older run
            link.unlink(missing_ok=True)


def follow_latest(path: Path) -> Path:
    """Return the newest run for a ``latest`` that could not be created, and any other path unchanged."""
    if path.name != LATEST or os.path.lexists(path):
        return path
    runs = (folder.parent for folder in path.parent.glob(f"{'[0-9]' * 8}-{'[0-9]' * 6}-*/operations"))
    return max(runs, default=path)
