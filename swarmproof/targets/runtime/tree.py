"""A program and its descendants, even in other sessions: found below its keeper on Linux, elsewhere by group."""

import contextlib
import os
import signal
import subprocess
import time
import weakref
from collections.abc import Callable, Sequence
from functools import cached_property

from swarmproof.core.portable import system
from swarmproof.targets.runtime import keeper as keeper_script
from swarmproof.targets.runtime.keeper import BACKGROUND, Entry, all_processes, entry_of
lazy from swarmproof.targets.runtime.usage import UsageMeter

# Stopped, traced, or gone.
STANDING = "TtZX"
# A process that waits for a disk stops only after that.
STOPPED_WITHIN_S = 2.0
LOOK_AGAIN_S = 0.001


class ProcessTree:
    """What the guard has started. `pid` is the program itself; `root` is the process that we can wait for."""

    def __init__(self, root: subprocess.Popen[bytes], keeper: int | None = None, pid: int = 0) -> None:
        """`root` is the program itself when there is no `keeper`."""
        self.root = root
        self.pid = pid or root.pid
        self.started_ns = time.monotonic_ns()
        self._keeper = keeper
        self._may_drain = False
        entry = entry_of(root.pid)
        self.identity = (root.pid, entry.started if entry else 0)
        self._from_keeper: tuple[int, Callable[[], object]] | None = None

    @cached_property
    def meter(self) -> UsageMeter | None:
        """None without a keeper."""
        return UsageMeter(self._keeper) if self._keeper is not None else None

    def listen_to_keeper(self, descriptor: int) -> None:
        """Take over the socket on which the keeper reports how the program ended."""
        os.set_blocking(descriptor, False)
        self._from_keeper = descriptor, weakref.finalize(self, os.close, descriptor)

    def went_to_background(self) -> bool:
        """Return whether the program exited with code 0 while descendants ran. Call it once, after `wait`."""
        if self._from_keeper is None:
            return False
        (descriptor, close), self._from_keeper = self._from_keeper, None
        try:
            return os.read(descriptor, len(BACKGROUND)) == BACKGROUND
        except OSError:
            return False
        finally:
            close()

    def poll(self) -> int | None:
        return self.root.poll()

    def wait(self, timeout_s: float | None = None) -> int:
        """The program's exit code as subprocess has it, when everything of it is gone."""
        return system.wait_for(self.root, timeout_s)

    def signal_main(self, number: signal.Signals) -> bool:
        """To the program alone; whether it was there. If it exits, its children get time to finish."""
        self._allow_drain(True)
        try:
            system.signal_process(self.pid, number)
        except ProcessLookupError, PermissionError:
            return False
        return True

    def signal(self, number: signal.Signals) -> bool:
        """To the program's own process group; whether there was one. After SIGKILL its keeper ends the others."""
        if self._keeper is not None and number not in (signal.SIGSTOP, signal.SIGCONT):
            self._allow_drain(False)
        try:
            system.signal_group(self.pid, number)
        except ProcessLookupError, PermissionError:
            return False
        return True

    def _allow_drain(self, allowed: bool) -> None:
        if self._keeper is not None and allowed != self._may_drain:
            self._may_drain = allowed
            with contextlib.suppress(ProcessLookupError):
                os.kill(self._keeper, keeper_script.ALLOW_DRAIN if allowed else keeper_script.FORBID_DRAIN)

    def pause(self) -> bool:
        """SIGSTOP for all of them; returns when they stand still. Whether there was anything to stop."""
        found = self.signal(signal.SIGSTOP)
        deadline = time.monotonic() + STOPPED_WITHIN_S
        stood: set[int] = set()
        while time.monotonic() < deadline:
            members = self.members()
            running = [entry for entry in members if entry.state not in STANDING]
            now = {entry.pid for entry in members} if not running else set()
            # One that forked while we looked has a child that only the next look shows.
            if not running and now <= stood:
                break
            stood = now
            for entry in running:
                send(entry, signal.SIGSTOP)
            if running:
                time.sleep(LOOK_AGAIN_S)
        return found

    def resume(self) -> bool:
        """SIGCONT for all of them; whether there was anything to continue."""
        found = self.signal(signal.SIGCONT)
        for entry in self.members():
            if entry.state in "Tt":
                send(entry, signal.SIGCONT)
        return found

    def is_stopped(self) -> bool:
        """Whether the kernel reports the program as stopped, and nothing of it as running."""
        if self._keeper is None:
            out = subprocess.run(["ps", "-o", "state=", "-p", str(self.pid)], capture_output=True, check=False).stdout
            return out.strip().startswith(b"T")
        states = {entry.pid: entry.state for entry in self.members()}
        return states.get(self.pid, "") in ("T", "t") and all(state in STANDING for state in states.values())

    def end(self) -> None:
        """Kill all of them, without waiting."""
        if self._keeper is not None:
            with contextlib.suppress(ProcessLookupError):
                self.root.send_signal(signal.SIGTERM)  # which a keeper takes as an order
        else:
            self.signal(system.KILL)

    def members(self) -> Sequence[Entry]:
        """Every process below the keeper; without one only the program."""
        if self._keeper is None:
            return ()
        children: dict[int, list[Entry]] = {}
        for entry in all_processes(_may_be_kept):
            children.setdefault(entry.parent, []).append(entry)
        found = list(children.get(self._keeper, ()))
        for entry in found:  # grows as it goes down
            found.extend(children.get(entry.pid, ()))
        return found


def _may_be_kept(pid: int) -> bool:
    """A keeper starts a session, so nothing below it is in ours, or in none like the kernel's threads.

    Asking for the session takes far less time than reading the entry.
    """
    try:
        return os.getsid(pid) not in (0, os.getsid(0))
    except OSError:
        return True


def send(entry: Entry, number: signal.Signals) -> None:
    """Signal this process, and no other one that has been given its number since."""
    try:
        handle = os.pidfd_open(entry.pid)
    except ProcessLookupError:
        return
    except AttributeError, OSError:  # an old kernel
        handle = None
    try:
        now = entry_of(entry.pid)
        if now is None or now.started != entry.started:
            return
        with contextlib.suppress(ProcessLookupError, PermissionError):
            if handle is not None:
                signal.pidfd_send_signal(handle, number)
            else:
                os.kill(entry.pid, number)
    finally:
        if handle is not None:
            os.close(handle)
