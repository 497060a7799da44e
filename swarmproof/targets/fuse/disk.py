"""A simulated disk that can lose unsynced data, or be slow, full or failing.

A FUSE process (source/) is mounted over the data directory and forwards everything to it. If that process is killed,
the directory is inaccessible until the next `mount`, so no program continues without it.
"""

import contextlib
import functools
import json
import os
import shlex
import signal
import socket
import subprocess
import sys
import tempfile
import threading
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Literal, NoReturn

from swarmproof.targets.fuse.program import DiskError, disk_program
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.runtime.tree import ProcessTree

__all__ = ["Counts", "Disk", "DiskError", "Lost", "why_unavailable"]

DEVICE = Path("/dev/fuse")
KERNEL_WRITES_AFTER_S = 30.0  # vm.dirty_expire_centisecs
ANSWER_WITHIN_S = 15.0
CUT_WITHIN_S = 60.0  # 256 MiB are written back at most
MOST_BYTES = 4096  # at a time
MOST_LINES = 5


@dataclass(frozen=True)
class Lost:
    """What a power cut undid."""

    files: int  # with data that no sync had made durable
    bytes: int  # that had been appended to them
    pages: int  # that had been overwritten in them
    names: int  # creations, deletions and renames
    oldest_s: float  # how long ago the oldest of all this was done
    paths: tuple[Path, ...] = field(default=(), compare=False)  # of the files; of very many, only the first

    def __bool__(self) -> bool:
        return self.files > 0 or self.names > 0


@dataclass(frozen=True)
class Counts:
    """What the disk has done since it was mounted or cut."""

    writes: int
    syncs: int
    refused: int  # because it was full or failing
    slowed: int  # syncs that had to wait
    unsynced: int  # files and changes of names that a power cut would undo now


