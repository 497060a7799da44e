"""How a worker's records reach the master: digests of its latencies always, whole files when no disk is shared.

A worker on the master's machine writes its files straight into the run directory. A remote worker writes into a
temporary directory, and sends the new bytes of its files with each of Locust's reports.
"""

import os
import re
import shutil
import tempfile
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any

from gevent.monkey import get_original

from swarmproof.core.portable import system
from swarmproof.load.startup.run_directory import token_in
from swarmproof.records.measurements.breakers import BREAKER_FILES
from swarmproof.records.measurements.latency import Delta
from swarmproof.records.merging.digest import DigestBuilder
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.storage.appending import NOT_RECEIVED, PROCESS_FOLDERS, error_name, note_stopped, stopped_here

#: The key of our part in Locust's worker reports.
REPORT_KEY = "swarmproof"

#: Worker to master, at the start of a test: whether the worker is remote, and which ports it cannot reach.
HELLO = "swarmproof_hello"

#: Worker to master, before its first users: its monotonic time, and the name of that clock.
USERS_START = "swarmproof_users_start"

#: Master to worker: the files to send again, each with the offset at which to resume.
RESEND = "swarmproof_resend"

#: The most file content in one report; a larger one would delay heartbeats.
SHIP_BYTES_PER_REPORT = 4 << 20

#: Deltas kept for a master that cannot be reached: ten minutes of one a second.
MAX_UNSHIPPED_DELTAS = 600

#: The keys of a delta that may be private, so they must not reach the merged file.
_PRIVATE = ("examples", "slowest", "split")
#: The only files at the top level of the run directory that a worker may write.
_FILES = (BREAKER_FILES,)
#: Small files go first, so that a backlog of histories does not delay them.
_URGENT = ("latency", "violations")
_SHIPPED = (*_FILES, *(f"{folder}/*" for folder in dict.fromkeys((*_URGENT, *PROCESS_FOLDERS))))
_NAME = re.compile(r"[A-Za-z0-9_.-]{1,200}\Z")
#: gevent's version makes two more system calls, which only a descriptor that it may be watching needs.
_close = get_original("os", "close")


class Shipper:
    """The worker's side: collects the latencies and new file content for the next report."""

    def __init__(self, process: str, token: str = "") -> None:
        """`token` identifies the test's run directory; see `startup.run_directory.mark`."""
        self._process, self._token = process, token
        self._digests: list[DigestBuilder] = []
        self._private: Delta = {}
        self._unshipped_deltas = 0
        self._local: Path | None = None
        self._offsets: dict[str, int] = {}
        #: Where the worker writes: the run directory, or its temporary one.
        self.directory: Path | None = None
        self._backlog_bytes = 0

    @property
    def is_behind(self) -> bool:
        """Whether the last report had no room for everything, or the master has asked for something again."""
        return self._backlog_bytes > 0

    def local_directory(self) -> Path:
        """Create a temporary directory whose files are sent to the master from now on. `close` removes it."""
        self._local = Path(tempfile.mkdtemp(prefix="swarmproof-worker-"))
        return self._local

    def add(self, delta: Delta) -> None:
        """Queue a delta for the next report. Above `MAX_UNSHIPPED_DELTAS`, the earlier ones are only in the file."""
        if self._unshipped_deltas >= MAX_UNSHIPPED_DELTAS:
            self._digests, self._private, self._unshipped_deltas = [], {}, 0
        self._unshipped_deltas += 1
        for key in _PRIVATE:
            if entries := delta.pop(key, None):
                self._private |= {"clock": delta["clock"], key: self._private.get(key, []) + entries}
        if extent := delta.pop("extent", None):
            if self._digests and self._digests[-1].can_add(delta, extent):
                self._digests[-1].add(delta, extent)
            else:
                self._digests.append(DigestBuilder(delta, extent))

    def take(self) -> dict[str, Any]:
        """Return and forget the content of the next report.

        It has `digests`, the `private` keys of their deltas, `files` as [name, offset, bytes], the `sizes` sent so far,
        which reveal a lost report, the `backlog_bytes` that found no room, and the files `stopped` by an error.
        """
        of_deltas = {"digests": [digest.pack() for digest in self._digests], "private": self._private}
        self._digests, self._private, self._unshipped_deltas = [], {}, 0
        files, stopped = self._new_bytes(), stopped_here(self.directory) if self.directory else {}
        sizes = dict(self._offsets) if self._local else {}
        of_files = {"files": files, "sizes": sizes, "backlog_bytes": self._backlog_bytes, "stopped": stopped}
        return {"process": self._process, "token": self._token, **of_deltas, **of_files}

    def _new_bytes(self) -> list[list[Any]]:
        if self._local is None:
            return []
        parts: list[list[Any]] = []
        self._backlog_bytes = 0
        room = SHIP_BYTES_PER_REPORT
        for pattern in _SHIPPED:
            for path in sorted(self._local.glob(pattern)):
                name = path.relative_to(self._local).as_posix()
                offset = self._offsets.get(name, 0)
                with path.open("rb") as file:
                    file.seek(offset)
                    data = file.read(room)
                if data:
                    parts.append([name, offset, data])
                    self._offsets[name] = offset + len(data)
                    room -= len(data)
                if not room:
                    self._backlog_bytes += max(0, path.stat().st_size - offset - len(data))
        return parts

    @property
    def is_remote(self) -> bool:
        """Whether the worker writes to a local directory, so that the master has only what was sent."""
        return self._local is not None

    def rewind(self, lacking: dict[str, int]) -> None:
        """Send files again after a lost report. `lacking` maps each name to the size of the master's copy."""
        for name, offset in lacking.items():
            if offset < self._offsets.get(name, 0):
                self._backlog_bytes += self._offsets[name] - offset
                self._offsets[name] = offset

    def close(self) -> None:
        if self._local:
            shutil.rmtree(self._local, ignore_errors=True)
            self._local = None