class Disk:
    """One disk. `names`: any sync makes them durable ("journal", as ext4), or only that of the directory ("strict").

    What no program syncs is durable after `durable_after_s`, and names after 5 s with "journal".
    """

    def __init__(
        self,
        mount_point: Path,
        *,
        guard: Guard,
        names: Literal["journal", "strict"] = "journal",
        durable_after_s: float = KERNEL_WRITES_AFTER_S,
    ) -> None:
        self.mount_point = mount_point
        self._guard = guard
        self._options = [names, str(durable_after_s), str(os.getpid())]
        self._lock = threading.RLock()
        self._tree: ProcessTree | None = None
        self._orders: socket.socket | None = None
        self._received = b""
        self._said: list[str] = []  # what it says beside its answers is why it cannot go on
        self._device = 0  # what the directory is on while this is mounted
        self._last_command: tuple[str, Path] | None = None

    def mount(self) -> None:
        """Mount it; nothing when it is mounted. What a killed run has left there is cleared. Errors: DiskError."""
        with self._lock:
            if self.is_healthy():
                return
            if self._tree is not None:  # it was killed a moment ago, or somebody has unmounted it
                self._tree.end()
                self._end()
            self._forget()
            program = disk_program()
            place = self._place()
            ours, theirs = socket.socketpair()
            ours.settimeout(ANSWER_WITHIN_S)
            self._orders, self._received, self._said = ours, b"", []
            self._last_command = (shlex.join([str(program), str(place), "clear"]), Path("/"))
            self._guard.run_when_killed(*self._last_command)
            with theirs:
                try:
                    self._tree = self._guard.spawn([str(program), str(place), *self._options], output=theirs.fileno())
                except OSError as error:
                    self._forget()
                    raise DiskError(f"cannot start a simulated disk at {place}: {error.strerror or error}") from error
            self._await_mounted()

    def cut(self, seed: int = 0, torn: bool = False) -> Lost:
        """Undo everything that was not synced, and mount it again. Every program that used it must be gone.

        With `torn` a part of the unsynced pages survives, chosen by `seed`. Errors: DiskError.
        """
        with self._lock:
            answer = self._ask(f"cut {seed & 0xFFFFFFFF} {int(torn)}", CUT_WITHIN_S)
            if answer.pop("failed"):
                self._raise("could not discard unsynced data")
            self._await_mounted()
            paths = _paths_in(answer.pop("paths"))
            return Lost(**answer, paths=paths)

    def slow(self, delay_s: float) -> None:
        """Every sync takes so much longer; 0 ends it."""
        self._ask(f"slow {round(delay_s * 1000)}")

    def full(self, on: bool) -> None:
        """No file can grow: ENOSPC."""
        self._ask(f"full {int(on)}")

    def failing(self, on: bool) -> None:
        """Every read that reaches the disk, every write and every sync fails: EIO."""
        self._ask(f"failing {int(on)}")

    def counts(self) -> Counts:
        return Counts(**self._ask("counts"))

    def hit(self) -> tuple[Path, ...]:
        """The first files and folders whose calls were refused or slowed since `forget_hits`."""
        return _paths_in(self._ask("hit")["paths"])

    def forget_hits(self) -> None:
        self._ask("forget")

    def is_healthy(self) -> bool:
        """Whether the process answers, and the directory is on it."""
        with self._lock:
            if self._tree is None or self._tree.poll() is not None:
                return False
            try:
                self._ask("counts")
                return os.stat(self.mount_point).st_dev == self._device
            except DiskError, OSError:
                return False

    def unmount(self) -> None:
        """What was written is in the directory afterwards, synced or not. Idempotent. Errors: DiskError."""
        with self._lock:
            if self._tree is None:
                return
            with contextlib.suppress(OSError):
                assert self._orders is not None
                self._orders.sendall(b"unmount\n")
            ended_well = self._end() == 0
            program, place = disk_program(), self._place()
            if not ended_well:
                clear = [str(program), str(place), "clear"]
                done = subprocess.run(clear, capture_output=True, text=True, timeout=ANSWER_WITHIN_S, check=False)
                self._said = done.stderr.splitlines()
                if done.returncode != 0:
                    self._raise("could not be unmounted")
            self._forget()

    close = unmount

    # Internals.

    def _place(self) -> Path:
        """As the table of mounts has it. `resolve` does not look into a directory whose file system is gone."""
        return self.mount_point.parent.resolve() / self.mount_point.name

    def _await_mounted(self) -> None:
        if self._read(ANSWER_WITHIN_S, if_ended="could not be mounted") != {"mounted": True}:
            self._raise("was not mounted")
        self._device = os.stat(self.mount_point).st_dev
        if self._device == os.stat(self.mount_point.parent).st_dev:
            self._raise("was not mounted")

    def _ask(self, order: str, within_s: float = ANSWER_WITHIN_S) -> dict[str, Any]:
        with self._lock:
            if self._orders is None:
                raise DiskError(f"the simulated disk at {self.mount_point} is not mounted")
            try:
                self._orders.sendall(order.encode() + b"\n")
            except OSError:
                self._raise("is gone")
            return self._read(within_s)

    def _read(self, within_s: float, if_ended: str = "is gone") -> dict[str, Any]:
        """Its next answer. Lines that are none are kept: libfuse tells there what went wrong."""
        assert self._orders is not None
        self._orders.settimeout(within_s)
        while True:
            line, end, rest = self._received.partition(b"\n")
            if end:
                self._received = rest
                with contextlib.suppress(ValueError):
                    answer = json.loads(line)
                    if isinstance(answer, dict):
                        return answer
                self._said = [*self._said, line.decode("utf-8", "replace")][-MOST_LINES:]
                continue
            try:
                received = self._orders.recv(MOST_BYTES)
            except TimeoutError:
                # Programs that wait for a hung file system cannot be killed until it has ended.
                assert self._tree is not None
                self._tree.signal(signal.SIGKILL)
                self._raise(f"did not answer within {within_s:g} s")
            except OSError:
                received = b""
            if not received:
                self._raise(if_ended)
            self._received += received

    def _raise(self, what: str) -> NoReturn:
        said = f": {'; '.join(self._said)}" if self._said else ""
        raise DiskError(f"the simulated disk at {self.mount_point} {what}{said}")

    def _end(self) -> int:
        """Wait for the end of the process, and kill it when that does not come; how it ended."""
        assert self._tree is not None
        try:
            return self._tree.wait(ANSWER_WITHIN_S)
        except subprocess.TimeoutExpired:
            self._tree.end()
            return self._tree.wait(ANSWER_WITHIN_S)

    def _forget(self) -> None:
        if self._orders is not None:
            self._orders.close()
        if self._tree is not None:
            self._guard.release(self._tree)
        if self._last_command is not None:
            self._guard.run_when_killed(*self._last_command, wanted=False)
        self._orders = self._tree = self._last_command = None


def _paths_in(text: str) -> tuple[Path, ...]:
    return tuple(Path(os.fsdecode(path)) for path in bytes.fromhex(text).split(b"\0")[:-1])


@functools.cache
def why_unavailable() -> str:
    """Why there can be no such disk here: one sentence that says what to install or allow; "" when there can."""
    if not sys.platform.startswith("linux"):
        return "disk fault injection needs Linux"
    if not DEVICE.exists():
        return f"there is no {DEVICE}: load the kernel's module `fuse`, or start the container with --device {DEVICE}"
    if not os.access(DEVICE, os.R_OK | os.W_OK):
        return f"this user may not open {DEVICE}: run this as root, or `chmod 666 {DEVICE}` as most distributions do"
    try:
        with tempfile.TemporaryDirectory(prefix="swarmproof-disk-") as place, Guard() as guard:
            disk = Disk(Path(place), guard=guard)
            disk.mount()
            disk.unmount()
    except (DiskError, OSError) as error:
        if "not permitted" in str(error) or "denied" in str(error):
            return (
                f"this system does not allow mounting a file system ({error}); a container needs "
                f"--device {DEVICE} --cap-add SYS_ADMIN --security-opt apparmor=unconfined"
            )
        return str(error)
    return ""