class Receiver:
    """The master's side: writes the file content in workers' reports into the run directory."""

    def __init__(self, run: RunDirectory) -> None:
        self._run, self._token = run, token_in(run.path)
        #: The incomplete files of the last report's worker, with the offset from which to send them again.
        self.lacking: dict[str, int] = {}
        #: The same files of all workers, each with the name of the error.
        self._incomplete: dict[str, str] = {}
        #: By name, the path and size of each copy. No file stays open: the workers' sockets need the descriptors.
        self._paths: dict[str, Path] = {}
        self._sizes: dict[str, int] = {}
        #: How many bytes of its files the last report's worker has written, and the master has not.
        self.backlog_bytes = 0

    def is_current(self, report: dict[str, Any]) -> bool:
        """A worker that has not begun this test yet still reports on the previous one."""
        return bool(report.get("token", self._token) == self._token)

    def accept(self, report: dict[str, Any]) -> None:
        """Write a report's files. Raises ValueError for a name that is not a record file."""
        self.lacking = {}
        if not self.is_current(report):
            return
        self.backlog_bytes = int(report.get("backlog_bytes", 0))
        sent = {str(name): int(size) for name, size in report.get("sizes", {}).items()}
        for name, offset, data in report.get("files", ()):
            self._write(str(name), int(offset), bytes(data))
            sent.setdefault(str(name), int(offset) + len(data))
        for name, sent_bytes in sent.items():
            if (size := self._sizes.get(name, 0)) < sent_bytes:
                self._path_of(name)
                self.lacking[name] = size
                self.backlog_bytes += sent_bytes - size
                self._incomplete.setdefault(name, NOT_RECEIVED)
            else:
                self._incomplete.pop(name, None)
        for name, error in report.get("stopped", {}).items():
            note_stopped(self._path_of(str(name)), error if str(error).isalnum() else "EIO")

    def note_incomplete_files(self) -> None:
        """Mark the files that are still incomplete. Call it when no further report is expected."""
        for name, error in self._incomplete.items():
            note_stopped(self._paths[name], error)
        for name, size in self._sizes.items():
            if not (path := self._paths[name]).is_file() or path.stat().st_size < size:  # somebody has removed it
                note_stopped(path, NOT_RECEIVED)

    def _path_of(self, name: str) -> Path:
        if name not in self._paths:
            folder, _, file_name = name.rpartition("/")
            allowed = folder in PROCESS_FOLDERS if folder else any(fnmatchcase(file_name, known) for known in _FILES)
            if not allowed or not _NAME.match(file_name):
                raise ValueError(f"a worker may not write {name!r}")
            self._paths[name] = self._run.path / folder / file_name
        return self._paths[name]

    def _write(self, name: str, offset: int, data: bytes) -> None:
        """Keep the file a prefix of the worker's. After a lost report or an error, the worker sends the rest again."""
        path = self._path_of(name)
        try:
            if name not in self._sizes or name in self._incomplete:
                path.parent.mkdir(exist_ok=True)
            descriptor = system.open_for_appending(path)
            try:
                size = os.lseek(descriptor, 0, os.SEEK_END)
                while offset <= size < offset + len(data):
                    size += os.write(descriptor, data[size - offset :])
            finally:
                _close(descriptor)
            self._sizes[name] = size
        except OSError as error:
            self._incomplete[name] = error_name(error)
